"""The numbers that a server has received are unique, constant and without gaps."""

import signal
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import parse_qsl

import pytest

from swarmproof.report.reading import read_contents
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import wait_until
from tests.support.real_runs import LOOPBACK, RealRun

SCENARIO = Path(__file__).with_name("numbers_scenario.py")
SERVER = Path(__file__).with_name("log_server.py")
CLASSES = ("Stock", "Ours", "Sequence", "Nested")

Rows = list[dict[str, str]]


class Run(RealRun):
    def serve(self) -> None:
        (port,) = free_ports(1)
        self.log, self.host = self.folder / "log", f"--host=http://{LOOPBACK}:{port}"
        self.log.touch()
        self.python(str(SERVER), str(port), str(self.log))
        wait_until(lambda: accepts(LOOPBACK, port), "the server")

    def rows(self) -> Rows:
        return [dict(parse_qsl(line[2:])) for line in self.log.read_text().split("\n")[:-1] if line.startswith("/?")]

    def served(self) -> int:
        return len(self.rows())


@pytest.fixture
def run(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Run]:
    with Run(tmp_path, env={"WITH_LOADS": "1" * ("loads" in request.node.name)}) as run:
        run.serve()
        yield run


def distinct(rows: Rows, field: str) -> set[str]:
    return {row[field] for row in rows}


def check_numbers(rows: Rows, *, gaps: int = 0) -> None:
    """`gaps` is the number of users and iterations that may have been stopped before their first request."""
    classes = [[row for row in rows if row["class"] == name] for name in distinct(rows, "class")]
    for kind in ("user", "iteration"):
        for field, part in [(kind, rows), *((f"{kind}_in_class", part) for part in classes)]:
            pairs = {(row[f"{kind}_id"], int(row[field])) for row in part}
            numbers = {number for _, number in pairs}
            assert len(pairs) == len(numbers) == len(distinct(part, f"{kind}_id")), field
            assert 0 <= min(numbers) <= max(numbers) < len(numbers) + gaps, field


@pytest.mark.further
def test_three_workers_number_the_visits_and_iterations_of_loads(run: Run) -> None:
    run.start(SCENARIO, "Visitor", "Counted", run.host, "--threshold=mean{every fourth} > 0.9", rate=None, workers=3)
    result, rows = run.finish(), run.rows()
    assert result.returncode == 4
    check_numbers(rows)
    assert (len(distinct(rows, "process")), len(distinct(rows, "iteration"))) == (3, 70)
    share = sum(int(row["iteration"]) % 4 == 0 for row in rows) / len(rows)
    assert result.fields.metrics["every fourth"].mean == pytest.approx(share)
    assert read_contents(result.directory).latency.metrics.all()[0].is_share


@pytest.mark.extended(keep=["locust-3-None"])
@pytest.mark.further
@pytest.mark.parametrize(
    ("command", "workers", "rate"), [("locust", 3, None), ("locust", 0, None), ("run", 3, 40), ("run", 0, 40)]
)
def test_all_kinds_of_users_and_tasks_are_numbered(run: Run, command: str, workers: int, rate: int | None) -> None:
    options = {"command": command, "workers": workers, "rate": rate, "users": 12, "until_stopped": True}
    run.start(SCENARIO, *CLASSES, run.host, "--stop-timeout=60", **options)
    run.wait_for(lambda: run.served() > 300 and len(distinct(run.rows(), "user_id")) == 12)
    assert run.stop().returncode == 0
    check_numbers(run.rows())
    assert len(distinct(run.rows(), "process")) == max(workers, 1)


@pytest.mark.extended
def test_the_iterations_of_a_test_are_numbered_without_gaps(run: Run) -> None:
    run.start(SCENARIO, "Ours", "Sequence", run.host, "--iterations=90", users=6, rate=None, workers=3)
    assert run.finish().returncode == 0
    check_numbers(run.rows())
    assert len(distinct(run.rows(), "iteration")) == 90


@pytest.mark.extended
@pytest.mark.parametrize("arguments", [["Outliving"], ["Ours", "--depth=3"]])
def test_concurrent_iterations_of_one_user_keep_their_numbers(run: Run, arguments: list[str]) -> None:
    run.start(SCENARIO, *arguments, run.host, command="locust", users=2, rate=None, workers=2)
    run.after(100, run.served)
    run.stop()
    check_numbers(run.rows(), gaps=12)


@pytest.mark.extended
@pytest.mark.parametrize("options", [[], ["--stop-timeout=60"]])
@pytest.mark.parametrize("web", [False, True])
def test_a_worker_gets_numbers_while_it_stops(run: Run, options: list[str], web: bool) -> None:
    run.start(SCENARIO, "Stopping", run.host, *options, users=4, rate=None, workers=2, web=web, until_stopped=True)
    if web:
        run.swarm(4)
    run.wait_for(lambda: run.log.read_text().count("/waiting") == 4)
    run.stop()
    check_numbers(run.rows())
    assert run.served() == 4


@pytest.mark.further
def test_a_worker_gets_numbers_after_a_slow_listener_of_the_master(run: Run) -> None:
    options = {"command": "locust", "users": 2, "rate": None, "workers": 1, "until_stopped": True}
    run.start(SCENARIO, "StoppingLate", run.host, "--stop-timeout=60", **options)
    run.wait_for(lambda: run.log.read_text().count("/waiting") == 2)
    run.stop()
    assert run.served() == 2


@pytest.mark.extended
def test_numbers_are_not_reused_when_workers_join_leave_and_die(run: Run) -> None:
    arguments = ("Ours", run.host, "--enable-rebalancing")
    run.start(SCENARIO, *arguments, command="locust", users=6, rate=None, expect_workers=3)
    leaving, dying, _ = (run.add_worker(SCENARIO) for _ in range(3))
    run.wait_for(lambda: len(distinct(run.rows(), "user_id")) == 6)
    leaving.signal(signal.SIGTERM)
    leaving.wait()
    dying.signal(signal.SIGKILL)
    late = run.add_worker(SCENARIO)
    run.wait_for(lambda: str(late.popen.pid) in distinct(run.rows(), "process"))
    run.after(100, run.served)
    run.stop()
    users = len(distinct(run.rows(), "user_id"))
    assert users > 6
    check_numbers(run.rows(), gaps=users)


@pytest.mark.extended
@pytest.mark.parametrize("workers", [0, 2])
def test_a_second_test_counts_from_zero(run: Run, workers: int) -> None:
    run.start(SCENARIO, "Ours", run.host, "--stop-timeout=2", command="locust", rate=None, workers=workers, web=True)
    for _ in range(2):
        run.log.write_text("")
        run.swarm(4)
        run.wait_for(lambda: run.served() > 60 and len(distinct(run.rows(), "user_id")) == 4)
        run.press("stop")
        run.wait_for(lambda: run.request("stats/requests")["state"] == "stopped")
        run.wait_for(lambda: all(one["state"] == "ready" for one in run.request("stats/requests").get("workers", ())))
        check_numbers(run.rows(), gaps=4)


@pytest.mark.extended
def test_try_numbers_its_users_and_loads(run: Run) -> None:
    run.start(SCENARIO, *CLASSES, "Visitor", run.host, "--repeat=2", command="try")
    assert run.wait().returncode == 0
    check_numbers(run.rows())
    assert len(distinct(run.rows(), "user")) == 10


@pytest.mark.further
def test_a_constructor_gets_an_error_instead_of_a_number(run: Run) -> None:
    run.start(SCENARIO, "Constructing", run.host, "--iterations=4", users=2, rate=None)
    run.finish()
    assert set(run.log.read_text().split()) == {"/refused"}
