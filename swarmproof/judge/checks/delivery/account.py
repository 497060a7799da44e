"""The account of the load as the judge and the reports read it: one row for each user class and each worker."""

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import cached_property

from swarmproof.judge.checks.delivery.deviations import (
    asked_by_second,
)
from swarmproof.judge.holding import holding_classes, succeeded_only_at_start
from swarmproof.records.measurements.latency import FAILED, OK, UNKNOWN, LatencyStore
from swarmproof.records.measurements.load_account import ClassAccount, EndCause, IdleUser, UserEnd
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.task_times import TaskEnds
from swarmproof.records.run.load_info import LoadInfo


@dataclass(frozen=True)
class ClassLoad:
    """What one user class did in the whole run, including its warm-up."""

    name: str
    recorded: ClassAccount
    #: Requests, without connection attempts. `failed` includes unknown outcomes, and calls that raised.
    succeeded: int
    failed: int
    #: Its users only held their connections.
    is_holding: bool = False
    load: LoadInfo = field(default_factory=LoadInfo)
    #: Whether a user or task that reported no request has done no work. Not so if a shared thread reports for it.
    shows_idleness: bool = False

    @property
    def has_load(self) -> bool:
        """Whether a `Load` decides its users, and not `-u`."""
        group = self.load.profile.group_of(self.name)
        return group is not None and not group.is_common

    @cached_property
    def asked_by_second(self) -> Counter[int]:
        return asked_by_second(self.name, self.recorded, self.load)

    @property
    def asked(self) -> int:
        """The highest number of users that were asked for."""
        return max(self.asked_by_second.values(), default=0)

    @property
    def tasks_run(self) -> dict[str, int]:
        recorded = self.recorded
        return {name: 0 if name in recorded.unrunnable else count for name, count in sorted(recorded.tasks.items())}

    @property
    def task_count(self) -> int:
        """The tasks that ran. Where the scheduler counts a sequence as one, so does this."""
        steps = sum(self.tasks_run.values())
        return min(steps, self.recorded.task_starts.total() or steps)

    @property
    def has_run_tasks(self) -> bool:
        return any(self.recorded.tasks.values())

    @cached_property
    def ends_by_task(self) -> dict[str, TaskEnds]:
        """Empty for a run of a release up to 0.4.0."""
        ends = {name: TaskEnds(*counts) for name, counts in self.recorded.task_ends.items() if self.tasks_run.get(name)}
        if self.shows_idleness:
            return ends
        return {
            name: row._replace(completed=row.completed + row.sent_nothing, sent_nothing=0) for name, row in ends.items()
        }

    @property
    def task_ends(self) -> TaskEnds:
        return TaskEnds(*map(sum, zip(*self.ends_by_task.values(), strict=True)))

    @property
    def silent_tasks(self) -> list[str]:
        """The tasks that ran, and never sent a request."""
        if not self.recorded.has_service:  # earlier releases show it only for a whole class
            return [] if self.task_requests or self.failed else list(+Counter(self.tasks_run))
        rows = sorted(self.ends_by_task.items())
        return [name for name, ends in rows if ends.sent_nothing and not (ends.completed or ends.failed)]

    @property
    def works_in_tasks(self) -> bool:
        """Otherwise it does its work in `on_start`, if anywhere."""
        return len(self.silent_tasks) < len(+Counter(self.tasks_run))

    @cached_property
    def reports_work(self) -> bool:
        """Whether tasks have reported successes. If none has, they may use a client that reports nothing."""
        return self.shows_idleness and self.task_ends.completed > 0

    @property
    def task_requests(self) -> dict[str, list[int]]:
        """The counts by request name, without those that only `on_start` accounts for."""
        recorded = self.recorded
        return {
            name: counts
            for name, counts in recorded.requests.items()
            if not (counts[OK] and succeeded_only_at_start(recorded, name))
        }

    @property
    def finished(self) -> int:
        """The users that ended by themselves after their work."""
        return self.recorded.ends.total() - self._stopped_short.total()

    @property
    def gave_up(self) -> Counter[UserEnd]:
        """The users that a failure ended."""
        return Counter({end: count for end, count in self._stopped_short.items() if end.cause is not EndCause.NO_ROW})

    @property
    def idle(self) -> Counter[UserEnd]:
        """The users that kept running after a failure, and sent nothing more."""
        ends = _ends_of(self._idled_short)
        return Counter({end: count for end, count in ends.items() if end.cause is not EndCause.NO_ROW})

    @property
    def without_row(self) -> Counter[UserEnd]:
        """The users that stopped or idled because they never got a row of a feed."""
        ends = self._stopped_short + _ends_of(self._idled_short)
        return Counter({end: count for end, count in ends.items() if end.cause is EndCause.NO_ROW})

    @property
    def unused(self) -> int:
        """The users that did no task's work, unlike others of their class, although nothing went wrong."""
        ends = self.recorded.ends if self.has_run_tasks else Counter()
        ends = ends + _ends_of(self._silent) if self.reports_work else ends
        unused = sum(count for end, count in ends.items() if not end.tasks and end.cause is EndCause.FINISHED)
        return max(unused - self.recorded.queue_stops, 0)  # a queue may have spare users

    @property
    def active(self) -> int:
        """The users that did some of the class's work. A refused login is none."""
        recorded = self.recorded
        missing = sum(count for end, count in (self.gave_up + self.idle + self.without_row).items() if not end.tasks)
        users = recorded.started - missing - self.unused
        return min(users, recorded.active_users) if self.reports_work else users

    @cached_property
    def _silent(self) -> Counter[IdleUser]:
        """The users whose final silence was longer than any after which a user of this class sent again."""
        recorded = self.recorded
        users = recorded.idle if self.shows_idleness and not recorded.visits else Counter()
        return Counter(
            {
                user: count
                for user, count in users.items()
                if user.at_least_s > recorded.longest_idle_s
                and (self.reports_work or user.end.cause is not EndCause.ERROR)
            }
        )

    @cached_property
    def _stopped_short(self) -> Counter[UserEnd]:
        recorded, ends = self.recorded, self.recorded.ends
        others = recorded.started - ends.total()
        their_tasks = recorded.tasks.total() - sum(end.tasks * count for end, count in ends.items())
        short = _unfinished(ends, others, their_tasks, has_tasks=self.has_run_tasks)
        rowless = Counter({end: count for end, count in short.items() if end.cause is EndCause.NO_ROW})
        # During a ramp, Locust replaces the users that have used up a feed. Nobody asked for these further ones.
        are_surplus = short != ends and recorded.started - rowless.total() >= self.asked
        return short - rowless if are_surplus else short

    @cached_property
    def _idled_short(self) -> Counter[IdleUser]:
        ends, tasks = _ends_of(self._silent), self.task_ends
        their_tasks = tasks.completed + tasks.failed - sum(end.tasks * count for end, count in ends.items())
        short = _unfinished(ends, self.recorded.started - ends.total(), their_tasks, has_tasks=self.works_in_tasks)
        return Counter({user: count for user, count in self._silent.items() if user.end in short})

    @cached_property
    def missing_share(self) -> float:
        """The share of the users that gave up, idled or got no row: on average, or at the end if that is more.

        During a ramp, Locust replaces the users that have ended.
        """
        recorded, ended, idle_changes = self.recorded, Counter[int](), Counter[int]()
        for end, count in self._stopped_short.items():
            ended[end.second] += count
        for user, count in self._idled_short.items():
            idle_changes.update({user.end.second: count, user.until_s + 1: -count})
        gone = idle = missing = missing_seconds = at_end = 0
        for second in sorted({*recorded.asked, *idle_changes}):
            idle += idle_changes[second]
            if second in recorded.asked:
                gone = min(gone + ended[second], max(0, recorded.asked[second] - recorded.running[second]))
                # Workers can stop in different seconds, so the very last one may have only some of them.
                at_end, missing = missing, gone + idle
                missing_seconds += missing
        total = self.asked_by_second.total()
        return max(missing_seconds / total, max(at_end, missing) / self.asked) if total else 0.0


def _ends_of(users: Counter[IdleUser]) -> Counter[UserEnd]:
    ends = Counter[UserEnd]()
    for user, count in users.items():
        ends[user.end] += count
    return ends


def _unfinished(ends: Counter[UserEnd], others: int, their_tasks: int, *, has_tasks: bool) -> Counter[UserEnd]:
    """Return the ends of the users that had not done their work. `others` are the users that went on.

    A user whose last request happened to fail is not among them if it got as far as one that finished: to the same
    line, after as many tasks. A class without tasks does its work in `on_start`.
    """
    finished = {end for end in ends if end.cause is EndCause.FINISHED}
    finished |= {end for end in ends if end.cause is EndCause.NO_TASK and not has_tasks}
    comparable = {end for end in ends if end.line and (end.tasks or not has_tasks)}
    fewest_tasks = {end.line: end.tasks for end in sorted(finished & comparable, key=lambda end: -end.tasks)}
    finished |= {
        end
        for end in comparable
        if end.cause in (EndCause.FAILED_REQUEST, EndCause.FAILED_TASK)
        if end.tasks >= fewest_tasks.get(end.line, end.tasks + 1)
    }
    # A user that went on after the failure may have logged out, which shows only if the others got further.
    finished |= {end for end in ends if end.cause is EndCause.FAILED_TASK and their_tasks <= others * end.tasks}
    return Counter({end: count for end, count in ends.items() if end not in finished})


@dataclass(frozen=True, slots=True)
class WorkerLoad:
    """The requests of one worker, as Locust counted them and as the run's records hold them."""

    name: str
    users: int
    counted: int
    #: None if the worker recorded nothing. Records can hold more than Locust counts, such as cancelled requests.
    held: int | None
    #: `failed` includes connection attempts. Both are None for a run of a release up to 0.4.0.
    succeeded: int | None = None
    failed: int | None = None

    @property
    def is_complete(self) -> bool:
        return self.held is not None and self.held >= self.counted


def classes_of(latency: LatencyStore, load: LoadInfo | None = None) -> list[ClassLoad]:
    """Return the user classes by name; none for a run of a release up to 0.3.0.

    Without `load`, the users that were asked for are taken to be those that the workers were given.
    """
    evidence, holding, classes = latency.evidence, holding_classes(latency), []
    for name, recorded in sorted(evidence.load.classes.items()):
        rows = [counts for row, counts in recorded.requests.items() if evidence.role_of(row) is not Role.CONNECT]
        succeeded, failed = sum(row[OK] for row in rows), sum(row[FAILED] + row[UNKNOWN] for row in rows)
        failed += recorded.raised_calls
        shows_idleness = evidence.load.is_attributed(name) and name not in holding
        classes.append(
            ClassLoad(name, recorded, succeeded, failed, name in holding, load or LoadInfo(), shows_idleness)
        )
    return classes


def workers_of(latency: LatencyStore, load: LoadInfo) -> list[WorkerLoad]:
    """Return the workers of a run whose `latency` was read from its files."""
    workers, account = [], latency.evidence.load
    for name, count in load.worker_counts.items():
        held = latency.by_process[count.process] if count.process else None
        rows = [recorded.by_process.get(count.process, (0, 0)) for recorded in account.classes.values()]
        outcomes = map(sum, zip(*rows, strict=True)) if account.has_service and count.process else ()
        workers.append(WorkerLoad(name, count.users, count.requests, held, *outcomes))
    return workers


def peak_users(classes: Iterable[ClassLoad]) -> int:
    """Return the highest number of users that were asked for at one time."""
    return max(sum((user_class.asked_by_second for user_class in classes), Counter[int]()).values(), default=0)
