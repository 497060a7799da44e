"""Limits on a stage and combined selectors, on requests that are given one by one."""

from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.checks.performance.selectable import PlannedLoad, Selectable
from swarmproof.judge.limit_language.limits import read_limit, split_limit
from swarmproof.judge.limit_language.query_names import query_named
from swarmproof.judge.limit_language.selector_syntax import Selector, parse_selector
from swarmproof.load.control.abort_thresholds import AbortWatch
from swarmproof.records.breakdown.table import breakdown_of
from swarmproof.records.loads.profile import LoadGroup, stored
from swarmproof.records.measurements.latency import FAILED, OK
from swarmproof.records.rates import parse_stages
from swarmproof.records.run.run_info import RunInfo
from tests.judge.limits.selectors.given_requests import ZERO, steady, task
from tests.judge.limits.selectors.stages import THREE, group, judged, staged_case
from tests.judge.synthetic import S

RISING = [
    *steady("A", "GET search", 10, seconds=range(3)),
    *steady("A", "GET search", 100, seconds=range(3, 7)),
    *(  # none of the slow ones begins before its stage
        (*request[:3], min(max(request[2] - 7000, 100), 900), request[4])
        for request in steady("A", "GET search", seconds=range(7, 10), fails=[9])
    ),
    *steady("A", "GET a, b", 20),
]
BESIDE = [*RISING, *steady("B", "GET search", 400)]


@pytest.mark.parametrize(
    ("text", "meant"),
    [
        ("stage:2", Selector(2)),
        (" search ,STAGE : 02,Class:Admin", Selector(2, "Admin", name="search")),
        ("*,stage:2", Selector(2, is_each=True)),
        ("task:A.b, class:A", Selector(user_class="A", task="A.b")),
        ("stage:2, GET a,  b, class:A", Selector(2, "A", name="GET a,  b")),
        ("request:task:send, stage:1", Selector(1, name="request:task:send")),
        ("a, b", None),
        ("a, *", None),
        ("request:class:x, y", None),
    ],
)
def test_parts_stand_in_any_order(text, meant):
    assert parse_selector(text) == meant


@settings(max_examples=200, deadline=None, derandomize=True)
@given(
    st.lists(st.sampled_from(["stage:2", "stage:x", "class:A", "task:B", "*", "a", " b", ""]), min_size=1, max_size=4)
)
def test_a_real_name_keeps_its_meaning_alone_and_combined(pieces):
    name = ",".join(pieces).strip()
    if (selector := parse_selector(name)) and not selector.problem:
        assert parse_selector(str(selector)) == selector
    if name:
        assert parse_selector(name, name.__eq__) is None
        assert parse_selector(f"class:C, {name}, stage:3", name.__eq__) == Selector(3, "C", name=name)


@pytest.mark.parametrize(
    ("limit", "expected"),
    [
        ("p95{stage:2} < 300ms", (True, 0.1)),
        ("p95{stage:3} < 300ms", (False, 0.9)),
        ("count{stage:2} >= 80", (True, 80)),
        ("rate{stage:2, search} > 25", (False, 20)),
        ("max{stage:2, search} < 300ms", (False, 0.4)),
        ("max{search, class:a, stage:2} < 300ms", (True, 0.1)),
        ("max{stage:2, class:B} < 300ms", (False, 0.4)),
        ("max{stage:2, a, b} < 300ms", (True, 0.02)),
        ("max{class:B, search} < 500ms", (True, 0.4)),
        ("max{class:B, a, b} < 500ms", (False, None)),
        ("max{class:B, *} < 500ms", (True, 0.4)),
        ("max{class:A, *} < 500ms", (False, 0.9)),
        ("max{stage:1, *} < 300ms", (False, 0.4)),
        ("max{stage:1, class:A, *} < 300ms", (True, 0.02)),
        ("fail_ratio{stage:2} <= 0", (True, 0)),
        ("fail_ratio{stage:3, class:A, search} over 1s < 50%", (False, 1)),
        ("rate{stage:2} over 2s > 19", (True, 20)),
        ("max{stage:4} < 1s", (False, None)),
        ("max{task:A, search} < 1s", (None, None)),
    ],
)
def test_each_part_narrows_the_samples(limit, expected):
    assert judged(limit, BESIDE, [THREE, group("B", "1")]) == expected


def test_a_request_called_like_a_stage_is_that_request():
    requests = [*RISING, *steady("A", "GET stage:2", 700), *steady("A", "GET class:x, y", 600)]
    assert judged("min{stage:2} < 1s", requests) == (True, 0.7)
    assert judged("min{class:x, y} < 1s", requests) == (True, 0.6)
    assert judged("count{class:x, y, stage:1} > 0", requests) == (True, 30)


def test_a_phase_is_its_part_of_the_stage():
    assert judged("max{stage:2} during faults < 300ms", RISING, faults=[(4, 5)]) == (True, 0.1)
    assert judged("max{stage:2} after faults < 300ms", RISING, faults=[(0, 1)]) == (True, 0.1)
    assert judged("max{stage:1} during faults < 300ms", RISING, faults=[(4, 5)]) == (False, None)


def test_a_task_has_the_runs_that_ended_in_the_stage():
    runs = [task("A", "A.buy", second, [5, 0, 0, 0], 50 if second < 7 else 800) for second in range(10)]
    assert judged("max{stage:2, task:A.buy} < 300ms", RISING, tasks=runs) == (True, 0.05)
    assert judged("count{task:A.buy, stage:3, class:A} > 15", RISING, tasks=runs) == (False, 15)


@pytest.mark.parametrize("users", ["1 for 2.5s, 2 for 4.2s, 3 for 3.3s", "3 for 2.5s, 1 for 4.2s, 2 for 3.3s"])
def test_the_figures_are_those_of_the_table(users):
    groups = [group("A", users)]
    case = staged_case("p50 < 1s", RISING, groups)
    for row in breakdown_of(case.latency, case.info.load).stages:
        summary = row.figures.summary
        shown = {"count": summary.count, "rate": summary.rate, "p95": summary.p95_us / 1e6}
        for figure, value in (shown | {"fail_ratio": summary.failed / summary.count}).items():
            assert judged(f"{figure}{{stage:{row.number}}} >= 0", RISING, groups)[1] == round(value, 2)


def test_what_begins_in_a_stage_and_ends_after_it_prevents_a_pass():
    quick = steady("A", "GET search", 10, seconds=range(4))
    frozen = [("A", "GET search", 9500, 5500, OK)] * 2
    timed_out = [("A", "GET search", 9500, 5500, FAILED)] * 2
    late = [("A", "GET search", 9500, 2200, FAILED)] * 2
    assert judged("p50{stage:2} < 300ms", quick + frozen) == (None, 0.01)
    assert judged("fail_ratio{stage:2} < 1%", quick + timed_out) == (None, 0)
    assert judged("p50{stage:1} < 300ms", quick + frozen) == (True, 0.01)
    assert judged("max{stage:2} < 300ms", quick + late) == (True, 0.01)
    assert judged("fail_ratio{stage:2} < 1%", quick + late) == (True, 0)
    assert judged("p50{stage:2} < 300ms", quick, hanging=[("A", "GET search")]) == (None, 0.01)


def test_a_stage_that_did_not_run_whole_cannot_pass():
    longer = [group("A", "1 for 3s, 2 for 20s, 3 for 3s")]
    assert judged("p50{stage:1} < 1s", RISING, longer)[0] is True
    assert judged("p50{stage:2} < 1s", RISING, longer)[0] is None
    assert judged("count{stage:2} > 1000", RISING, longer)[0] is None
    assert judged("max{stage:2} < 300ms", RISING, longer)[0] is False
    assert judged("count{stage:3} < 1", RISING, longer) == (None, None)
    assert judged("count{stage:1} < 1", RISING, [THREE | LoadGroup(after="B", is_waiting=True)]) == (None, None)
    of_shape = LoadGroup(classes=["A"], rate=stored(parse_stages("20 for 30s, 40 for 30s, 0")), rate_counts="requests")
    assert judged("p50{stage:1} < 1s", RISING, [of_shape], has_shape=True)[0] is None
    assert judged("count{stage:1} < 1", RISING, []) == (None, None)


def test_undelivered_load_counts_only_in_its_stage():
    rate = LoadGroup(name="A", classes=["A"], rate=stored(parse_stages("20 for 9s, 21 for 1s")), rate_counts="tasks")
    groups = [rate | LoadGroup(end_s=10.0)]

    def results(ends_in_last_second, starts_in_last_second):
        runs = [task("A", "A.buy", at_s, [20, 0, 0, 0] if at_s < 9 else ends_in_last_second) for at_s in range(10)]
        case = staged_case("p50{stage:1} < 1s; p50{stage:2} < 1s", RISING, groups, tasks=runs)
        starts = case.latency.evidence.load.classes["A"].task_starts
        starts.update({ZERO // S + at_s: 20 if at_s < 9 else starts_in_last_second for at_s in range(10)})
        return [row["holds"] for row in thresholds.assess(case).evidence["results"]]

    assert results([21, 0, 0, 0], 21) == [True, True]
    assert results([11, 0, 10, 0], 21) == [True, None]
    assert results([2, 0, 0, 0], 2) == [True, None]


def test_a_limit_on_failures_covers_only_its_part():
    def limited(limits):
        return thresholds.limited_failures(staged_case(limits, BESIDE, [THREE, group("B", "1")]))

    assert limited("fail_ratio{stage:3} < 50%; fail_ratio{stage:3, search} < 50%") == set()
    assert limited("fail_ratio{class:A, search} < 50%") == set()
    assert limited("fail_ratio{class:A, search} < 50%; fail_ratio{class:B, *} < 1%") == {"GET search"}


def test_a_query_can_stand_beside_a_stage():
    def named(selector, *queries):
        return query_named(read_limit(f"max{{{selector}}}", "< 1"), queries)

    assert named("stage:2, pool", "pool") == named("prometheus:pool, stage:2", "pool") == "pool"
    assert named("stage:2, pool", "pool", "stage:2, pool") == "stage:2, pool"
    assert named("class:A, pool", "pool") is None


def test_the_stages_of_a_class_count_from_its_start():
    groups = [THREE, group("B", "1 for 2s, 2 for 3s", start_s=5.0)]
    assert judged("count{stage:2, class:B} > 0", BESIDE, groups) == (True, 30)


@pytest.mark.parametrize(
    ("limit", "aborted_at_s"),
    [
        ("max{stage:2} < 300ms abort", None),
        ("max{stage:2} < 50ms abort", 10),
        ("max{stage:2, *} over 2s < 50ms abort", 5),
        ("max{stage:3, class:A, search} over 1s < 300ms abort", 8),
        ("rate{stage:2} > 19 abort", None),
    ],
)
def test_a_limit_aborts_only_for_its_stage(limit, aborted_at_s):
    case = staged_case(limit, RISING)
    watch = AbortWatch(case.facts)
    watch.load = RunInfo.from_json(case.facts).load
    missed = (at_s for at_s in range(1, 12) if watch.missed(case.latency, ZERO + at_s * S, ZERO, has_workers=False))
    assert next(missed, None) == aborted_at_s


@pytest.mark.parametrize(
    ("selector", "load", "is_refused"),
    [
        ("stage:3", PlannedLoad([THREE, group("B", "1")]), False),
        ("stage:3, class:B", PlannedLoad([THREE, group("B", "1")]), False),
        ("stage:0", PlannedLoad([THREE]), True),
        ("stage:two", PlannedLoad([THREE]), True),
        ("stage:4", PlannedLoad([THREE]), True),
        ("stage:1", PlannedLoad([LoadGroup(classes=["A", "B"])]), True),
        ("stage:2", PlannedLoad([THREE, group("B", "1 for 1s, 2 for 2s")]), True),
        ("stage:2", PlannedLoad([THREE, group("B", "5 for 3s, 9 for 4s")]), False),
        ("stage:2, task:B.sell", PlannedLoad([THREE, group("B", "1 for 1s, 2 for 2s")]), False),
        ("stage:3, class:B", PlannedLoad([THREE, group("B", "1 for 1s, 2 for 2s")]), True),
        ("stage:3", PlannedLoad([THREE], run_time_s=7), True),
        ("stage:1", PlannedLoad([THREE], warm_up_s=3), True),
        ("stage:2", PlannedLoad([group("A", "1 for 3s, 2 for 500ms, 1 for 3s")]), True),
        ("stage:9", PlannedLoad([LoadGroup(classes=["A", "B"])], shape="Steps"), False),
        ("stage:2", PlannedLoad([LoadGroup(classes=["A", "B"])], shape="Rush"), False),
        ("stage:3", PlannedLoad([LoadGroup(classes=["A", "B"])], shape="Rush"), True),
        ("stage:1, stage:2", None, True),
        ("class:A, class:B", None, True),
        ("class:A, task:B.sell", None, True),
        ("class:C, search", None, True),
        ("class:A, metric:tokens", None, True),
        ("task:A.buy, *", None, True),
        ("class:A, *, search", None, True),
    ],
)
def test_what_can_match_nothing_is_refused_before_the_load(selector, load, is_refused):
    script = Selectable({"A": ["A.buy"], "B": ["B.sell"]}, shape_rates={"Rush": "5 for 2s, 9 for 2s"})
    limits = [read_limit(*split_limit(f"p95{{{selector}}} < 1s"))]
    assert bool(script.refusal(limits, load=load)) is is_refused
    assert not replace(script, in_names=["stage", "class", "task"]).refusal(limits, load=load)
