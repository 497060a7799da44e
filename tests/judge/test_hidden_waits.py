"""Load that was not sent and waits that left no sample do not pass for a good result."""

from typing import Any

import pytest

from swarmproof.judge.case import Case
from swarmproof.judge.checks import generator
from swarmproof.judge.checks.load.summary import describe_schedules
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.history import read_history
from swarmproof.records.measurements.latency import LatencyRecorder, LatencyStore

S = 1_000_000_000


def case_of(limit: str = "< 500ms", *, waited_s: float = 0, blocked_s: float = 0, **load: Any) -> Case:
    """One user for ten seconds: 1,000 quick requests, then one that waits."""
    recorder = LatencyRecorder()
    for _ in range(1_000):
        recorder.record("GET /", S, S, S + 1_000_000)
    call_ns = 11 * S - int(waited_s * S)
    recorder.cancelled("GET /", call_ns, call_ns, 11 * S)
    store = LatencyStore(start_ns=S, end_ns=11 * S)
    store.add(recorder.take())
    if blocked_s:
        store.evidence.add_blocked("Visitor.visit", 1, blocked_s)
    return Case(read_history(()), latency=store, facts={"thresholds": {"p99": limit}, "load": {"users": 1, **load}})


@pytest.mark.parametrize(
    ("limit", "waits", "verdict"),
    [
        ("< 500ms", {}, "valid"),
        ("< 500ms", {"waited_s": 0.3}, "valid"),
        ("< 500ms", {"waited_s": 8}, "unknown"),
        ("< 500ms", {"blocked_s": 8}, "unknown"),
        ("< 20s", {"waited_s": 8, "blocked_s": 8}, "valid"),
        ("< 10us", {"blocked_s": 8}, "missed"),
    ],
)
def test_a_hang_does_not_keep_a_latency_limit(limit: str, waits: dict[str, Any], verdict: str) -> None:
    assert thresholds.assess(case_of(limit, **waits)).verdict == verdict


@pytest.mark.parametrize(
    ("issued", "verdict", "surplus"), [(595, "valid", 0), (400, "unknown", -200), (700, "valid", 100)]
)
def test_issued_arrivals_are_compared_with_those_due(issued: int, verdict: str, surplus: int) -> None:
    check = generator.assess(case_of(due=600, due_tolerance=30, issued=issued, dropped=0, unissued=0))
    assert check is not None
    assert (check.verdict, check.evidence.get("surplus_arrivals", 0)) == (verdict, surplus)
    assert bool(check.not_checked) == (surplus > 0)


@pytest.mark.parametrize(
    ("dropped", "unissued", "verdict"),
    [(0, 0, "valid"), (0, 3, "valid"), (0, 90, "valid"), (0, 3_000, "unknown"), (3_000, 0, "unknown")],
)
def test_a_rate_of_requests_that_was_largely_not_sent_meets_no_limit(dropped: int, unissued: int, verdict: str) -> None:
    due = 1_000 + dropped + unissued
    group = {"classes": ["Visitor"], "rate": [[due / 10, due / 10, 0]], "rate_counts": "requests"}
    case = case_of(
        **{"start_ns": S, "end_ns": 11 * S, "rate": str(due / 10), "rate_counts": "requests"},
        **{"issued": 1_000, "dropped": dropped, "unissued": unissued, "profile": {"groups": [group]}},
        outcomes={"": {"asked": due, "started": 1_000, "dropped": dropped, "not_started": unissued}},
    )
    check = generator.assess(case)
    assert check is not None
    assert (bool(check.rulings), thresholds.assess(case).verdict) == (verdict == "unknown", verdict)
    assert check.verdict == ("unknown" if dropped else "valid")  # a missed limit remains the result
    assert ("3 000" in next(describe_schedules([], case.info.load))) == (verdict == "unknown")
