"""Reads what the table of changes has a row for: requests, pushes, events of streams, connection attempts and tasks."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from enum import StrEnum
from functools import partial

from swarmproof.core.units import US_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.records.measurements.bursts import Ending
from swarmproof.records.measurements.histogram import Histogram, merge
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.metric_store import MetricStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.service.interruptions import InterruptionKind
from swarmproof.records.service.routes import route_of
from swarmproof.report.changes.samples import Outcomes, Series


class Kind(StrEnum):
    """What a row counts. The values are in `swarmproof report --json`."""

    REQUEST = "request"
    PUSH = "push"
    #: Pushes or events whose times are the intervals between them.
    INTERVALS = "intervals"
    #: The requests that are too rare to be compared one by one, together.
    COMBINED = "combined"
    TASK = "task"
    CONNECTION = "connection"


def subjects_of(store: LatencyStore) -> Iterator[tuple[str, Kind, Series]]:
    evidence, routes = store.evidence, Counter(map(route_of, store.operations()))
    rows = evidence.interruptions.rows(kinds={InterruptionKind.REDIRECT, InterruptionKind.PUSH})
    regular = {(row.kind, route_of(row.name), row.destination) for row in rows if row.was_regular}
    redirected: dict[str, Counter[int]] = defaultdict(Counter)
    for (route, destination), seconds in evidence.redirects.seconds.items():
        # Redirects are counted by route, so they cannot be divided among several names.
        if (InterruptionKind.REDIRECT, route, destination) in regular and routes[route] == 1:
            redirected[route].update(seconds)
    for name in store.operations():
        if evidence.is_connection_attempt(name):
            kind = Kind.CONNECTION
        elif name in evidence.intervals or store.has_only_intervals(name):
            kind = Kind.INTERVALS
        else:
            kind = Kind.PUSH if evidence.role_of(name) is Role.PUSH else Kind.REQUEST
        route = route_of(name)
        was_overdue = (InterruptionKind.PUSH, route, "") in regular
        if store.metrics.get(gaps := f"event gap {name}"):
            yield events_of(name), Kind.INTERVALS, _events(store.metrics, gaps)._replace(was_overdue=was_overdue)
            was_overdue = False
        yield name, kind, series_of(store, [name])._replace(redirected=redirected[route], was_overdue=was_overdue)
    for name in store.tasks.names():
        ended = {at_s: Outcomes(ends.completed, ends.failed) for at_s, ends in store.tasks.ends_by_second(name)}
        yield name, Kind.TASK, Series(ended, partial(store.tasks.waited, name), is_sampled=name in store.tasks.sampled)


def events_of(name: str) -> str:
    """Return the name of the row for the events on the streams of a request."""
    return f"events of {name}"


def times_of_subject(store: LatencyStore, name: str, kind: Kind, first: int, stop: int) -> Histogram:
    """Return the times of a row that is no operation: a task, or the events of a stream."""
    if kind is Kind.TASK:
        return store.tasks.durations(name, first, stop)
    return _events(store.metrics, f"event gap {name.removeprefix(events_of(''))}").times(first, stop)


def _events(metrics: MetricStore, name: str) -> Series:
    def times(first: int, stop: int) -> Histogram:
        gaps = metrics.values(name, [(first, stop)]).complete
        return Histogram.of((gaps.values() * US_PER_S).round().astype("int64"), gaps.counts)

    return Series({at_s: Outcomes(count) for at_s, count in metrics.counts_by_second(name)}, times)


def series_of(store: LatencyStore, names: Sequence[str]) -> Series:
    """Return the record of these request names together."""
    parts: dict[int, list[Outcomes]] = defaultdict(list)
    unanswered = Counter[int]()
    for name in names:
        for at_s, _, (ok, failed, unknown, _) in store.counts_by_second(name):
            parts[at_s].append(Outcomes(ok, failed, unknown))
            if unknown:
                unanswered[at_s] += store.abandoned_in(name, at_s)
        for burst in store.bursts(name) if store.without_response[name] else ():
            if burst.ending == Ending.NO_RESPONSE:  # no success, whatever the script called it
                second = parts[int(burst.last_ended_s)]
                moved = min(int(burst.requests), Outcomes.total(second).ok)  # a worker's seconds are rounded
                second.append(Outcomes(-moved, 0, moved))
    seconds = {at_s: Outcomes.total(found) for at_s, found in interruptible(parts.items())}
    return Series(
        seconds, lambda first, stop: merge([store.waited(name, first, stop) for name in names]), unanswered=unanswered
    )
