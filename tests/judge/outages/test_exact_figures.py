"""The figures of an exact timeline, on histories made up of regular operations."""

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages.figures import first_error_or_gap_ns, missed_requests, normal_again_ns
from swarmproof.records.histories.operations import FAIL, OK, Operation
from tests.judge.build import history_of

MS = 1_000_000
STRIKE = 100 * NS_PER_S


def steady(begin_ms: int, end_ms: int, took_ms: int = 2, every_ms: int = 10, status: str = OK) -> list[Operation]:
    """One operation every `every_ms`, ending at these times after the strike."""
    return [
        Operation(at, 1, "put", "k", call_ns=STRIKE + (at - took_ms) * MS, return_ns=STRIKE + at * MS, status=status)
        for at in range(begin_ms, end_ms, every_ms)
    ]


def test_an_outage_ends_when_the_latency_is_what_it_was() -> None:
    slow = steady(500, 1000, took_ms=200)
    line = history_of(steady(-5000, 0) + slow + steady(1000, 4000))
    assert normal_again_ns(line, STRIKE, STRIKE + 500 * MS) == STRIKE + NS_PER_S
    assert (
        first_error_or_gap_ns(line, STRIKE, STRIKE + 500 * MS) == STRIKE + 90 * MS
    )  # 100 ms of silence, from 10 ms before
    lost = missed_requests(line, STRIKE, STRIKE + NS_PER_S)
    assert lost is not None
    assert 48 <= lost <= 52  # half a second of a hundred a second


def test_an_error_is_detected_before_a_silence_is_long_enough() -> None:
    line = history_of(steady(-5000, 0) + steady(30, 31, status=FAIL) + steady(900, 2000))
    assert first_error_or_gap_ns(line, STRIKE, STRIKE + 900 * MS) == STRIKE + 30 * MS


def test_a_fault_that_nobody_felt_costs_nothing() -> None:
    line = history_of(steady(-5000, 5000))
    assert normal_again_ns(line, STRIKE, STRIKE) == STRIKE
    assert first_error_or_gap_ns(line, STRIKE, STRIKE + NS_PER_S) is None
    assert (missed_requests(line, STRIKE, STRIKE + NS_PER_S) or 0) <= 1


def test_what_never_came_back_has_no_figure() -> None:
    line = history_of(steady(-5000, 0) + steady(500, 3000, took_ms=400))
    assert normal_again_ns(line, STRIKE, STRIKE + 500 * MS) is None


def test_without_a_baseline_nothing_is_compared() -> None:
    line = history_of(steady(0, 2000))
    assert normal_again_ns(line, STRIKE, STRIKE) is None
    assert missed_requests(line, STRIKE, STRIKE + NS_PER_S) is None
    assert first_error_or_gap_ns(history_of([]), STRIKE, STRIKE) is None
