"""The facts of a load whose only faults are scheduled spikes.

After a fault, the load goes on until the recovery is decided. The stages after a spike cannot.
"""

import math
from collections.abc import Sequence

from swarmproof.judge.outages.baseline import IN_A_ROW
from swarmproof.judge.outages.detection import Impact
from swarmproof.judge.outages.periods import (
    MIN_FAILURES,
    STALLED,
)
from swarmproof.judge.outages.slowdowns.normal import median_s
from swarmproof.judge.outages.slowdowns.norms import slow_above_s
from swarmproof.judge.outages.subjects import Requests
from swarmproof.judge.outages.symptoms import is_hang
from swarmproof.records.measurements.bursts import Ending
from swarmproof.records.measurements.histogram import merge
from swarmproof.records.measurements.latency import OK


def note_end_of_stages(impacts: Sequence[Impact], requests: Requests) -> None:
    """Note the names whose trouble after the last spike is too little to show anything."""
    if not _are_spikes(impacts):
        return
    last = impacts[-1]
    last.stray_names = {name for name in last.outages if has_stray_failures(name, impacts, requests)}
    for name, outage in last.outages.items():
        outage.note(was_in_flight=_was_in_flight(name, last, requests))
        if name in last.stray_names:
            outage.note(has_stray_failures=True, has_late_wait=_has_late_wait(name, impacts, requests))


def has_stray_failures(name: str, impacts: Sequence[Impact], requests: Requests) -> bool:
    """Whether it failed only once or twice after a scheduled spike, while other requests worked."""
    if not _are_spikes(impacts):
        return False
    latency, since = requests.latency, math.ceil(impacts[-1].healed_s)
    names = requests.subjects.get(name, requests.names)
    _, failed, unanswered, _ = map(sum, zip(*(latency.outcomes(member, since) for member in names), strict=True))
    return 0 < failed < MIN_FAILURES and not unanswered and latency.outcomes(None, since)[OK] >= IN_A_ROW


def _are_spikes(impacts: Sequence[Impact]) -> bool:
    return bool(impacts) and all(impact.fault.is_scheduled_load for impact in impacts)


def _has_late_wait(name: str, impacts: Sequence[Impact], requests: Requests) -> bool:
    line, last = requests.timeline(requests.subjects.get(name, [name]), usual_until=impacts[0].first), impacts[-1]
    has_stalled_stream = any(part.symptom == STALLED for part in last.outages[name].incidents)
    return has_stalled_stream or any(is_hang(line, wait) and wait.last_s >= last.deadline_s for wait in line.waits)


def _was_in_flight(name: str, impact: Impact, requests: Requests) -> bool:
    """Whether the stages after a spike ended during one of its requests, which was not even slow by then."""
    latency, names, since = requests.latency, requests.subjects.get(name, requests.names), math.ceil(impact.healed_s)
    unsuccessful = sum(sum(latency.outcomes(member, since)[OK + 1 :]) for member in names)
    if unsuccessful > 1:
        return False
    abandoned = (burst for member in names for burst in latency.bursts(member) if burst.ending == Ending.ABANDONED)
    waited_s = max((burst.last_ended_s - burst.first_sent_s for burst in abandoned), default=math.inf)
    # A rare name has too few requests before the spike for a median.
    return waited_s < slow_above_s(median_s(merge([latency.histogram(member) for member in names])), requests.info)
