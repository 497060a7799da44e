"""Compares times with those before the faults. In the `Counts` here, `failed` are the times above the bound."""

from collections.abc import Iterable, Iterator, Mapping
from itertools import pairwise
from typing import NamedTuple

from swarmproof.core.yielding import interruptible
from swarmproof.judge.outages.baseline import ENOUGH, KEPT, LUCK, Counts, chance_of


class SlowStretch(NamedTuple):
    """Seconds in which many times were slow. It begins and ends with such a second."""

    seconds: list[int]
    counts: Counts
    #: How likely so many slow times are if nothing has changed.
    chance: float
    #: The next second that has a time; None if the normal times from then on are so few that they may be luck.
    normal_at: int | None


def total(parts: Iterable[Counts]) -> Counts:
    return Counts(*map(sum, zip(Counts(0, 0), *parts, strict=True)))


def excess(counts: Counts, usual: Counts) -> float:
    """Return a positive number if most of the times that used to be normal are slow."""
    return counts.share - (1 + usual.share) / 2


def partly_slow_stretches(by_second: Mapping[int, Counts], usual: Counts) -> Iterator[SlowStretch]:
    """Yield the stretches in which a fifth of the times that used to be normal are slow.

    One ends with two or more seconds that have under half that share, and too many normal times for luck.
    """
    rise = (1 - KEPT) * (1 - usual.share)
    seconds = sorted(by_second)
    shares = (by_second[at_s].share for at_s in interruptible(seconds))
    slow = [place for place, share in enumerate(shares) if share > usual.share + rise / 2]
    begin = min(slow, default=0)
    for place, following in pairwise([*slow, len(seconds)]):
        gap = seconds[place + 1 : following]
        has_ended = len(gap) > 1 and sum(by_second[at_s].ok for at_s in gap) >= ENOUGH
        if has_ended or following == len(seconds):
            within, begin = seconds[begin : place + 1], following
            counts = total(by_second[at_s] for at_s in within)
            if counts.share >= usual.share + rise:
                yield SlowStretch(within, counts, chance_of(usual, counts), gap[0] if has_ended else None)


def slow_stretches(by_second: Mapping[int, Counts], usual: Counts) -> Iterator[SlowStretch]:
    """Yield the stretches in order. Each second has the same weight, because waiting users send few requests."""
    seconds, begin = sorted(by_second), 0
    normal_left = total(by_second.values()).ok
    while begin < len(seconds):
        summed, most, stop = 0.0, 0.0, begin + 1
        for place in interruptible(range(begin, len(seconds))):
            summed += excess(by_second[seconds[place]], usual)
            if summed <= 0:
                break
            if summed > most:
                most, stop = summed, place + 1
        parts = [by_second[at_s] for at_s in seconds[begin:stop]]
        normal_left -= sum(part.ok for part in parts)
        if most:
            counts, normal_share = total(parts), 1 - sum(part.share for part in parts) / len(parts)
            has_ended = normal_share**normal_left < LUCK
            normal_at = seconds[stop] if has_ended else None
            yield SlowStretch(seconds[begin:stop], counts, chance_of(usual, counts), normal_at)
        begin = stop
