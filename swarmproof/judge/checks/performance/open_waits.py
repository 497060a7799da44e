"""Limits on the times of pushes. A wait is a sample only once its push has arrived, so each user's last one is none."""

from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from swarmproof.core.message import SERVER_LOG, Message
from swarmproof.core.units import US_PER_S
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.limit_language.limit_names import names_of_load
from swarmproof.judge.verdict import plural
from swarmproof.records.measurements.evidence import BLOCKED_AFTER_S
from swarmproof.records.measurements.request_names import covers
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.stream_waits import lower_bound_s
from swarmproof.records.run.observations import split_tolerance, tolerate_options
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.service.interruptions import InterruptionKind
from swarmproof.records.service.routes import route_of
lazy from swarmproof.judge.outages.subjects import Requests
lazy from swarmproof.judge.outages.users.lost_pushes import lost_pushes

#: With the name of a push, it declares that this push may cease for good. `outages` does not: a limit bounds those.
_TOLERANCE: Final = "unrecovered"


class _Wait(NamedTuple):
    """That of so many users, until a monotonic time."""

    users: int
    length_s: float
    end_s: float


def why_open_waits_may_miss(samples: Samples, info: RunInfo, tolerated_s: Callable[[float], float]) -> Message | None:
    """Return why a limit is unknown; None if it holds with the waits that were open when their users stopped.

    `tolerated_s` returns how much of the users' time a percentile leaves out in a period of a given length.
    """
    long_s = max(samples.limit.value, BLOCKED_AFTER_S)
    for name, waits in _long_waits(samples, info):
        for window in samples.windows() if waits else ():
            first, stop = window.stretches[0][0], window.stretches[-1][1]
            parts = (wait._replace(length_s=wait.length_s - max(wait.end_s - stop, 0)) for wait in waits)
            long = [part for part in parts if part.length_s > long_s and part.end_s >= first]
            if long and _could_miss(window, long, tolerated_s):
                users, longest_s = sum(wait.users for wait in waits), max(wait.length_s for wait in waits)
                return Message(
                    f"{plural(users, 'user')} got no further '{name}', after waiting up to {longest_s:.1f} s",
                    f"look up the last of these pushes in {SERVER_LOG}; "
                    f"if they are meant to end, add {tolerate_options(_TOLERANCE, [name])}",
                )
    return None


def open_wait_s(samples: Samples, info: RunInfo) -> float:
    """Return the sum of the open waits that are longer than the limit allows."""
    return sum(wait.users * wait.length_s for _, waits in _long_waits(samples, info) for wait in waits)


def _long_waits(samples: Samples, info: RunInfo) -> Iterator[tuple[str, list[_Wait]]]:
    """Yield them for each push that the limit covers."""
    limit = samples.limit
    if not limit.bounds_waits or samples.info or samples.task:
        return
    long_s = max(limit.value, BLOCKED_AFTER_S)
    subjects = [subject for kind, subject in map(split_tolerance, info.tolerate) if kind == _TOLERANCE and subject]
    for name in [samples.request] if samples.request else sorted(samples.store.evidence.unasked):
        if name in names_of_load(samples.store) and not any(covers(subject, name) for subject in subjects):
            yield name, [wait for wait in _open_waits(samples, name, info) if wait.length_s > long_s]


def _open_waits(samples: Samples, name: str, info: RunInfo) -> Iterator[_Wait]:
    evidence, route = samples.store.evidence, route_of(name)
    if name in evidence.intervals or name in evidence.unasked:
        due, once = (
            [waits for other, waits in table.items() if route_of(other) == route]
            for table in (evidence.streams.unended, evidence.streams.unrepeated)
        )
        for waits in due + once if due else ():
            yield from (_Wait(users, lower_bound_s(length), at_s) for (at_s, length), users in waits.items())
        # Earlier releases recorded only the waits for regular pushes that were overdue.
        for row in () if due or once else evidence.interruptions.rows(kinds=[InterruptionKind.PUSH]):
            if row.is_waiting and route_of(row.name) == route:
                yield _Wait(row.users, row.end_s - row.first_s + row.usual_s, row.end_s)
    elif evidence.role_of(name) is Role.PUSH:
        for lost in lost_pushes(Requests(samples.store, info)):
            if route_of(lost.name) == route:
                yield _Wait(lost.users, lost.until_s - lost.since_s, lost.until_s)


def _could_miss(window: Samples, waits: Sequence[_Wait], tolerated_s: Callable[[float], float]) -> bool:
    """Each wait is one more sample. For a percentile it is also weighed by its length, as a request that hangs is."""
    limit, times = window.limit, window.times
    count, sum_s = sum(wait.users for wait in waits), sum(wait.users * wait.length_s for wait in waits)
    if limit.statistic.is_average:
        return not limit.holds((times.sum_us / US_PER_S + sum_s) / (times.total + count))
    slow, allowed = times.above(limit.value * US_PER_S).total, limit.statistic.ignored_share
    return slow + count > allowed * (times.total + count) or sum_s > tolerated_s(window.length_s)
