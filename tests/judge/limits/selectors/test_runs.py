"""The figures of each selector, compared with a server's log."""

from collections import defaultdict

import pytest

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.judge.limits.selectors.server_log import ROUNDING, SERVER, USERS, lines_of, percentile, results_of
from tests.support.processes import wait_until
from tests.support.real_runs import RealRun

CLASSES = ("Browser", "Slow", "Shopper", "Traveller", "Visitor")
#: Selector -> the class and task that the server logs for it.
TASKS = {
    "Browser.look": ("Browser", "look"),
    "Slow.look": ("Slow", "look"),
    "Shopper.checkout": ("Shopper", "checkout"),
    "Journey": ("Traveller", "Journey"),
    "Traveller": ("Traveller", "Journey"),
    "Visitor.visit": ("Visitor", "visit"),
}
FIGURES = {"count": "> 0", "fail_ratio": "< 99%", "p50": "< 60s", "p90": "< 60s", "max": "< 60s"}
PERCENTS = {"p50": 50, "p90": 90, "max": 100}


def run_users(run, *arguments, **options):
    (port,) = free_ports(1)
    run.python(str(SERVER), str(port), "server.log")
    wait_until(lambda: accepts("127.0.0.1", port), "the server")
    run.start(USERS, f"--host=http://127.0.0.1:{port}", *arguments, rate=None, **options)


@pytest.mark.parametrize(
    ("command", "workers", "seed"),
    [
        pytest.param("run", 0, 1, id="alone"),
        pytest.param("run", 3, 2, id="workers", marks=pytest.mark.further),
        pytest.param("locust", 0, 3, id="locust", marks=pytest.mark.extended),
        pytest.param("locust", 3, 4, id="locust-workers", marks=pytest.mark.extended),
    ],
)
def test_counts_and_percentiles_are_those_of_the_log(tmp_path, command, workers, seed):
    selectors = [*(f"class:{name}" for name in CLASSES), *(f"task:{name}" for name in TASKS), "*"]
    limits = [f"--threshold={figure}{{{one}}} {bound}" for one in selectors for figure, bound in FIGURES.items()]
    with RealRun(tmp_path, env={"SEED": str(seed)}) as run:
        run_users(run, *limits, "--threshold=min{*} < 50ms", command=command, workers=workers)
        result = run.finish()
    served, sent = lines_of(tmp_path / "server.log"), lines_of(tmp_path / "script.log")
    rows = results_of(result)
    measured = {left: row["measured"] for left, row in rows.items()}

    for name in CLASSES:
        own = [entry for entry in served if entry["class"] == name]
        assert measured[f"count{{class:{name}}}"] == len(own)
        failed = sum(entry["status"] == "500" for entry in own)
        assert measured[f"fail_ratio{{class:{name}}}"] == pytest.approx(failed / len(own))
        for figure, percent in PERCENTS.items():
            least_s = percentile([entry["ended_s"] - entry["began_s"] for entry in own], percent)
            most_s = percentile([entry["took_s"] for entry in sent if entry["user_class"] == name], percent)
            assert least_s / ROUNDING <= measured[f"{figure}{{class:{name}}}"] <= most_s * ROUNDING

    for name, key in TASKS.items():
        runs = defaultdict(list)
        for entry in (entry for entry in served if (entry["class"], entry["task"]) == key):
            runs[entry["run"]].append(entry)
        failed = sum(any(entry["status"] == "500" for entry in entries) for entries in runs.values())
        assert measured[f"count{{task:{name}}}"] == len(runs)
        assert measured[f"fail_ratio{{task:{name}}}"] == pytest.approx(failed / len(runs))
        times_s = [entries[-1]["ended_s"] - entries[0]["began_s"] for entries in runs.values()]
        for figure, percent in PERCENTS.items():
            assert percentile(times_s, percent) / ROUNDING <= measured[f"{figure}{{task:{name}}}"]
        # Think times between the runs are not included, and neither is another class's much longer task.
        assert measured[f"p50{{task:{name}}}"] < 2 * percentile(times_s, 50) + 0.15

    by_path = defaultdict(list)
    for entry in served:
        by_path[entry["path"]].append(entry)
    assert measured["count{*}"] == min(map(len, by_path.values()))
    shares = [sum(entry["status"] == "500" for entry in entries) / len(entries) for entries in by_path.values()]
    assert measured["fail_ratio{*}"] == pytest.approx(max(shares))
    assert (
        measured["p50{*}"] >= percentile([one["ended_s"] - one["began_s"] for one in by_path["/login"]], 50) / ROUNDING
    )
    # A stall of the generator can leave either name undecided, or both.
    assert rows["min{*}"]["holds"] is None or {"GET /login", "GET /pay"} & set(rows["min{*}"]["requests"])


@pytest.mark.further
def test_a_limit_on_a_class_is_met_beside_a_slower_class(tmp_path):
    with RealRun(tmp_path) as run:
        run_users(
            run, "--threshold=min{class:Browser} < 190ms", "--threshold=min{class:Slow} > 190ms", "Browser", "Slow"
        )
        result = run.finish()
    assert [row["holds"] for row in results_of(result).values()] == [True, True]


@pytest.mark.extended
@pytest.mark.parametrize("workers", [0, 2])
@pytest.mark.parametrize("limit", ["fail_ratio{class:Shopper}", "fail_ratio{task:Shopper.checkout}", "fail_ratio{*}"])
def test_a_selector_aborts_the_run(tmp_path, limit, workers):
    (tmp_path / "endless.py").write_text(USERS.read_text().replace(", iterations=45", ""))
    with RealRun(tmp_path) as run:
        (port,) = free_ports(1)
        run.python(str(SERVER), str(port), "server.log")
        wait_until(lambda: accepts("127.0.0.1", port), "the server")
        limits = [f"--threshold={limit} over 3s < 2% abort", "--threshold=fail_ratio{class:Browser} over 1s <= 0 abort"]
        options = {"rate": None, "workers": workers, "until_stopped": True}
        run.start("endless.py", f"--host=http://127.0.0.1:{port}", *limits, "Browser", "Shopper", **options)
        result = run.finish()
    assert result.check("thresholds")["evidence"]["aborted"]
    assert [row["holds"] for row in results_of(result).values()] == [False, True]


@pytest.mark.extended(keep=["typo"])
@pytest.mark.parametrize(
    ("command", "arguments"),
    [
        pytest.param("locust", ["--threshold=p95{class:Shoper} < 1s"], id="typo"),
        ("run", ["--threshold=p95{class:Shoper} < 1s"]),
        ("run", ["--threshold=p95{task:Shopper.get} < 1s"]),
        ("run", ["--threshold=p95{task:Shopper.pay} < 1s", "--dry-run"]),
        ("run", ["--threshold=p95{class:Shopper} < 1s", "Browser"]),
    ],
)
def test_a_selector_that_can_match_nothing_is_refused_before_the_load(tmp_path, command, arguments):
    with RealRun(tmp_path) as run:
        run_users(run, *arguments, command=command)
        result = run.wait()
    assert result.returncode == (1 if command == "locust" else EXIT_HARNESS)
    assert arguments[0].split("=")[1].split()[0] in result.console
    assert (tmp_path / "server.log").read_text() == ""
