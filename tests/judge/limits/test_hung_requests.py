"""A `fail_ratio` limit is unknown if the requests that hung would miss it. The load has 400 successes of 10 ms."""

import pytest

from swarmproof.judge.case import Case
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.history import History
from swarmproof.judge.limit_language.limits import parse
from swarmproof.records.measurements.latency import UNKNOWN
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.change import read_change
from swarmproof.report.comparison.waiting_runs import open_waits_text
from swarmproof.report.contents import Contents
from swarmproof.supervisor.search.capacity.doubts import StepLimits
from swarmproof.supervisor.search.capacity.goal import Goal
from swarmproof.supervisor.search.capacity.window import MeasuredWindow
from tests.judge.limits.load import LENGTH_S, START_S, Load, facts_with, judged, ns
from tests.judge.limits.waits import with_waits


def with_polls(names):
    load = Load()
    for number, name in enumerate(names):
        load.recorder.record(name, ns(number), ns(number), ns(number + 5))
    return load


@pytest.mark.parametrize(
    ("limit", "since_s", "holds"),
    [
        ("fail_ratio < 1%", [3, 5, 7, 9, 11], None),
        ("fail_ratio < 1%", [3, 5, 7, 9], True),
        ("fail_ratio <= 0%", [18], None),
        ("fail_ratio <= 0%", [19.2, 19.85], True),
        ("fail_ratio{GET /cart} < 1%", [3, 5, 7], None),
        ("fail_ratio{GET /items} < 1%", [3, 5, 7], True),
        ("fail_ratio{*} < 1%", [3, 5, 7], None),
        ("fail_ratio over 5s < 2%", [3, 3, 3], None),
        ("fail_ratio over 5s < 2%", [1, 8, 15], True),
    ],
)
def test_hung_requests_count_as_failures_would(limit, since_s, holds):
    assert judged(with_waits("GET /cart", since_s), limit) == (holds, 0)


@pytest.mark.parametrize(
    ("returned", "name", "waited_s", "holds"),
    [
        (["GET /poll"] * 3, "GET /poll", 7, True),
        (["GET /poll"] * 3, "GET /poll", 11, None),
        (["GET /poll/1", "GET /poll/2"], "GET /poll/3", 4.5, True),
        ([], "GET /poll", 2, True),
        ([], "GET /poll", 4.5, None),
    ],
)
def test_a_long_poll_is_compared_with_those_that_returned(returned, name, waited_s, holds):
    store = with_waits(name, [LENGTH_S - waited_s], with_polls(returned))
    assert judged(store, "fail_ratio <= 0%") == (holds, 0)


@pytest.mark.parametrize(
    ("tolerated", "holds"), [("unrecovered", True), ("unrecovered{GET /cart}", True), ("unrecovered{GET /items}", None)]
)
def test_the_user_can_declare_that_requests_may_wait(tolerated, holds):
    facts = facts_with("fail_ratio <= 0%") | {"tolerate": [tolerated]}
    case = Case(History([]), latency=with_waits("GET /cart", [3]), facts=facts)
    assert [row["holds"] for row in thresholds.assess(case).evidence["results"]] == [holds]


def with_timeouts(count):
    load = Load()
    for at_s in range(count):
        load.recorder.record("GET /cart", ns(at_s), ns(at_s), ns(at_s + 2), UNKNOWN)
    return load


@pytest.mark.parametrize(
    ("limits", "timeouts", "waiting_since_s", "holds"),
    [
        ("fail_ratio < 1%", 5, [], None),
        ("fail_ratio < 1%", 3, [], True),
        ("fail_ratio < 1%", 3, [3, 5], None),
        ("fail_ratio < 1%", 3, [19.2] * 9, True),
        ("fail_ratio{*} < 1%", 3, [], None),
        ("fail_ratio{GET /items} < 1%", 9, [], True),
        ("fail_ratio over 2s < 3%", 9, [], None),
        ("fail_ratio < 1%; unknown_ratio < 5%", 9, [], True),
        ("fail_ratio{/cart} < 1%; unknown_ratio{/cart} < 5%", 9, [], True),
        ("fail_ratio < 1%; unknown_ratio{/items} < 5%", 9, [], None),
    ],
)
def test_indeterminate_requests_count_too_unless_they_have_a_limit(limits, timeouts, waiting_since_s, holds):
    store = with_waits("GET /items", waiting_since_s, with_timeouts(timeouts))
    case = Case(History([]), latency=store, facts=facts_with(limits))
    assert thresholds.assess(case).evidence["results"][0]["holds"] is holds


@pytest.mark.parametrize(("before", "after", "is_in_doubt"), [(0, 9, True), (9, 9, False), (0, 2, False)])
def test_a_run_may_have_as_many_indeterminate_requests_as_its_base(tmp_path, before, after, is_in_doubt):
    base, run = (Contents(RunDirectory(tmp_path), latency=with_timeouts(count).store()) for count in (before, after))
    assert bool(open_waits_text(read_change("fail_ratio > +1%"), 0, base, run)) is is_in_doubt


@pytest.mark.parametrize(("bound", "hung", "fails"), [(None, 5, True), (None, 2, False), ("< 5%", 5, False)])
def test_they_fail_a_step_of_a_capacity_search(tmp_path, bound, hung, fails):
    store, goal = with_waits("GET /cart", range(hung)), Goal((parse("fail_ratio", bound),) if bound else ())
    window = MeasuredWindow(store, START_S, START_S + LENGTH_S - 1, START_S + LENGTH_S + 1)
    assert any(StepLimits(goal, window, Contents(RunDirectory(tmp_path), latency=store)).unproven()) == fails


@pytest.mark.parametrize(
    ("left", "tolerated", "hung", "fails"),
    [
        ("fail_ratio{GET /items}", (), 5, True),
        ("fail_ratio{GET /items}", (), 2, False),
        ("fail_ratio{GET /cart}", (), 5, False),
        ("fail_ratio{*}", (), 5, False),
        (None, ("GET /items",), 5, True),
        (None, ("GET /cart",), 5, False),
    ],
)
def test_a_step_keeps_the_default_limit_for_the_other_names(tmp_path, left, tolerated, hung, fails):
    store = with_waits("GET /cart", range(hung))
    goal = Goal((parse(left, "< 5%"),) if left else (), tolerated=tolerated)
    window = MeasuredWindow(store, START_S, START_S + LENGTH_S - 1, START_S + LENGTH_S + 1)
    breaches = StepLimits(goal, window, Contents(RunDirectory(tmp_path), latency=store)).unproven()
    assert [breach.limit for breach in breaches] == ["fail_ratio < 1%"] * fails
