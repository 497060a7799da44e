"""A capacity step whose load process is stopped or saturated."""

import pytest

from swarmproof.supervisor.search.capacity.finder import CapacityFinder
from swarmproof.supervisor.search.capacity.results import CapacityResult
from swarmproof.supervisor.search.capacity.step import contents_of
from tests.supervisor.search.truth.runs import open_search, write_plan

pytestmark = pytest.mark.extended

#: Only the first step is stopped, after its warm-up.
SCRIPT = """
import itertools, os, pathlib, subprocess
from locust import task
from swarmproof import FastHttpUser

visits, marker = itertools.count(), pathlib.Path({marker!r})

class Visitor(FastHttpUser):
    @task
    def visit(self):
        self.client.get("/")
        if next(visits) == 65 and not marker.exists():
            marker.touch()
            subprocess.Popen(["sh", "-c", "kill -STOP $0; sleep 1; kill -CONT $0", str(os.getpid())])
"""


@pytest.mark.parametrize(("limit", "is_met"), [("max < 800ms", True), ("max < 1us", False)])
def test_a_step_is_repeated_if_its_stall_could_explain_the_miss(tmp_path, limit, is_met):
    marker = tmp_path / "stopped"
    plan = write_plan(tmp_path, SCRIPT.format(marker=str(marker)), {"front": "worker thread 0"})
    series, goal = open_search(plan, [limit], 10)
    finder = CapacityFinder(series, goal)
    series.conduct(lambda: finder.bracket.measure(20, False), lambda: CapacityResult(finder, series).summary(), ())
    first, last = finder.steps[0], finder.steps[-1]
    assert marker.exists()
    assert (first.has_stalled, last.passed) == (is_met, is_met), (first.reason, last.reason)


#: Every step is stopped for 30 ms at a time, which is no stall.
STUTTERING = """
import os, subprocess
from locust import events, task
from swarmproof import FastHttpUser

LOOP = "while kill -STOP $0; do sleep 0.03; kill -CONT $0; sleep 0.015; done"

@events.test_start.add_listener
def stutter(**_):
    subprocess.Popen(["sh", "-c", LOOP, str(os.getpid())], stderr=subprocess.DEVNULL)

class Visitor(FastHttpUser):
    @task
    def visit(self):
        self.client.get("/")
"""


def test_a_step_that_only_lateness_fails_is_no_limit_of_the_server(tmp_path):
    plan = write_plan(tmp_path, STUTTERING, {"front": "worker thread 0"})
    series, goal = open_search(plan, ["p75 < 10ms"], 10)
    finder = CapacityFinder(series, goal)
    series.conduct(lambda: finder.bracket.measure(50, False), lambda: CapacityResult(finder, series).summary(), ())
    assert {(step.outcome, step.has_stalled) for step in finder.steps} == {("unknown", True)}


#: One core can compute 500 of these tasks a second, and each user asks for 30.
COMPUTING = """
import time
from locust import between, task
from swarmproof import FastHttpUser

class Visitor(FastHttpUser):
    wait_time = between(0.02, 0.04)

    @task
    def visit(self):
        self.client.get("/")
        until_s = time.process_time() + 0.002
        while time.process_time() < until_s:
            pass
"""


@pytest.mark.parametrize(("users", "outcome"), [(3, "passed"), (60, "unknown")])
def test_a_step_whose_users_lose_tasks_by_late_waking_does_not_pass(tmp_path, users, outcome):
    plan = write_plan(tmp_path, COMPUTING, {"front": "worker thread 0"})
    series, goal = open_search(plan, ["p75 < 2s"], 100, by="users")
    finder = CapacityFinder(series, goal)
    series.conduct(lambda: finder.bracket.measure(users, False), lambda: CapacityResult(finder, series).summary(), ())
    step = finder.steps[-1]
    if outcome == "unknown" and contents_of(step.trial).info.load.generator_cpu_share < 0.93:
        pytest.skip("this machine is too busy to give the generator a whole core")
    assert (step.outcome, bool(step.generator)) == (outcome, outcome == "unknown"), step.reason
