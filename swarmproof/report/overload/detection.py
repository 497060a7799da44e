"""Decides whether a period of a load was an overload: throughput had stopped rising, and all names waited alike."""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.records.measurements.latency import CANCELLED, OK, LatencyStore
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.report.overload.evidence import Ceiling, SlowPeriod
from swarmproof.report.overload.flow import FULL_LOAD, LEAST_REPLIES, halves_of, seconds_before
from swarmproof.report.overload.waits import (
    CLEARLY,
    QUICK,
    answered_names,
    may_wait_for_generator,
    names_sent_once,
    waits_alike,
)

#: A shorter period shows no steady throughput, and a longer one adds nothing.
_SHORTEST_S: Final = 4
_LONGEST_S: Final = 60
#: The scheduling of a busy machine causes shorter waits.
_LEAST_WAIT_S: Final = 0.05
#: With more failures, the successes are limited by something else than a queue, such as a rate limiter.
_MOST_FAILED: Final = 0.1


@dataclass(frozen=True, slots=True)
class Overload:
    """The figures of an overloaded period."""

    #: In seconds of the monotonic clock.
    period: range
    #: The successful requests per second.
    per_s: float
    users: int
    #: How many request names had replies, and the lowest and the highest of their medians, from sending to the reply.
    names: int
    medians_s: tuple[float, float]
    #: The p99 of all names.
    slow_s: float
    ceiling: Ceiling


def overload_in(store: LatencyStore, load: LoadInfo, period: range) -> Overload | None:
    """Return the overload in these whole seconds of the monotonic clock; None unless the measurements show one.

    The evidence comes from the earlier seconds, so `store` should have the whole load, with its warm-up.
    """
    earlier, names = seconds_before(store, period), answered_names(store)
    outcomes = [store.outcomes(name, period.start, period.stop) for name in names]
    replies, ended = sum(one[OK] for one in outcomes), sum(sum(one[:CANCELLED]) for one in outcomes)
    if not earlier or len(period) < _SHORTEST_S or replies < max(LEAST_REPLIES, (1 - _MOST_FAILED) * ended):
        return None
    waits = waits_alike(store, names, earlier, period)
    if waits is None or (wait_s := waits.percentile_s(QUICK)) < _LEAST_WAIT_S:
        return None
    if may_wait_for_generator(store, load, period, wait_s):
        return None
    if not _has_rate(load) and _is_burst(store, waits.names, period):
        return None
    slow = SlowPeriod(store, names, waits, _users_by_second(store), period)
    if not slow.is_lasting():
        return None
    ceiling = slow.ceiling_under_rate() if _has_rate(load) else slow.ceiling_under_users()
    if ceiling is None:
        return None
    times = len(waits.names), waits.medians_s, waits.percentile_s(99)
    return Overload(period, replies / len(period), round(slow.users), *times, ceiling)


def overload_at_peak(store: LatencyStore, load: LoadInfo, faults: Iterable[FaultRecord] = ()) -> Overload | None:
    """Examine the last part of the highest load before any fault. A burst at its start has passed by then."""
    span = store.span()
    faults_s = (fault.requested_ns / NS_PER_S for fault in faults if not fault.is_scheduled_load)
    end_s = min([span.end_s, (load.due_until_ns or math.inf) / NS_PER_S, *faults_s])
    seconds = range(math.ceil(span.begin_s), math.floor(end_s))
    peak = _until_longest_wait(store, seconds) if _has_rate(load) else _with_most_users(store, seconds)
    if not peak:
        return None
    length_s = min(max(len(peak) // 2, _SHORTEST_S), _LONGEST_S)
    while length_s < min(_LONGEST_S, (peak.stop - seconds.start) // 2):
        if store.outcomes(None, peak.stop - length_s, peak.stop)[OK] >= 2 * LEAST_REPLIES:
            break
        length_s += 1
    # A queue that has formed late is missing from the first half of a long period.
    periods = (range(peak.stop - one_s, peak.stop) for one_s in dict.fromkeys([length_s, length_s // 2]))
    return next(filter(None, (overload_in(store, load, period) for period in periods)), None)


def _has_rate(load: LoadInfo) -> bool:
    return load.is_open or bool(load.rate_groups)


def _users_by_second(store: LatencyStore) -> Counter[int]:
    return sum((account.running for account in store.evidence.load.classes.values()), Counter[int]())


def _with_most_users(store: LatencyStore, seconds: range) -> range:
    users = _users_by_second(store)
    most = max((count for at_s, count in users.items() if at_s in seconds), default=0)
    full = {at_s for at_s, count in users.items() if at_s in seconds and count >= FULL_LOAD * most}
    start_s = stop_s = max(full, default=-1) + 1
    while start_s - 1 in full:
        start_s -= 1
    return range(start_s, stop_s)


def _until_longest_wait(store: LatencyStore, seconds: range) -> range:
    """Under a rate, the times grow for as long as it exceeds the throughput, or until arrivals are dropped."""
    longest_us = {at_s: time_us for at_s, time_us, _ in store.counts_by_second(None, seconds.start, seconds.stop)}
    most_us = max(longest_us.values(), default=0)
    stop_s = max((at_s + 1 for at_s, time_us in longest_us.items() if time_us >= FULL_LOAD * most_us), default=0)
    start_s = min((at_s for at_s, time_us in longest_us.items() if time_us * CLEARLY**2 >= most_us), default=0)
    return range(start_s, stop_s)


def _is_burst(store: LatencyStore, names: Sequence[str], period: range) -> bool:
    """Whether the queue holds the users' logins, or their first requests without any that follow."""
    replies = {name: store.outcomes(name, period.start, period.stop)[OK] for name in names}
    logins = sum(replies.get(name, 0) for name in names_sent_once(store))
    if 2 * logins > sum(replies.values()):
        return True
    if store.end_ns is None or not store.has_bursts:  # the requests in flight are not recorded yet
        return False
    late = halves_of(period)[1]
    bursts = (burst for name in answered_names(store) for burst in store.bursts(name, late.start))
    sent = sum(burst.requests for burst in bursts if burst.last_sent_s >= late.start and burst.first_sent_s < late.stop)
    return sent * CLEARLY < store.outcomes(None, late.start, late.stop)[OK]
