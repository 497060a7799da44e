"""Turns the failing and hanging seconds of a timeline into periods with a begin and an end.

With a history these are exact. Otherwise they are rounded outwards to whole seconds, so that none is too short.
"""

import math
from collections.abc import Iterable, Iterator
from itertools import pairwise
from typing import Final

import numpy as np

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.judge.outages.history import UserHistory, within
from swarmproof.judge.outages.request_timeline import STALL_FACTOR, STALLED_US, Timeline
from swarmproof.judge.outages.symptoms import BY_CHANCE, Trouble

#: Begin and end, in seconds of the monotonic clock.
Period = tuple[float, float]

#: No success for this long is a gap. Replies that were sent before a fault arrive within the same time.
GAP_NS: Final = NS_PER_S // 10
#: From this rate on, a second without a success is part of the outage before it.
STEADY_PER_S: Final = 5


def period_of(line: Timeline, trouble: Trouble, earliest_s: float, stop: int) -> Period:
    """Return the period from the begin of a trouble until requests worked again, in a window up to `stop`."""
    last = trouble.last
    if line.rate >= STEADY_PER_S:  # clients that back off send nothing that could fail
        last = line.success_after(last - 1) or last
    begin_s = max(trouble.first, earliest_s)
    until_s = min(last + 1, stop, line.end_s)
    if last == int(line.end_s) < stop and line.at(last).ok:  # the success may have come as the users were stopping
        until_s = max([last, *(at_s for at_s, second in line.seconds.items() if second.ok)]) + 1
    if line.history is not None and line.at(last).ok:
        period_ns = int(begin_s * NS_PER_S), int(until_s * NS_PER_S)
        moment_ns = end_of_trouble_ns(line.history, *period_ns, failures=not trouble.is_brief)
        moment_s = moment_ns / NS_PER_S
        if line.rate >= STEADY_PER_S and not len(within(line.history.successes, moment_ns, period_ns[1])):
            # The successes of its last second came before it, so it lasts until the next one.
            later = within(line.history.successes, moment_ns, stop * NS_PER_S)
            moment_s = int(later[0]) / NS_PER_S if len(later) else max(moment_s, min(stop, line.end_s))
        until_s = moment_s if trouble.is_brief else max(moment_s, min(last, until_s))
    return begin_s, max(begin_s, until_s)


def end_of_trouble_ns(history: UserHistory, begin_ns: int, end_ns: int, *, failures: bool) -> int:
    """Return the last moment in this period at which a gap ended or, with `failures`, a failing operation was sent."""
    moments = [begin_ns, *within(history.failures, begin_ns, end_ns)[-1:]] if failures else [begin_ns]
    for column in (history.successes, history.acknowledged_writes):
        times = within(column, begin_ns, end_ns)
        gaps = np.diff(times, prepend=begin_ns)
        # The longest gap is the outage. Short ones after it occur by chance at low rates.
        moments += [*times[gaps >= min(gaps.max(initial=GAP_NS), STALLED_US * 1000)][-1:]]
    return int(max(moments))


def split(period: Period, line: Timeline, failures: Iterable[Trouble]) -> list[Period]:
    """Return the separate outages in `period`. A success ends an outage, unless the requests around it are failing."""
    failing = _clipped((part for trouble in failures for part in _failing_seconds(line, trouble)), period)
    if line.history is not None:
        failing = [series for part in failing for series in failure_series(line, *part, BY_CHANCE)]
        return joined([*failing, *_exact_gaps(period, line)], touching=False)
    begin, end = period
    # Timeouts are dated when they were sent, and a longer wait that ended in the next second shows that it went on.
    waited = [(stall.ended, took_s) for stall, took_s in line.stalls.items()]
    failing = [(a, b + any(ended == b and took_s > b - a for ended, took_s in waited)) for a, b in failing]
    good = [at_s for at_s in range(int(begin), math.ceil(end)) if line.at(at_s).ok]
    silent = [(a + 1, b) for a, b in pairwise([int(begin) - 1, *good, math.ceil(end)]) if b > a + 1]
    # A silence reaches into the seconds on both sides of it, so the bounds of two outages may overlap.
    starts, stops = {a for a, _ in silent}, {b for _, b in silent}
    parts = _clipped(((a - (a in starts), b + (b in stops)) for a, b in joined([*failing, *silent])), period)
    return parts or [period]


def _failing_seconds(line: Timeline, trouble: Trouble) -> Iterator[Period]:
    """Divide a trouble at seconds without failures, where those have too many successes to be luck."""
    seconds = [at_s for at_s in range(trouble.first, trouble.last + 1) if line.is_failing(at_s)]
    first = trouble.first
    for before, after in pairwise(seconds):
        if after > before + 1:
            calm = line.counts(before + 1, after)
            if (1 - line.counts(first, before + 1).share) ** (calm.ok) < BY_CHANCE:
                yield first, before + 1 + (not line.at(before).ok)
                first = after
    yield first, trouble.last + 1


def failure_series(line: Timeline, begin_s: float, end_s: float, luck: float) -> list[Period]:
    """Return each series of failures in the history of this period, extended to the successes on either side.

    A series ends at a run of successes that lasts as long as a stall and is less likely than `luck`.
    """
    period_ns = int(begin_s * NS_PER_S), int(end_s * NS_PER_S)
    if line.history is None or not len(failed := within(line.history.failures, *period_ns) / NS_PER_S):
        return [(begin_s, end_s)]
    good = np.array([begin_s, *line.exact_successes_s(begin_s, end_s), end_s])
    following = np.searchsorted(good, failed).clip(1, len(good) - 1)
    between = np.diff(following)
    success_share = between.sum() / (between.sum() + len(failed))
    breaks = np.flatnonzero((success_share**between < luck) & (np.diff(failed) >= STALLED_US / US_PER_S))
    return [(float(good[part[0] - 1]), float(good[part[-1]])) for part in np.split(following, breaks + 1)]


def _exact_gaps(period: Period, line: Timeline) -> list[Period]:
    begin, end = period
    # The history mixes names: a success counts only in a second in which this name had one.
    good = set(line.good)
    times = [begin, *(at_s for at_s in line.exact_successes_s(begin, end) if int(at_s) in good), end]
    gaps = [(a, b) for a, b in pairwise(times) if b - a >= GAP_NS / NS_PER_S]
    # Besides the longest gap, only those count that are unusual at this name's rate.
    unusual_s = max(STALLED_US / US_PER_S, STALL_FACTOR / max(line.rate, 1))
    least_s = min(max((b - a for a, b in gaps), default=0.0), unusual_s)
    return [(a, b) for a, b in gaps if b - a >= least_s]


def _clipped(parts: Iterable[Period], period: Period) -> list[Period]:
    begin, end = period
    return [(max(a, begin), min(b, end)) for a, b in parts if a < end and b > begin]
