"""A capacity step is held until it has enough requests to decide."""

import pytest

from swarmproof.judge.limit_language.limits import read_limit, split_limit
from swarmproof.records.measurements.latency import FAILED, OK
from swarmproof.supervisor.search.capacity.finder import CapacityFinder
from swarmproof.supervisor.search.capacity.goal import Goal
from swarmproof.supervisor.search.capacity.results import CapacityResult
from swarmproof.supervisor.search.capacity.sample_size import sample_size
from swarmproof.supervisor.search.capacity.step import CapacityStep
from swarmproof.supervisor.search.capacity.stepper import MAX_STRETCH_S, needed_s
from tests.supervisor.search.truth.runs import log_of, open_search, write_plan
from tests.supervisor.search.windows import window_of


@pytest.mark.parametrize(
    ("limit", "counts", "purpose", "hold_s", "outcome"),
    [
        ("p95 < 1s", (4, 1, 0), "search", 4, "longer"),
        ("p95 < 1s", (4, 1, 0), "search", MAX_STRETCH_S, "longer"),
        ("p95 < 1s", (4, 0, 1), "search", 4, "longer"),
        ("p95 < 1s", (0, 0, 0), "search", 4, "longer"),
        ("p95 < 1s", (5, 0, 0), "search", 4, "longer"),
        ("p95 < 1s", (2, 3, 0), "search", 4, "failed"),
        ("p95 < 1s", (2, 0, 3), "search", 4, "failed"),
        ("p95 < 1s", (39, 1, 0), "confirm", 4, "passed"),
        ("max < 1s", (4, 1, 0), "search", 4, "failed"),
        ("mean < 1s", (1, 3, 0), "search", 4, "longer"),
        ("p99 < 1s", (199, 0, 0), "search", 4, "passed"),
        ("p99 < 1s", (199, 0, 0), "confirm", 90, "longer"),
        ("p99 < 1s", (200, 0, 0), "confirm", 4, "passed"),
        ("fail_ratio < 0.1%", (200, 0, 0), "confirm", 4, "longer"),
        ("p95{typo} < 1s", (200, 0, 0), "search", MAX_STRETCH_S, "failed"),
    ],
)
def test_few_requests_decide_only_what_more_could_not_change(limit, counts, purpose, hold_s, outcome):
    quick, slow, failed = counts
    window = window_of(
        [("GET /", 3, 3.1, OK)] * quick + [("GET /", 2, 4, OK)] * slow + [("GET /", 3, 3.1, FAILED)] * failed
    )
    goal = Goal((read_limit(*split_limit(limit)),), by_rate=False)
    breaches = list(window.breaches(goal, None))
    step = CapacityStep(3, 3, purpose, None, breaches, measured_s=hold_s, size=sample_size(window, goal, breaches))
    assert ("longer" if needed_s(step) > hold_s else step.outcome) == outcome


THINKER = """
from locust import HttpUser, constant, task

class Visitor(HttpUser):
    wait_time = constant({})

    @task
    def visit(self):
        self.client.get("/")
"""


@pytest.mark.extended
@pytest.mark.parametrize(("think_s", "least"), [(0.4, 40), (8, 1)])
def test_a_user_who_thinks_gets_a_longer_step(tmp_path, think_s, least):
    plan = write_plan(tmp_path, THINKER.format(think_s), {"front": "worker thread 0"})
    series, goal = open_search(plan, ["p95 < 5s"], 10)
    finder = CapacityFinder(series, goal)
    is_confirming = least > 1
    series.conduct(
        lambda: finder.bracket.measure(1, is_confirming), lambda: CapacityResult(finder, series).summary(), ()
    )
    step = finder.steps[-1]
    assert (len(finder.steps), step.outcome) == (1, "passed"), step.reason
    assert least <= step.size.present <= len(log_of(step.trial.directory, "front"))


@pytest.mark.parametrize(
    ("timed", "limit", "shown"),
    [
        (1, ("fail_ratio", "< 1%"), (None, None)),
        (99, ("fail_ratio", "< 1%"), (0.1, None)),
        (100, ("fail_ratio", "< 1%"), (0.1, 0.2)),
        (1, ("p99", "< 1s"), (None, 0.2)),
    ],
)
def test_the_table_has_a_percentile_of_too_few_requests_only_for_a_limit(timed, limit, shown):
    step = CapacityStep(3, 3, "", None, p50_s=0.1, latency_s=0.2, timed=timed)
    assert step.shown_times_s(Goal((read_limit(*limit),))) == shown
