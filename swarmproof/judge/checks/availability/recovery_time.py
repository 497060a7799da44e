"""The `recovery` time of a run, and what leaves it in doubt."""

import math
from collections.abc import Callable, Collection, Iterator, Sequence
from typing import NamedTuple, Self

from swarmproof.core.message import Message
from swarmproof.core.units import to_ns
from swarmproof.judge.case import Case
from swarmproof.judge.checks.availability.longer_runs import how_to_decide, rounded_up
from swarmproof.judge.checks.availability.open_breakers import refusing_periods
from swarmproof.judge.checks.availability.reconnections import reconnections
from swarmproof.judge.checks.availability.unplanned_outages import describe_incident, script_cause_of
from swarmproof.judge.checks.availability.unserved_users import awaited_pushes, never_served
from swarmproof.judge.checks.delivery.untimed import describe_unconfirmed, longest_unconfirmed_s
from swarmproof.judge.holding import only_holds
from swarmproof.judge.outages.affected import Clients
from swarmproof.judge.outages.availability import HANGS_S
from swarmproof.judge.outages.detection import RELAPSE_S
from swarmproof.judge.outages.message_ages import names_with_ages
from swarmproof.judge.outages.periods import FAILED, SILENT, Incident
from swarmproof.judge.outages.reconnects import Omission, ScriptCause
from swarmproof.judge.outages.recovery import PRECISE_S, FaultRecovery
from swarmproof.judge.outages.recovery_times import attributed, recovery_from
from swarmproof.judge.outages.subjects import in_words
from swarmproof.judge.stall_discount import REPEAT_WITHOUT_STALLS
from swarmproof.records.run.observations import tolerate_options


def why_script_may_miss(case: Case, holds: Callable[[float], bool]) -> Message | None:
    """Return the script's omission, if a limit on the recovery time could hold without it; otherwise None."""
    outages: list[tuple[float, float, ScriptCause | None]] = []
    for impact in case.impacts:
        for outage in impact.outages.values():
            took_s = outage.at_least_s if impact.fault.traits.acts_in_turn else outage.proven_until_s - impact.begin_s
            outages.append((impact.begin_s, took_s, outage.script_cause))
    unplanned = (incident for incident in case.unplanned_outages if not incident.is_doubtful)
    outages += [(incident.begin_s, incident.at_least_s, script_cause_of(case, incident)) for incident in unplanned]
    if not all(holds(cause.since_s - begin_s if cause else took_s) for begin_s, took_s, cause in outages):
        return None
    return next((cause.omission.value for _, _, cause in outages if cause), None)


class Recovery(NamedTuple):
    """The bounds of the longest recovery time. `remark` says why `seconds` is None, or how exact it is."""

    seconds: float | None
    remark: str = ""
    #: None if the run had nothing to measure.
    at_least_s: float | None = None


def recoveries_of(case: Case) -> list[FaultRecovery]:
    """Return the recovery time of each fault. Unless an unplanned outage was longer, the slowest is `recovery_of`."""
    latency = case.outages.requests.latency
    if not only_holds(latency):
        return list(map(recovery_from, attributed(case.impacts, Clients(case.info.to_json(), latency.operations()))))
    times_s: dict[int, float] = {}
    for found in reconnections(case):
        times_s[found.fault] = max(times_s.get(found.fault, 0.0), found.after_s or math.inf)
    return [
        FaultRecovery(fault=impact.fault.id, after_s=None if back_s == math.inf else round(back_s, 4))
        for impact in case.impacts
        for back_s in [times_s.get(impact.fault.id, math.inf)]
    ]


def recovery_of(case: Case) -> Recovery:
    """Return the longest time that any request name needed after a fault, or that an unplanned outage lasted."""
    impacts, latency = case.impacts, case.outages.requests.latency
    if impacts and only_holds(latency):
        return _until_reconnected(case)
    outages = [one for one in case.unplanned_outages if not one.is_doubtful]
    has_worked = latency.outcomes()[0] > 0
    misses_faults = not impacts and bool(case.faults or case.info.planned_faults or case.info.stored_plan.fault)
    if not has_worked or (misses_faults and not outages):
        return Recovery(None, " was not measured")
    bounds = _Bounds.of(case, outages)
    if unended := _unended(case, outages):
        return Recovery(None, f": {unended}", bounds.least_s)
    if bounds.most_s == math.inf:
        return Recovery(None, " was not measured", bounds.least_s)
    if not (impacts or outages or bounds.has_users):
        return Recovery(0.0, " (no fault, and no outage was found; one under a second can go unnoticed)", 0.0)
    most_s = round(bounds.most_s, 4)
    return Recovery(most_s, bounds.remark, min(bounds.least_s, most_s))


class _Bounds(NamedTuple):
    """The longest recovery time by the faults, the unplanned outages and the single users."""

    least_s: float
    #: Infinite if a fault has no recovery time.
    most_s: float
    has_users: bool
    #: Whether an unplanned outage was longer than the recovery from any fault.
    is_unplanned: bool

    @classmethod
    def of(cls, case: Case, outages: Sequence[Incident]) -> Self:
        of_users = [bounds_s for impact in case.outages.disruptions for bounds_s in impact.user_bounds_s.values()]
        of_outages = [(outage.at_least_s, outage.length_s) for outage in outages]
        after_s = (recovery_from(impact).after_s for impact in case.impacts)
        planned_s = max((math.inf if bound_s is None else bound_s for bound_s in after_s), default=0.0)
        of_faults = max([0.0, *(impact.recovery_at_least_s for impact in case.impacts)]), planned_s
        least_s, most_s = map(max, zip(of_faults, *of_outages, *of_users, strict=True))
        return cls(least_s, most_s, bool(of_users), any(outage.length_s > planned_s for outage in outages))

    @property
    def remark(self) -> str:
        remarks = ["an unplanned outage"] * self.is_unplanned
        remarks += [f"at most; at least {self.least_s:.2f} s"] * (self.most_s - self.least_s > PRECISE_S)
        return f" ({', '.join(remarks)})" if remarks else ""


def _until_reconnected(case: Case) -> Recovery:
    back_s = max((found.after_s or math.inf for found in reconnections(case)), default=math.inf)
    if back_s == math.inf:
        return Recovery(None, " was not measured", 0.0)
    return Recovery(round(back_s, 4), " (at most, until the users were connected again)", 0.0)


def _unended(case: Case, outages: Sequence[Incident]) -> str:
    """Return a clause about what had not recovered when the load ended; "" if everything had."""
    if unserved := next(filter(None, map(never_served, case.outages.disruptions)), ""):
        return unserved
    unrecovered = [name for impact in case.impacts for name in impact.unrecovered]
    if unrecovered := unrecovered or [one.name for one in outages if not one.has_ended]:
        return f"{in_words(unrecovered[0])} had not recovered when the load ended"
    if slow := [name for impact in case.impacts for name in impact.still_slow]:
        return f"{in_words(slow[0])} was still slow when the load ended"
    return ""


def stall_in_recovery(case: Case) -> Message | None:
    """Say that the generator stalled during an outage, which leaves its length inexact; None if it did not."""
    periods = [
        (impact.begin_s, max(impact.begin_s + (impact.recovery_s or 0), impact.resumed_s)) for impact in case.impacts
    ]
    periods += [(outage.begin_s, outage.end_s) for outage in case.unplanned_outages]
    stalls = {stall for period in periods for stall in case.outages.requests.latency.evidence.stalls.long(*period)}
    total_s = sum(stall.length_s for stall in stalls)
    return (
        Message(f"the load generator stalled for {total_s:.2f} s meanwhile", REPEAT_WITHOUT_STALLS) if stalls else None
    )


def _hangs_in_stalls(case: Case) -> Iterator[tuple[float, Message]]:
    """Yield the hangs that stalls may have kept from being found. One that spans a fault counts as two."""
    requests = case.outages.requests
    for members in requests.subjects.values() if requests.latency.evidence.stalls.long(requests.warm_s) else ():
        for first_s, end_s in requests.timeline(members).possible_hangs():
            begin_s = min(
                (impact.begin_s for impact in case.impacts if first_s < impact.begin_s < end_s), default=first_s
            )
            if (length_s := max(end_s - begin_s, begin_s - first_s)) >= HANGS_S and end_s > requests.warm_s:
                hang = f"a hang of up to {length_s:.1f} s (from {max(case.seconds(to_ns(first_s)), 0):.0f} s)"
                yield (
                    length_s,
                    Message(f"the load generator stalled, which may have hidden {hang}", REPEAT_WITHOUT_STALLS),
                )


def doubts_of(case: Case, settled: Collection[str | None]) -> Iterator[tuple[float, Message]]:
    """Yield the most that each unmeasured outage can have lasted, and its sign. Trouble of `settled` is expected."""
    latency = case.outages.requests.latency
    if period_s := longest_unconfirmed_s(latency):
        yield period_s, Message(describe_unconfirmed(period_s))
    for begin_s, end_s in refusing_periods(latency):
        if not any(impact.outages and impact.first <= begin_s <= impact.deadline_s for impact in case.impacts):
            yield end_s - begin_s + 2, Omission.CALLS.value  # it may fill most of the seconds on either side
    for name in names_with_ages(latency):
        text = f"{name} has response times that began before the load, which can hide a hang"
        yield math.inf, Message(text, "record the age of a message with a Metric, and not as a response time")
    yield from _hangs_in_stalls(case)
    yield from ((math.inf, message) for _, message in awaited_pushes(case))
    if shortage := case.outages.closing.shortage:
        yield math.inf, Message(shortage, how_to_decide(case))
    for incident in case.outages.beside_faults:
        is_expected = incident.name in settled
        is_uncertain = incident.is_suspicion or incident.is_doubtful  # the others are part of `recovery_of`
        if is_uncertain and (not is_expected or incident.symptom == SILENT):
            yield _doubt_of(case, incident, is_expected=is_expected)


def _doubt_of(case: Case, incident: Incident, *, is_expected: bool) -> tuple[float, Message]:
    text, stalls = describe_incident(case, incident), case.outages.requests.latency.evidence.stalls
    if not incident.has_ended and incident.symptom in (FAILED, SILENT):
        return math.inf, Message(f"{text}, and too few later requests show a recovery")
    from_s, to_s = (max(case.seconds(to_ns(at_s)), 0) for at_s in (incident.begin_s, incident.end_s))
    text += f" for up to {incident.length_s:.0f} s (from {from_s:.0f} s), which may have been an outage"
    step = "" if is_expected else f"if it is expected, add {tolerate_options('outages', [incident.name])}"
    if incident.is_cold_start and incident.has_ended and from_s < RELAPSE_S:
        step = f'if the users are only slow to start, set warm_up = "{rounded_up(1.25 * to_s)}s" under [load]'
    elif incident.is_suspicion and stalls.long(incident.begin_s, incident.end_s):
        text, step = f"{text} or a stall of the load generator", REPEAT_WITHOUT_STALLS
    return math.inf if incident.is_doubtful and not is_expected else incident.length_s, Message(text, step)
