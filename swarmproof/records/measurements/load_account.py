"""The account of the load: for each user class, the users, tasks and requests that really ran.

Each process with users writes its part with its latencies, and the parts add up. The master's counts for each worker
are in run.json (`LoadInfo.worker_counts`). Releases up to 0.3.0 recorded neither.
"""

from collections import Counter, defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, Final, NamedTuple

from swarmproof.core.units import NS_PER_S
from swarmproof.records.measurements.connection_account import ConnectionAccount
from swarmproof.records.measurements.latency_recorder import FAILED, NO_RESPONSE, OK, OUTCOMES, UNKNOWN
from swarmproof.records.measurements.task_times import TaskEnd
from swarmproof.records.second_counts import add_counts
from swarmproof.records.service.queue_use import QueueUse

#: A script can make up task names without end. Further ones are counted under `OTHER_TASKS`.
MAX_TASK_NAMES: Final = 1000
OTHER_TASKS: Final = "(other tasks)"
#: The `line` of an idle user whose tasks return without a request.
BETWEEN_TASKS: Final = "(between tasks)"
#: The entries that each report of a steady load has. A master of many workers looks for the others only if need be.
_STEADY: Final = frozenset(
    {"users", "task_starts", "think_s", "pacing_s", "tasks", "requests", "has_service", "task_ends", "by_process"}
)


class EndCause(StrEnum):
    """What preceded the end of a user that Locust had not asked to stop."""

    #: Nothing went wrong.
    FINISHED = "finished"
    #: It sent requests, none of which failed, and stopped before its first task.
    NO_TASK = "no task"
    #: It never got a row of a feed.
    NO_ROW = "no row"
    FAILED_REQUEST = "failed request"
    #: A request of its last task failed, and a later one succeeded.
    FAILED_TASK = "failed task"
    #: The script logged an error, or was handling an exception.
    ERROR = "error"
    #: An exception ended the user's greenlet.
    EXCEPTION = "exception"


class UserEnd(NamedTuple):
    """How a user ended by itself. `second` is of the monotonic clock."""

    second: int
    cause: EndCause
    #: The request name, the feed, the logged message or the exception's type.
    detail: str = ""
    #: Where the script raised `StopUser` or the exception, such as "shop.py:12".
    line: str = ""
    #: How many tasks the user had begun.
    tasks: int = 0


class IdleUser(NamedTuple):
    """A user that kept running, and sent nothing more until it was stopped."""

    #: As if it had ended with its last request.
    end: UserEnd
    until_s: int

    @property
    def at_least_s(self) -> int:
        """How long it was idle. Both times are whole seconds."""
        return self.until_s - self.end.second - 1


@dataclass(slots=True)
class ClassAccount:
    """The load of one user class."""

    #: By monotonic second, the users that Locust was asked to run, and those that were running.
    asked: Counter[int] = field(default_factory=Counter)
    running: Counter[int] = field(default_factory=Counter)
    #: By monotonic second, the running users that waited for a feed's rows from a master that did not answer.
    waiting: Counter[int] = field(default_factory=Counter)
    #: By monotonic second, the tasks that the scheduler started.
    task_starts: Counter[int] = field(default_factory=Counter)
    #: Includes the users with which Locust replaced others.
    started: int = 0
    #: The users that were still in `on_start` when the load ended.
    in_on_start: int = 0
    #: The users that were still in the think time after their first task when the load ended.
    in_first_think_time: int = 0
    #: The sum of the think times that `wait_time` asked for.
    think_s: float = 0.0
    #: The period of `constant_pacing` or `constant_throughput`, whose think times shrink when tasks are late.
    pacing_s: float = 0.0
    #: By monotonic second, the time that its users lost by waking late while their process's CPU was saturated.
    #: Releases up to 0.7.0 added that to the response times instead.
    overslept_us: Counter[int] = field(default_factory=Counter)
    ends: Counter[UserEnd] = field(default_factory=Counter)
    #: With fresh sessions: the visits that began, and those that the script ended by an exception or `StopUser`.
    #: The other counts of users are about the slots in which visits run.
    visits: int = 0
    visit_ends: Counter[UserEnd] = field(default_factory=Counter)
    #: The visits with a failed request or an exception, by the second of the first. Releases up to 0.5.0 counted none.
    failed_visits: Counter[int] = field(default_factory=Counter)
    counts_failed_visits: bool = False
    #: The tasks and visits that ended because a feed had no row left.
    without_row: int = 0
    #: By feed and monotonic second, how often a user asked for a row in vain. Releases up to 0.6.0 counted none.
    refused_rows: dict[str, Counter[int]] = field(default_factory=lambda: defaultdict(Counter))
    #: By the name of each queue that its users asked for a row.
    queues: dict[str, QueueUse] = field(default_factory=lambda: defaultdict(QueueUse))
    #: How often each task was begun; 0 for one that was only declared.
    tasks: Counter[str] = field(default_factory=Counter)
    #: The tasks and hooks that return a coroutine or a generator, whose body Locust therefore never runs.
    unrunnable: set[str] = field(default_factory=set)
    #: By request name, the number of each outcome in `OUTCOMES`.
    requests: dict[str, list[int]] = field(default_factory=lambda: defaultdict(lambda: [0] * len(OUTCOMES)))
    #: Calls that raised a connection error which their client did not report.
    raised_calls: int = 0
    #: The request names that users sent before their first task.
    start_requests: set[str] = field(default_factory=set)
    connections: ConnectionAccount = field(default_factory=ConnectionAccount)
    #: The `host:port` of each server in its host. Empty if its client may not use that, and up to release 0.6.0.
    addresses: set[str] = field(default_factory=set)
    #: In a run with a plan, the ports to which its users' Python code connected or sent.
    ports: set[int] = field(default_factory=set)
    #: As `requests`, by the address that they were sent to. Only for a host that lists several.
    nodes: dict[str, list[int]] = field(default_factory=lambda: defaultdict(lambda: [0] * len(OUTCOMES)))
    #: By address, the monotonic second of its last success, and of its last failure.
    node_success_s: Counter[str] = field(default_factory=Counter)
    node_failure_s: Counter[str] = field(default_factory=Counter)
    #: As `nodes`, for the attempts to connect, which include the handshake.
    node_attempts: dict[str, list[int]] = field(default_factory=lambda: defaultdict(lambda: [0] * len(OUTCOMES)))
    #: Whether the following were recorded, which releases up to 0.4.0 did not do.
    has_service: bool = False
    #: By monotonic second, the running users that an interruption left unserved at its end.
    unserved: Counter[int] = field(default_factory=Counter)
    #: By task name, the number of each `TaskEnd`.
    task_ends: dict[str, list[int]] = field(default_factory=lambda: defaultdict(lambda: [0] * len(TaskEnd)))
    #: By task name, the runs that sent nothing and ended with `interrupt()`. Only release 0.7.0 counted them here.
    empty_interrupts: Counter[str] = field(default_factory=Counter)
    #: The users that sent a request, tried to connect or got a push.
    active_users: int = 0
    idle: Counter[IdleUser] = field(default_factory=Counter)
    #: The longest time for which a user's tasks sent nothing, before it sent a request again.
    longest_idle_s: float = 0.0
    #: The successes that a foreign client reported from a background greenlet, which may work for other users too.
    indirect: int = 0
    #: By process, the successes without connection attempts, and all failures.
    by_process: dict[str, list[int]] = field(default_factory=lambda: defaultdict(lambda: [0, 0]))

    @property
    def queue_stops(self) -> int:
        """The users that were stopped while they waited for a queue, by its end or from outside."""
        return sum(use.stops for use in self.queues.values())

    @property
    def empty_for_queues(self) -> int:
        """The tasks that sent nothing because a queue had no row. After a timeout, a task may do other work."""
        misses = sum(use.stops + use.timeouts for use in self.queues.values())
        return min(misses, sum(ends[TaskEnd.SENT_NOTHING] for ends in self.task_ends.values()))

    @property
    def waiting_for_queues(self) -> Counter[int]:
        return sum((use.waiting for use in self.queues.values()), Counter[int]())

    def count_for_node(self, address: str, outcome: int, at_ns: int, count: int = 1) -> None:
        self.nodes[address][outcome] += count
        seconds = self.node_success_s if outcome == OK else self.node_failure_s
        seconds[address] = max(seconds[address], at_ns // NS_PER_S)

    def add_node(self, address: str) -> None:
        self.nodes.setdefault(address, [0] * len(OUTCOMES))

    def count_request(self, operation: str, outcome: int, count: int = 1) -> None:
        self.requests[operation][OK if outcome == NO_RESPONSE else outcome] += count

    def count_visit(self) -> None:
        self.visits += 1
        self.counts_failed_visits = True

    def count_task(self, name: str, count: int) -> None:
        self.tasks[name if name in self.tasks or len(self.tasks) < MAX_TASK_NAMES else OTHER_TASKS] += count

    def to_plain(self) -> dict[str, Any]:
        entries = {
            "users": {second: [asked, self.running[second]] for second, asked in self.asked.items()},
            "waiting": dict(self.waiting),
            "task_starts": dict(self.task_starts),
            "started": self.started,
            "in_on_start": self.in_on_start,
            "in_first_think_time": self.in_first_think_time,
            "think_s": self.think_s,
            "pacing_s": self.pacing_s,
            "overslept_us": dict(self.overslept_us),
            "ends": [[*end, count] for end, count in self.ends.items()],
            "visits": self.visits,
            "visit_ends": [[*end, count] for end, count in self.visit_ends.items()],
            "failed_visits": dict(self.failed_visits),
            "counts_failed_visits": self.counts_failed_visits,
            "without_row": self.without_row,
            "refused_rows": {feed: dict(by_second) for feed, by_second in self.refused_rows.items()},
            "queues": {name: use.to_plain() for name, use in self.queues.items()},
            "tasks": dict(self.tasks),
            "unrunnable": sorted(self.unrunnable),
            "requests": dict(self.requests),
            "nodes": dict(self.nodes),
            "node_attempts": dict(self.node_attempts),
            "node_success_s": dict(self.node_success_s),
            "node_failure_s": dict(self.node_failure_s),
            "raised_calls": self.raised_calls,
            "start_requests": sorted(self.start_requests),
            "connections": self.connections.to_plain(),
            "addresses": sorted(self.addresses),
            "ports": sorted(self.ports),
            "has_service": self.has_service,
            "unserved": dict(self.unserved),
            "task_ends": dict(self.task_ends),
            "active_users": self.active_users,
            "idle": [[*end, until_s, count] for (end, until_s), count in self.idle.items()],
            "longest_idle_s": self.longest_idle_s,
            "indirect": self.indirect,
            "by_process": dict(self.by_process),
        }
        return {name: value for name, value in entries.items() if value}

    def add(self, plain: dict[str, Any], shift_s: int) -> None:
        for second, (asked, running) in plain.get("users", {}).items():
            self.asked[int(second) + shift_s] += int(asked)
            self.running[int(second) + shift_s] += int(running)
        add_counts(self.task_starts, plain.get("task_starts", {}), shift_s)
        self.think_s += float(plain.get("think_s", 0))
        self.pacing_s = float(plain.get("pacing_s", self.pacing_s))
        for name, count in plain.get("tasks", {}).items():
            self.count_task(str(name), int(count))
        _add_outcomes(self.requests, plain.get("requests", {}))
        _add_outcomes(self.task_ends, plain.get("task_ends", {}))
        for process, (succeeded, failed) in plain.get("by_process", {}).items():
            total = self.by_process[str(process)]
            total[0] += int(succeeded)
            total[1] += int(failed)
        self.has_service = self.has_service or "has_service" in plain
        if not _STEADY.issuperset(plain):
            self._add_occasional(plain, shift_s)

    def _add_occasional(self, plain: dict[str, Any], shift_s: int) -> None:
        timed = {"waiting": self.waiting, "unserved": self.unserved, "failed_visits": self.failed_visits}
        for key, by_second in (*timed.items(), ("overslept_us", self.overslept_us)):
            add_counts(by_second, plain.get(key, {}), shift_s)
        self.started += int(plain.get("started", 0))
        self.in_on_start += int(plain.get("in_on_start", 0))
        self.in_first_think_time += int(plain.get("in_first_think_time", 0))
        self.without_row += int(plain.get("without_row", 0))
        for feed, refused in plain.get("refused_rows", {}).items():
            add_counts(self.refused_rows[str(feed)], refused, shift_s)
        for name, use in plain.get("queues", {}).items():
            self.queues[str(name)].add(use, shift_s)
        self.visits += int(plain.get("visits", 0))
        self.counts_failed_visits |= "counts_failed_visits" in plain
        for key, ends in (("ends", self.ends), ("visit_ends", self.visit_ends)):
            for second, cause, detail, line, tasks, count in plain.get(key, ()):
                ends[UserEnd(int(second) + shift_s, EndCause(cause), str(detail), str(line), int(tasks))] += int(count)
        self.unrunnable.update(map(str, plain.get("unrunnable", ())))
        _add_outcomes(self.nodes, plain.get("nodes", {}))
        _add_outcomes(self.node_attempts, plain.get("node_attempts", {}))
        for key, seconds in (("node_success_s", self.node_success_s), ("node_failure_s", self.node_failure_s)):
            for address, second in plain.get(key, {}).items():
                seconds[str(address)] = max(seconds[str(address)], int(second) + shift_s)
        self.raised_calls += int(plain.get("raised_calls", 0))
        self.start_requests.update(map(str, plain.get("start_requests", ())))
        self.addresses.update(map(str, plain.get("addresses", ())))
        self.ports.update(map(int, plain.get("ports", ())))
        self.connections.add(plain.get("connections", {}), shift_s)
        for name, count in plain.get("empty_interrupts", {}).items():
            self.empty_interrupts[str(name)] += int(count)
        self.active_users += int(plain.get("active_users", 0))
        for second, cause, detail, line, tasks, until_s, count in plain.get("idle", ()):
            end = UserEnd(int(second) + shift_s, EndCause(cause), str(detail), str(line), int(tasks))
            self.idle[IdleUser(end, int(until_s) + shift_s)] += int(count)
        self.longest_idle_s = max(self.longest_idle_s, float(plain.get("longest_idle_s", 0)))
        self.indirect += int(plain.get("indirect", 0))


def _add_outcomes(totals: dict[str, list[int]], added: dict[str, list[int]]) -> None:
    """Add the four counts of each name: of `OUTCOMES`, or of each `TaskEnd`."""
    for name, (first, second, third, fourth) in added.items():
        total = totals[str(name)]
        total[0] += int(first)
        if second or third or fourth:
            total[1] += int(second)
            total[2] += int(third)
            total[3] += int(fourth)


class LoadAccount:
    """The accounts of all user classes, by name: of one process since its last `take`, or of a whole run."""

    def __init__(self) -> None:
        self.classes: dict[str, ClassAccount] = defaultdict(ClassAccount)
        #: The successes that were reported outside any user, as by a client's thread. `Evidence` stores this.
        self.unattributed = 0

    @property
    def has_service(self) -> bool:
        """Whether the run recorded interruptions and the ends of tasks."""
        return any(account.has_service for account in self.classes.values())

    def is_attributed(self, class_name: str) -> bool:
        """Whether a user or task of this class that seems to have sent nothing really has not."""
        account = self.classes.get(class_name)
        if account is None or not account.has_service or account.indirect:
            return False
        return not self.unattributed or any(ends[TaskEnd.COMPLETED] for ends in account.task_ends.values())

    def assign_to(self, process: str, is_connection_attempt: Callable[[str], bool]) -> None:
        """Count the requests since the last `take` for the process that has sent them."""
        for account in self.classes.values():
            requests = account.requests
            succeeded = sum(counts[OK] for name, counts in requests.items() if not is_connection_attempt(name))
            failed = account.raised_calls + sum(counts[FAILED] + counts[UNKNOWN] for counts in requests.values())
            if succeeded or failed:
                account.by_process[process] = [succeeded, failed]

    def take(self) -> dict[str, Any]:
        """Return everything since the last call as plain data."""
        taken = {name: account.to_plain() for name, account in self.classes.items()}
        self.classes.clear()
        return taken

    def add(self, taken: dict[str, Any], shift_s: int = 0) -> None:
        """Add the result of another process's `take`. Errors: ValueError, TypeError, IndexError."""
        for name, plain in taken.items():
            self.classes[str(name)].add(plain, shift_s)
