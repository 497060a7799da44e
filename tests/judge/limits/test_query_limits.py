"""Limits on the series of a Prometheus query."""

import math
from collections.abc import Sequence
from dataclasses import replace

import pytest

from swarmproof.judge.checks.performance.query_limits import evaluate_query
from swarmproof.judge.checks.performance.query_periods import Period
from swarmproof.judge.limit_language.limits import Stretch, read_limit, split_limit
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.metrics import METRIC
from swarmproof.records.prometheus import Gap, QueryAnswer, Series

NAN, INF = math.nan, math.inf
CALM = [0.0] * 12


def series(values: Sequence[float], *gaps: Gap, name: str = "a") -> Series:
    """A scrape every 5 s, after a high one before the load."""
    return Series({"instance": name}, ((-3, 99), *((2 + 5 * at, value) for at, value in enumerate(values))), 5, gaps)


def judged(
    text: str, answer: QueryAnswer | None, *stretches: Stretch, store: LatencyStore | None = None
) -> tuple[float | None, bool | None]:
    period = Period(stretches or [(1000, 1060)], 1000, 1000, 1060)
    return evaluate_query(read_limit(*split_limit(text)), "q", answer, period, store or LatencyStore())[:2]


@pytest.mark.parametrize(
    ("limit", "found", "expected"),
    [
        ("mean{q} < 1", [series(CALM)], (0, True)),
        ("mean{q} < 1", [*[series(CALM)] * 9, series([2] * 12, name="b")], (2, False)),
        ("min{q} >= 1", [series([1] * 12), series(CALM, name="b")], (0, False)),
        ("p50{q} < 200ms", [series([0.1] * 12)], (0.1, True)),
        ("mean{q} over 10s < 2", [series([*CALM[2:], 3, 3])], (3, False)),
        ("mean{q} over 2s < 2", [series(CALM)], (0, None)),
        ("mean{q} < 1", [series([NAN] * 12)], (None, None)),
        ("mean{q} < 1", [series([NAN] * 10 + [0, 0])], (0, None)),
        ("mean{q} < 1", [series([NAN, *CALM[1:]]), series([NAN] * 12, name="idle")], (0, True)),
        ("mean{q} < 1", [series([INF, -INF, *CALM[2:]])], (1e100, False)),
        ("p50{q} < 1", [series([INF, *CALM[1:]])], (0, True)),
        ("mean{q} < 1", [series(CALM), series([NAN] * 11 + [5], name="b")], (5, None)),
        ("max{q} < 1", [series([5], Gap("a", 7, 60, 11))], (5, False)),
        ("max{q} < 1", [series(CALM), series(CALM[:9], Gap("b", 47, 60, 3), name="b")], (0, None)),
        ("max{q} < 1", [series(CALM, Gap("a", 7, 12, 1))], (0, True)),
        ("max{q} < 1", [series(CALM, Gap("a", -28, 2, 6))], (0, True)),
        ("max{q} < 1", [series(CALM, Gap("a", 7, 12, 1), Gap("a", 27, 32, 1))], (0, None)),
        ("mean{q} < 1", [series([], Gap("a", 2, 60, 12)), series([2] * 12, name="b")], (2, False)),
    ],
)
def test_each_series_must_keep_the_limit_on_enough_scrapes(
    limit: str, found: list[Series], expected: tuple[float | None, bool | None]
) -> None:
    assert judged(limit, QueryAnswer("up", tuple(found))) == expected


def test_a_phase_has_only_its_own_scrapes_and_gaps() -> None:
    answer = QueryAnswer("up", (series([0, 0, 0, 0, 9, 9, 9, 9], Gap("a", 42, 60, 4)),))
    assert judged("max{q} before faults < 1", answer, (1000, 1020)) == (0, True)
    assert judged("mean{q} during faults < 1", answer, (1020, 1040)) == (9, False)
    assert judged("max{q} during faults < 10", answer, (1020, 1025)) == (9, None)
    assert judged("max{q} after faults < 1", answer, (1040, 1060)) == (None, None)


def test_an_incomplete_answer_passes_nothing() -> None:
    answer = QueryAnswer("up", (series(CALM),))
    for partial in (
        replace(answer, warnings=("a store is down",)),
        replace(answer, omitted=1),
        QueryAnswer("up"),
        None,
    ):
        assert judged("max{q} < 1", partial)[1] is None


def test_a_partial_answer_misses_nothing_but_omitted_series_and_hints_leave_a_miss() -> None:
    answer, hint = QueryAnswer("sum(up)", (series(CALM),)), 'PromQL info: metric might not be a counter: "served"'
    assert judged("min{q} >= 1", replace(answer, warnings=(hint, "a store is down"))) == (0, None)
    assert judged("min{q} >= 1", replace(answer, warnings=(hint,), omitted=1)) == (0, False)
    assert judged("max{q} < 1", replace(answer, warnings=(hint,))) == (0, True)


def test_each_part_of_a_phase_needs_a_whole_range_to_meet_a_limit_but_one_can_miss_it() -> None:
    calm, high = (QueryAnswer("rate(a[20s])", (series([value] * 12),)) for value in (0, 2))
    assert judged("mean{q} during faults < 1", calm, (1000, 1040)) == (0, True)
    assert judged("mean{q} during faults < 1", calm, (1000, 1040), (1045, 1060)) == (0, None)
    assert judged("mean{q} during faults < 1", high, (1000, 1040), (1045, 1060)) == (2, False)


def test_a_name_that_a_metric_has_too_needs_its_prefix() -> None:
    store, answer = LatencyStore(), QueryAnswer("up", (series(CALM),))
    store.metrics.add({"series": [["q", "", METRIC, 0, []]]})
    assert judged("max{q} < 1", answer, store=store) == (None, None)
    assert judged("max{prometheus:q} < 1", answer, store=store) == (0, True)
