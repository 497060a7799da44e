"""A step of `capacity` passes only if the service's own log shows that it got the step's tasks, and they ended."""

import pytest

from swarmproof.supervisor.search.capacity.finder import CapacityFinder
from swarmproof.supervisor.search.capacity.results import CapacityResult
from tests.supervisor.search.truth.runs import log_of, open_search, write_plan

RATE = 20
SCRIPT = """
import itertools, time
from locust import HttpUser, task
from swarmproof import Load

numbers = itertools.count()

class Visitor(HttpUser):
    load = Load(rate=1)

    @task
    def visit(self):
        number = next(numbers)
        if {is_empty}:
            return
        self.client.get("/")
        while {is_stuck}:
            time.sleep(1)
"""


@pytest.mark.extended
@pytest.mark.parametrize(
    ("is_empty", "is_stuck", "passes"),
    [("number % 4", "False", False), ("False", "number % 5 == 0", False), ("False", "False", True)],
    ids=["empty", "stuck", "healthy"],
)
def test_tasks_that_send_nothing_or_never_end_confirm_no_step(tmp_path, is_empty, is_stuck, passes):
    plan = write_plan(tmp_path, SCRIPT.format(is_empty=is_empty, is_stuck=is_stuck), {"app": "queue absorbs 1000"})
    series, goal = open_search(plan, ["fail_ratio{task:Visitor.visit} < 5%"], 100)
    finder = CapacityFinder(series, goal)
    series.conduct(lambda: finder.bracket.measure(RATE, False), lambda: CapacityResult(finder, series).summary(), ())
    step = finder.steps[-1]
    served = sum("status" in line for line in log_of(step.trial.directory, "app"))
    assert (served > RATE * goal.hold_s) == (is_empty == "False")
    assert (step.passed, step.is_hopeless) == (passes, is_empty != "False"), step.reason
