"""Outages as observations and as evidence of the liveness check, and the `recovery` time of a run."""

import heapq
import math
from collections.abc import Callable, Collection, Iterator, Sequence
from typing import Any, Final, NamedTuple

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.checks.performance.untimed import describe_unconfirmed, longest_unconfirmed_s
from swarmproof.judge.observations.accounting import Accounting
from swarmproof.judge.observations.rules import (
    FAILED_REQUESTS,
    LASTING_OUTAGE,
    NO_RECOVERY,
    OPEN_OUTAGE,
    OUTAGE,
    SILENCE,
    UNPROVEN_RECOVERY,
)
from swarmproof.judge.outages.charts import MAX_PERIODS
from swarmproof.judge.outages.detection import IN_TURN, Impact, Outage, State
from swarmproof.judge.outages.periods import FAILED, IDLE, SILENT, Incident
from swarmproof.judge.outages.reconnects import ScriptCause, script_cause
from swarmproof.judge.outages.recovery import PRECISE_S, length_text
from swarmproof.judge.verdict import plural
from swarmproof.records.run.observations import Observation

#: The key of the unplanned outages in the check's evidence.
EVIDENCE: Final = "unplanned_outages"

#: The kind of a name that did not recover from a fault, by (the deadline has passed, it had worked in between).
_UNRECOVERED: Final = {
    (True, False): NO_RECOVERY,
    (True, True): LASTING_OUTAGE,
    (False, False): UNPROVEN_RECOVERY,
    (False, True): OPEN_OUTAGE,
}
DECISIVE: Final = frozenset(_UNRECOVERED.values())


def of_impacts(impacts: Sequence[Impact], load_end_s: float) -> Iterator[Observation]:
    """Yield the outage of each request name after each fault."""
    for impact in impacts:
        for name, outage in impact.outages.items():
            begin_s = outage.periods[0][0] if outage.periods else impact.begin_s
            end_s = max(outage.end_s, begin_s)
            if outage.state in (State.FAILS, State.OPEN):
                kind = _UNRECOVERED[outage.state is State.FAILS, outage.has_resumed]
                text = f"{name} {why_unrecovered(outage, impacts[-1], load_end_s)}"
                yield Observation(kind, name, text, _ns(begin_s), _ns(end_s))
            elif outage.periods:
                # It recovered in time, although the next success may have come after the deadline.
                end_s = min(end_s, impact.deadline_s - 1e-3)
                begin_s = min(max(begin_s, impact.begin_s + 1e-3), end_s)
                yield Observation(OUTAGE, name, f"{name} had an outage", _ns(begin_s), _ns(end_s), len(outage.periods))


def why_unrecovered(outage: Outage, last: Impact, load_end_s: float) -> str:
    """Return a clause about a name that did not recover, or is not known to have."""
    if outage.script_cause:
        return f"did not recover in time, but {outage.script_cause.omission.value}"
    if outage.state is State.FAILS:
        return f"did not recover: still failing or unanswered {last.bound_s:g} s after the heal"
    if load_end_s >= last.deadline_s:
        return (
            f"{outage.reason or 'failed or hung'}, and too few later requests show a recovery; run the load for longer"
        )
    when = f"{load_end_s - last.healed_s:.1f} s after the last heal (the deadline is {last.bound_s:g} s)"
    when = when if load_end_s > last.healed_s else "before the fault was healed"
    return f"had not recovered when the load ended, {when}"


def of_incidents(case: Case, incidents: Sequence[Incident]) -> Iterator[Observation]:
    """Yield the observation of each unplanned outage."""
    for incident in incidents:
        name, text, kind = incident.name, _describe(incident), OUTAGE if incident.has_ended else OPEN_OUTAGE
        if incident.is_doubtful:
            kind = OPEN_OUTAGE if incident.was_tried and not incident.has_ended else SILENCE
            if incident.symptom == FAILED:
                if Accounting(case).explanation(Observation(FAILED_REQUESTS, name, text)):
                    continue
                text += f"; if that is expected, add --tolerate 'failures{{{name}}}'"
        elif incident.symptom == IDLE:
            text += f"; if it is meant to be quiet, add --tolerate 'unrecovered{{{name}}}'"
        elif cause := _script_cause(case, incident):
            text += f", but {cause.omission.value}"
        elif not incident.has_ended:
            # A later fault has a deadline of its own, so its time does not count.
            pending = (impact.begin_s for impact in case.impacts if impact.deadline_s > incident.end_s)
            until_s = min([incident.last_s, case.outages.requests.end_s, *pending])
            if until_s - min(incident.first_s, incident.series_s) >= case.recovery_bound_s:
                kind, text = LASTING_OUTAGE, f"{text}, past the deadline of {case.recovery_bound_s:g} s"
        yield Observation(kind, name, text, _ns(min(incident.first_s, incident.last_s)), _ns(incident.last_s))


def _describe(incident: Incident) -> str:
    if incident.is_doubtful or incident.is_suspicion:
        return f"{incident.name} {incident.doubt or incident.symptom}"
    if incident.symptom == IDLE:
        return f"a stream of {incident.name} was stalled or idle until the load ended"
    if incident.has_ended:
        return f"{incident.name} had an outage: it {incident.symptom}"
    return f"{incident.name} had worked, then {incident.symptom}, and had not recovered when the load ended"


def _script_cause(case: Case, incident: Incident) -> ScriptCause | None:
    if case.latency is None or incident.has_ended:
        return None
    grace = incident.begin_s, incident.begin_s + case.recovery_bound_s
    return script_cause(case.latency, incident.name, (incident.begin_s, int(incident.end_s) + 1), grace)


def why_script_may_miss(case: Case, holds: Callable[[float], bool]) -> str:
    """Return the script's omission, if a limit on the recovery time could hold without it; otherwise ""."""
    outages: list[tuple[float, float, ScriptCause | None]] = []
    for impact in case.impacts:
        for outage in impact.outages.values():
            took_s = outage.at_least_s if impact.fault.kind in IN_TURN else outage.last_s - impact.begin_s
            outages.append((impact.begin_s, took_s, outage.script_cause))
    unplanned = (incident for incident in case.unplanned_outages if not incident.is_doubtful)
    outages += [(incident.begin_s, incident.at_least_s, _script_cause(case, incident)) for incident in unplanned]
    if not all(holds(cause.since_s - begin_s if cause else took_s) for begin_s, took_s, cause in outages):
        return ""
    return next((cause.omission.value for _, _, cause in outages if cause), "")


def rows(case: Case, incidents: Sequence[Incident]) -> list[dict[str, Any]]:
    """Return the worst unplanned outages for verdict.json, in order, with times from the start of the load."""
    worst = set(heapq.nlargest(MAX_PERIODS, incidents, key=_severity))
    return [
        {
            "name": one.name,
            "symptom": one.symptom,
            "from_s": round(max(0.0, case.seconds(_ns(one.begin_s))), 3),
            "to_s": round(case.seconds(_ns(one.end_s)), 3),
            "at_least_s": round(one.at_least_s, 3),
            "has_ended": one.has_ended,
            "is_doubtful": one.is_doubtful,
        }
        for one in incidents
        if one in worst
    ]


def summary(incidents: Sequence[Incident]) -> str:
    """Describe the worst unplanned outage in a few words."""
    worst = max(incidents, key=_severity)
    if worst.is_doubtful or not worst.has_ended:
        return f"{_describe(worst)} (up to {worst.length_s:.0f} s)"
    names = len({one.name for one in incidents if not one.is_doubtful})
    others = f" and {plural(names - 1, 'other name')}" if names > 1 else ""
    return f"longest unplanned outage {length_text(worst.at_least_s, worst.length_s)} ({worst.name}{others})"


class Recovery(NamedTuple):
    """The bounds of the longest recovery time. `remark` says why `seconds` is None, or how exact it is."""

    seconds: float | None
    remark: str = ""
    #: None if the run had nothing to measure.
    at_least_s: float | None = None


def recovery_of(case: Case) -> Recovery:
    """Return the longest time that any request name needed after a fault, or that an unplanned outage lasted."""
    impacts = case.impacts
    outages = [one for one in case.unplanned_outages if not one.is_doubtful]
    has_worked = case.latency is not None and case.latency.outcomes()[0] > 0
    misses_faults = not impacts and bool(case.faults or case.info.planned_faults or case.info.stored_plan.fault)
    if not has_worked or (misses_faults and not outages):
        return Recovery(None, " was not measured")
    least_s = max([0.0, *(impact.recovery_at_least_s for impact in impacts), *(one.at_least_s for one in outages)])
    unrecovered = [name for impact in impacts for name in impact.unrecovered]
    if unrecovered := unrecovered or [one.name for one in outages if not one.has_ended]:
        return Recovery(None, f": {unrecovered[0]} had not recovered when the load ended", least_s)
    # If nobody asked during a fault, the first response after it still bounds the recovery.
    bounds_s = (impact.resumed_s - impact.begin_s if impact.is_untested else impact.recovery_s for impact in impacts)
    planned_s = max((math.inf if bound_s is None else bound_s for bound_s in bounds_s), default=0.0)
    most_s = max([planned_s, *(one.length_s for one in outages)])
    if most_s == math.inf:
        return Recovery(None, " was not measured", least_s)
    if not impacts and not outages:
        return Recovery(0.0, " (no fault, and no outage was found; one under a second can go unnoticed)", 0.0)
    remarks = ["an unplanned outage"] * (most_s > planned_s)
    remarks += [f"at most; at least {least_s:.2f} s"] * (most_s - least_s > PRECISE_S)
    return Recovery(round(most_s, 4), f" ({', '.join(remarks)})" if remarks else "", min(least_s, round(most_s, 4)))


def doubts_of(case: Case, settled: Collection[str | None]) -> Iterator[tuple[float, str]]:
    """Yield the most that each unmeasured outage can have lasted, and its sign. Trouble of `settled` is expected."""
    if case.latency is not None and (period_s := longest_unconfirmed_s(case.latency)):
        yield period_s, describe_unconfirmed(period_s)
    if shortage := case.outages.closing.shortage:
        yield math.inf, shortage
    for incident in case.outages.beside_faults:
        name, is_expected = incident.name, incident.name in settled
        if not (incident.is_suspicion or incident.is_doubtful) or (is_expected and incident.symptom != SILENT):
            continue
        text = _describe(incident)
        if not incident.has_ended and incident.symptom in (FAILED, SILENT):
            yield math.inf, f"{text}, and too few later requests show a recovery"
            continue
        text += f" for up to {incident.length_s:.0f} s, which may have been an outage"
        if incident.is_doubtful and not is_expected:
            yield math.inf, f"{text}; if it is expected, add --tolerate 'outages{{{name}}}'"
        else:
            yield incident.length_s, text


def _severity(incident: Incident) -> tuple[bool, bool, float]:
    return not incident.is_doubtful, not incident.has_ended, incident.length_s


def _ns(at_s: float) -> int:
    return round(at_s * NS_PER_S)
