"""Reads what the table of changes has a row for: requests, pushes, connection attempts and tasks."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from enum import StrEnum
from functools import partial

from swarmproof.core.yielding import interruptible
from swarmproof.records.measurements.bursts import Ending
from swarmproof.records.measurements.histogram import merge
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.service.interruptions import InterruptionKind
from swarmproof.records.service.routes import route_of
from swarmproof.report.changes.samples import Outcomes, Series


class Kind(StrEnum):
    """What a row counts. The values are in `swarmproof report --json`."""

    REQUEST = "request"
    PUSH = "push"
    #: Pushes whose times are the intervals between them.
    INTERVALS = "intervals"
    #: The requests that are too rare to be compared one by one, together.
    COMBINED = "combined"
    TASK = "task"
    CONNECTION = "connection"


def subjects_of(store: LatencyStore) -> Iterator[tuple[str, Kind, Series]]:
    evidence, routes = store.evidence, Counter(map(route_of, store.operations()))
    regular = {
        (row.kind, route_of(row.name), row.destination) for row in evidence.interruptions.rows() if row.was_regular
    }
    redirected: dict[str, Counter[int]] = defaultdict(Counter)
    for (route, destination), seconds in evidence.redirects.seconds.items():
        # Redirects are counted by route, so they cannot be divided among several names.
        if (InterruptionKind.REDIRECT, route, destination) in regular and routes[route] == 1:
            redirected[route].update(seconds)
    for name in store.operations():
        if evidence.is_connection_attempt(name):
            kind = Kind.CONNECTION
        elif name in evidence.intervals:
            kind = Kind.INTERVALS
        else:
            kind = Kind.PUSH if evidence.role_of(name) is Role.PUSH else Kind.REQUEST
        route = route_of(name)
        was_overdue = (InterruptionKind.PUSH, route, "") in regular
        yield name, kind, series_of(store, [name])._replace(redirected=redirected[route], was_overdue=was_overdue)
    for name in store.tasks.names():
        ended = {at_s: Outcomes(ends.completed, ends.failed) for at_s, ends in store.tasks.ends_by_second(name)}
        yield name, Kind.TASK, Series(ended, partial(store.tasks.waited, name))


def series_of(store: LatencyStore, names: Sequence[str]) -> Series:
    """Return the record of these request names together."""
    parts: dict[int, list[Outcomes]] = defaultdict(list)
    for name in names:
        for at_s, _, (ok, failed, unknown, _) in store.counts_by_second(name):
            parts[at_s].append(Outcomes(ok, failed, unknown))
        for burst in store.bursts(name) if store.without_response[name] else ():
            if burst.ending == Ending.NO_RESPONSE:  # no success, whatever the script called it
                second = parts[int(burst.last_ended_s)]
                moved = min(int(burst.requests), Outcomes.total(second).ok)  # a worker's seconds are rounded
                second.append(Outcomes(-moved, 0, moved))
    seconds = {at_s: Outcomes.total(found) for at_s, found in interruptible(parts.items())}
    return Series(seconds, lambda first, stop: merge([store.waited(name, first, stop) for name in names]))
