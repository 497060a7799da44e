"""A rate reaches the server although tasks only interrupt, or else it meets no limit. The truth is the server's log."""

from contextlib import closing

import pytest

from swarmproof.core.exit_codes import EXIT_UNKNOWN, EXIT_VALID
from swarmproof.load.scheduling.gate import MAX_PASSES
from swarmproof.records.measurements.latency import LatencyStore
from tests.load.scheduling.timing.arrivals import Server
from tests.support.real_runs import real_run

pytestmark = pytest.mark.extended

ARRIVALS = 40
RATE = f"{ARRIVALS // 2} for 2s"
LIMIT = "--threshold=p95 < 30s"
SCRIPT = """
import gevent
from locust import HttpUser, SequentialTaskSet, TaskSet, constant
from swarmproof import Load

def look(self): self.client.get("/page")
def leave(self): self.interrupt()
def rest(self): self.interrupt(reschedule=False)
def spawn(self): gevent.spawn(look, self); self.interrupt()

class Closed(TaskSet): on_start, tasks = leave, [look]
class Stops(TaskSet): tasks = {{look: 2, leave: 1}}
class Leaves(TaskSet): tasks = {{look: 1, leave: 4}}
class Rests(TaskSet): tasks = {{look: 1, rest: 4}}
class LogsOut(TaskSet): on_stop, tasks = look, [look, leave]
class Spawns(TaskSet): tasks = [spawn]
class Never(TaskSet): tasks = [leave]
class Skipped(SequentialTaskSet): tasks = [leave, look]
class Tour(SequentialTaskSet): wait_time, tasks = constant(0), [look, leave]

class Visitor(HttpUser):
    wait_time, tasks = constant(60), [{tasks}]
    {load}
"""
LOADS = {
    "load": (f"load = Load(rate={RATE!r})", ()),
    "visits": (f"load = Load(rate={RATE!r}, fresh_session=True)", ()),
    "option": ("", (f"--rate={RATE} then 0", "--users=4", "--run-time=5s")),
    "workers": (f"load = Load(rate={RATE!r})", ("--workers=2",)),
}
FEED = """
from locust import task
from locust.exception import StopTest
from swarmproof import FastHttpUser, Feed, FeedUsedUp

rows = Feed("rows.csv")

class Visitor(FastHttpUser):
    @task
    def visit(self):
        try:
            rows.next()
        except FeedUsedUp:
            raise {error}
        self.client.get("/page")
"""


@pytest.fixture
def server(tmp_path):
    started = Server(tmp_path)
    with closing(started.process):
        yield started


def run(server, script, *arguments):
    (server.directory / "shop.py").write_text(script)
    return real_run(server.directory, "shop.py", "-H", server.host, LIMIT, *arguments, rate=None)


def run_tasks(server, tasks, load):
    line, arguments = LOADS[load]
    return run(server, SCRIPT.format(tasks=tasks, load=line), *arguments)


def holds(result):
    return [row["holds"] for row in result.check("thresholds")["evidence"]["results"]]


@pytest.mark.parametrize(
    ("tasks", "load"),
    [
        ("Leaves", "workers"),
        ("Stops", "visits"),
        ("Rests, Closed, Tour", "option"),
        ("Skipped, Closed, Tour, look", "load"),
    ],
)
def test_each_arrival_reaches_the_server_once(server, tasks, load):
    result = run_tasks(server, tasks, load)
    assert (result.returncode, holds(result), len(server.times("/page"))) == (EXIT_VALID, [True], ARRIVALS)


def test_a_task_set_that_logs_out_has_used_its_arrival(server):
    result = run_tasks(server, "LogsOut", "option")
    assert (result.returncode, holds(result)) == (EXIT_VALID, [True])
    assert ARRIVALS <= len(server.times("/page")) <= ARRIVALS + 4  # the users also log out when they stop


def test_a_task_that_sends_in_the_background_has_used_its_arrival(server):
    run_tasks(server, "Spawns", "option")
    assert len(server.times("/page")) == ARRIVALS


@pytest.mark.parametrize(("tasks", "load"), [("Never", "load"), ("Closed", "option"), ("Skipped", "visits")])
def test_a_class_that_only_interrupts_neither_spins_nor_passes(server, tasks, load):
    line, arguments = LOADS[load]
    other = '\nclass Other(HttpUser):\n    load, tasks = Load(rate="20 for 2s"), [look]\n'
    result = run(server, SCRIPT.format(tasks=tasks, load=line) + other, *arguments)
    assert (result.returncode, holds(result), len(server.times("/page"))) == (EXIT_UNKNOWN, [None], ARRIVALS)
    assert max(LatencyStore.load(result.directory).passed_on_runs.values()) <= MAX_PASSES


@pytest.mark.parametrize(
    ("error", "arguments", "code"),
    [("", (), EXIT_UNKNOWN), ("", ("--tolerate=early-end",), EXIT_VALID), ("StopTest from None", (), EXIT_VALID)],
    ids=["rate goes on", "tolerated", "ends the test"],
)
def test_a_feed_that_runs_out_must_end_the_rate(server, error, arguments, code):
    (server.directory / "rows.csv").write_text("number\n1\n2\n3\n4\n5\n")
    result = run(server, FEED.format(error=error), "--users=1", "--rate=5", "--run-time=4s", *arguments)
    assert (result.returncode, len(server.times("/page"))) == (code, 5)
    assert holds(result) == [True if code == EXIT_VALID else None]
