"""Limits of a capacity search on a class, a task or each request name."""

import pytest

from swarmproof.judge.limit_language.limits import read_limit, split_limit
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder, LatencyStore
from swarmproof.supervisor.search.capacity.finder import CapacityFinder
from swarmproof.supervisor.search.capacity.goal import Goal
from swarmproof.supervisor.search.capacity.results import CapacityResult
from swarmproof.supervisor.search.capacity.sample_size import sample_size
from swarmproof.supervisor.search.capacity.window import MeasuredWindow
from swarmproof.targets.runtime.errors import TargetError
from tests.supervisor.search.truth.runs import VISITOR, open_search, write_plan


def window_of(*groups):
    """Each group is a number of requests, their class, name, time in milliseconds and outcome."""
    recorder = LatencyRecorder()
    for count, sender, name, time_ms, outcome in groups:
        for number in range(count):
            end_ns = 1002 * 10**9 + number * 4 * 10**9 // count
            recorder.record(name, end_ns - time_ms * 10**6, end_ns - time_ms * 10**6, end_ns, outcome, sender)
    store = LatencyStore(start_ns=1000 * 10**9, end_ns=1006 * 10**9)
    store.add(recorder.take())
    return MeasuredWindow(store, 1002, 1006, 1006)


def judged(window, limit, rate=None):
    goal = Goal((read_limit(*split_limit(limit)),))
    breaches = list(window.breaches(goal, rate))
    return breaches, sample_size(window, goal, breaches)


QUICK = (900, "Browser", "GET /", 10, OK)


def test_a_missed_limit_on_each_name_names_the_requests():
    window = window_of(QUICK, (20, "Shopper", "GET /a", 300, OK), (20, "Shopper", "GET /b", 500, OK))
    assert judged(window, "p95 < 200ms")[0] == []
    (breach,), size = judged(window, "p95{*} < 200ms")
    assert (breach.limit, size) == ("p95{*} < 200ms", None)
    assert ["{GET /a}" in breach.text, "{GET /b}" in breach.text, "{GET /}" in breach.text] == [True, True, False]
    assert window.measure(read_limit("p95{*}", "< 200ms")) == 0.5


def test_a_rare_name_lengthens_a_step_only_if_it_misses_the_limit():
    usual = (QUICK, (150, "Shopper", "GET /a", 10, OK), (4, "Shopper", "GET /rare", 10, OK))
    assert judged(window_of(*usual), "p99{*} < 200ms") == ([], (150, 200))
    assert judged(window_of(*usual, (1, "Shopper", "GET /rare", 900, OK)), "p99{*} < 200ms")[1] == (5, 200)


def test_a_class_has_its_part_of_a_shared_name():
    window = window_of(QUICK, (30, "Shopper", "GET /", 300, OK))
    assert judged(window, "p95{class:Browser} < 200ms") == ([], (900, 40))
    for rest in ("GET /", "*"):
        assert judged(window, f"p95{{class:Browser, {rest}}} < 200ms") == ([], (900, 40))
        assert judged(window, f"p95{{class:Shopper, {rest}}} < 200ms")[0]
    assert [one.limit for one in judged(window, "p95{class:Shopper} < 200ms")[0]] == ["p95{class:Shopper} < 200ms"]


@pytest.mark.parametrize(
    ("limit", "broken"),
    [
        ("fail_ratio{class:Shopper} < 50%", set()),
        ("fail_ratio{class:Shopper} < 20%", {"fail_ratio{class:Shopper} < 20%"}),
        ("fail_ratio{class:Browser} < 50%", {"fail_ratio < 1%"}),
        ("fail_ratio{class:Shopper, /} < 50%", set()),
        ("fail_ratio{class:Shopper, *} < 20%", {"fail_ratio{class:Shopper, *} < 20%"}),
        ("fail_ratio{class:Browser, /} < 50%", {"fail_ratio < 1%"}),
        ("fail_ratio{*} < 10%", set()),
        ("fail_ratio{*} < 2%", {"fail_ratio{*} < 2%"}),
    ],
)
def test_a_limit_on_failures_replaces_the_default_only_for_its_requests(limit, broken):
    window = window_of(QUICK, (70, "Shopper", "GET /", 10, OK), (30, "Shopper", "GET /", 10, FAILED))
    assert {breach.limit for breach in judged(window, limit, 250)[0]} == broken


@pytest.mark.further
def test_a_selector_that_matches_nothing_is_refused_before_the_search(tmp_path):
    plan = write_plan(tmp_path, VISITOR, {"front": "worker thread 0"})
    with pytest.raises(TargetError, match=r"Visitor\.visit"):
        open_search(plan, ["p95{task:Visitor.vist} < 1s"], 10)


@pytest.mark.extended
@pytest.mark.parametrize(("bound", "outcome"), [("5s", "passed"), ("1us", "failed")])
def test_a_step_times_every_run_of_a_limited_task(tmp_path, bound, outcome):
    plan = write_plan(tmp_path, VISITOR, {"front": "worker thread 0"})
    series, goal = open_search(plan, [f"p95{{task:Visitor.visit}} < {bound}", "p95{class:Visitor} < 5s"], 10)
    finder = CapacityFinder(series, goal)
    series.conduct(lambda: finder.bracket.measure(200, False), lambda: CapacityResult(finder, series).summary(), ())
    assert finder.steps[-1].outcome == outcome, finder.steps[-1].reason
