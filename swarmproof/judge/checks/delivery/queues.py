"""Judges the script's queues: whether rows were handed on at all, and whether a lack of them held back a rate.

Users that only loop may wait for rows as long as they like, because the load did not ask for more of them.
"""

import math
from collections import Counter
from collections.abc import Iterable, Iterator
from functools import cached_property
from typing import TYPE_CHECKING, Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.checks.delivery.deviations import MAX_MISSING_SHARE
from swarmproof.judge.checks.delivery.dropped import arrivals_in_outages
from swarmproof.judge.checks.delivery.undelivered import is_tolerated
from swarmproof.judge.kinds import EMPTY_QUEUE, EMPTY_QUEUE_TOLERANCE, UNUSED_QUEUE
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.loads.demand import arrivals_until
from swarmproof.records.loads.outcome import GroupOutcome
from swarmproof.records.loads.profile import TASKS, LoadGroup
from swarmproof.records.measurements.evidence.activity import REQUESTS_ISSUED
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.load_account import ClassAccount
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.observations import Observation, tolerate_options

if TYPE_CHECKING:
    from swarmproof.judge.case import Case

#: So many arrivals can be under way at the end of a second without being late.
USUAL_BACKLOG: Final = 2


class Shortage(NamedTuple):
    """The work of a rate or of iterations that had no row when it was due."""

    queue: str
    classes: list[str]
    #: The most that lacked one at a time, or all that never got one.
    missing: int
    asked: int
    #: The arrivals that were due in the outages of faults, when no rows could be made either.
    in_outages: float
    #: Whether arrivals found no free user because most users were waiting for rows.
    has_held_users: bool
    noun: str
    #: Whether some iterations did not even start. All of them were asked for, so none may be missing.
    is_unfinished: bool

    @property
    def is_missing_load(self) -> bool:
        is_much = self.missing - self.in_outages > MAX_MISSING_SHARE * max(self.asked - self.in_outages, 0)
        return is_much or self.is_unfinished

    @property
    def why(self) -> Message:
        part = f"{grouped(self.missing)} of {plural(self.asked, self.noun)} of {name_some(self.classes)}"
        return Message(f"the queue {self.queue} had no row for {part}", advice_on_queue(self.queue, self.classes))


def observations_of_queues(case: Case) -> Iterator[Observation]:
    accounts, reported = _accounts(case), set()
    for queue in case.info.load.queues:
        uses = {name: account.queues[queue.name] for name, account in accounts.items() if queue.name in account.queues}
        if unfed := [name for name, use in uses.items() if not use.rows]:
            reported.add(queue.name)
            why = "nothing was put into it" if not queue.put else f"others took {grouped(queue.taken)} of its rows"
            why = why if queue.taken or not queue.put else f"its {plural(queue.put, 'row')} came too late"
            text = f"{name_some(unfed)} got no row of the queue {queue.name}: {why}"
            step = f"see why the tasks that call put did not supply it; {_if_intended(queue.name)}"
            yield Observation(EMPTY_QUEUE, queue.name, text, next_step=step)
        elif not queue.put:
            yield Observation(UNUSED_QUEUE, queue.name, f"nothing was put into the queue {queue.name}")
        elif not (queue.taken or queue.lost):
            text = f"nobody took any of the {plural(queue.put, 'row')} of the queue {queue.name}"
            yield Observation(UNUSED_QUEUE, queue.name, text)
    for shortage in _shortages(case):
        if shortage.is_missing_load and shortage.queue not in reported:
            yield Observation.from_message(EMPTY_QUEUE, shortage.queue, shortage.why)


def why_starved(case: Case) -> Message | None:
    """Say that a lack of rows spared the server a part of its load, so that no threshold was really tested."""
    for shortage in _shortages(case):
        if shortage.is_missing_load and not is_tolerated(case.info, EMPTY_QUEUE_TOLERANCE, shortage.queue):
            return shortage.why
    return None


def is_held_by_queue(case: Case, group: LoadGroup) -> bool:
    """Whether a queue is the reason for the work that a group started late or never. `Shortage` then counts that."""
    return (shortage := _shortage_of(case, group)) is not None and shortage.has_held_users


def advice_on_queue(queue: str, classes: list[str]) -> str:
    return f"put more rows into {queue}, or give {name_some(classes)} only a number of users; {_if_intended(queue)}"


def _if_intended(queue: str) -> str:
    return f"if that is intended, add {tolerate_options(EMPTY_QUEUE_TOLERANCE, [queue])}"


def _accounts(case: Case) -> dict[str, ClassAccount]:
    return case.latency.evidence.load.classes if case.latency else {}


def _shortages(case: Case) -> Iterator[Shortage]:
    return filter(None, (_shortage_of(case, group) for group in case.info.load.profile.groups))


def _shortage_of(case: Case, group: LoadGroup) -> Shortage | None:
    if not (case.latency and (group.rate or group.iterations)):
        return None
    takers = Takers(case.latency, case.info.load, group)
    if not (accounts := takers.accounts.values()):
        return None
    outcome = case.info.load.outcomes.get(group.name, GroupOutcome())
    if group.rate:
        has_held_users = takers.have_held_back(takers.backlog)
    else:
        has_held_users = sum(one.queue_stops for one in accounts) >= sum(one.started for one in accounts)
    never = sum(map(_rowless_tasks, accounts)) + has_held_users * (outcome.dropped + outcome.not_started)
    behind = takers.waiting + takers.backlog if has_held_users else takers.waiting
    missing = max(never, *behind.values(), 0) if group.rate else never
    asked = outcome.asked or outcome.started
    in_outages = arrivals_in_outages(case, group) if group.rate else 0.0
    noun, classes = "iteration" if group.iterations else "arrival", sorted(takers.accounts)
    is_unfinished = has_held_users and group.iterations > 0 and outcome.not_started > 0
    return Shortage(takers.queue, classes, min(missing, asked), asked, in_outages, has_held_users, noun, is_unfinished)


def _rowless_tasks(account: ClassAccount) -> int:
    return max(account.queue_stops, account.empty_for_queues)


class Takers:
    """The scheduled classes of one group that asked a queue for rows."""

    def __init__(self, store: LatencyStore, load: LoadInfo, group: LoadGroup) -> None:
        self._store, self.load, self.group = store, load, group
        recorded = store.evidence.load.classes
        self._of_group = {name: recorded[name] for name in group.classes if name in recorded}
        self.accounts = {
            name: one for name, one in self._of_group.items() if one.queues and name not in group.unscheduled
        }

    @cached_property
    def queue(self) -> str:
        """The one that they lacked most."""
        lacks = Counter[str]()
        for queue, use in (item for one in self.accounts.values() for item in one.queues.items()):
            lacks[queue] += use.stops + use.timeouts + use.waiting.total()
        return lacks.most_common(1)[0][0]

    @cached_property
    def waiting(self) -> Counter[int]:
        return sum((one.waiting_for_queues for one in self.accounts.values()), Counter[int]())

    @cached_property
    def backlog(self) -> Counter[int]:
        """By second, the arrivals that were due, and had found no user."""
        load, backlog, started = self.load, Counter[int](), 0
        starts = sum((one.task_starts for one in self._of_group.values()), Counter[int]())
        if self.group.rate_counts != TASKS:
            starts = self._store.evidence.activity[REQUESTS_ISSUED]
        start_s, end_s = (load.start_ns or 0) / NS_PER_S, (load.end_ns or 0) / NS_PER_S
        last_due_s = min(load.run_time_s or math.inf, end_s - start_s)
        for second in range(int(start_s), int(end_s) + 1) if self.group.rate else ():
            started += starts[second]
            backlog[second] = max(int(arrivals_until(self.group, min(second + 1 - start_s, last_due_s))) - started, 0)
        return backlog

    def have_held_back(self, seconds: Iterable[int]) -> bool:
        """Whether their waits explain the backlog in these seconds. Any waiting user could have sent a request."""
        late = [second for second in seconds if self.backlog[second] > USUAL_BACKLOG]
        if self.group.rate_counts != TASKS:
            return 2 * sum(self.waiting[second] > 0 for second in late) > len(late)
        return any(_have_mostly_waited(one, late) for one in self.accounts.values())

    def lost_in(self, second: int) -> float:
        """Return the tasks of one second that ended without a row. After a timeout, some do other work."""
        return sum(
            use.misses[second] * _rowless_tasks(one) / sum(each.stops + each.timeouts for each in one.queues.values())
            for one in self.accounts.values()
            for use in one.queues.values()
            if use.misses[second]
        )


def _have_mostly_waited(account: ClassAccount, seconds: list[int]) -> bool:
    waiting = account.waiting_for_queues
    return 2 * sum(waiting[second] for second in seconds) > sum(account.running[second] for second in seconds)
