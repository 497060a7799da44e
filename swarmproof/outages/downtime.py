"""Splits the time until a request name recovered into its separate outages, and distinguishes delays from outages."""

import math
from collections.abc import Iterable, Iterator
from itertools import pairwise
from typing import Final

from swarmproof.outages.exact import GAP_NS, Exact
from swarmproof.outages.phases import NS_PER_S
from swarmproof.outages.timeline import BY_CHANCE, STALL_FACTOR, STALLED_US, US_PER_S, Timeline, Trouble
from swarmproof.records.faults import FaultRecord

#: Begin and end, in seconds of the monotonic clock.
Period = tuple[float, float]

_SLOWING_KINDS: Final = frozenset({"slow-fsync", "cpu-limit"})
_SLOWING_TOXICS: Final = frozenset({"latency", "jitter", "bandwidth", "slicer"})


def without_delays(waits: list[Trouble], line: Timeline, fault: FaultRecord, healed_s: float) -> list[Trouble]:
    """Under a fault that only slows requests, a wait is compared with the response times during that fault."""
    if not waits or not _only_slows(fault):
        return waits
    limit_s = STALL_FACTOR * line.median_s(fault.requested_ns // NS_PER_S + 1, int(healed_s))

    def is_delay(wait: Trouble) -> bool:
        silent_s = sum(not line.counts(at_s, at_s + 1).ok for at_s in range(wait.first + 1, wait.last))
        succeeded = line.counts(wait.last, wait.last + 1).ok > 0
        return succeeded and silent_s <= limit_s and wait.last <= healed_s + limit_s + 1

    return [wait for wait in waits if not is_delay(wait)]


def _only_slows(fault: FaultRecord) -> bool:
    if fault.figures.get("new_leader_s") is not None:
        return False
    toxics = {part.partition("=")[0].rpartition(":")[2] for part in fault.how.split()} - {"from"}
    return fault.kind in _SLOWING_KINDS or (fault.kind == "link" and bool(toxics) and toxics <= _SLOWING_TOXICS)


def split(period: Period, line: Timeline, failures: Iterable[Trouble], exact: Exact | None) -> list[Period]:
    """The outages in `period`. A success ends an outage, unless the requests around it are failing."""
    failing = _clipped((part for trouble in failures for part in _failing(line, trouble)), period)
    if exact is not None:
        failing = [series for part in failing for series in exact.failing_s(line.name, *part, BY_CHANCE)]
        return _merged([*failing, *_exact_gaps(period, line, exact)])
    begin, end = period
    good = [at_s for at_s in range(int(begin), math.ceil(end)) if line.counts(at_s, at_s + 1).ok]
    silent = [(a + 1, b) for a, b in pairwise([int(begin) - 1, *good, math.ceil(end)]) if b > a + 1]
    # A silence reaches into the seconds on both sides of it, so the bounds of two outages may overlap.
    starts, stops = {a for a, _ in silent}, {b for _, b in silent}
    parts = _clipped(((a - (a in starts), b + (b in stops)) for a, b in joined([*failing, *silent])), period)
    return parts or [period]


def _failing(line: Timeline, trouble: Trouble) -> Iterator[Period]:
    """Its parts between seconds without failures, where those have too many successes to be luck."""
    seconds = [at_s for at_s in range(trouble.first, trouble.last + 1) if line.is_failing(at_s)]
    first = trouble.first
    for before, after in pairwise(seconds):
        if after > before + 1:
            calm = line.counts(before + 1, after)
            if (1 - line.counts(first, before + 1).share) ** (calm.ok) < BY_CHANCE:
                yield first, before + 1 + (not line.counts(before, before + 1).ok)
                first = after
    yield first, trouble.last + 1


def _exact_gaps(period: Period, line: Timeline, exact: Exact) -> list[Period]:
    begin, end = period
    # The history mixes names: a success counts only in a second in which this name had one.
    good = set(line.good)
    times = [begin, *(at_s for at_s in exact.successes_s(line.name, begin, end) if int(at_s) in good), end]
    gaps = [(a, b) for a, b in pairwise(times) if b - a >= GAP_NS / NS_PER_S]
    # Besides the longest gap, only those count that are unusual at this name's rate.
    unusual_s = max(STALLED_US / US_PER_S, STALL_FACTOR / max(line.rate, 1))
    least_s = min(max((b - a for a, b in gaps), default=0.0), unusual_s)
    return [(a, b) for a, b in gaps if b - a >= least_s]


def _clipped(parts: Iterable[Period], period: Period) -> list[Period]:
    begin, end = period
    return [(max(a, begin), min(b, end)) for a, b in parts if a < end and b > begin]


def joined(periods: Iterable[Period]) -> list[Period]:
    """Periods that overlap or touch become one."""
    return _merged(periods, touching=True)


def _merged(periods: Iterable[Period], *, touching: bool = False) -> list[Period]:
    merged: list[Period] = []
    for begin, end in sorted(periods):
        if merged and (begin < merged[-1][1] or (touching and begin == merged[-1][1])):
            merged[-1] = (merged[-1][0], max(merged[-1][1], end))
        else:
            merged.append((begin, end))
    return merged
