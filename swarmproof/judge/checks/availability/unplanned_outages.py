"""Outages that no fault explains, as observations and as evidence of the liveness check."""

import heapq
import math
from collections.abc import Iterator, Sequence
from typing import Any, Final

from swarmproof.core.message import LOWER_LOAD, SEE_EXAMPLES, Message
from swarmproof.core.units import to_ns
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.availability.longer_runs import run_until
from swarmproof.judge.checks.availability.symptoms import are_overloaded, are_rejected, is_hang, names_of, symptom_of
from swarmproof.judge.kinds import (
    FAILED_REQUESTS,
    LASTING_OUTAGE,
    OPEN_OUTAGE,
    OUTAGE,
    SILENCE,
)
from swarmproof.judge.outages.charts import MAX_PERIODS
from swarmproof.judge.outages.detection import RELAPSE_S
from swarmproof.judge.outages.periods import FAILED, HUNG, IDLE, STALLED, Incident
from swarmproof.judge.outages.reconnects import Omission, ScriptCause, script_cause
from swarmproof.judge.outages.recovery import length_text
from swarmproof.judge.outages.subjects import in_words
from swarmproof.judge.verdict import plural
from swarmproof.records.run.observations import Observation, tolerate_options

#: The key of the unplanned outages in the check's evidence.
EVIDENCE: Final = "unplanned_outages"

#: However long a silence lasts, it convicts nobody.
_REPORT_FAILURES: Final = (
    "see in the server's log why it stopped answering; "
    "for a verdict, give the client a timeout and report its errors as failures of that request"
)


def of_incidents(case: Case, incidents: Sequence[Incident]) -> Iterator[Observation]:
    """Yield the observation of each unplanned outage."""
    for incident in incidents:
        name, text, kind = (
            incident.name,
            describe_incident(case, incident),
            OUTAGE if incident.has_ended else OPEN_OUTAGE,
        )
        message = Message(text)
        cause = script_cause_of(case, incident)
        if cause and cause.omission is Omission.CALLS:
            kind, message = OPEN_OUTAGE, cause.omission.value.with_prefix(f"{in_words(name)} had worked, but then ")
        elif incident.is_doubtful:
            kind = OPEN_OUTAGE if incident.was_tried and not incident.has_ended else SILENCE
            if incident.symptom == FAILED:
                if Accounting(case).explanation(Observation(FAILED_REQUESTS, name, text)):
                    continue
                message = Message(text, f"if that is expected, add {tolerate_options('failures', [name])}")
            elif incident.symptom == HUNG:
                message = Message(text, f"if they are meant to wait, add {tolerate_options('unrecovered', [name])}")
            elif kind == OPEN_OUTAGE:
                message = Message(text, _REPORT_FAILURES, details=text)
        elif incident.symptom == IDLE:
            message = Message(text, f"if it is meant to be quiet, add {tolerate_options('unrecovered', [name])}")
        elif _ends_in_overload(case, incident):
            message = Message(
                f"{in_words(name)} had worked, and then exceeded the server's rate limit or capacity",
                f"{LOWER_LOAD}; if the overload is intended, add --tolerate overload",
            )
        elif cause:
            message = Message(f"{text}, but {cause.omission.value.text}")
        elif not incident.has_ended and _was_only_rejected(case, incident):
            message = Message(
                f"{in_words(name)} had worked, and was then rejected with a 4xx status until the load ended",
                f"{SEE_EXAMPLES}; if that is intended, add {tolerate_options('unrecovered', [name])}",
            )
        elif not incident.has_ended:
            if _unexcused_s(case, incident) >= case.recovery_bound_s:
                kind, message = LASTING_OUTAGE, Message(_describe_lasting(case, incident))
            elif case.outages.requests.planned.is_silent(names_of(case, [name]), incident.end_s - RELAPSE_S, math.inf):
                text = f"{in_words(name)} had worked, then {symptom_of(case, incident)} until its class was done"
                message = Message(text, f"{SEE_EXAMPLES}; to see whether it recovers, let that class work for longer")
            else:
                longer = run_until(case, incident.end_s + case.recovery_bound_s)
                step = f"see in the server's log what happened at that time; to see whether it recovers, {longer}"
                message = Message(text, step, details=text)
        yield Observation.from_message(
            kind, name, message, to_ns(min(incident.first_s, incident.last_s)), to_ns(incident.last_s)
        )


def _unexcused_s(case: Case, incident: Incident) -> float:
    """Return how long an outage lasted beside the faults, each of which has a separate deadline."""
    impacts = case.outages.part_with(incident).impacts
    pending = (impact.begin_s for impact in impacts if impact.deadline_s > incident.end_s)
    until_s = min([incident.last_s, case.outages.requests.end_s, *pending])
    since_s = min(incident.first_s, incident.series_s)
    for impact in impacts:
        if impact.begin_s < since_s + case.recovery_bound_s:
            since_s = max(since_s, impact.healed_s)
    return until_s - since_s


def describe_incident(case: Case, incident: Incident) -> str:
    name = in_words(incident.name)
    if incident.is_doubtful:
        return f"{name} {incident.sign_text}"
    if incident.is_suspicion:
        return f"{name} {symptom_of(case, incident)}"
    if incident.symptom == IDLE:
        return f"a stream of {name} was stalled or idle until the load ended"
    if incident.symptom == STALLED:  # its client cannot know whether the server had anything to send
        how_long = "for unusually long" if incident.has_ended else "any more until the load ended"
        return f"no event arrived on a stream of {name} {how_long}"
    if incident.has_ended:
        return f"{name} had an outage: it {symptom_of(case, incident)}"
    return f"{name} had worked, then {symptom_of(case, incident)}, and had not recovered when the load ended"


def _describe_lasting(case: Case, incident: Incident) -> str:
    """Its period follows the sentence, and may be shorter than the deadline if earlier outages count with it."""
    deadline = f"past the deadline of {case.recovery_bound_s:g} s"
    if incident.last_s - incident.first_s >= case.recovery_bound_s:
        return f"{describe_incident(case, incident)}, {deadline}"
    return (
        f"{in_words(incident.name)} had worked, then {symptom_of(case, incident)} on and off "
        f"for {_unexcused_s(case, incident):.1f} s, {deadline}; the load ended in the last of these outages"
    )


def _ends_in_overload(case: Case, incident: Incident) -> bool:
    """Whether an outage that began before any fault still consists of refusals at a rate limit or at capacity."""
    if incident.has_ended or _follows_fault(case, incident):
        return False
    until_s = min(incident.last_s, case.outages.requests.end_s)  # a rare request may not be sent near the end
    return are_overloaded(case, [incident.name], max(incident.begin_s, until_s - case.recovery_bound_s), until_s)


def _was_only_rejected(case: Case, incident: Incident) -> bool:
    """Whether, before any fault, the server blamed the client for the failures. Only the user knows who is right."""
    if incident.symptom != FAILED or _follows_fault(case, incident):
        return False
    # In a long period of rejections, the failures of a server that died at the end would be few.
    begin_s, until_s = min(incident.first_s, incident.series_s), min(incident.last_s, case.outages.requests.end_s)
    starts_s = begin_s, max(begin_s, until_s - case.recovery_bound_s)
    return all(are_rejected(case, [incident.name], since_s) for since_s in starts_s)


def _follows_fault(case: Case, incident: Incident) -> bool:
    return any(impact.begin_s <= incident.first_s for impact in case.outages.part_with(incident).impacts)


def script_cause_of(case: Case, incident: Incident) -> ScriptCause | None:
    if incident.has_ended:
        return None
    latency, grace = case.outages.requests.latency, (incident.begin_s, incident.begin_s + case.recovery_bound_s)
    return script_cause(latency, incident.name, (incident.begin_s, int(incident.end_s) + 1), grace)


def rows(case: Case, incidents: Sequence[Incident]) -> list[dict[str, Any]]:
    """Return the worst unplanned outages for verdict.json, in order, with times from the start of the load."""
    worst = set(heapq.nlargest(MAX_PERIODS, incidents, key=_severity))
    return [
        {
            "name": one.name,
            "symptom": FAILED if one.symptom == HUNG and not is_hang(case, one) else one.symptom,
            "from_s": round(max(0.0, case.seconds(to_ns(one.begin_s))), 3),
            "to_s": round(case.seconds(to_ns(one.end_s)), 3),
            "at_least_s": round(one.at_least_s, 3),
            "has_ended": one.has_ended,
            "is_doubtful": one.is_doubtful,
        }
        for one in incidents
        if one in worst
    ]


def longest_at_s(case: Case) -> float | None:
    """Return when the longest one began that a mark could stand for, in seconds since the start of the load."""
    longest = max(case.outages.unplanned_faults, key=lambda one: (one.healed_ns or 0) - one.requested_ns, default=None)
    return round(case.seconds(longest.requested_ns), 3) if longest else None


def summary(case: Case, incidents: Sequence[Incident]) -> str:
    """Describe the worst unplanned outage in a few words."""
    worst = max(incidents, key=_severity)
    if worst.is_doubtful or not worst.has_ended:
        return f"{describe_incident(case, worst)} (up to {worst.length_s:.0f} s)"
    if all(one.symptom == STALLED for one in incidents if not one.is_doubtful):
        return f"{describe_incident(case, worst)} ({worst.length_s:.1f} s)"
    names = len({one.name for one in incidents if not one.is_doubtful})
    others = f" and {plural(names - 1, 'other name')}" if names > 1 else ""
    length = length_text(worst.at_least_s, worst.length_s)
    return f"the longest unplanned outage lasted {length} ({in_words(worst.name)}{others})"


def _severity(incident: Incident) -> tuple[bool, bool, float]:
    return not incident.is_doubtful, not incident.has_ended, incident.length_s
