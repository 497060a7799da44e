"""What the faults were and how long the recovery took, in a few words."""

import math
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.holding import only_holds
from swarmproof.judge.kinds import FAILED_CLASS, FAILED_NAME
from swarmproof.judge.outages.detection import IN_TURN
from swarmproof.judge.outages.recovery import PRECISE_S, RecoveryTime, UserRecovery
from swarmproof.records.run.faults import FaultRecord
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import at_most, count, some
from swarmproof.report.wording import node, what_happened

#: Bounds that are further apart are both shown.
_RANGE_S: Final = 1.0
_DONE: Final = {
    "kill": "killed",
    "term": "terminated",
    "pause": "paused",
    "partition": "cut off",
    "power": "powered off",
    "restart": "restarted",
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


def users_of(contents: Contents, fault: FaultRecord | None = None) -> UserRecovery | None:
    """What a fault did to the users; by default, the worst fault. None if the run did not record that."""
    found = (users for users in recovery_time(contents).users if fault is None or users.fault == fault.id)
    return max(
        found, key=lambda users: (users.unserved, users.waiting, users.after_s or 0, users.affected), default=None
    )


def users_text(contents: Contents, fault: FaultRecord | None = None) -> str:
    """Describe the `users_of` a fault; "" if they are unknown."""
    users = users_of(contents, fault)
    return describe_users(users) if users else ""


def describe_users(users: UserRecovery) -> str:
    """Such as `14 of 20 users were affected; all were served again after 2.1 s`."""
    if not users.affected:
        return "no user was affected"
    outcomes = []
    if users.served_again and users.after_s is not None:
        everyone = "it was" if users.affected == 1 else "all were"
        who = everyone if users.served_again == users.affected else _were(users.served_again)
        outcomes.append(f"{who} served again after {_length(users.at_least_s, users.after_s)}")
    if users.redirected:
        outcomes.append(f"{_were(users.redirected)} redirected to {name_some(users.redirected_to, 2)} from then on")
    if others := users.unserved - users.redirected:
        outcomes.append(f"{_were(others)} never served again")
    if users.waiting:
        outcomes.append(f"{_were(users.waiting)} still waiting for a push")
    if users.reconnected:
        outcomes.append(f"{count(users.reconnected)} reconnected but received nothing more")
    if rest := users.affected - users.served_again - users.unserved - users.waiting - users.reconnected:
        outcomes.append(f"{count(rest)} left or did not ask again")
    verb = "was" if users.affected == 1 else "were"
    return f"{count(users.affected)} of {some(users.present, 'user')} {verb} affected; {', '.join(outcomes)}"


def _were(number: int) -> str:
    return f"{count(number)} {'was' if number == 1 else 'were'}"


def _length(at_least_s: float | None, at_most_s: float) -> str:
    if at_least_s and 0 < at_least_s < at_most_s - _RANGE_S:
        return f"{math.floor(at_least_s * 10) / 10} to {at_most(at_most_s)}"
    return at_most(at_most_s)


def recovery_text(contents: Contents) -> str:
    """Describe the users' recovery, and that of the requests where it says more; "" if neither was measured."""
    time, users, faults = recovery_time(contents), users_of(contents), injected(contents)
    requests = _requests_text(contents)
    if not (users and users.affected and (requests or users.unserved)):
        return requests
    if users.reconnected and not users.unserved and only_holds(contents.with_warm_up or contents.latency):
        return requests  # a connection is all that they want
    text = describe_users(users) + f", in the worst of {some(len(faults), 'fault')}" * (len(faults) > 1)
    after_s, served_s = time.after_s or 0, users.after_s or 0
    if time.first_after_s or after_s > served_s + PRECISE_S:
        return f"{text}; {requests}"
    if after_s and served_s > after_s and at_most(served_s) != at_most(after_s):
        # The headline and the limit have the shorter time.
        waits = "timeouts" if time.timed_out_s > after_s else "waits"
        text += f" (requests worked again within {at_most(after_s)}; the rest is the users' own {waits})"
    return text + _too_rare(time)


def _too_rare(time: RecoveryTime) -> str:
    return f" (too rare to judge, or not sent again: {name_some(time.too_rare, 2)})" if time.too_rare else ""


def _requests_text(contents: Contents) -> str:
    """Such as `every request worked again after 5.4 s`; "" if that was not measured."""
    time, faults = recovery_time(contents), injected(contents)
    if time.after_s is None or not faults:
        return ""
    length = _length(time.at_least_s, time.after_s)
    which = "the requests" if time.too_rare else "every request"
    if any(found.kind in (FAILED_CLASS, FAILED_NAME) for found in contents.stored.observations):
        which = "the requests that had worked before"
    text = f"{which} worked again after {length}"
    if only_holds(contents.with_warm_up or contents.latency):
        text = f"the users were connected again within {length}"
    if not time.after_s:
        text = "the clients saw no outage"
    elif faults[1:]:
        text += f" at worst, in {some(len(faults), 'fault')}"
    elif faults[0].kind in IN_TURN:
        text = f"the longest outage was over after {length}"
    elif time.first_after_s:
        text += f" (at first after {at_most(time.first_after_s)}, but another outage followed)"
    if time.timed_out_s > time.after_s + _RANGE_S:
        text += f", but some users waited in vain for a reply until {at_most(time.timed_out_s)} after the fault"
    return text + _too_rare(time)


def elections_text(contents: Contents) -> str:
    """Such as `the leader was killed twice, and a new one was elected after 0.44 to 0.61 s`; "" without such a kill."""
    kills = [
        fault
        for fault in injected(contents)
        if fault.kind == "kill" and node(fault.before.get("leader")) in fault.members
    ]
    # A victim that leads again after its restart is no new leader.
    replaced = (fault for fault in kills if fault.after.get("leader") != fault.before["leader"])
    times_s = sorted(time_s for fault in replaced if (time_s := fault.times.new_leader_s) is not None)
    if not times_s:
        return ""
    span = " to ".join(dict.fromkeys(f"{time_s:.2f}" for time_s in (times_s[0], times_s[-1])))
    how_often = "" if len(times_s) == len(kills) else f" {_times(len(times_s))}"
    return f"the leader was killed {_times(len(kills))}, and a new one was elected{how_often} after {span} s"


def _times(number: int) -> str:
    return {1: "once", 2: "twice"}.get(number, f"{number} times")


def fault_story(contents: Contents, *, has_recovered: bool) -> str:
    """Such as `server was killed once, and was back within 6.9 s`; "" without a fault."""
    if not (faults := injected(contents)):
        return ""
    first, kinds = faults[0], list(dict.fromkeys(fault.kind for fault in faults))
    victims = {name for fault in faults for name in fault.members or [fault.target]}
    is_simple = len(kinds) == len(victims) == 1 and first.kind in _DONE and not first.deploy
    if is_simple:
        story = f"{node(first.chosen) or first.target} was {_DONE[first.kind]} {_times(len(faults))}"
    elif faults[1:]:
        story = f"{some(len(faults), 'fault')} were injected ({name_some(kinds)})"
    elif first.deploy and first.deploy.changes:
        story = f"a new version of {first.deploy.service} was deployed"
    else:
        story = what_happened(first, contents.fault_at_s(first))
    after_s = recovery_time(contents).after_s
    if not has_recovered or after_s is None:
        return story
    if not after_s:
        return f"{story}, without an outage"
    # After a failover the requests work before the victim is back, and after a restart of its clients much later.
    is_back = is_simple and all(_was_restarted_within(fault, after_s) for fault in faults)
    resumed = (
        "the users reconnected" if only_holds(contents.with_warm_up or contents.latency) else "requests worked again"
    )
    return f"{story}, and {'was back' if is_back else resumed} within {at_most(after_s)}"


def _was_restarted_within(fault: FaultRecord, time_s: float) -> bool:
    away_s = fault.times.away_s
    if fault.healed_ns is None or away_s is None:
        return False
    return away_s <= time_s <= 2 * (fault.healed_ns - fault.requested_ns) / NS_PER_S
