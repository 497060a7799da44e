"""A rate of tasks, compared with a server's own log of arrival times."""

import json
import signal
import statistics
import urllib.parse
import urllib.request
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path

import pytest

from swarmproof.core.exit_codes import EXIT_THRESHOLD
from swarmproof.records.measurements.latency import RESPONSE, SERVICE, LatencyStore
from swarmproof.records.measurements.task_times import split_operation
from tests.load.scheduling.timing.arrivals import SCENARIO, Server
from tests.load.scheduling.timing.open_load import load_of
from tests.load.scheduling.timing.progress import answers, finished
from tests.locustfiles.runs import LocustRun, free_port, run_locust
from tests.support.processes import wait_until
from tests.support.programs import LOCUST, swarmproof
from tests.support.truth.expected import check_named

WORKERS = ("--processes", "2")
LOOSE = ("--threshold", "p50<30s")


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    started = Server(tmp_path)
    yield started
    started.process.close()


def counts(result: LocustRun) -> tuple[int, int, int]:
    load = load_of(result.run)
    return load["issued"], load["dropped"], load["unissued"]


def percentile_s(result: LocustRun, name: str, percent: float, kind: str = RESPONSE) -> float:
    return LatencyStore.load(result.run).histogram(f"GET {name}", kind).percentiles_us((percent,))[0] / 1e6


@pytest.mark.extended
@pytest.mark.parametrize(
    "options",
    [("Fast", *WORKERS), ("Plain",), ("Ours", "--rate-counts", "tasks", "--depth", "2")],
    ids=["workers", "plain", "ours"],
)
def test_tasks_start_evenly_at_the_rate(server: Server, options: tuple[str, ...]) -> None:
    seconds = 5 if "--processes" in options else 3
    result = server.load(*options, "--rate", "20 for 1.5s then 0", *LOOSE, seconds=seconds)
    assert result.exit_code == 0, result.log
    assert counts(result) == (30, 0, 0)
    assert [len(server.times(path)) for path in ("/login", "/first", "/second")] == [4, 30, 30]
    gaps = [later - earlier for earlier, later in pairwise(server.times("/first"))]
    assert statistics.median(abs(gap - 0.05) for gap in gaps) < 0.02
    load = load_of(result.run)
    assert (load["rate_counts"], load["tasks_without_request"]) == ("tasks", 0)


@pytest.mark.extended
@pytest.mark.parametrize(
    "options",
    [("Fast",), ("Stock", *WORKERS), ("Plain",), ("Spawning",), ("Ours", "--rate-counts", "tasks")],
    ids=["fast", "workers", "plain", "spawning", "ours"],
)
def test_a_freeze_is_in_the_response_times_of_first_requests(
    server: Server, monkeypatch: pytest.MonkeyPatch, options: tuple[str, ...]
) -> None:
    monkeypatch.setenv("TASK_QUERY", "freeze=0.2-2.2")
    limit = ("--threshold", "p90{visit}<1s" if "Plain" in options else "p90{first}<1s")
    seconds = 7 if "--processes" in options else 5
    result = server.load(*options, "--rate", "40 for 2.5s then 0", *limit, users=2, seconds=seconds)
    assert result.exit_code == 4, result.log
    assert counts(result) == (100, 0, 0)
    times = server.times("/first")
    assert len(times) == 100
    # The server's view: the n-th task was due n / 40 s after the first.
    waits = sorted(at - times[0] - number / 40 for number, at in enumerate(times))
    assert percentile_s(result, "first", 50) == pytest.approx(waits[50], abs=0.4)
    assert percentile_s(result, "first", 99) > 1.7
    assert percentile_s(result, "first", 90, SERVICE) < 0.5
    assert percentile_s(result, "second", 90) < 0.5
    row = next(row for row in result.table if row["name"] == "first")
    assert row["total_response_time"] / row["num_requests"] > 500


@pytest.mark.extended
def test_too_few_users_drop_starts(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TASK_QUERY", "sleep=0.2")
    rate = ("--rate", "50 for 2s then 0", "--max-lateness", "0.3")
    result = server.load("Fast", *rate, *LOOSE, *WORKERS, users=2, seconds=6)
    assert result.exit_code == 2, result.log
    arrived = len(server.times("/first"))
    assert arrived < 30
    assert counts(result) == (arrived, 100 - arrived, 0)


@pytest.mark.extended
def test_nested_task_sets_take_one_start_for_each_task(server: Server) -> None:
    result = server.load("Nested", "--rate", "30 for 1s then 0", *LOOSE, users=1)
    assert result.exit_code == 0, result.log
    assert [len(server.times(path)) for path in ("/step", "/enter", "/inner", "/entered")] == [10] * 4
    assert (counts(result), load_of(result.run)["tasks_without_request"]) == ((30, 0, 0), 0)


@pytest.mark.extended
def test_a_step_that_leaves_instead_of_sending_is_named_and_meets_no_limit_on_its_request(server: Server) -> None:
    limits = ("--threshold", "count{/step} > 0", "--threshold", "count{/private} > 0")
    result = server.load("NeverLoggedIn", "--rate", "40 for 1s then 0", *limits, users=1)
    assert [len(server.times(path)) for path in ("/step", "/private")] == [40, 0]
    assert result.exit_code == EXIT_THRESHOLD, result.log
    verdict = result.run.read_json("verdict.json")
    assert [row["holds"] for row in check_named(verdict, "thresholds")["evidence"]["results"]] == [True, False]
    ((_, operation),) = +LatencyStore.load(result.run).passed_on_runs
    assert any(split_operation(operation)[1] in line for line in verdict["not_checked"])


@pytest.mark.extended
def test_a_slow_class_keeps_its_share_and_is_late(server: Server) -> None:
    rate = ("--rate", "40 for 2s then 0", "--max-lateness", "1")
    result = server.load("Quick", "Slow", "Exempt", *rate, *LOOSE, users=5, seconds=5)
    assert result.exit_code == 2, result.log
    quick, slow, exempt = (len(server.times(path)) for path in ("/quick", "/slow", "/exempt"))
    assert (quick, exempt) == (60, 1)
    assert counts(result) == (60 + slow, 20 - slow, 0)
    assert percentile_s(result, "slow", 99) > 1.2
    assert load_of(result.run)["unscheduled_classes"] == ["Exempt"]


@pytest.mark.extended
@pytest.mark.parametrize(
    ("options", "query"),
    [
        (("Idle",), ""),
        (("Quitting",), ""),
        (("Quitting", *WORKERS), ""),
        (("Raising",), ""),
        (("Quick", "Unreported", "--rate", "60 for 1s then 0"), ""),
        (("Fast",), "freeze=1.5-60"),
        (("Plain",), "freeze=1.5-60"),
    ],
)
def test_a_rate_that_was_not_measured_is_unknown(
    server: Server, monkeypatch: pytest.MonkeyPatch, options: tuple[str, ...], query: str
) -> None:
    monkeypatch.setenv("TASK_QUERY", query)
    result = server.load("--rate", "40", *options, *LOOSE, seconds=5)
    assert result.exit_code == 2, result.log


@pytest.mark.extended
@pytest.mark.parametrize(("counted", "requests"), [("auto", 20 + 4), ("tasks", 40)])
def test_a_mix_counts_our_requests_unless_tasks_are_asked_for(server: Server, counted: str, requests: int) -> None:
    result = server.load("Ours", "Fast", "--rate", "20 for 1s then 0", "--rate-counts", counted, *LOOSE)
    assert result.exit_code == 0, result.log
    logins = 2 if counted == "auto" else 0
    assert len(server.times("/first")) + len(server.times("/second")) + logins == requests
    assert load_of(result.run).get("unscheduled_classes") == (["Fast"] if counted == "auto" else None)


@pytest.mark.extended
@pytest.mark.parametrize(
    "options",
    [
        ("Stock", "--rate", "5", "--rate-counts", "requests"),
        ("Stock", "--rate-counts", "tasks"),
        ("Exempt", "--rate", "5"),
        ("Ours", "--rate", "5", "--rate-counts", "tasks", "--engine"),
    ],
    ids=["requests", "no rate", "exempt", "engine"],
)
def test_a_rate_that_cannot_apply_is_refused(server: Server, options: tuple[str, ...]) -> None:
    result = server.load(*options, *LOOSE)
    assert result.exit_code == 1
    assert "locust: error: --" in result.log
    assert not server.times("/login")


STOCK = """
from locust import HttpUser, between, task

class Visitor(HttpUser):
    wait_time = between(30, 60)

    @task
    def visit(self):
        self.client.get("/first")
        self.client.get("/second")
"""


@pytest.mark.extended
@pytest.mark.parametrize(
    "user", ["locust import HttpUser,", "swarmproof import FastHttpUser as HttpUser\nfrom locust import"]
)
def test_a_plan_has_stages_of_tasks(server: Server, tmp_path: Path, user: str) -> None:
    (tmp_path / "locustfile.py").write_text(STOCK.replace("locust import HttpUser,", user))
    (tmp_path / "plan.toml").write_text(
        f'[load]\nlocustfile = "locustfile.py"\nhost = "{server.host}"\nrun_time = "3s"\nusers = 3\n'
        + ('rate_counts = "tasks"\n' if "swarmproof" in user else "")
        + '[[load.stage]]\nrate = 20\nduration = "1s"\n[[load.stage]]\nrate = 0\n'
    )
    done = swarmproof("run", "plan.toml", directory=tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr
    assert len(server.times("/second")) == 20
    assert "tasks per second" in " ".join(done.stdout.split())


@pytest.mark.extended
def test_a_shape_schedules_stock_users(server: Server, tmp_path: Path) -> None:
    shape = "from swarmproof import RateShape\nclass Rush(RateShape):\n    stages = '20 for 1s, 0 for 1s'\n"
    (tmp_path / "shaped.py").write_text(STOCK + shape)
    result = run_locust(str(tmp_path / "shaped.py"), tmp_path, "--host", server.host, seconds=30)
    assert (counts(result), len(server.times("/second"))) == ((20, 0, 0), 20)


@pytest.mark.extended
def test_the_web_ui_starts_a_rate_and_then_a_closed_load(server: Server, tmp_path: Path) -> None:
    port = free_port()
    arguments = ["-f", SCENARIO, "Fast", "--run-dir", str(tmp_path / "run")]
    locust = LOCUST.start(*arguments, "--web-host", "127.0.0.1", "--web-port", str(port))
    try:
        wait_until(lambda: answers(port), "the web UI", 60)
        for runs, (rate, total) in enumerate((("20 for 1s then 0", 20), ("", 22)), 1):
            form = {"user_count": 2, "spawn_rate": 9, "host": server.host, "rate": rate, "run_time": "3s"}
            body = urllib.parse.urlencode(form).encode()
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/swarm", body, timeout=30) as response:
                assert json.load(response)["success"]
            wait_until(lambda runs=runs: len(finished(tmp_path)) == runs, "the end of the test", 60)
            assert len(server.times("/second")) == total
        locust.popen.send_signal(signal.SIGTERM)
        assert locust.wait(60) == 0
    finally:
        locust.close()


@pytest.mark.extended
def test_capacity_compares_tasks_with_tasks(server: Server, tmp_path: Path) -> None:
    (tmp_path / "locustfile.py").write_text(STOCK)
    words = ("--host", server.host, "--threshold", "p99<2s", "--by", "rate", "--max-rate", "20", "--json")
    done = swarmproof("capacity", "locustfile.py", *words, directory=tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr
    result = json.loads(done.stdout)
    assert result["rate_counts"] == "tasks"
    assert (result["capacity_per_s"], result["requests_per_s"]) == pytest.approx((20, 40), rel=0.1)
