"""Outages after a fault as observations, with the sentence for each reason that leaves a name unrecovered."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Final

from swarmproof.core.message import LOWER_LOAD, SEE_EXAMPLES, Message
from swarmproof.core.units import to_ns
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.availability.fault_words import end_in_words
from swarmproof.judge.checks.availability.longer_runs import how_to_decide, rounded_up, run_until, work_beyond_deadline
from swarmproof.judge.checks.availability.symptoms import REFUSED, are_overloaded, are_rejected, names_of, symptom_of
from swarmproof.judge.checks.availability.unserved_users import (
    logout_behind,
    step_for_ceased_pushes,
)
from swarmproof.judge.kinds import (
    LASTING_OUTAGE,
    LATE_RECOVERY,
    NO_RECOVERY,
    OPEN_OUTAGE,
    OUTAGE,
    UNPROVEN_RECOVERY,
)
from swarmproof.judge.outages.availability import HANGS_S
from swarmproof.judge.outages.decision.rule import Reason, State
from swarmproof.judge.outages.detection import Impact, Outage
from swarmproof.judge.outages.ending import LATE_WATCH_S
from swarmproof.judge.outages.periods import FAILED, HUNG, IDLE, STALLED
from swarmproof.judge.outages.reconnects import Omission
from swarmproof.judge.outages.subjects import in_words
from swarmproof.judge.stall_discount import REPEAT_WITHOUT_STALLS
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.observations import Observation

#: The kind of a name that did not recover from a fault, by (the deadline has passed, it had worked in between).
_UNRECOVERED: Final = {
    (True, False): NO_RECOVERY,
    (True, True): LASTING_OUTAGE,
    (False, False): UNPROVEN_RECOVERY,
    (False, True): OPEN_OUTAGE,
}
DECISIVE: Final = frozenset({*_UNRECOVERED.values(), LATE_RECOVERY})
_LIMIT_WAITS: Final = "to fail on such waits, add a limit such as --threshold 'p95 < 1s'"
_WHY_QUIET: Final = "see in the server's log why it stopped sending on these streams"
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
                    kind,
                    name,
                    f"{in_words(name)} {why.sentence}",
                    to_ns(begin_s),
                    to_ns(end_s),
                    next_step=why.next_step,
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
                yield Observation(OUTAGE, name, text, to_ns(begin_s), to_ns(end_s), number, next_step=step)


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
    if are_rejected(case, list(alike), impact.deadline_s):
        seen, step = f"{seen}, with a 4xx status", SEE_EXAMPLES
    if are_overloaded(case, list(alike), impact.deadline_s, impact.stop):
        seen, step = f"{seen}; the server's replies said that it was overloaded", LOWER_LOAD
    if all(other.stuck_since_s is not None for other in alike.values()):
        seen = f"requests sent before {end} were still unanswered {after_s:.0f} s later"
        step = f"see in the server's log why they hang; to test new requests too, set {_short_timeout(impact)}"
    was_watched_briefly = end_s < impact.deadline_s + LATE_WATCH_S and case.info.ending.cap_s is None
    if was_watched_briefly and not outage.has_resumed:  # the server may still have been starting
        step += f"; to see whether it recovers later, {run_until(case, impact.deadline_s + LATE_WATCH_S)}"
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
    symptom = HUNG
    for incident in outage.incidents[-1:]:
        symptom = symptom_of(case, incident, incident.last_s - HANGS_S)
    if symptom == HUNG and outage.failed:
        return "still hung or failed"
    return f"still {symptom}" if symptom.startswith((FAILED, HUNG, REFUSED)) else "still got no reply"


def logout_in(case: Case, impact: Impact, outage: Outage) -> Message | None:
    """Describe the redirects that may explain why a name still fails."""
    name = next((name for name, other in impact.outages.items() if other is outage), "")
    latency, since_s = case.outages.requests.latency, int(impact.healed_s) + 1
    has_failures = any(any(latency.outcomes(member, since_s)[1:3]) for member in names_of(case, [name]))
    return logout_behind(case, impact, name) if has_failures and not outage.has_ended else None


def _has_quiet_streams(outage: Outage) -> bool:
    """Whether its requests succeeded again, and only what should follow their responses was missing."""
    symptoms = {part.symptom for part in outage.incidents if not part.has_ended}
    return bool(symptoms) and symptoms <= {IDLE, STALLED}


def late_recovery(after_s: float, bound_s: float, end: str = "the fault ended") -> Message:
    """Return the clause about a recovery that came so long after `end`."""
    return Message(
        f"recovered {after_s:.1f} s after {end}, later than the deadline of {bound_s:g} s",
        "see in the server's log what delayed it; "
        f"if that is acceptable, set recovery_within_s = {rounded_up(1.25 * after_s)} under [evidence]",
    )
