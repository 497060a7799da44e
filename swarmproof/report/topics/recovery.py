"""What the faults were and how long the recovery took, in a few words."""

from collections.abc import Iterator
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.checks.availability.fault_words import fault_title
from swarmproof.judge.holding import only_holds
from swarmproof.judge.kinds import FAILED_CLASS, FAILED_NAME, LASTING_SLOWDOWN, OPEN_SLOWDOWN
from swarmproof.judge.outages.recovery import (
    PRECISE_S,
    FaultRecovery,
    Imprecision,
    RecoveryTime,
    UserRecovery,
    seconds_text,
)
from swarmproof.judge.wording import lasting_s
from swarmproof.records.run.deploys import MIGRATION
from swarmproof.records.run.faults import FaultPeriod, FaultRecord, are_all_spikes
from swarmproof.records.service.interruptions import InterruptionKind
from swarmproof.report.contents import Contents
from swarmproof.report.names import node
from swarmproof.report.numbers import count, some
from swarmproof.report.wording import recovered_words, recovery_of_fault, since_each_start, what_happened, why_imprecise

#: A user's wait for a reply that never came is mentioned if it outlasted the recovery by this much.
_LONG_WAIT_S: Final = 1.0
#: What the affected users had.
_TROUBLES: Final[dict[str, str]] = {
    InterruptionKind.FAILURE: "failed requests",
    InterruptionKind.WAIT: "long waits",
    InterruptionKind.CONNECTION: "lost connections",
    InterruptionKind.OLD_MESSAGES: "lost connections",
    InterruptionKind.REDIRECT: "new redirects",
    InterruptionKind.PUSH: "gaps in pushes",
    InterruptionKind.GAP: "gaps in pushes",
    InterruptionKind.SILENCE: "long pauses",
}


def injected(contents: Contents) -> list[FaultRecord]:
    return [fault for fault in contents.faults if fault.took_effect]


def recovery_time(contents: Contents) -> RecoveryTime:
    """The slowest recovery. For the verdicts of earlier releases, it is taken from the faults."""
    if recorded := contents.stored.check("liveness").facts.recovery:
        return recorded
    faults = injected(contents)
    times_s = [time_s for fault in faults if (time_s := fault.times.recovery_s) is not None]
    return RecoveryTime(after_s=None if any(fault.not_recovered for fault in faults) else max(times_s, default=None))


def slowest_recovery(contents: Contents) -> FaultRecovery:
    """The recovery time of the run's faults: the bounds that a `recovery` limit judges, and why they are apart."""
    time = recovery_time(contents)
    slowest = max(time.faults, key=lambda found: found.after_s or 0, default=FaultRecovery())
    if time.is_unplanned:
        return slowest
    return slowest | FaultRecovery(after_s=time.after_s, at_least_s=time.at_least_s)


def users_of(contents: Contents, fault: FaultRecord | None = None) -> UserRecovery | None:
    """What a fault did to the users; by default, the worst fault. None if the run did not record that."""
    found = (users for users in recovery_time(contents).users if fault is None or users.fault == fault.id)
    return max(
        found,
        key=lambda users: (users.unserved, users.waiting, users.after_s or 0, users.affected, users.failed_visits),
        default=None,
    )


def users_text(contents: Contents, fault: FaultRecord) -> str:
    """Describe the `users_of` a fault; "" if none was counted. A brief wait can be an outage, and count for no user."""
    users = users_of(contents, fault)
    if not (users and _is_worth_counting(contents, users)):
        return ""
    recovery = recovery_time(contents)
    text = describe_users(users, recovery_of_fault(fault, recovery).after_s)
    is_still_slow = any(slow.fault == fault.id and slow.after_s is None for slow in recovery.slowdowns)
    return f"{text}; the replies stayed slow" if is_still_slow else text


def _is_worth_counting(contents: Contents, users: UserRecovery) -> bool:
    """Under a rate, users only carry the tasks: most are idle, and too new to show that a wait was unusual."""
    has_lasted = users.unserved or users.waiting or users.reconnected or users.failed_visits
    return bool(has_lasted or (users.affected and not contents.info.load.rate_groups))


def describe_users(users: UserRecovery, recovery_s: float | None = None, *, has_timeouts: bool = False) -> str:
    """Such as `14 of 20 users had failed requests, and all recovered`.

    Beside a recovery time, when they recovered is mentioned only if that was later, and with the reason.
    """
    visits = [f"{count(users.failed_visits)} of {some(users.visits, 'visit')} failed"] * bool(users.failed_visits)
    if not users.affected:
        return "".join(visits)
    outcomes = []
    if users.served_again and users.after_s is not None:
        everyone = "it" if users.affected == 1 else "all"
        who = everyone if users.served_again == users.affected else count(users.served_again)
        when = ""
        if recovery_s is None:
            when = f" within {seconds_text(users.after_s)}"
        elif users.after_s > recovery_s + PRECISE_S:
            waits = "timeouts" if has_timeouts else "pauses"
            when = f" within {seconds_text(users.after_s)}, including the script's {waits}"
        outcomes.append(f"{who} recovered{when}")
    if users.redirected:
        outcomes.append(f"{_were(users.redirected)} redirected to {name_some(users.redirected_to, 2)} from then on")
    if others := users.unserved - users.redirected:
        outcomes.append("none recovered" if others == users.affected else f"{count(others)} did not recover")
    if users.waiting:
        outcomes.append(f"{_were(users.waiting)} still waiting for a push")
    if users.reconnected:
        outcomes.append(f"{count(users.reconnected)} reconnected but received nothing more")
    if rest := users.affected - users.served_again - users.unserved - users.waiting - users.reconnected:
        outcomes.append(f"{count(rest)} left or sent nothing more")
    affected = f"{count(users.affected)} of {some(users.present, 'user')} had {_troubles(users)}"
    return "; ".join([*visits, f"{affected}{': ' if outcomes[1:] else ', and '}{', '.join(outcomes)}"])


def _troubles(users: UserRecovery) -> str:
    found = dict.fromkeys(words for kind, words in _TROUBLES.items() if kind in users.interruptions)
    *others, last = found or ["interruptions"]
    return f"{', '.join(others)} or {last}" if others else last


def _were(number: int) -> str:
    return f"{count(number)} {'was' if number == 1 else 'were'}"


def recovery_text(contents: Contents) -> str:
    """Give the recovery time, and then say what became of the users; "" if neither was measured."""
    time, users, faults = recovery_time(contents), users_of(contents), injected(contents)
    requests = recovery_time_text(contents)
    if requests and slowest_recovery(contents).after_s and len(faults) == 1:
        requests = "; ".join([requests, *_course_of(faults[0])])
    if not (users and _is_worth_counting(contents, users) and (requests or users.unserved)):
        return requests
    if users.reconnected and not users.unserved and only_holds(contents.with_warm_up or contents.latency):
        return requests  # a connection is all that they want
    after_s = slowest_recovery(contents).after_s
    text = describe_users(users, after_s, has_timeouts=time.timed_out_s > (after_s or 0))
    return "; ".join(filter(None, [requests, "in the worst fault, " * (len(faults) > 1) + text]))


def raised_medians_text(contents: Contents, problem_kind: str | None = None) -> str:
    """Such as `GET / ended slower than before (p50 900 ms, against 200 ms)`.

    A finding states those of its own, unless the recovery's worst problem is of another kind, which hides it.
    """
    slowdowns = LASTING_SLOWDOWN, OPEN_SLOWDOWN
    is_shown = problem_kind is None or problem_kind in slowdowns
    stated = {found.subject for found in contents.stored.observations if is_shown and found.kind in slowdowns}
    if not (raised := [median for median in recovery_time(contents).raised_medians if median.name not in stated]):
        return ""
    first, *others = raised
    times = f"p50 {lasting_s(first.final_s)}, against {lasting_s(first.usual_s)}"
    also = f", and so did {name_some([median.name for median in others], 2)}" if others else ""
    return f"{first.name} ended slower than before ({times}){also}"


def _course_of(fault: FaultRecord) -> Iterator[str]:
    """Yield how long the fault itself took, which is part of the recovery time."""
    if fault.healed_ns is None or fault.error or fault.ended_early:
        return
    since_ns = fault.requested_ns
    if fault.deploy and (migration := fault.deploy.phase(MIGRATION)) and migration.to_ns:
        since_ns = migration.to_ns
        yield f"the migration took {seconds_text((migration.to_ns - migration.from_ns) / NS_PER_S)}"
    took = seconds_text((fault.healed_ns - since_ns) / NS_PER_S)
    if fault.traits.acts_in_turn:
        yield f"{fault_title(fault)} lasted {took}"
    elif fault.ends_nodes:
        yield f"{fault.victims} {'were' if fault.members[1:] else 'was'} ready again after {took}"
    elif not fault.traits.runs_command:  # its effect may outlast it
        yield f"the fault lasted {took}"


def recovery_time_text(contents: Contents) -> str:
    """Such as `requests worked again within 5.38 s of the kill of app`; "" if that was not measured."""
    time, slowest, faults = recovery_time(contents), slowest_recovery(contents), injected(contents)
    if time.after_s is None or slowest.after_s is None or not faults:
        return ""
    which = "requests"
    if any(found.kind in (FAILED_CLASS, FAILED_NAME) for found in contents.stored.observations):
        which = "the requests that had worked before"
    if _had_trouble_beyond_reach(contents):
        which = f"the requests that {'the faults' if faults[1:] else 'the fault'} could reach"
    length, notes = seconds_text(slowest.after_s), [why_imprecise(slowest)]
    speed = ", and most at normal speed," * (slowest.imprecision == Imprecision.SLOWDOWN)
    text = f"{which} worked again{speed} within {length}"
    if only_holds(contents.with_warm_up or contents.latency):
        text, notes = f"the users were connected again within {length}", []
    if not slowest.after_s:
        text = "no fault caused an outage" if time.is_unplanned else "the clients saw no outage"
    elif all(fault.traits.acts_in_turn for fault in faults):
        text += since_each_start(slowest)
    elif faults[1:]:
        text += f" of each of the {len(faults)} faults"
    else:
        is_instant = faults[0].ends_nodes and not faults[0].isolated_first
        is_instant = is_instant or faults[0].healed_ns == faults[0].requested_ns
        text += f" of {'' if is_instant else 'the start of '}{fault_title(faults[0])}"
        if time.first_after_s:
            notes.append(f"a first outage ended after {seconds_text(time.first_after_s)}, but another followed")
    if time.too_rare:
        notes.append(f"too rare to judge, or not sent again: {name_some(time.too_rare, 2)}")
    text += f" ({'; '.join(filter(None, notes))})" * any(notes)
    if time.timed_out_s > slowest.after_s + _LONG_WAIT_S:
        text += f"; some requests hung until {seconds_text(time.timed_out_s)} after the fault began, and then failed"
    if time.is_unplanned:
        text += f"; a recovery limit also counts an outage without a fault, of up to {seconds_text(time.after_s)}"
    return text


def _had_trouble_beyond_reach(contents: Contents) -> bool:
    """Whether a name that no fault can reach has failed, or had an outage."""
    reach, faults, latency = contents.reach, injected(contents), contents.latency
    observed = {found.subject for found in contents.stored.observations}
    troubled = (name for name in latency.operations() if name in observed or any(latency.outcomes(name)[1:3]))
    return any(not reach.faults_of_name(faults, name) for name in troubled)


def elections_text(contents: Contents) -> str:
    """Such as `the leader was killed twice, and a new one was elected within 0.61 s`; "" without such a kill.

    The supervisor polls for the leader, so this is an upper bound, and can exceed the recovery time.
    """
    kills = [
        fault
        for fault in injected(contents)
        if fault.traits.is_kill and node(fault.before.get("leader")) in fault.members
    ]
    # A victim that leads again after its restart is no new leader.
    replaced = (fault for fault in kills if fault.after.get("leader") != fault.before["leader"])
    times_s = sorted(time_s for fault in replaced if (time_s := fault.times.new_leader_s) is not None)
    if not times_s:
        return ""
    how_often = "" if len(times_s) == len(kills) else f" {_times(len(times_s))}"
    return (
        f"the leader was killed {_times(len(kills))}, and a new one was elected{how_often} within {times_s[-1]:.2f} s"
    )


def _times(number: int) -> str:
    return {1: "once", 2: "twice"}.get(number, f"{number} times")


def fault_story(contents: Contents, *, has_recovered: bool) -> str:
    """Such as `postgres was killed once, and requests worked again within 6.87 s`; "" without a fault."""
    if not (faults := injected(contents)):
        return ""
    first, kinds = faults[0], list(dict.fromkeys(fault.kind for fault in faults))
    victims = {name for fault in faults for name in fault.members or [fault.target]}
    if len(kinds) == len(victims) == 1 and first.wording.participle and not first.deploy:
        story = f"{first.victims} was {first.wording.participle} {_times(len(faults))}"
    elif are_all_spikes(faults):
        story = f"the load spiked {_times(len(faults))}"
    elif spikes := sum(fault.is_scheduled_load for fault in faults):
        story = f"the run had {some(len(faults) - spikes, 'fault')} and {some(spikes, 'spike')}"
    elif faults[1:] and any(fault.is_mark for fault in faults):
        story = f"the run had {some(len(faults), 'fault')} ({name_some([FaultPeriod.of(one).title for one in faults])})"
    elif faults[1:]:
        story = f"{some(len(faults), 'fault')} were injected ({name_some(kinds)})"
    elif first.deploy and first.deploy.changes:
        story = f"a new version of {first.deploy.service} was deployed"
    elif first.traits.runs_command and first.how:
        story = f"the command {first.how} ran at {contents.fault_at_s(first):.1f} s"
    else:
        story = what_happened(first, contents.fault_at_s(first))
    after_s = slowest_recovery(contents).after_s
    if not has_recovered or after_s is None:
        return story
    if not after_s:
        return f"{story}, without an outage"
    resumed = f"requests {recovered_words(slowest_recovery(contents))}"
    if only_holds(contents.with_warm_up or contents.latency):
        resumed = "the users reconnected"
    return f"{story}, and {resumed} within {seconds_text(after_s)}"
