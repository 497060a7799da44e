"""Passes through sequences of every shape, under Locust's plain loop. The script counts them itself."""

import json

import pytest

from tests.support.real_runs import real_run

SCRIPT = """
import json, collections, gevent
from locust import SequentialTaskSet, TaskSet, User, constant, events, task
from locust.exception import RescheduleTask, StopUser
from swarmproof.fleet import extension

truth = collections.defaultdict(lambda: [0, 0])

def send(owner, fails=False):
    gevent.sleep(0.002)
    error = OSError("no") if fails else None
    owner.user.environment.events.request.fire(
        request_type="do", name="it", response_time=2, response_length=0, exception=error)

def ended(owner, has_failed):
    counts = truth[type(owner.user).__name__]
    counts[0] += 1
    counts[1] += has_failed

def number(owner):
    return truth[type(owner.user).__name__][0]

def stop_after_12(owner):
    if number(owner) == 12:
        raise StopUser

class Loops(SequentialTaskSet):
    @task
    def first(self):
        stop_after_12(self)
        send(self, number(self) % 3 == 0)
    @task
    def last(self):
        send(self)
        ended(self, number(self) % 3 == 0)

class Leaves(SequentialTaskSet):
    def on_start(self):
        stop_after_12(self)
        send(self, number(self) % 4 == 0)
    @task
    def first(self):
        send(self)
        if number(self) % 2:
            ended(self, False)
            self.interrupt()
    @task
    def last(self):
        ended(self, number(self) % 4 == 0)
        self.interrupt(reschedule=False)

class Inner(TaskSet):
    @task
    def once(self):
        send(self, number(self) % 6 == 0)
        self.interrupt()

class Nests(SequentialTaskSet):
    @task
    def first(self):
        stop_after_12(self)
        send(self)
    inner = task(Inner)
    @task
    def last(self):
        ended(self, number(self) % 6 == 0 or number(self) == 1)
        if number(self) == 2:
            raise ConnectionError("in the last step")

class Base(User):
    abstract, fixed_count, wait_time = True, 1, constant(0.001)

class A(Base): tasks = [Loops]
class B(Base): tasks = [Leaves]
class C(Base): tasks = [Nests]

@events.test_stop.add_listener
def _(**_):
    open("truth.json", "w").write(json.dumps(truth))
"""


@pytest.mark.further
def test_each_pass_counts_once(tmp_path):
    (tmp_path / "passes.py").write_text(SCRIPT)
    names = {"A": "Loops", "B": "B.Leaves", "C": "C"}
    limits = [
        f"--threshold={figure}{{task:{name}}} > 0" for name in names.values() for figure in ("count", "fail_ratio")
    ]
    result = real_run(tmp_path, "passes.py", "-H", "none", "-t", "4s", *limits, command="locust", users=3, rate=None)
    measured = [row["measured"] for row in result.check("thresholds")["evidence"]["results"]]
    truth = json.loads((tmp_path / "truth.json").read_text())
    assert truth == {"A": [12, 4], "B": [12, 3], "C": [12, 3]}
    assert measured == [figure for name in names for figure in (truth[name][0], truth[name][1] / truth[name][0])]
