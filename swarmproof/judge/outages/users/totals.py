"""Counts the users that each fault affected, and adds to its impact what only they show."""

import math
from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Iterator, Sequence
from itertools import accumulate
from typing import NamedTuple

from swarmproof.core.units import NS_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.judge.outages.availability import STALLED_S
from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.detection import RELAPSE_S, Impact, UnservedUsers, only_slows
from swarmproof.judge.outages.periods import STALLED, Incident
from swarmproof.judge.outages.reconnects import earlier_overload
from swarmproof.judge.outages.recovery import UserRecovery
from swarmproof.judge.outages.subjects import Requests
from swarmproof.judge.outages.users.background import Background, stray_shares
from swarmproof.judge.outages.users.dead_backlogs import with_dead_backlogs
from swarmproof.judge.outages.users.fates import Fate, FaultWindow, Outcome
from swarmproof.judge.outages.users.progress import ordinary_steps
from swarmproof.records.run.fault_traits import UNPLANNED
from swarmproof.records.service.interruptions import Interruption, InterruptionKind
from swarmproof.records.service.routes import route_of


class _Group(NamedTuple):
    class_name: str
    kind: InterruptionKind
    #: Empty for the kinds that concern all requests of a user.
    route: str
    destination: str


def add_users(impacts: Sequence[Impact], requests: Requests) -> None:
    """Complete impacts that have the outages of their names. Runs of releases up to 0.4.0 lack the records for it."""
    load = requests.latency.evidence.load
    if not (classes := set(filter(load.is_attributed, load.classes))):
        return
    running = sum((load.classes[name].running for name in filter(requests.has_class, classes)), Counter[int]())
    # The interruptions of visitors are those of their slots. They show a lasting harm, but count nobody.
    staying = {name: load.classes[name] for name in classes if not load.classes[name].counts_failed_visits}
    present = sum((account.running for account in staying.values()), Counter[int]())
    concerned = [account for name, account in staying.items() if requests.has_class(name)]
    unserved = sum((account.unserved & account.running for account in concerned), Counter[int]())
    active = sum(account.active_users for account in staying.values())  # a rate may leave many without a task
    windows = [FaultWindow(impact, requests, _present(running, impact)) for impact in impacts]
    fates = _fates_by_window(windows, classes, requests)
    pending = [row for row in requests.interruptions if row.kind is InterruptionKind.WAIT and row.is_primary]
    for window in windows:
        impact, judged = window.impact, [*fates[window], *window.last_attempts(pending, fates[window])]
        impact.unserved = list(_unserved(impact, fates[window], staying))
        impact.waiting = list(_waiting(fates[window]))
        counted = [fate for fate in judged if fate.row.class_name in staying]
        users = _count(impact, counted, _present(present, impact), unserved) | _count_visits(impact, requests)
        impact.users = users | UserRecovery(present=max(min(users.present, active or users.present), users.affected))
        _add_bounds(window, fates[window], requests, impacts[0].begin_s)
        _bound_by_new_messages(impact, fates[window])
        _bound_by_timeouts(impact, fates[window])


def _fates_by_window(
    windows: Sequence[FaultWindow], classes: Container[str], requests: Requests
) -> dict[FaultWindow, list[Fate]]:
    """Return the interruptions of these classes that each fault caused, and add those that linger to its harm."""
    impacts = [window.impact for window in windows]
    names: dict[str, list[str]] = defaultdict(list)
    for name in requests.latency.operations():
        names[route_of(name)].append(name)
    groups: dict[_Group, list[Interruption]] = defaultdict(list)
    for row in with_dead_backlogs(requests, windows):
        if row.class_name in classes:
            groups[_group_of(row)].append(row)
    fates: dict[FaultWindow, list[Fate]] = {window: [] for window in windows}
    steps, strays = set(ordinary_steps(requests, impacts)), stray_shares(requests, impacts)
    for (class_name, _, route, destination), rows in groups.items():
        if (class_name, route, destination) in steps:
            continue
        stray_share = sum(share for other, share in strays.items() if other != route)
        background = Background(
            rows, names[route] or sorted({row.name for row in rows}), requests, impacts, stray_share
        )
        for window, within in _by_window(rows, windows).items():
            fates[window] += window.fates(within, background)
            harmed_until_s = window.impact.harmed_until_s
            for row in (row for row in interruptible(within) if window.lingers(row, background)):
                harmed_until_s[row.name] = max(harmed_until_s.get(row.name, 0.0), row.last_s)
    return fates


def redirected_senders(impact: Impact, name: str, requests: Requests) -> list[Interruption]:
    """Return the redirects that have lasted since a fault, as after a logout, in the classes that send this name."""
    classes, members = requests.latency.evidence.load.classes, requests.subjects.get(name, [name])
    return [
        row
        for row, _, served_s in impact.unserved
        if row.kind is InterruptionKind.REDIRECT and not served_s and not requests.expects_no_recovery(row.name)
        if not classes[row.class_name].requests.keys().isdisjoint(members)
    ]


def _group_of(row: Interruption) -> _Group:
    route = "" if row.kind in (InterruptionKind.SILENCE, InterruptionKind.CONNECTION) else route_of(row.name)
    return _Group(row.class_name, row.kind, route, row.destination)


def _present(running: Counter[int], impact: Impact) -> int:
    return max(running[second] for second in range(impact.first - 1, int(min(impact.healed_s, impact.stop)) + 1))


def _by_window(rows: Sequence[Interruption], windows: Sequence[FaultWindow]) -> dict[FaultWindow, list[Interruption]]:
    begins_s = [window.impact.begin_s for window in windows]
    found = defaultdict(list)
    for row in interruptible(rows):
        if place := bisect_right(begins_s, row.last_noticed_s) or windows[0].takes_over(row):
            for window in windows[place - 1 :]:
                found[window].append(row)
                if not window.passes_on(row):
                    break
    return found


def _unserved_at_once(impact: Impact, unserved: Counter[int]) -> int:
    """Return the peak of the report's chart in the fault's outages, less the users that are unserved anyway.

    The rows count a user by its first interruption, and so miss it if that one looked ordinary.
    """
    seconds = (range(int(impact.begin_s + begin_s), int(impact.begin_s + end_s)) for begin_s, end_s in impact.downtime)
    peak = max((unserved[at_s] for outage in seconds for at_s in outage if at_s < impact.stop), default=0)
    return peak - min(unserved[at_s] for at_s in range(impact.first - 1, max(impact.stop - 1, impact.first)))


def _count_visits(impact: Impact, requests: Requests) -> UserRecovery:
    """Count the visits that failed from the fault until its deadline, or until its outage ended if that was later."""
    classes = requests.latency.evidence.load.classes
    accounts = [
        account for name, account in classes.items() if account.counts_failed_visits and requests.has_class(name)
    ]
    ends_s = (max(outage.end_s, outage.timed_out_s) for outage in impact.outages.values())
    seconds = range(impact.first, min(int(max([impact.deadline_s, *ends_s])) + 1, impact.stop))
    return UserRecovery(
        visits=sum(account.visits for account in accounts),
        failed_visits=sum(account.failed_visits[at_s] for account in accounts for at_s in seconds),
    )


def _count(impact: Impact, fates: Sequence[Fate], present: int, unserved_by_second: Counter[int]) -> UserRecovery:
    def having(outcome: Outcome) -> list[Interruption]:
        return [fate.row for fate in fates if fate.outcome is outcome]

    lost = having(Outcome.UNSERVED)
    redirected = [row for row in lost if row.kind is InterruptionKind.REDIRECT]
    # A pause that may be ordinary does not make a user affected.
    listening = [row for row in having(Outcome.WAITING) if (row.previous_s or 0) >= impact.begin_s]
    # One that the next fault took over may have been served in between.
    untried = [row for row in having(Outcome.UNTRIED) if not row.has_relapsed]
    # A user with several outcomes counts for the first of these.
    worst_first = accumulate([lost, listening, having(Outcome.RECONNECTED), untried])
    unserved, with_waiting, with_reconnected, not_served = map(_users_left_with, worst_first)
    affected = max(_interrupted(impact, fates, present), not_served, _unserved_at_once(impact, unserved_by_second))
    served = [fate for fate in fates if fate.outcome is Outcome.SERVED and affected > not_served]
    return UserRecovery(
        fault=impact.fault.id,
        present=max(present, affected),
        affected=affected,
        served_again=affected - not_served if served else 0,
        unserved=unserved,
        waiting=with_waiting - unserved,
        reconnected=with_reconnected - with_waiting,
        redirected=_users_left_with(redirected),
        redirected_to=sorted({row.destination for row in redirected}),
        after_s=max((_took_s(impact, fate.row, fate.row.resumed_s or fate.served_s) for fate in served), default=None),
        at_least_s=max((_took_s(impact, fate.row, fate.row.last_s) for fate in served), default=None),
        interruptions=sorted({str(fate.row.kind) for fate in fates}),
    )


def _interrupted(impact: Impact, fates: Sequence[Fate], present: int) -> int:
    """Count each user by its first interruption since the fault, or by one that an earlier fault passed on."""
    rows = [fate.row for fate in fates if fate.outcome is not Outcome.WAITING]
    first = sum(row.users for row in rows if (row.previous_s or 0) < impact.begin_s <= row.last_noticed_s)
    carried = _users_left_with(row for row in rows if row.last_noticed_s < impact.begin_s)
    return max(first, min(first + carried, present), *(row.users for row in rows))


def _took_s(impact: Impact, row: Interruption, until_s: float) -> float:
    """A rolling fault has no single begin, so each interruption counts from its own."""
    since_s = max(row.first_s, impact.begin_s) if impact.fault.traits.acts_in_turn else impact.begin_s
    return round(max(until_s - since_s, 0.0), 4)


def _users_left_with(rows: Iterable[Interruption]) -> int:
    """Count the users of interruptions that were open together. Each has one per route, of which one is primary."""
    by_class: dict[str, Counter[_Group | None]] = defaultdict(Counter)
    for row in rows:
        by_class[row.class_name][_group_of(row)] += row.users
        by_class[row.class_name][None] += row.users * row.is_primary
    return sum(max(counts.values()) for counts in by_class.values())


def _unserved(impact: Impact, fates: Sequence[Fate], staying: Container[str]) -> Iterator[UnservedUsers]:
    groups: dict[tuple[InterruptionKind, str, bool, bool], list[Fate]] = defaultdict(list)
    for fate in fates:
        is_late = fate.served_s > 0 and impact.deadline_s < min(fate.denied_s, impact.next_s)
        if is_late or fate.outcome is Outcome.UNSERVED:
            groups[fate.row.kind, _group_of(fate.row).route, is_late, fate.row.class_name in staying].append(fate)
    for alike in groups.values():
        rows = [fate.row for fate in alike]
        lost_pages = [row for row in rows if row.kind is InterruptionKind.REDIRECT and row.was_regular]
        example = max(lost_pages or rows, key=lambda row: (row.users, row.last_s))
        yield UnservedUsers(example, _users_left_with(rows), max(fate.served_s for fate in alike))


def _waiting(fates: Sequence[Fate]) -> Iterator[UnservedUsers]:
    """Leave out the routes that are known to have lost users."""
    lost = {route_of(fate.row.name) for fate in fates if fate.outcome is Outcome.UNSERVED}
    routes: dict[str, list[Interruption]] = defaultdict(list)
    for fate in fates:
        if fate.outcome is Outcome.WAITING and (route := route_of(fate.row.name)) not in lost:
            routes[route].append(fate.row)
    for rows in routes.values():
        yield UnservedUsers(max(rows, key=lambda row: row.end_s), _users_left_with(rows))


def _add_bounds(window: FaultWindow, fates: Sequence[Fate], requests: Requests, first_fault_s: float) -> None:
    impact = window.impact
    by_name: dict[str, list[Fate]] = defaultdict(list)
    for fate in fates:
        if fate.denied_s:
            by_name[fate.row.name].append(fate)
    measured_s = (impact.recovery_s or 0.0) if impact.outages else impact.healed_s - impact.begin_s
    # An outage without a fault counts from the last success, but may have begun only when the first user met it.
    unproven_s = 0.0
    if impact.fault.kind == UNPLANNED:
        unproven_s = min((_took_s(impact, fate.row, fate.row.first_s) for fate in fates), default=0.0)
    for name, denied in by_name.items():
        until_s = max(fate.denied_s for fate in denied)
        is_prolonged = until_s > impact.healed_s + RELAPSE_S
        if is_prolonged:
            latency, late = (
                requests.latency,
                (max(impact.healed_s, min(until_s, impact.stop) - impact.bound_s), impact.stop),
            )
            if cause := impact.script_cause(latency, name) or earlier_overload(latency, [name], first_fault_s, late):
                until_s = cause.since_s
        if (outage := impact.outages.get(name)) and outage.script_cause:
            until_s = outage.script_cause.since_s
        least_s = max(_took_s(impact, fate.row, min(fate.denied_s, until_s)) for fate in denied)
        # A user that last failed within the outage of the names only slept from then on.
        beyond = (
            fate
            for fate in denied
            if fate.row.kind is InterruptionKind.PUSH or _took_s(impact, fate.row, fate.denied_s) > measured_s
        )
        most_s = max((_took_s(impact, fate.row, fate.served_s or fate.denied_s) for fate in beyond), default=0.0)
        impact.user_bounds_s[name] = round(least_s - unproven_s, 4), max(least_s, most_s)
        _add_gap_in_pushes(impact, name, denied)


def _bound_by_new_messages(impact: Impact, fates: Sequence[Fate]) -> None:
    """Old messages are successes in the timeline of their name. Only a user that came back shows the server up."""
    for name in {fate.row.name for fate in fates if fate.row.kind is InterruptionKind.OLD_MESSAGES}:
        back = (fate for fate in fates if fate.outcome is Outcome.SERVED)
        alike = (fate for fate in back if _group_of(fate.row).route in ("", route_of(name)))
        _raise_upper_bound(impact, name, min((_took_s(impact, fate.row, fate.served_s) for fate in alike), default=0.0))


def _bound_by_timeouts(impact: Impact, fates: Sequence[Fate]) -> None:
    """Users that timed out during a fault may be tied to its victim, unless one of them was served before its end.

    The successes of other users then say nothing about them.
    """
    end_s = min(impact.healed_s, impact.next_s)
    held_s = min(end_s, (impact.fault.heal_began_ns or math.inf) / NS_PER_S)
    timed_out = [fate for fate in fates if fate.outcome is Outcome.SERVED and _has_timed_out(fate.row, impact, held_s)]
    if not only_slows(impact.fault) and all(fate.served_s >= held_s for fate in timed_out):
        for fate in timed_out:
            _raise_upper_bound(impact, fate.row.name, _took_s(impact, fate.row, min(fate.served_s, end_s)))


def _has_timed_out(row: Interruption, impact: Impact, end_s: float) -> bool:
    """Whether its first request waited while the fault was in effect, and failed before `end_s`."""
    is_attempt = row.kind in (InterruptionKind.FAILURE, InterruptionKind.CONNECTION)
    return is_attempt and max(row.first_s, impact.injected_s) + STALLED_S < row.noticed_s < end_s


def _raise_upper_bound(impact: Impact, name: str, bound_s: float) -> None:
    least_s, most_s = impact.user_bounds_s.get(name, (0.0, 0.0))
    impact.user_bounds_s[name] = least_s, max(most_s, bound_s)


def _add_gap_in_pushes(impact: Impact, name: str, fates: Sequence[Fate]) -> None:
    """A push that never came has no record, so the timeline of its name lacks this outage."""
    gaps = [fate for fate in fates if fate.row.kind is InterruptionKind.PUSH and fate.outcome is Outcome.SERVED]
    if gaps and (outage := impact.outages.get(name)) and outage.state is State.WORKS and not outage.incidents:
        row, _, served_s, denied_s = max(gaps, key=lambda fate: fate.served_s - fate.row.first_s)
        bounds = row.first_s - row.usual_s, served_s, row.first_s, denied_s
        outage.set_incidents([Incident(name, STALLED, *bounds, has_ended=True)], impact.begin_s)
