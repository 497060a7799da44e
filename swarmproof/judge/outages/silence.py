"""Periods in which a busy request name has no request at all.

Some clients report only responses, so a dead server leaves nothing. So does a script that has moved on. A silence is
therefore never an outage. It is not even reported if the run recorded that nobody was asking: without that guard,
every script with phases, think times or a load shape would leave its `recovery` limit unknown.
"""

import heapq
import math
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import accumulate, pairwise
from typing import Final, NamedTuple

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.judge.outages.availability import Availability
from swarmproof.judge.outages.baseline import Counts
from swarmproof.judge.outages.decision.background_errors import are_background
from swarmproof.judge.outages.detection import MISSING_REQUESTS, ON_START_REQUESTS, RELAPSE_S
from swarmproof.judge.outages.doubts import Doubt, DoubtKind
from swarmproof.judge.outages.periods import MIN_FAILURES, SILENT, Incident
from swarmproof.judge.outages.subjects import Requests
from swarmproof.records.measurements.evidence import CONNECTS, USERS_ASLEEP, USERS_ENDED, USERS_QUIET, USERS_STARTED
from swarmproof.records.measurements.request_names import NOT_DONE_SUFFIX
from swarmproof.records.measurements.roles import Role, is_http
from swarmproof.records.rates import rate_at
from swarmproof.records.service.interruptions import InterruptionKind
from swarmproof.records.service.routes import route_of

#: The rate before a silence is that of so many seconds.
_RECENT_S: Final = 10
#: The longest silences of each name are examined: each reads all other names.
_MAX_GAPS: Final = 100


class Gap(NamedTuple):
    """The whole seconds without a request after second `after` and before second `before`."""

    after: int
    before: int
    is_final: bool
    #: The requests that the earlier rate would have brought.
    missing: float
    #: Whether the name stopped at its full rate and has no habit of such pauses.
    is_sudden: bool
    #: Since when the name had been sent without a long pause.
    since: int


class Demand:
    """What the users, the schedule and the other names of one run did."""

    def __init__(self, requests: Requests) -> None:
        latency, load, end_s = requests.latency, requests.load, requests.end_s
        self._latency, self._load, self._end_s = latency, load, end_s
        self._activity, self._begin_s = latency.evidence.activity, latency.span().begin_s
        self._users = max(load.all_users or 0, self._activity[USERS_STARTED].total())
        self._flowing = latency.evidence.streams.flowing_seconds()
        started, ended = self._activity[USERS_STARTED], self._activity[USERS_ENDED]
        seconds = range(min(started, default=int(end_s)), int(end_s))
        self._running = dict(zip(seconds, accumulate(started[at_s] - ended[at_s] for at_s in seconds), strict=True))
        self._requests = requests
        self._stages, self._planned = load.stages, requests.planned

    def gaps(self, line: Availability, names: Sequence[str] = ()) -> list[Gap]:
        """Return the gaps between a name's requests, and after the last, that its earlier pauses do not explain."""
        stop = int(self._end_s)
        active = line.active(line.good[0], stop + 1)
        pauses = sorted(before - after - 1 for after, before in pairwise(active))
        found: list[Gap] = []
        usual, sent, resumed = 0, 0, active[0]
        for after, before in pairwise([*active, stop]):
            sent += line.at(after).ok
            length, is_final, first = before - after - 1, after == active[-1], max(active[0], after - _RECENT_S)
            if length <= 0:
                continue
            since, resumed = resumed, before if length > RELAPSE_S else resumed
            # The first requests may be those of `on_start`, unless the name then goes on at their rate.
            is_early = after - first < 2 or sent <= ON_START_REQUESTS * self._users
            rate = _rate(line, first, after + is_early)
            if is_early:
                rate = min(rate, _rate(line, before, min(before + _RECENT_S, stop)))
            longest, least = max(2 * usual, 1, *line.polls_s.values()), MISSING_REQUESTS if is_early else MIN_FAILURES
            if length <= longest or rate * length <= least:
                usual = usual if self._has_planned_silence(names, after, before) else max(usual, length)
                continue
            alike = len(pauses) - bisect_left(pauses, length / 2) - (not is_final)
            is_sudden = alike < 2 and (is_early or _rate(line, after - 2, after) >= rate / 2)
            parts = self._asked_parts(names, Gap(after, before, is_final, rate * length, is_sudden, since), first)
            found += [part for part in parts if part.before - part.after - 1 > longest and part.missing > least]
        return heapq.nlargest(_MAX_GAPS, found, key=lambda gap: gap.before - gap.after)

    def _has_planned_silence(self, names: Sequence[str], after: int, before: int) -> bool:
        return before - after > RELAPSE_S and self._planned.is_silent(names, *[(after + before) / 2] * 2)

    def _asked_parts(self, names: Sequence[str], gap: Gap, first: int) -> Iterator[Gap]:
        """Yield the parts of a gap in which its classes were to work. Its rate was measured from second `first`."""
        for begin_s, end_s in self._planned.periods(names):
            after, before = math.floor(max(gap.after, begin_s)), math.floor(min(gap.before, end_s))
            if (length := before - after - 1) > 0:
                share = self._planned.share_asked(names, (first, gap.after + 1), (after + 1, before))
                missing = gap.missing * share * (length / (gap.before - gap.after - 1))
                yield gap._replace(after=after, before=before, missing=missing)

    def silence(self, name: str, members: Sequence[str], gap: Gap, faults_s: Sequence[float]) -> Incident | None:
        """Return a gap of the names `members` as a silence; None if it is ordinary. Faults began at `faults_s`."""
        is_with_fault = any(abs(gap.after - int(at_s)) <= 1 for at_s in faults_s)
        meanwhile = self._meanwhile(members, gap)
        spans_fault = any(gap.after < at_s < gap.before for at_s in faults_s)  # which explains what happened meanwhile
        if not is_with_fault and (spans_fault or not meanwhile) and self._nobody_missed(name, members, gap):
            return None
        if is_with_fault and not gap.is_final and self._was_overdue(name, gap):
            return None  # the users' interruptions have its exact times
        if self._is_pause(name, members, gap, is_with_fault=is_with_fault, was_tried=bool(meanwhile)):
            return None
        end_s = self._end_s if gap.is_final else min(gap.before + 1, self._end_s)
        after = next(iter(self._seconds_with_users(gap)), gap.after + 2) - 2  # users are noticed up to a second late
        bounds = after, end_s, after + 1, gap.before
        doubt = meanwhile or self._other_sign(name, members, gap)
        found = Incident(name, SILENT, *bounds, not gap.is_final, doubt=doubt, was_tried=bool(meanwhile))
        return replace(found, has_blocked_users=self._were_blocked(gap))

    def _is_pause(self, name: str, members: Sequence[str], gap: Gap, *, is_with_fault: bool, was_tried: bool) -> bool:
        """Whether the users may simply not have asked. If `was_tried`, something shows that they did."""
        is_busy = gap.missing >= MISSING_REQUESTS
        if is_with_fault and gap.is_final and is_busy:
            return False  # even if its users ended or slept
        if self._lacked_rows(members, gap) or self._load_paused(members, gap):
            return True
        if was_tried:
            return False
        # A late push neither fails nor hangs, so its gap is all that shows of the fault, however light the load.
        is_held_up = is_with_fault and not gap.is_final and self._latency.evidence.role_of(name) is Role.PUSH
        return not ((is_busy or is_held_up) and gap.is_sudden) or self._users_moved_on(members, gap)

    def _nobody_missed(self, name: str, members: Sequence[str], gap: Gap) -> bool:
        """Whether the users' records show a greeting, a rare push, or work that was done."""
        latency, load = self._latency, self._latency.evidence.load
        senders = [
            sender for sender, account in load.classes.items() if not account.requests.keys().isdisjoint(members)
        ]
        if not senders or not all(map(load.is_attributed, senders)):
            return False
        if latency.evidence.role_of(name) is Role.PUSH:
            return not self._was_overdue(name, gap)
        tasks = {task for sender in senders for task in load.classes[sender].task_ends}
        has_nothing_to_send = any(latency.tasks.ends(task, gap.after, gap.before).sent_nothing for task in tasks)
        is_done = has_nothing_to_send and all(self._has_worked(task, gap) for task in tasks)
        return is_done and gap.is_final and self.reports_failures(name)

    def _has_worked(self, task: str, gap: Gap) -> bool:
        during, before = (self._latency.tasks.ends(task, *part) for part in ((gap.after, gap.before), (0, gap.after)))
        return are_background(Counts(during.completed, during.failed), Counts(before.completed, before.failed))

    def _was_overdue(self, name: str, gap: Gap) -> bool:
        """Whether a user that had got this push regularly was waiting for it."""
        rows = (row for row in self._requests.interruptions if row.kind is InterruptionKind.PUSH)
        return any(
            route_of(row.name) == route_of(name) and row.first_s < gap.before and gap.after + 1 < row.end_s
            for row in rows
        )

    def was_late(self, first_s: float, last_s: float) -> bool:
        """Whether the load generator was stalled for much of this period, which is known only in whole seconds."""
        delay_s = self._latency.evidence.stalls.delay_s(first_s, last_s + 1)
        return delay_s >= max(last_s - first_s - 1, 1) / 2 or self.may_have_stalled(first_s, last_s)

    def may_have_stalled(self, first_s: float, last_s: float) -> bool:
        """The same for a run of a release up to 0.4.0, which recorded no stalls for the timelines to leave out."""
        if self._load.stalls is not None:
            return False
        lag_s = max(self._load.hub_lag_max_s or 0, self._load.unmeasured_lag_max_s or 0)
        is_long = lag_s >= (last_s - first_s - 1) / 2
        return is_long and any(int(first_s) <= second <= last_s + 1 for second in self._load.lagged_seconds)

    def reports_failures(self, name: str) -> bool:
        """Whether the client of a name is known to report failures and successes under that same name."""
        evidence = self._latency.evidence
        is_other = name in evidence.heard or name in evidence.intervals or evidence.is_connection_attempt(name)
        return not is_other or is_http(name)

    def users_stopped(self, at_s: int) -> bool:
        """Whether users ended, or the script ended the load, right after this second and before the run time."""
        if self._end_s - at_s > RELAPSE_S:
            return self._count(USERS_ENDED, at_s, at_s + RELAPSE_S) > 0
        stopped_s = (self._latency.end_ns or 0) / NS_PER_S
        return bool(self._load.ended_by_script) or stopped_s - self._latency.span().end_s > 1

    def _meanwhile(self, names: Sequence[str], gap: Gap) -> Doubt | None:
        """Return what shows that the users were still trying; None if nothing does."""
        latency, first = self._latency, gap.after + 2
        dialling = [self._activity[CONNECTS][at_s] > 0 for at_s in self._seconds_with_users(gap)]
        has_responses = latency.outcomes(None, first, gap.before - 1)[0] or self._has_data(first, gap.before - 1)
        if sum(dialling) >= max(2, len(dialling) / 3) and not has_responses:
            return Doubt(DoubtKind.CONNECTING)
        is_unobserved = not self.reports_failures(names[0])
        for other in latency.operations():
            # The name's failures may be in another row: that of the connections, or any of a foreign client.
            if any(latency.outcomes(other)[1:3]) and (is_unobserved or latency.evidence.is_connection_attempt(other)):
                ok, *failed, _ = latency.outcomes(other, gap.after + 1, gap.before)
                is_new = not any(latency.outcomes(other, gap.after - _RECENT_S, gap.after)[1:3])
                if is_new and not ok and sum(failed) >= MIN_FAILURES:
                    return Doubt(DoubtKind.OTHER_FAILED, other=other)
        return Doubt(DoubtKind.BLOCKED) if self._were_blocked(gap) else None

    def _were_blocked(self, gap: Gap) -> bool:
        blocked_s = self._latency.evidence.longest_blocked_s
        return gap.is_final and blocked_s >= RELAPSE_S and abs(self._end_s - blocked_s - gap.after) <= RELAPSE_S + 1

    def _lacked_rows(self, names: Sequence[str], gap: Gap) -> bool:
        """Whether all users that send these names were waiting for a queue, or had been stopped by its end."""
        classes = self._latency.evidence.load.classes.values()
        senders = [account for account in classes if not account.requests.keys().isdisjoint(names)]
        if not any(account.queues for account in senders):
            return False
        seconds = range(gap.after + 1, gap.before)
        free = (account.running - account.waiting_for_queues for account in senders)
        # A user that polls with a timeout is at times between two waits.
        return 2 * len({second for users in free for second in users if second in seconds}) < len(seconds)

    def _load_paused(self, names: Sequence[str], gap: Gap) -> bool:
        """Whether workers were missing or stood still, or the schedule asked for less than half as much as before."""
        load = self._load
        if load.worker_absences:
            lacks_worker = any(first <= gap.before and gap.after <= last for first, last in load.worker_absences)
        else:
            lacks_worker = bool(load.lost_workers or load.returned_workers)
        if lacks_worker or self.was_late(gap.after, gap.before):
            return True
        if not self._stages or self._planned.senders(names):  # `_asked_parts` has applied their schedules
            return False
        times_s = (gap.after - self._begin_s + step / 2 for step in range(-2 * _RECENT_S, 5))
        rates = [rate_at(self._stages, max(at_s, 0)) for at_s in times_s]
        return min(rates[-7:]) <= max(rates[:-4]) / 2

    def _users_moved_on(self, names: Sequence[str], gap: Gap) -> bool:
        """Whether users ended, left `on_start`, slept, read streams or sent other requests instead."""
        has_ramped = max(self._activity[USERS_STARTED], default=0) >= gap.after - 1
        have_ended = self._count(USERS_ENDED, gap.after - 1, gap.after + 4) > 0
        if accounts := self._planned.accounts(names):  # other classes start and end on schedules of their own
            has_ramped &= any(not account.start_requests.isdisjoint(names) for account in accounts)
            have_ended = any(-2 <= end.second - gap.after < 4 for account in accounts for end in account.ends)
        if have_ended or (gap.is_final and (has_ramped or self._load.used_up_feeds)):
            return True
        first, since = gap.after + 2, max(gap.after - _RECENT_S, int(self._begin_s))
        asleep = self._count(USERS_ASLEEP, first, gap.before)
        usually = self._count(USERS_ASLEEP, since, gap.after + 1) / max(gap.after + 1 - since, 1)
        have_slept = asleep >= self._count(USERS_QUIET, first, gap.before) and asleep > usually * (gap.before - first)
        have_read = self._has_data(max(first, gap.before - RELAPSE_S), gap.before + 1)
        # The users of a client that hides its failures may sleep between failed attempts.
        is_resting = (have_slept or have_read) and all(map(self.reports_failures, names))
        return is_resting or self._others_took_over(names, gap)

    def _others_took_over(self, names: Sequence[str], gap: Gap) -> bool:
        """Whether names that had been rare replaced the missing requests, or alone filled most of the gap."""
        latency, length = self._latency, gap.before - gap.after
        since = max(gap.after - 3 * _RECENT_S, gap.since)
        busy: list[tuple[float, float]] = [(gap.after, gap.after), (gap.before, gap.before)]
        theirs = 0
        senders = self._planned.accounts(names)
        for name in (*latency.rows_in(Role.REQUEST), *latency.rows_in(Role.PUSH)):
            if senders and not any(name in account.requests for account in senders):
                continue
            seconds = latency.counts_by_second(name, gap.after + 1, gap.before + 1)
            ended = [(at_s - took_us // US_PER_S, at_s, counts[0]) for at_s, took_us, counts in seconds if counts[0]]
            count = sum(ok for sent, _, ok in ended if sent < gap.before)
            if count / length > 2 * latency.outcomes(name, since, gap.after)[0] / max(gap.after - since, 1):
                theirs += count
                busy += [(sent, at_s) for sent, at_s, _ in ended]
        if theirs >= max(gap.missing / 10, MISSING_REQUESTS / 4):
            return True
        busy.append((max(self._seconds_with_users(gap), default=gap.after) + 1, gap.before))
        pause = max((later[0] - earlier[1] for earlier, later in pairwise(joined(busy))), default=0)
        is_alone = theirs >= max(latency.outcomes(None, gap.after + 1, gap.before)[0], 1)
        return is_alone and pause < max(length / 2, RELAPSE_S)

    def _other_sign(self, name: str, members: Sequence[str], gap: Gap) -> Doubt:
        """Name the request of the same type that the server answered as not done in most of the gap, if any."""
        seconds = range(gap.after + 1, gap.before)
        for other in self._latency.operations():
            is_related = other.endswith(f" {NOT_DONE_SUFFIX}") and other.partition(" ")[0] == name.partition(" ")[0]
            if is_related and 2 * sum(at_s in seconds for at_s in self._latency.seconds(other)) > len(seconds):
                refused = other.removesuffix(f" {NOT_DONE_SUFFIX}")
                return Doubt(DoubtKind.REFUSED if refused == name else DoubtKind.OTHER_REFUSED, other=refused)
        if self._latency.evidence.role_of(name) is Role.PUSH:
            return Doubt(DoubtKind.NO_PUSHES)
        middle_s = (gap.after + gap.before) / 2
        bursts = (burst for member in members for burst in self._latency.bursts(member))
        if any(burst.first_sent_s < middle_s < burst.last_ended_s for burst in bursts):
            return Doubt(DoubtKind.AWAITING_REPLY)
        return Doubt(DoubtKind.UNRECORDED)

    def _seconds_with_users(self, gap: Gap) -> list[int]:
        return [at_s for at_s in range(gap.after + 2, gap.before) if self._running.get(at_s, 1) > 0]

    def _has_data(self, first: int, stop: int) -> bool:
        return not self._flowing.isdisjoint(range(first, stop))

    def _count(self, key: str, first: int, stop: int) -> int:
        return sum(self._activity[key][at_s] for at_s in range(max(first, int(self._begin_s) - 1), stop))


def _rate(line: Availability, first: int, stop: int) -> float:
    return sum(line.counts(first, stop)) / max(stop - first, 1)
