"""Rates, hanging tasks and empty arrivals in real runs, compared with a server's log."""

import pytest

from swarmproof.records.breakdown.table import breakdown_of
from swarmproof.records.measurements.latency import LatencyStore
from tests.load.scheduling.scheduled_runs import Run, run

__all__ = ["run"]

pytestmark = pytest.mark.extended
WAYS = pytest.mark.parametrize(("command", "workers"), [("run", 0), ("locust", 2)])


def limits_of(result):
    return result.check("thresholds")["evidence"]["results"]


def logged_rate(run: Run, name: str) -> float:
    entries = run.log(name, "begin", "end", "stop")
    return len(entries) / (entries[-1].at_s - entries[0].at_s)


LONG = """
class Reader(Stock):
    def act(self):
        for _ in range(30):
            self.log("begin")
            time.sleep(0.2)
"""


@WAYS
def test_the_stop_timeout_does_not_raise_a_rate(run: Run, command: str, workers: int) -> None:
    options = "-t", "3s", "--stop-timeout", "30", "--threshold", "rate > 30"
    run.begin(LONG, *options, users=4, command=command, workers=workers)
    (row,) = limits_of(run.finish())
    assert not row["holds"]
    assert row["measured"] == pytest.approx(logged_rate(run, "Reader"), rel=0.15)
    assert LatencyStore.load(run.directory).summary().rate == pytest.approx(row["measured"])


POLLING = """
class Exporter(Stock):
    runs = 0
    def act(self):
        self.runs += 1
        while self.runs > %d:
            self.log("poll")
            time.sleep(0.2)
"""


@WAYS
@pytest.mark.parametrize(("healthy_runs", "holds"), [(100, None), (10**9, True)])
def test_tasks_that_poll_for_ever_meet_no_limit(run: Run, command: str, workers: int, healthy_runs: int, holds) -> None:
    options = "-t", "8s", "--threshold", "fail_ratio{task:Exporter} < 1%"
    run.begin(POLLING % healthy_runs, *options, users=2, command=command, workers=workers)
    (row,) = limits_of(run.finish())
    assert (row["holds"], run.count("Exporter", "poll") == 0) == (holds, bool(holds))


HANDOVER = """
ids = []
class Importer(Stock):
    load = Load(users=1, iterations=10)
    task_s = 0.2
    def on_stop(self):
        ids.append(1)
class Reader(Stock):
    load = Load(rate="10 for 4s", start="after Importer")
    def on_stop(self):
        pass
Reader.tasks = [lambda user: user.log("begin") if ids else None]
"""


@pytest.mark.parametrize(
    ("workers", "options", "holds"), [(0, (), True), (2, (), None), (2, ("--tolerate", "empty-tasks{Reader}"), True)]
)
def test_arrivals_that_send_nothing_meet_no_limit(run: Run, workers: int, options, holds) -> None:
    run.begin(HANDOVER, "--threshold", "p95 < 3s", *options, workers=workers)
    (row,) = limits_of(run.finish())
    assert (row["holds"], run.count("Reader") == 40) == (holds, not workers)
    rate = breakdown_of(LatencyStore.load(run.directory), run.load).classes["Reader"].summary.rate
    assert rate == pytest.approx(run.count("Reader") / 4, rel=0.1)


SHAPE = """
class Early(Stock):
    wait_time = constant(0.1)
class Late(Early):
    pass
class Phases(LoadTestShape):
    def tick(self):
        for end_s, users, classes in ((3, 2, [Early]), (7, 2, [Late]), (11, 4, [Early, Late])):
            if self.get_run_time() < end_s:
                return users, 100, classes
"""


@WAYS
def test_a_stage_shows_the_class_that_locust_did_not_start(run: Run, command: str, workers: int) -> None:
    run.begin(SHAPE, "--threshold", "p50 < 3s", command=command, workers=workers)
    assert run.finish().returncode == 0
    table = breakdown_of(LatencyStore.load(run.directory), run.load)
    assert [(stage.asked, stage.sent) for stage in table.stages] == [(2, 2), (2, 0), (4, 4)]
    assert table.classes["Late"].summary.rate == pytest.approx(logged_rate(run, "Late"), rel=0.15)
