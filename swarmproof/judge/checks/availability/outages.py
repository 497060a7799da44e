"""Outages as observations and as evidence of the liveness check, and the `recovery` time of a run."""

import heapq
import math
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import replace
from typing import Any, Final, NamedTuple

from swarmproof.core.message import LOWER_LOAD, SEE_EXAMPLES, Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.checks.availability.fault_words import end_in_words
from swarmproof.judge.checks.availability.open_breakers import refusing_periods
from swarmproof.judge.checks.availability.reconnections import reconnections
from swarmproof.judge.checks.availability.unserved_users import (
    awaited_pushes,
    logout_behind,
    never_served,
    step_for_ceased_pushes,
)
from swarmproof.judge.checks.performance.untimed import describe_unconfirmed, longest_unconfirmed_s
from swarmproof.judge.holding import only_holds
from swarmproof.judge.kinds import (
    FAILED_REQUESTS,
    LASTING_OUTAGE,
    LATE_RECOVERY,
    NO_RECOVERY,
    OPEN_OUTAGE,
    OUTAGE,
    SILENCE,
    UNPROVEN_RECOVERY,
)
from swarmproof.judge.observations.accounting import Accounting
from swarmproof.judge.outages.affected import Clients
from swarmproof.judge.outages.availability import HANGS_S
from swarmproof.judge.outages.charts import MAX_PERIODS
from swarmproof.judge.outages.decision.rule import Reason, State
from swarmproof.judge.outages.detection import RELAPSE_S, Impact, Outage
from swarmproof.judge.outages.ending import LATE_WATCH_S, MAX_CLOSING_S, MIN_CLOSING_S, WANTED
from swarmproof.judge.outages.message_ages import names_with_ages
from swarmproof.judge.outages.periods import FAILED, HUNG, IDLE, SILENT, STALLED, Incident
from swarmproof.judge.outages.reconnects import Omission, ScriptCause, is_overloaded, script_cause
from swarmproof.judge.outages.recovery import PRECISE_S, FaultRecovery, length_text
from swarmproof.judge.outages.recovery_times import attributed, recovery_from
from swarmproof.judge.outages.subjects import in_words
from swarmproof.judge.stall_discount import REPEAT_WITHOUT_STALLS
from swarmproof.judge.verdict import plural
from swarmproof.records.measurements.bursts import Ending
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.observations import Observation, tolerate_options
from swarmproof.records.run.phases import ABORTED, BY_HAND

#: The key of the unplanned outages in the check's evidence.
EVIDENCE: Final = "unplanned_outages"

#: The kind of a name that did not recover from a fault, by (the deadline has passed, it had worked in between).
_UNRECOVERED: Final = {
    (True, False): NO_RECOVERY,
    (True, True): LASTING_OUTAGE,
    (False, False): UNPROVEN_RECOVERY,
    (False, True): OPEN_OUTAGE,
}
DECISIVE: Final = frozenset({*_UNRECOVERED.values(), LATE_RECOVERY})

#: However long a silence lasts, it convicts nobody.
_REPORT_FAILURES: Final = (
    "see in the server's log why it stopped answering; "
    "for a verdict, give the client a timeout and report its errors as failures of that request"
)
_LIMIT_WAITS: Final = "to fail on such waits, add a limit such as --threshold 'p95 < 1s'"
_WHY_QUIET: Final = "see in the server's log why it stopped sending on these streams"
#: For requests that the server accepted before a fault, and rejects since.
_KEEP_LOGINS: Final = "keep the logins and data that they need across the fault, or let the script log in again"
_REFUSED: Final = "could not connect"
_TIMEOUTS: Final = "timeout=, or a FastHttpUser's network_timeout and connection_timeout"


def of_impacts(case: Case) -> Iterator[Observation]:
    """Yield the outage of each request name after each fault."""
    for impact in case.impacts:
        for name, outage in impact.outages.items():
            begin_s = outage.periods[0][0] if outage.periods else impact.begin_s
            end_s = max(outage.end_s, begin_s)
            if outage.state in (State.FAILS, State.OPEN):
                # `overload` tolerates these kinds, and with them a collapse under a scheduled spike.
                may_be_overload = outage.has_resumed or impact.fault.is_scheduled_load
                kind = _UNRECOVERED[outage.state is State.FAILS, may_be_overload]
                why = why_unrecovered(case, impact, outage)
                found = Observation(
                    kind, name, f"{in_words(name)} {why.sentence}", _ns(begin_s), _ns(end_s), next_step=why.next_step
                )
                # `overload` tolerates a late recovery only of a name that had worked in between.
                is_late = outage.is_late and not Accounting(case).explanation(found)
                yield replace(found, kind=LATE_RECOVERY) if is_late else found
            elif outage.periods:
                # It recovered in time, although the next success may have come after the deadline.
                end_s = min(end_s, impact.deadline_s - 1e-3)
                begin_s = min(max(begin_s, impact.begin_s + 1e-3), end_s)
                text, step, number = f"{in_words(name)} had an outage", "", len(outage.periods)
                if impact.fault.is_scheduled_load and not outage.failed:
                    text, step = f"{in_words(name)} had long waits in the spike", _LIMIT_WAITS
                    if name in impact.slowdowns:  # the periods without a reply are only a part of the waits
                        text, end_s, number = f"{in_words(name)} had long waits that began in the spike", begin_s, 1
                yield Observation(OUTAGE, name, text, _ns(begin_s), _ns(end_s), number, next_step=step)


def why_unrecovered(case: Case, impact: Impact, outage: Outage) -> Message:
    """Return a clause about a name that did not recover in time, or is not known to have."""
    reason = outage.decision.reason
    if reason in _BESIDE_SERVER:
        return _BESIDE_SERVER[reason](case, impact, outage)
    if logout := logout_in(case, impact, outage):
        return logout.with_prefix("kept failing, and ")
    return _OF_SERVER[reason](case, impact, outage)


def _script(case: Case, impact: Impact, outage: Outage) -> Message:
    assert outage.script_cause
    omission = outage.script_cause.omission
    if omission is Omission.TIMEOUT:
        text = "hung in requests sent before the new pods were ready, and did not try those in time"
        return Message(text, f"give the requests {_short_timeout(impact)}")
    remedy: Message = omission.value
    if omission in (Omission.CALLS, Omission.PACE):
        return remedy.with_prefix("showed no recovery in time: ")
    text = f"did not recover in time, but {remedy.text}"
    return Message(text, "let the script connect and log in again after a lost connection", details=text)


def _generator_stall(case: Case, impact: Impact, outage: Outage) -> Message:
    text = "was not seen to recover by the deadline, but the load generator stalled then"
    return Message(text, REPEAT_WITHOUT_STALLS)


def _planned_silence(case: Case, impact: Impact, outage: Outage) -> Message:
    text = "had not recovered when the Load of its class paused or ended"
    return Message(text, work_beyond_deadline(case, impact, "that class"))


def _may_be_idle(case: Case, impact: Impact, outage: Outage) -> Message:
    return Message(
        "was quiet until after the deadline, and its pushes are too irregular to tell idle time from an outage",
        "define sent_at(payload) to measure delivery times, or let the server push more often",
    )


def _late(case: Case, impact: Impact, outage: Outage) -> Message:
    alike = _alike(impact, outage).values()
    # Of rare names, the next success says little about when the server was back.
    back_s = max(min(other.end_s for other in alike), *(other.last_s for other in alike))
    return late_recovery(back_s - impact.healed_s, impact.bound_s, end_in_words(impact))


def _down(case: Case, impact: Impact, outage: Outage) -> Message:
    alike, end_s, end = _alike(impact, outage), case.outages.requests.end_s, end_in_words(impact)
    after_s = min(max(other.last_s for other in alike.values()), end_s) - impact.healed_s
    step = "see in the server's log why it still fails"
    if outage.decision.reason is Reason.KEEPS_FAILING:
        seen = f"it {outage.facts.doubts[-1].sign_text} after {end}"
    elif _has_quiet_streams(outage):
        seen, step = f"its streams still lacked events {after_s:.0f} s after {end}", _WHY_QUIET
    else:
        seen = f"it {_last_symptom(case, outage)} {after_s:.0f} s after {end}"
    if _are_rejected(case, list(alike), impact):
        seen, step = f"{seen}, with a 4xx status", _KEEP_LOGINS
    if _is_overloaded(case, list(alike), impact.deadline_s, impact.stop):
        seen, step = f"{seen}; the server's replies said that it was overloaded", LOWER_LOAD
    if all(other.stuck_since_s is not None for other in alike.values()):
        seen = f"requests sent before {end} were still unanswered {after_s:.0f} s later"
        step = f"see in the server's log why they hang; to test new requests too, set {_short_timeout(impact)}"
    was_watched_briefly = end_s < impact.deadline_s + LATE_WATCH_S and case.info.ending.cap_s is None
    if was_watched_briefly and not outage.has_resumed:  # the server may still have been starting
        step += f"; to see whether it recovers later, {_run_until(case, impact.deadline_s + LATE_WATCH_S)}"
    return Message(f"did not recover: {seen}", step)


def _cut_short(case: Case, impact: Impact, outage: Outage) -> Message:
    last, end_s = case.outages.part_with(impact).impacts[-1], case.outages.requests.end_s
    if end_s <= last.healed_s:
        text = f"could not be checked for recovery: the load ended before {end_in_words(last)}"
        return Message(text, how_to_decide(case))
    when = f"{end_s - last.healed_s:.1f} s after {end_in_words(last)} (the deadline is {last.bound_s:g} s)"
    return Message(f"had not recovered when the load ended, {when}", how_to_decide(case))


def _failed_late(case: Case, impact: Impact, outage: Outage) -> Message:
    count = outage.facts.failed_lingering or outage.facts.failed_late
    return _not_seen(impact, outage, f"failed in {count} of its requests past the recovery deadline")


def _ceased(case: Case, impact: Impact, outage: Outage) -> Message:
    step = "see why the script no longer sends it, and add --tolerate unrecovered if that is intended"
    pushes = case.outages.requests.latency.rows_in(Role.PUSH)
    if ceased := [name for name in pushes if impact.outages.get(name) is outage]:
        step = step_for_ceased_pushes(case, ceased)
    return _not_seen(impact, outage, outage.facts.doubts[-1].sign_text, step)


def _doubtful_end(case: Case, impact: Impact, outage: Outage) -> Message:
    return _not_seen(impact, outage, outage.facts.doubts[-1].sign_text)


def _unproven(case: Case, impact: Impact, outage: Outage) -> Message:
    if _has_quiet_streams(outage):
        return Message(f"had streams that got no more events after {end_in_words(impact)}", _WHY_QUIET)
    return _not_seen(impact, outage, _last_symptom(case, outage))


_Wording = Callable[[Case, Impact, Outage], Message]
#: The clause for each reason that leaves a name unrecovered. Only for those of the server can a logout say more.
_BESIDE_SERVER: Final[dict[Reason, _Wording]] = {
    Reason.SCRIPT: _script,
    Reason.GENERATOR_STALL: _generator_stall,
    Reason.PLANNED_SILENCE: _planned_silence,
    Reason.MAY_BE_IDLE: _may_be_idle,
}
_OF_SERVER: Final[dict[Reason, _Wording]] = {
    Reason.LATE: _late,
    Reason.KEEPS_FAILING: _down,
    Reason.DOWN: _down,
    Reason.CUT_SHORT: _cut_short,
    Reason.LINGERING_FAILURES: _failed_late,
    Reason.CEASED: _ceased,
    Reason.DOUBTFUL_END: _doubtful_end,
    Reason.UNCLEAR_FAILURES: _failed_late,
    Reason.UNPROVEN: _unproven,
}


def _not_seen(impact: Impact, outage: Outage, seen: str, step: str = "") -> Message:
    usual_step = SEE_EXAMPLES if outage.failed else "see in the server's log why it stopped answering"
    return Message(f"was not seen to recover after {end_in_words(impact)}: it {seen}", step or usual_step)


def _alike(impact: Impact, outage: Outage) -> dict[str, Outage]:
    """Return the names that also missed the deadline, and also recovered afterwards or also did not."""
    has_ended = outage.has_ended
    missed = ((name, other) for name, other in impact.outages.items() if other.decision.state is State.FAILS)
    return {name: other for name, other in missed if other.decision.has_ended == has_ended}


def _short_timeout(impact: Impact) -> str:
    return f"a timeout well below {impact.bound_s:g} s ({_TIMEOUTS})"


def _last_symptom(case: Case, outage: Outage) -> str:
    """Such as `still failed`. A request that hung may also have failed, when its client or a proxy gave up."""
    symptom = _symptom(case, outage.incidents[-1]) if outage.incidents else HUNG
    if symptom == HUNG and outage.failed:
        return "still hung or failed"
    return f"still {symptom}" if symptom in (FAILED, HUNG, _REFUSED) else "still got no reply"


def logout_in(case: Case, impact: Impact, outage: Outage) -> Message | None:
    """Describe the redirects that may explain why a name still fails."""
    name = next((name for name, other in impact.outages.items() if other is outage), "")
    latency, since_s = case.outages.requests.latency, int(impact.healed_s) + 1
    has_failures = any(any(latency.outcomes(member, since_s)[1:3]) for member in _names_of(case, [name]))
    return logout_behind(case, impact, name) if has_failures and not outage.has_ended else None


def _has_quiet_streams(outage: Outage) -> bool:
    """Whether its requests succeeded again, and only what should follow their responses was missing."""
    symptoms = {part.symptom for part in outage.incidents if not part.has_ended}
    return bool(symptoms) and symptoms <= {IDLE, STALLED}


def work_beyond_deadline(case: Case, impact: Impact, who: str) -> str:
    """Return the next step if the schedules asked for no work at the recovery deadline."""
    deadline_s = impact.deadline_s if math.isfinite(impact.deadline_s) else impact.healed_s
    until_s = _rounded_up(case.seconds(_ns(deadline_s + MIN_CLOSING_S)))
    return f"let {who} work until {until_s} s, with longer stages or more iterations, or move the fault"


def late_recovery(after_s: float, bound_s: float, end: str = "the fault ended") -> Message:
    """Return the clause about a recovery that came so long after `end`."""
    return Message(
        f"recovered {after_s:.1f} s after {end}, later than the deadline of {bound_s:g} s",
        "see in the server's log what delayed it; "
        f"if that is acceptable, set recovery_within_s = {_rounded_up(1.25 * after_s)} under [evidence]",
    )


def how_to_decide(case: Case) -> str:
    """Return the next step for a run whose requests leave the recovery from its last fault open."""
    last, end_s = case.impacts[-1], case.outages.requests.end_s
    is_automatic = case.info.ending.cap_s is not None
    if case.info.ending.cause in (BY_HAND, ABORTED):
        return "let the load run until the recovery is decided"
    if any(fault.get("every") for fault in case.info.stored_plan.fault) and end_s < last.deadline_s:
        after_s = last.bound_s + MIN_CLOSING_S
        return f"choose a -t that ends the load {after_s:g} s after a fault has ended, or list single faults"
    if case.info.load.ended_by_schedules and end_s < last.deadline_s:
        return work_beyond_deadline(case, last, "a class")
    if last.healed_s >= end_s and is_automatic:
        return "give the fault an end, with `for` or `restart`, or add --tolerate unrecovered"
    if is_automatic or end_s >= last.deadline_s + MAX_CLOSING_S:
        return "add users, or inject the fault later, so that more requests can be compared"
    was_restarted = last.begin_s + (last.fault.times.away_s or math.inf) < end_s
    if last.healed_s >= end_s and not was_restarted:  # the heal was brought forward, so its time says too little
        return f"leave out the run time, or let the load last {last.bound_s + LATE_WATCH_S:g} s beyond the fault's end"
    until_s = last.deadline_s + MAX_CLOSING_S
    if end_s < last.deadline_s:
        whole = case.outages.closing.whole
        needed_s = WANTED * (last.begin_s - whole.begin_s) / max(whole.usual.ok, 1)
        until_s = min(until_s, last.deadline_s + MIN_CLOSING_S + needed_s)
    return f"to see whether it recovers, {_run_until(case, until_s)}"


def _run_until(case: Case, at_s: float) -> str:
    seconds, load = _rounded_up(case.seconds(_ns(at_s))), case.info.load
    if load.ended_by_schedules:
        return f"let the load last {seconds} s, with longer stages or more iterations"
    if load.has_shape or (load.stages_s and not load.profile.class_groups):
        return f"let the {'load shape' if load.has_shape else 'stages of the rate'} last {seconds} s"
    return f"use -t {seconds}s" + ", or leave out the run time" * bool(case.fault_periods)


def _rounded_up(seconds: float) -> int:
    return 5 * math.ceil(seconds / 5)


def of_incidents(case: Case, incidents: Sequence[Incident]) -> Iterator[Observation]:
    """Yield the observation of each unplanned outage."""
    for incident in incidents:
        name, text, kind = incident.name, _describe(case, incident), OUTAGE if incident.has_ended else OPEN_OUTAGE
        message = Message(text)
        cause = _script_cause(case, incident)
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
                "if that is intended, as at a rate limit, lower the load or add "
                f"{tolerate_options('unrecovered', [name])}; otherwise {SEE_EXAMPLES}",
            )
        elif not incident.has_ended:
            if _unexcused_s(case, incident) >= case.recovery_bound_s:
                kind, message = LASTING_OUTAGE, Message(_describe_lasting(case, incident))
            elif case.outages.requests.planned.is_silent(_names_of(case, [name]), incident.end_s - RELAPSE_S, math.inf):
                text = f"{in_words(name)} had worked, then {_symptom(case, incident)} until its class was done"
                message = Message(text, f"{SEE_EXAMPLES}; to see whether it recovers, let that class work for longer")
            else:
                longer = _run_until(case, incident.end_s + case.recovery_bound_s)
                step = f"see in the server's log what happened at that time; to see whether it recovers, {longer}"
                message = Message(text, step, details=text)
        yield Observation.from_message(
            kind, name, message, _ns(min(incident.first_s, incident.last_s)), _ns(incident.last_s)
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


def _symptom(case: Case, incident: Incident) -> str:
    """Requests also wait while their client tries again and again to reach a server that refuses connections."""
    if incident.symptom != HUNG:
        return incident.symptom
    latency = case.outages.requests.latency
    protocols = {name.partition(" ")[0] for name in _names_of(case, [incident.name])}
    connects = (name for name in latency.rows_in(Role.CONNECT) if name.partition(" ")[0] in protocols)
    was_refused = any(
        burst.ending in (Ending.FAILED, Ending.NO_RESPONSE)
        and burst.last_ended_s - burst.last_sent_s < HANGS_S
        and incident.first_s <= burst.last_ended_s
        and burst.first_ended_s <= incident.last_s
        for name in connects
        for burst in latency.bursts(name)
    )
    return _REFUSED if was_refused else HUNG


def _describe(case: Case, incident: Incident) -> str:
    name = in_words(incident.name)
    if incident.is_doubtful or incident.is_suspicion:
        return f"{name} {incident.sign_text}"
    if incident.symptom == IDLE:
        return f"a stream of {name} was stalled or idle until the load ended"
    if incident.symptom == STALLED:  # its client cannot know whether the server had anything to send
        how_long = "for unusually long" if incident.has_ended else "any more until the load ended"
        return f"no event arrived on a stream of {name} {how_long}"
    if incident.has_ended:
        return f"{name} had an outage: it {_symptom(case, incident)}"
    return f"{name} had worked, then {_symptom(case, incident)}, and had not recovered when the load ended"


def _describe_lasting(case: Case, incident: Incident) -> str:
    """Its period follows the sentence, and may be shorter than the deadline if earlier outages count with it."""
    deadline = f"past the deadline of {case.recovery_bound_s:g} s"
    if incident.last_s - incident.first_s >= case.recovery_bound_s:
        return f"{_describe(case, incident)}, {deadline}"
    return (
        f"{in_words(incident.name)} had worked, then {_symptom(case, incident)} on and off "
        f"for {_unexcused_s(case, incident):.1f} s, {deadline}; the load ended in the last of these outages"
    )


def _ends_in_overload(case: Case, incident: Incident) -> bool:
    """Whether an outage that began before any fault still consists of refusals at a rate limit or at capacity."""
    if incident.has_ended or _follows_fault(case, incident):
        return False
    until_s = min(incident.last_s, case.outages.requests.end_s)  # a rare request may not be sent near the end
    return _is_overloaded(case, [incident.name], max(incident.begin_s, until_s - case.recovery_bound_s), until_s)


def _is_overloaded(case: Case, subjects: Sequence[str], from_s: float, until_s: float) -> bool:
    return is_overloaded(case.outages.requests.latency, _names_of(case, subjects), int(from_s), int(until_s) + 1)


def _names_of(case: Case, subjects: Sequence[str]) -> list[str]:
    return [name for subject in subjects for name in case.outages.requests.subjects.get(subject, [subject])]


def _was_only_rejected(case: Case, incident: Incident) -> bool:
    """Whether, before any fault, the server blamed the client for every failure. Only the user knows who is right."""
    return incident.symptom == FAILED and not _follows_fault(case, incident) and _are_rejected(case, [incident.name])


def _follows_fault(case: Case, incident: Incident) -> bool:
    return any(impact.begin_s <= incident.first_s for impact in case.outages.part_with(incident).impacts)


def _are_rejected(case: Case, subjects: Sequence[str], impact: Impact | None = None) -> bool:
    """Whether these have had as many 4xx statuses as failures; with `impact`, as failures after its deadline."""
    latency, names = case.outages.requests.latency, _names_of(case, subjects)
    since_s = int(impact.deadline_s) if impact else None
    failed = sum(sum(latency.outcomes(name, since_s)[1:3]) + latency.without_response[name] for name in names)
    # Statuses are counted without their times, so any failure before the fault may be one of them.
    earlier = sum(latency.outcomes(name, None, impact.first)[1] for name in names) if impact else 0
    return 0 < failed <= sum(latency.evidence.client_errors[name] for name in names) - earlier


def _script_cause(case: Case, incident: Incident) -> ScriptCause | None:
    if incident.has_ended:
        return None
    latency, grace = case.outages.requests.latency, (incident.begin_s, incident.begin_s + case.recovery_bound_s)
    return script_cause(latency, incident.name, (incident.begin_s, int(incident.end_s) + 1), grace)


def why_script_may_miss(case: Case, holds: Callable[[float], bool]) -> Message | None:
    """Return the script's omission, if a limit on the recovery time could hold without it; otherwise None."""
    outages: list[tuple[float, float, ScriptCause | None]] = []
    for impact in case.impacts:
        for outage in impact.outages.values():
            took_s = outage.at_least_s if impact.fault.traits.acts_in_turn else outage.proven_until_s - impact.begin_s
            outages.append((impact.begin_s, took_s, outage.script_cause))
    unplanned = (incident for incident in case.unplanned_outages if not incident.is_doubtful)
    outages += [(incident.begin_s, incident.at_least_s, _script_cause(case, incident)) for incident in unplanned]
    if not all(holds(cause.since_s - begin_s if cause else took_s) for begin_s, took_s, cause in outages):
        return None
    return next((cause.omission.value for _, _, cause in outages if cause), None)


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


def summary(case: Case, incidents: Sequence[Incident]) -> str:
    """Describe the worst unplanned outage in a few words."""
    worst = max(incidents, key=_severity)
    if worst.is_doubtful or not worst.has_ended:
        return f"{_describe(case, worst)} (up to {worst.length_s:.0f} s)"
    if all(one.symptom == STALLED for one in incidents if not one.is_doubtful):
        return f"{_describe(case, worst)} ({worst.length_s:.1f} s)"
    names = len({one.name for one in incidents if not one.is_doubtful})
    others = f" and {plural(names - 1, 'other name')}" if names > 1 else ""
    length = length_text(worst.at_least_s, worst.length_s)
    return f"the longest unplanned outage lasted {length} ({in_words(worst.name)}{others})"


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
        back_s = max((found.after_s or math.inf for found in reconnections(case)), default=math.inf)
        if back_s == math.inf:
            return Recovery(None, " was not measured", 0.0)
        return Recovery(round(back_s, 4), " (at most, until the users were connected again)", 0.0)
    outages = [one for one in case.unplanned_outages if not one.is_doubtful]
    has_worked = latency.outcomes()[0] > 0
    misses_faults = not impacts and bool(case.faults or case.info.planned_faults or case.info.stored_plan.fault)
    if not has_worked or (misses_faults and not outages):
        return Recovery(None, " was not measured")
    least_s = max([0.0, *(impact.recovery_at_least_s for impact in impacts), *(one.at_least_s for one in outages)])
    of_users = [bounds_s for impact in case.outages.disruptions for bounds_s in impact.user_bounds_s.values()]
    least_s = max([least_s, *(user_s for user_s, _ in of_users)])
    if unserved := next(filter(None, map(never_served, case.outages.disruptions)), ""):
        return Recovery(None, f": {unserved}", least_s)
    unrecovered = [name for impact in impacts for name in impact.unrecovered]
    if unrecovered := unrecovered or [one.name for one in outages if not one.has_ended]:
        return Recovery(None, f": {in_words(unrecovered[0])} had not recovered when the load ended", least_s)
    if slow := [name for impact in impacts for name in impact.still_slow]:
        return Recovery(None, f": {in_words(slow[0])} was still slow when the load ended", least_s)
    bounds_s = (recovery_from(impact).after_s for impact in impacts)
    planned_s = max((math.inf if bound_s is None else bound_s for bound_s in bounds_s), default=0.0)
    most_s = max([planned_s, *(one.length_s for one in outages), *(user_s for _, user_s in of_users)])
    if most_s == math.inf:
        return Recovery(None, " was not measured", least_s)
    if not (impacts or outages or of_users):
        return Recovery(0.0, " (no fault, and no outage was found; one under a second can go unnoticed)", 0.0)
    remarks = ["an unplanned outage"] * any(one.length_s > planned_s for one in outages)
    remarks += [f"at most; at least {least_s:.2f} s"] * (most_s - least_s > PRECISE_S)
    return Recovery(round(most_s, 4), f" ({', '.join(remarks)})" if remarks else "", min(least_s, round(most_s, 4)))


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
                hang = f"a hang of up to {length_s:.1f} s (from {max(case.seconds(_ns(first_s)), 0):.0f} s)"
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
        name, is_expected = incident.name, incident.name in settled
        is_uncertain = incident.is_suspicion or incident.is_doubtful  # the others are part of `recovery_of`
        if not is_uncertain or (is_expected and incident.symptom != SILENT):
            continue
        text = _describe(case, incident)
        if not incident.has_ended and incident.symptom in (FAILED, SILENT):
            yield math.inf, Message(f"{text}, and too few later requests show a recovery")
            continue
        from_s, to_s = (max(case.seconds(_ns(at_s)), 0) for at_s in (incident.begin_s, incident.end_s))
        text += f" for up to {incident.length_s:.0f} s (from {from_s:.0f} s), which may have been an outage"
        step = "" if is_expected else f"if it is expected, add {tolerate_options('outages', [name])}"
        if incident.is_cold_start and incident.has_ended and from_s < RELAPSE_S:
            step = f'if the users are only slow to start, set warm_up = "{_rounded_up(1.25 * to_s)}s" under [load]'
        elif incident.is_suspicion and latency.evidence.stalls.long(incident.begin_s, incident.end_s):
            text, step = f"{text} or a stall of the load generator", REPEAT_WITHOUT_STALLS
        yield math.inf if incident.is_doubtful and not is_expected else incident.length_s, Message(text, step)


def _severity(incident: Incident) -> tuple[bool, bool, float]:
    return not incident.is_doubtful, not incident.has_ended, incident.length_s


def _ns(at_s: float) -> int:
    return round(at_s * NS_PER_S)
