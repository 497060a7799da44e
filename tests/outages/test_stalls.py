"""Which waits of streams are stalls."""

import random
from collections.abc import Iterable

import pytest

from swarmproof.outages._stalls import Proof, find_stalls
from swarmproof.records._stream_waits import ANSWERED, BROKEN, STOPPED, StreamWaits

TOKENS = [0.05] * 100


def stalls(gaps: Iterable[float], last: str = ANSWERED, disturbed: tuple = ()) -> list[tuple[float, bool, Proof]]:
    """Those of one stream, after its records have been sent to another process."""
    sent, received, at_s, gaps = StreamWaits(), StreamWaits(), 0.0, [0.01, *gaps]
    for index, gap_s in enumerate(gaps):
        at_s += gap_s
        outcome = last if index == len(gaps) - 1 else ANSWERED
        sent.add_wait("GET /", round(gap_s * 1e9), round(at_s * 1e9), outcome, is_first=not index)
        received.add(sent.take(), 0)
    found = find_stalls(received.by_name["GET /"], disturbed)
    return [(round(one.end_s - one.begin_s, 1), one.has_ended, one.proof) for one in found]


@pytest.mark.parametrize("gaps", [TOKENS, [15] * 3, [*[0.001] * 50, 5] * 4, [*TOKENS, 0.9], [4, 3.9]])
@pytest.mark.parametrize("last", [ANSWERED, BROKEN, STOPPED])
def test_regular_streams_do_not_stall(gaps: list[float], last: str) -> None:
    assert stalls(gaps, last) == []


def test_random_notifications_do_not_stall() -> None:
    rng = random.Random(41)
    assert stalls(rng.expovariate(1) for _ in range(20_000)) == []


def test_an_unusual_wait_is_a_stall() -> None:
    assert stalls([*TOKENS, 5, *TOKENS]) == [(5, True, Proof.UNUSUAL)]
    assert stalls([*TOKENS, 5], STOPPED) == [(5, False, Proof.UNUSUAL)]
    assert stalls([*[2] * 9, 7, 2]) == [(7, True, Proof.UNUSUAL)]


def test_two_pauses_do_not_excuse_each_other() -> None:
    gaps = [*TOKENS, 5, *TOKENS, 5, *TOKENS]
    assert stalls(gaps) == [(5, True, Proof.SUSPECT)] * 2
    assert stalls(gaps, disturbed=((5, 10), (15, 20))) == [(5, True, Proof.UNUSUAL)] * 2


def test_a_silence_until_the_end_without_a_standard_is_not_decided() -> None:
    assert stalls([4], STOPPED) == [(4, False, Proof.IDLE)]
    assert stalls([2.5], STOPPED) == []
