"""What the requests showed during an outage: a hang, refused connections, rejections or overload."""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from swarmproof.core.intervals import joined
from swarmproof.judge.case import Case
from swarmproof.judge.outages.availability import HANGS_S
from swarmproof.judge.outages.decision.background_errors import were_rejected
from swarmproof.judge.outages.periods import FAILED, HUNG, Incident, Period
from swarmproof.judge.outages.reconnects import is_overloaded
from swarmproof.judge.outages.request_timeline import BASELINE_S
from swarmproof.records.measurements.bursts import Ending
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.roles import Role

REFUSED: Final = "could not connect"
#: A client that connects again pauses for at most this long, with its jitter.
_RECONNECT_PAUSE_S: Final = 1.25


def symptom_of(case: Case, incident: Incident, since_s: float = -math.inf) -> str:
    """Say what happened in an outage, or in its part from `since_s` on.

    Requests also wait while their client pauses between attempts that fail at once, and that is no hang.
    """
    if incident.symptom != HUNG:
        return incident.symptom
    latency, names = case.outages.requests.latency, names_of(case, [incident.name])
    period = max(min(incident.first_s, incident.last_s), since_s), max(incident.first_s, incident.last_s)
    refused = [*_refused_connections(latency, names), *_seconds_in(latency.evidence.retried_connects, names)]
    failed = list(_seconds_in(latency.evidence.retried_failures, names))
    refused_s, failed_s = _overlap_s(refused, period), _overlap_s(failed, period)
    if refused_s is None and failed_s is None:
        return HUNG
    symptom = FAILED if refused_s is None or (failed_s or 0) > refused_s else REFUSED
    has_timeouts = _overlap_s(_seconds_in(latency.evidence.retried_timeouts, names), period) is not None
    has_hung = has_timeouts or _has_other_wait(latency, names, period, joined([*refused, *failed]))
    return f"{HUNG} or {symptom}" if has_hung else symptom


def is_hang(case: Case, incident: Incident) -> bool:
    """Whether requests waited for the server in this outage, and not only for their client's next attempt."""
    return symptom_of(case, incident).startswith(HUNG)


def ended_in_retries(case: Case, subject: str) -> bool:
    """Whether most of its last requests include their client's pause after an attempt that failed at once."""
    requests = case.outages.requests
    latency, names = requests.latency, requests.pools().get(subject) or names_of(case, [subject])
    last = max((at_s for name in names for at_s in latency.seconds(name)), default=0)
    first = last + 1 - BASELINE_S
    seconds = (row for name in names for row in latency.evidence.retry_pauses.get(name, {}).items())
    pauses = sum(count for at_s, count in seconds if first <= at_s <= last)
    return 2 * pauses > sum(sum(latency.outcomes(name, first)) for name in names)


def _refused_connections(latency: LatencyStore, names: Sequence[str]) -> Iterator[Period]:
    """Yield the periods from the connection attempts that failed at once until the next ones."""
    protocols = {name.partition(" ")[0] for name in names}
    for name in latency.rows_in(Role.CONNECT):
        for burst in latency.bursts(name) if name.partition(" ")[0] in protocols else ():
            if burst.ending in (Ending.FAILED, Ending.NO_RESPONSE) and burst.last_ended_s - burst.last_sent_s < HANGS_S:
                yield burst.first_ended_s, burst.last_ended_s + _RECONNECT_PAUSE_S


def _seconds_in(counts: Mapping[str, Counter[int]], names: Sequence[str]) -> Iterator[Period]:
    return ((at_s, at_s + 1) for name in names for at_s in counts.get(name, ()))


def _overlap_s(periods: Iterable[Period], within: Period) -> float | None:
    """Return how much of `within` they cover; None if none of them touches it."""
    overlaps = [min(end_s, within[1]) - max(begin_s, within[0]) for begin_s, end_s in joined(periods)]
    touching = [overlap_s for overlap_s in overlaps if overlap_s >= 0]
    return sum(touching) if touching else None


def _has_other_wait(latency: LatencyStore, names: Sequence[str], period: Period, pauses: Sequence[Period]) -> bool:
    """Whether a request of this period waited long enough for a hang outside the `pauses`, which are in order."""
    gaps = zip(
        [period[0], *(end_s for _, end_s in pauses)], [*(begin_s for begin_s, _ in pauses), math.inf], strict=True
    )
    long = [(max(begin_s, period[0]), end_s) for begin_s, end_s in gaps if end_s - max(begin_s, period[0]) >= HANGS_S]
    return any(
        min(burst.last_ended_s, end_s) - max(burst.last_sent_s, begin_s) >= HANGS_S
        for name in names
        for burst in latency.bursts(name, int(period[0]))
        if burst.last_sent_s <= period[1] and burst.last_ended_s - burst.last_sent_s >= HANGS_S
        for begin_s, end_s in long
    )


def are_overloaded(case: Case, subjects: Sequence[str], from_s: float, until_s: float) -> bool:
    return is_overloaded(case.outages.requests.latency, names_of(case, subjects), int(from_s), int(until_s) + 1)


def names_of(case: Case, subjects: Sequence[str]) -> list[str]:
    return [name for subject in subjects for name in case.outages.requests.subjects.get(subject, [subject])]


def are_rejected(case: Case, subjects: Sequence[str], since_s: float) -> bool:
    return were_rejected(case.outages.requests.latency, names_of(case, subjects), int(since_s))
