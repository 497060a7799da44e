"""Which seconds of two runs are compared with each other.

Requests of the same moment share their luck, and so do neighbouring seconds. All requests of a period therefore count
as one observation.
"""

import itertools
from collections.abc import Sequence
from enum import StrEnum
from typing import Final, NamedTuple

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.limit_language.limits import Stretch
from swarmproof.judge.limit_language.phases import seconds_with_requests
from swarmproof.judge.limit_language.statistics import Statistic
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.report.comparison.figures import equal_parts, extent_of
from swarmproof.report.contents import Contents

#: Pairing cancels what both builds share. The periods must outlast what disturbs only one, such as its turn on a core.
PAIRED_PERIOD_S: Final = 2
#: A long load could resolve slower disturbances too, so a period lasts at least this part of the time before it.
_PERIODS_BEFORE: Final = 30
#: Separate runs are cut into so many periods, or into single seconds if they are shorter.
_SEPARATE_PERIODS: Final = 24
#: Shorter separate runs are not compared.
LEAST_LOAD_S: Final = 10


class Timing(StrEnum):
    """When two runs had their load."""

    SEPARATE = "separate"
    SIMULTANEOUS = "simultaneous"
    IN_TURNS = "in turns"


class Period(NamedTuple):
    base: Stretch
    run: Stretch
    #: For how many of these seconds each side had the load.
    loaded_s: tuple[float, float]

    def until(self, later: Period) -> Period:
        """Return this period joined with the next."""
        loaded_s = self.loaded_s[0] + later.loaded_s[0], self.loaded_s[1] + later.loaded_s[1]
        return Period((self.base[0], later.base[1]), (self.run[0], later.run[1]), loaded_s)


def timing_of(base: Contents, run: Contents) -> Timing:
    ours, theirs = base.info.pairing, run.info.pairing
    if not ours.id or ours.id != theirs.id:
        return Timing.SEPARATE
    return Timing.IN_TURNS if ours.in_turns or theirs.in_turns else Timing.SIMULTANEOUS


def periods_of(statistic: Statistic, base: Contents, run: Contents) -> list[Period]:
    """Those of paired runs never change while the runs grow."""
    timing = timing_of(base, run)
    if timing is Timing.SEPARATE:
        return _by_elapsed_time(statistic, base.latency, run.latency)
    (first, last), (other_first, other_last) = _complete_seconds(base.latency), _complete_seconds(run.latency)
    first, last = max(first, other_first), min(last, other_last)
    if timing is Timing.SIMULTANEOUS:
        return _lengthened([Period((at_s, at_s + 1), (at_s, at_s + 1), (1, 1)) for at_s in range(first, last)])
    turns = (
        Period(ours, theirs, (our_s, their_s))
        for (ours, our_s), (theirs, their_s) in zip(_turns(base), _turns(run), strict=False)
    )
    return _lengthened([one for one in turns if first <= min(one.base + one.run) <= max(one.base + one.run) <= last])


def _complete_seconds(store: LatencyStore) -> Stretch:
    """While the load runs, some process may not have written the newest two seconds yet."""
    first, last = store.span().whole_seconds()
    return first, last if store.end_ns else min(last, (store.newest_s or 0) - 1)


def _turns(contents: Contents) -> list[tuple[Stretch, float]]:
    """Each turn with its length. It owns the seconds until the side's next one, because slow replies come in those."""
    return [
        ((round(begin_ns / NS_PER_S), round(next_ns / NS_PER_S)), (end_ns - begin_ns) / NS_PER_S)
        for (begin_ns, end_ns), (next_ns, _) in itertools.pairwise(contents.info.pairing.turns_ns)
        if end_ns > begin_ns
    ]


def _lengthened(short: Sequence[Period]) -> list[Period]:
    found: list[Period] = []
    growing = None
    for period in short:
        growing = growing.until(period) if growing else period
        begin_s, end_s = min(growing.base[0], growing.run[0]), max(growing.base[1], growing.run[1])
        if end_s - begin_s >= max(PAIRED_PERIOD_S, (begin_s - short[0].base[0]) // _PERIODS_BEFORE):
            found.append(growing)
            growing = None
    return found


def _by_elapsed_time(statistic: Statistic, *stores: LatencyStore) -> list[Period]:
    extents = [
        extent_of(statistic, one) if seconds_with_requests(one) else one.span().whole_seconds() for one in stores
    ]
    if (shortest_s := min(last - first for first, last in extents)) < LEAST_LOAD_S:
        return []
    parts = (equal_parts(*extent, min(_SEPARATE_PERIODS, shortest_s)) for extent in extents)
    return [Period(base, run, (base[1] - base[0], run[1] - run[0])) for base, run in zip(*parts, strict=True)]
