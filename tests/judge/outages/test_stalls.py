"""Which waits of streams are stalls."""

import random
from collections.abc import Iterable
from itertools import accumulate

import pytest

from swarmproof.judge.outages.periods import IDLE, STALLED
from swarmproof.judge.outages.stalls import find_stalls
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.stream_life import StreamLife, streams
from swarmproof.records.measurements.stream_waits import ANSWERED, BROKEN, STOPPED, StreamWaits

TOKENS = [0.05] * 100
#: The symptom, and whether it is only a suspicion.
Proof = tuple[str, bool]
UNUSUAL, SUSPECT, UNDECIDED = (STALLED, False), (STALLED, True), (IDLE, False)


def stalls(gaps: Iterable[float], last: str = ANSWERED, disturbed: tuple = ()) -> list[tuple[float, bool, Proof]]:
    """Those of one stream, after its records have been sent to another process."""
    sent, received, at_s, gaps = StreamWaits(), StreamWaits(), 0.0, [0.01, *gaps]
    for index, gap_s in enumerate(gaps):
        at_s += gap_s
        outcome = last if index == len(gaps) - 1 else ANSWERED
        sent.add_wait("GET /", round(gap_s * 1e9), round(at_s * 1e9), outcome, is_first=not index)
        received.add(sent.take(), 0)
    found = find_stalls(received, "GET /", disturbed)
    return [(round(one.end_s - one.begin_s, 1), one.has_ended, (one.symptom, one.is_suspicion)) for one in found]


@pytest.mark.parametrize("gaps", [TOKENS, [15] * 3, [*[0.001] * 50, 5] * 4, [*TOKENS, 0.9], [4, 3.9]])
@pytest.mark.parametrize("last", [ANSWERED, BROKEN, STOPPED])
def test_regular_streams_do_not_stall(gaps: list[float], last: str) -> None:
    assert stalls(gaps, last) == []


def test_random_notifications_do_not_stall() -> None:
    rng = random.Random(41)
    assert stalls(rng.expovariate(1) for _ in range(20_000)) == []


def test_an_unusual_wait_is_a_stall() -> None:
    assert stalls([*TOKENS, 5, *TOKENS]) == [(5, True, UNUSUAL)]
    assert stalls([*TOKENS, 5], STOPPED) == [(5, False, UNUSUAL)]
    assert stalls([*[2] * 9, 7, 2]) == [(7, True, UNUSUAL)]


def test_two_pauses_do_not_excuse_each_other() -> None:
    gaps = [*TOKENS, 5, *TOKENS, 5, *TOKENS]
    assert stalls(gaps) == [(5, True, SUSPECT)] * 2
    assert stalls(gaps, disturbed=((5, 10), (15, 20))) == [(5, True, UNUSUAL)] * 2


def test_a_silence_until_the_end_without_a_standard_is_not_decided() -> None:
    assert stalls([4], STOPPED) == [(4, False, UNDECIDED)]
    assert stalls([2.5], STOPPED) == []


@pytest.mark.parametrize(
    ("gaps", "expected"),
    [
        ([*TOKENS, 5, *TOKENS], [(5, UNUSUAL)]),
        ([*[1] * 9, 7, 1], [(7, UNUSUAL)]),
        ([*[1] * 9, 40, 1], [(40, UNUSUAL)]),
        ([0.1, 0.7, 9], [(9, SUSPECT)]),
        ([30], []),
        ([0.1, 30], []),
        ([0.1, *[0.001] * 200, 30], []),
        ([15] * 9, []),
        ([*[0.001] * 50, 5] * 4, []),
    ],
)
@pytest.mark.parametrize("heartbeat_s", [0.2, 2])
def test_heartbeats_hide_no_pause_of_regular_events(
    gaps: list[float], expected: list[tuple[float, Proof]], heartbeat_s: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Ten streams get the same events, and a heartbeat whenever they have been quiet for `heartbeat_s`."""
    monkeypatch.setattr(recorder.evidence, "streams", StreamWaits())
    monkeypatch.setattr(streams, "_names", {})
    start_ns = 10**12
    lives = [StreamLife("GET /", start_ns, start_ns) for _ in range(10)]
    for gap_s, at_s in zip(gaps, accumulate(gaps), strict=True):
        beats_s = [at_s - gap_s + heartbeat_s * count for count in range(1, int(gap_s / heartbeat_s - 0.01) + 1)]
        for arrived_s in (*beats_s, at_s):
            for life in lives:
                life.expect_events()
                life.progress(now_ns := start_ns + round(arrived_s * 1e9))
                (life.event if arrived_s == at_s else life.heartbeat)(now_ns)
    for life in lives:
        life.complete(life.last_ns)
    recorder.gather()
    received = StreamWaits()
    received.add(recorder.evidence.streams.take(), 0)
    found = [
        (round(one.end_s - one.begin_s), (one.symptom, one.is_suspicion)) for one in find_stalls(received, "GET /")
    ]
    assert max(found, default=None, key=lambda one: one[0]) == max(expected, default=None)


@pytest.mark.parametrize(
    ("quiet", "disturbed", "proofs"),
    [
        pytest.param([(2, 40, STOPPED)], [], [UNDECIDED], id="without a fault"),
        pytest.param([(2, 40, STOPPED)], [(10, 22)], [UNDECIDED], id="long before a fault"),
        pytest.param([(2, 10, BROKEN), (14, 40, STOPPED)], [(10, 22)], [SUSPECT, UNDECIDED], id="each time"),
        pytest.param([(10, 40, STOPPED)], [(10.1, 22)], [UNUSUAL], id="with a fault"),
    ],
)
def test_events_that_cease_behind_heartbeats_only_convict_with_a_fault(
    quiet: list[tuple[int, int, str]], disturbed: list[tuple[float, float]], proofs: list[Proof]
) -> None:
    waits = StreamWaits()
    waits.add_short("GET /", 8 * 10**9, 1, for_event=True)
    for begin_s, end_s, outcome in quiet:
        waits.add_wait("GET /", (end_s - begin_s) * 10**9, end_s * 10**9, outcome, is_first=False, for_event=True)
    assert [(stall.symptom, stall.is_suspicion) for stall in find_stalls(waits, "GET /", disturbed)] == proofs
