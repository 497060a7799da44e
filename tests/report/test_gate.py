"""Changes between two runs fail a gate when they are real, and never when a run varies as much within itself."""

import random
from pathlib import Path

import pytest

from swarmproof.core.exit_codes import EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.records.measurements.latency import FAILED as BAD
from swarmproof.records.measurements.latency import OK, LatencyRecorder, LatencyStore
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.gate import FAILED, KEPT, UNKNOWN, GateError, exit_code, judge_changes, read_change
from swarmproof.report.contents import Contents
from tests.report.comparison.timed_runs import S, with_times


def served(seed: int, *, slower: float = 1.0, fails: float = 0.01, seconds: int = 30, per_s: int = 100) -> Contents:
    """A run against a server whose machine has other things to do: slow seconds, and now and then a pause."""
    rng = random.Random(seed)
    recorder = LatencyRecorder()
    for second in range(seconds):
        weather = rng.lognormvariate(0, 0.15) * slower
        pause_ms = rng.random() * 40 if rng.random() < 0.15 else 0.0
        for place in range(per_s):
            end_ns = (1000 + second) * S + place * S // per_s
            took_ms = (0.5 + rng.expovariate(0.5)) * weather + (pause_ms if place == 0 else 0)
            begun_ns = end_ns - int(took_ms * 1e6)
            recorder.record("GET /", begun_ns, begun_ns, end_ns, BAD if rng.random() < fails else OK)
    store = LatencyStore()
    store.add(recorder.take())
    return Contents(RunDirectory(Path("run")), latency=store)


def outcome(limit: str, base: Contents, run: Contents) -> str:
    (found,) = judge_changes([read_change(limit)], base, run)
    return found.outcome


@pytest.fixture(scope="module")
def same() -> list[Contents]:
    return [served(seed) for seed in range(6)]


@pytest.mark.further
def test_two_runs_of_the_same_server_never_fail(same: list[Contents]) -> None:
    limits = [read_change(text) for text in ("p50 > +10%", "p99{GET /} > +10%", "mean > +10%", "fail_ratio > +0.1%")]
    limits.append(read_change("rate < -5%"))
    found = [one for a in same for b in same if a is not b for one in judge_changes(limits, a, b)]
    exceeded = [one for one in found if read_change(one.limit).exceeded(one.base, one.run)]
    assert {one.outcome for one in found if one not in exceeded} == {KEPT}
    assert {one.outcome for one in exceeded} == {UNKNOWN}


@pytest.mark.parametrize(
    ("base", "run", "expected"),
    [
        ([50, 100, 150, 200, 100], [50, 100, 150, 200, 200], UNKNOWN),
        ([50, 100, 150] * 4, [50, 100, 150] * 3 + [50, 350, 400], UNKNOWN),
        ([50, 100, 150] * 4, [80, 130, 190] * 4, FAILED),
        ([50, 100, 150] * 4, [100, 100, 150] * 4, UNKNOWN),
        ([50, 100, 150] * 4, [150, 50, 110] * 4, KEPT),
    ],
)
def test_an_excess_never_passes_and_fails_only_if_the_periods_confirm_it(base, run, expected):
    assert outcome("mean > +10%", with_times(base), with_times(run)) == expected


def with_outage(kind, outage_s):
    """30 s at 100 requests a second, with an outage that begins after 10 s."""
    rng = random.Random(outage_s)
    recorder = LatencyRecorder()
    for number in range(3000):
        now = kind if 1000 <= number < 1000 + outage_s * 100 else ""
        end_ns = 1000 * S + number * S // 100
        begun_ns = end_ns - (outage_s * S // 10 if now == "slow" else rng.randrange(10**6, 2 * 10**6))
        if now != "silent":
            recorder.record("GET /", begun_ns, begun_ns, end_ns, BAD if now == "errors" else OK)
    store = LatencyStore()
    store.add(recorder.take())
    return Contents(RunDirectory(Path("run")), latency=store)


@pytest.mark.parametrize(("before_s", "after_s", "expected"), [(0, 2, UNKNOWN), (3, 8, UNKNOWN), (0, 19, FAILED)])
@pytest.mark.parametrize(
    ("kind", "limit"),
    [("errors", "fail_ratio > +1%"), ("slow", "p99 > +10%"), ("slow", "mean > +10%"), ("silent", "rate < -5%")],
)
def test_an_outage_never_passes_and_a_long_one_fails(kind, limit, before_s, after_s, expected):
    base, run = with_outage(kind, before_s), with_outage(kind, after_s)
    assert [outcome(limit, base, run), outcome(limit, run, base), outcome(limit, run, run)] == [expected, KEPT, KEPT]


def test_one_twice_as_slow_fails_every_time(same: list[Contents]) -> None:
    slow = served(100, slower=2.0)
    for base in same:
        assert outcome("p50 > +10%", base, slow) == FAILED
        assert outcome("p99 > +10%", base, slow) == FAILED
        assert outcome("mean > +150%", base, slow) == KEPT
        assert outcome("p50 > +10%", slow, base) == KEPT


def test_failures_and_rates_are_compared_too(same: list[Contents]) -> None:
    assert outcome("fail_ratio > +5%", same[0], served(101, fails=0.2)) == FAILED
    assert outcome("fail_ratio > +25%", same[0], served(101, fails=0.2)) == KEPT
    assert outcome("rate < -5%", same[0], served(102, per_s=80)) == FAILED
    assert outcome("rate < -30%", same[0], served(102, per_s=80)) == KEPT


def test_what_is_too_short_to_tell_says_so_whatever_it_measured(same: list[Contents]) -> None:
    short = served(103, seconds=8)
    for slower in (1.0, 5.0):
        (found,) = judge_changes([read_change("p50 > +10%")], short, served(104, seconds=8, slower=slower))
        assert (found.outcome, "10 s or more of load" in found.text) == (UNKNOWN, True)
    assert outcome("p99.9 > +10%", same[0], same[1]) == UNKNOWN
    assert outcome("recovery > +10%", same[0], same[1]) == UNKNOWN


def recovering(times: list[float], source: str = "history") -> Contents:
    contents = served(1, seconds=1)
    contents.outages = [{"first_ack_s": str(time), "source": source} for time in times]
    return contents


def test_recoveries_are_compared_over_their_faults() -> None:
    base = recovering([0.4, 0.5, 0.45, 0.6, 0.42])
    assert outcome("recovery > +20%", base, recovering([0.9, 1.1, 0.95, 1.4, 0.92])) == FAILED
    assert outcome("recovery > +20%", base, recovering([0.41, 0.9, 0.62, 0.6, 0.8])) == UNKNOWN
    assert outcome("recovery > +20%", base, recovering([0.9, 1.1, 0.95, 1.4, 0.92], "seconds")) == UNKNOWN


def test_the_exit_code_is_that_of_the_worst(same: list[Contents]) -> None:
    slow = served(100, slower=2.0)
    limits = [read_change(text) for text in ("rate < -5%", "p50 > +10%", "p99.9 > +10%")]
    found = judge_changes(limits, same[0], slow)
    assert [one.outcome for one in found] == [KEPT, FAILED, UNKNOWN]
    assert [exit_code(found), exit_code(found[::2]), exit_code(found[:1])] == [
        EXIT_THRESHOLD,
        EXIT_UNKNOWN,
        EXIT_VALID,
    ]


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("p99", "cannot read 'p99'"),
        ("p99 > 10%", "signed"),
        ("p99 > +10ms", "cannot read"),
        ("p980 > +10%", "'p980'"),
        ("p99 > -10%", "would fail runs that did not change"),
        ("rate < +5%", "would fail runs that did not change"),
        ("recovery{GET /} > +5%", "no operation"),
    ],
)
def test_a_limit_that_cannot_be_read_is_a_sentence(text: str, says: str) -> None:
    with pytest.raises(GateError, match=says):
        read_change(text)


def test_an_operation_that_is_not_there_is_named(same: list[Contents]) -> None:
    with pytest.raises(GateError, match="neither run has that operation; choose from GET /"):
        judge_changes([read_change("p99{GET /none} > +10%")], same[0], same[1])
    nothing = Contents(RunDirectory(Path("run")))
    assert outcome("p99{GET /} > +10%", nothing, same[0]) == UNKNOWN


def listening(open_waits_s: list[int]) -> Contents:
    """Its requests stand for pushes. Each of these waits was open when its listener stopped."""
    contents = served(0, fails=0)
    evidence = contents.latency.evidence
    evidence.unasked["GET /"][1000] += 1
    evidence.intervals.add("GET /")
    for wait_s in open_waits_s:
        evidence.streams.add_open_wait("GET /", wait_s * S, 1029 * S, is_due=True)
    return contents


@pytest.mark.parametrize("limit", ["mean{GET /} > +25%", "p90{GET /} > +25%", "p90 > +25%"])
@pytest.mark.parametrize(
    ("base", "run", "expected"),
    [([], [20] * 7, UNKNOWN), ([20], [20] * 7, UNKNOWN), ([20] * 7, [21] * 7, KEPT), ([20], [], KEPT), ([], [0], KEPT)],
)
def test_listeners_that_still_wait_rule_out_a_pass(limit, base, run, expected):
    assert outcome(limit, listening(base), listening(run)) == expected


def hanging(waits_s: list[int]) -> Contents:
    """Each of these requests had no reply when its user stopped."""
    contents, recorder = served(0, fails=0), LatencyRecorder()
    for wait_s in waits_s:
        recorder.cancelled("GET /", (1029 - wait_s) * S, (1029 - wait_s) * S, 1029 * S)
    contents.latency.add(recorder.take())
    return contents


@pytest.mark.parametrize(
    ("base", "run", "expected"), [([], [20] * 7, UNKNOWN), ([20] * 7, [21] * 7, KEPT), ([20], [], KEPT)]
)
def test_requests_that_still_wait_rule_out_a_pass(base, run, expected):
    assert outcome("p90 > +25%", hanging(base), hanging(run)) == expected


@pytest.mark.parametrize(("run", "expected"), [([20] * 7, UNKNOWN), ([20], KEPT), ([], KEPT)])
def test_hung_requests_may_be_further_failures(run, expected):
    assert outcome("fail_ratio > +0.1%", hanging([]), hanging(run)) == expected
