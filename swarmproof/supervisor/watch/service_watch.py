"""Follows the exits and the health of all services during one test, and checks each of them at its end.

During the load it only reads the process table and what the container engine has found, so it sends nothing to a
service. Readiness probes come after the final reads, when the traffic has been saved.
`judge.checks.availability.services` applies the recovery deadline.
"""

import threading
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Final

from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.observations.tolerances import parse_tolerance
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.run_info import Absence
from swarmproof.records.run.service_kinds import EXIT, FAILED_HARNESS, RESTART, UNHEALTHY, UNHEALTHY_AT_END, in_one_line
from swarmproof.supervisor.services import start_time_s
from swarmproof.targets.base import Member, Target
from swarmproof.targets.cluster import ClusterTarget
from swarmproof.targets.disks import is_disk_failure
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.memory import join, start_or_run
from swarmproof.targets.runtime.node import Node, State
from swarmproof.targets.runtime.process import STAY_IN_FOREGROUND, ChildProcess
lazy from swarmproof.supervisor.watch.child_watch import ChildWatch
lazy from swarmproof.targets.runtime.usage import SCAN_FRESH_S

_POLL_S: Final = 0.5
#: A check that passed this shortly before the end of the load need not be repeated.
_FRESH_NS: Final = 3 * NS_PER_S
#: A probe is repeated at least this long, so that one slow answer is no finding.
_MIN_WAIT_S: Final = 3.0
_MAX_WAIT_S: Final = 30.0
#: A restarted service has left its crash loop when it has run twice as long as before, within these limits.
_MIN_UPTIME_S, _MAX_UPTIME_S = 2.0, 10.0
#: With restarts tolerated, it takes this many failures in quick succession to make a crash loop.
_LOOP_EXITS: Final = 3
#: A child process that is missing at the end gets this long to be replaced.
_CHILDREN_WAIT_S: Final = 7.0
_LOOPS: Final = "it keeps exiting and being restarted"


@dataclass(slots=True)
class _Exit:
    at_ns: int
    #: How often the process had been started, and how long it ran the last time.
    starts: int
    uptime_s: float
    has_failed: bool
    how: str
    message: str
    will_restart: bool
    follows_fault: bool
    back_ns: int | None = None
    #: If its restart policy applies after a fault.
    absence: Absence | None = None
    next_step: str = ""


@dataclass(slots=True)
class _WatchedMember:
    """What is known about one member."""

    member: Member
    may_restart: bool
    exits: list[_Exit] = field(default_factory=list)
    #: The periods in which it was unhealthy, and what the final check found.
    observations: list[Observation] = field(default_factory=list)
    #: The engine's latest health check, and when the engine was last asked.
    check_id: str = ""
    asked_ns: int = 0
    passed_ns: int = 0
    #: The first and the last of the failed checks in a row, and whether they were enough to make it unhealthy.
    failing_ns: tuple[int, int] | None = None
    is_unhealthy: bool = False

    def poll(self, *, reads_health: bool = True) -> None:
        process, last = self.member.process, self.exits[-1] if self.exits else None
        if last and last.back_ns is None and process.starts > last.starts:
            last.back_ns = process.started_ns
        if not reads_health or (health := self.member.last_health_check()) is None:
            return
        # The check ended between two polls. The engine's own times may be from another clock.
        earliest_ns, self.asked_ns = self.asked_ns, time.monotonic_ns()
        if health.check_id == self.check_id:
            return
        self.check_id = health.check_id
        if health.has_passed:
            self.passed_ns = earliest_ns or self.asked_ns
            self.end_failures()
        elif health.is_starting and last and last.starts + 1 == process.starts:
            last.back_ns = max(last.back_ns or 0, earliest_ns)
        elif not health.is_starting:
            first_ns = self.failing_ns[0] if self.failing_ns else self.asked_ns
            self.failing_ns = first_ns, max(first_ns, earliest_ns)
            self.is_unhealthy |= health.is_unhealthy

    def poll_readiness(self) -> None:
        last = self.exits[-1] if self.exits else None
        if last and last.absence and last.back_ns and not last.absence.ready_ns and self.member.answers():
            last.absence |= Absence(ready_ns=time.monotonic_ns())

    def end_failures(self) -> None:
        if self.failing_ns and self.is_unhealthy:
            name = self.member.name
            self.observations.append(Observation(UNHEALTHY, name, f"{name} was unhealthy", *self.failing_ns))
        self.failing_ns, self.is_unhealthy = None, False

    def is_in_crash_loop(self) -> bool:
        """Whether it has not yet stayed up since its restart policy last applied."""
        process, recent = self.member.process, self.exits[-_LOOP_EXITS:]
        if not recent or not recent[-1].will_restart or process.starts > recent[-1].starts + 1:
            return False
        if not any(one.has_failed for one in recent) and not all(one.follows_fault for one in self.exits):
            return False  # a periodic job; its restarts decide
        quick_failures = sum(one.has_failed and one.uptime_s < _MIN_UPTIME_S for one in recent)
        if self.may_restart and quick_failures < _LOOP_EXITS:
            return False
        if process.state is State.EXITED:
            return process.starts == recent[-1].starts
        repeats = [later.uptime_s for earlier, later in pairwise(recent) if later.starts == earlier.starts + 1]
        needed_s = min(max(_MIN_UPTIME_S, 2 * repeats[-1] if repeats else 0.0), _MAX_UPTIME_S)
        return time.monotonic_ns() - process.started_ns < needed_s * NS_PER_S

    def note_unreported_exit(self) -> None:
        """An exit that a fault or a failover asked for is not reported, even if no start follows it."""
        name, process = self.member.name, self.member.process
        if process.state is not State.EXITED:
            return
        process.wait_until_reported()
        is_reported = bool(self.exits) and self.exits[-1].starts == process.starts
        if not (is_reported or is_disk_failure(self.member)) and self.member.is_missing():
            text = f"{name} was not running at the end: it {process.describe_end()}"
            self.observations.append(Observation(EXIT, name, text))

    def exit_observations(self) -> list[Observation]:
        name, found = self.member.name, []
        for one in self.exits:
            if one.back_ns is not None or one.will_restart:
                text = f"{name} {one.how} and was restarted"
                found.append(Observation(RESTART, name, text, one.at_ns, one.back_ns))
            else:
                found.append(Observation(EXIT, name, in_one_line(one.message), one.at_ns, next_step=one.next_step))
        return found


class ServiceWatch:
    """`tolerate` is the plan's list. Call `start`, `end_load`, `check_all` and `observations` in this order."""

    def __init__(self, targets: Sequence[Target], tolerate: Sequence[str]) -> None:
        self._targets, self._tolerate = targets, tolerate
        self._tolerances = set(map(parse_tolerance, tolerate))
        self._services: dict[Node, _WatchedMember] = {}
        self._failures: list[Observation] = []
        self._has_ended = threading.Event()
        self._thread: threading.Thread | None = None
        self._load_start_ns = self._load_end_ns = 0
        self._of_targets: list[Observation] = []
        self._children: list[ChildWatch] = []
        self._children_thread: threading.Thread | None = None
        self._not_checked: list[str] = []
        #: As of the last `update_absences`.
        self.absences: list[Absence] = []

    def next_test(self) -> ServiceWatch:
        """Return the watch for a further test on the same targets. What is still broken counts for that too."""
        self.end_load()
        watch = ServiceWatch(self._targets, self._tolerate)
        watch._failures = list(self._failures)
        for service in self._all():
            service.poll(reads_health=False)
            watch._service(service.member).exits = [one for one in service.exits[-1:] if one.back_ns is None]
        return watch

    def start(self, load_start_ns: int, follows_fault: Callable[[], bool]) -> None:
        """`follows_fault` tells whether a fault is active, or its recovery deadline has yet to pass."""
        self._load_start_ns = load_start_ns
        parents = [one.member for one in self._all() if one.member.has_unknown_children]
        local = [one for one in parents if isinstance(one.process, ChildProcess)]
        self._children = [ChildWatch(one.process, load_start_ns, follows_fault, self._start_s(one)) for one in local]
        self._not_checked = ["the child processes in containers"] if len(local) < len(parents) else []
        if self._children:
            self._poll_children()  # before any fault
            self._children_thread = threading.Thread(target=self._follow_children, name="children", daemon=True)
            self._children_thread.start()
        if any(service.member.has_health_check or service.member.back_off_s is not None for service in self._all()):
            self._thread = threading.Thread(target=self._follow, name="health", daemon=True)
            self._thread.start()

    def ends_the_run(self, process: Node) -> bool:
        """Whether the load is pointless after the exit of this process, which has no replica."""
        service = self._services.get(process)
        if service is None or not service.exits or is_disk_failure(service.member):
            return True
        # The judge needs load until the recovery deadline.
        return not (service.member.recovers or service.exits[-1].follows_fault or self._allows("exits", service.member))

    def poll_restarts(self) -> None:
        """Note the time of restarts. Call it often: a process keeps only its latest start."""
        for service in list(self._services.values()):
            service.poll(reads_health=False)

    def update_absences(self) -> bool:
        """Return whether `absences` has changed. Call it as often as `poll_restarts`, which it includes."""
        self.poll_restarts()
        found = [absence for target in self._targets for absence in target.absences()]
        found += [end.absence for service in list(self._services.values()) for end in service.exits if end.absence]
        found += [absence for watch in self._children for absence in watch.absences]
        before, self.absences = self.absences, found
        return before != self.absences

    def coming_back(self) -> list[str]:
        """The services that are being restarted or fail their health check, unless the plan tolerates that."""
        is_away = {one.subject: one.ready_ns is None for one in sorted(self.absences, key=lambda one: one.down_ns)}
        return [
            service.member.name
            for service in self._all()
            if is_away.get(service.member.name) or service.is_in_crash_loop() or service.failing_ns
            if not self._allows("unhealthy", service.member)
        ]

    def note_exit(self, process: Node, message: str, *, follows_fault: bool) -> None:
        """Record an exit that no fault asked for. Any thread may call it."""
        now_ns = time.monotonic_ns()
        member = next((one for target in self._targets for one in target.members if one.process is process), None)
        if member is None or is_disk_failure(member):
            self._failures.append(Observation(FAILED_HARNESS, process.name, in_one_line(message), now_ns))
            return
        service = self._service(member)
        service.poll(reads_health=False)
        uptime_s, how = (now_ns - process.started_ns) / NS_PER_S, process.describe_end()
        failed, restarts = process.exit_code != 0, member.recovers
        service.exits.append(_Exit(now_ns, process.starts, uptime_s, failed, how, message, restarts, follows_fault))
        if isinstance(process, ChildProcess) and process.went_to_background and not follows_fault:
            service.exits[-1].next_step = STAY_IN_FOREGROUND
        if restarts and any(end.follows_fault for end in service.exits):
            delays = Absence(back_off_s=member.back_off_s or 0.0, start_s=self._start_s(member))
            service.exits[-1].absence = Absence(service=member.name, down_ns=now_ns, has_exited=True) | delays

    def end_load(self) -> None:
        """Stop reading health checks: some fail only because there is no load any more. Idempotent."""
        self._load_end_ns = self._load_end_ns or time.monotonic_ns()
        self._has_ended.set()

    def check_all(self, late: Mapping[str, Sequence[str]], healed_ns: int, within_s: float) -> None:
        """Wait until every service is healthy, up to `within_s` after the load, and record those that are not.

        `late` has the nodes that have not rejoined, by cluster. `healed_ns` is the time of the last heal.
        """
        if self._thread is not None:
            self._thread.join(_MIN_WAIT_S)
        deadline = max(self._load_end_ns / NS_PER_S + min(within_s, _MAX_WAIT_S), time.monotonic() + _MIN_WAIT_S)
        absent: set[str] = set()
        self._of_targets = []
        for target in self._targets:
            if isinstance(target, ClusterTarget) and late.get(target.name):
                if why := target.why_unobservable():
                    self._failures.append(Observation(FAILED_HARNESS, target.name, why))
                else:
                    absent.update(late[target.name])
        threads = [
            threading.Thread(target=self._check, args=(one, absent, healed_ns, deadline), daemon=True)
            for one in self._all()
        ]
        threads += [threading.Thread(target=self._observe, args=(one, deadline), daemon=True) for one in self._targets]
        for thread in threads:
            start_or_run(thread)
        self._check_external()
        self._settle_children(_CHILDREN_WAIT_S if within_s else 0.0)
        for thread in threads:
            join(thread)

    def observations(self) -> list[Observation]:
        self.poll_restarts()
        found = [one for service in self._all() for one in (*service.exit_observations(), *service.observations)]
        found += self._of_targets
        return [*self._failures, *found, *(one for watch in self._children for one in watch.observations())]

    def restarts_by_platform(self) -> list[str]:
        """The exits that targets have observed themselves, and so have not reported to the supervisor."""
        return [one.text for one in self._of_targets if one.kind == RESTART]

    def not_checked(self) -> list[str]:
        return [*self._not_checked, *(one for watch in self._children for one in watch.not_checked())]

    def _check_external(self) -> None:
        """Only the clients' own connections show whether an external service was there; it gets no probe."""
        advice = "check its address, and that it answers from this machine"
        for target in self._targets:
            try:
                found = target.reachability()
            except TargetError:  # the proxy's exit is reported
                continue
            count = f"{found.failed} of {found.attempts} connections failed"
            if found.has_last_failed:
                text = f"the external target {target.name} could not be reached: {found.error}; {count}"
                self._failures.append(Observation.from_message(FAILED_HARNESS, target.name, Message(text, advice)))
            elif found.asked and not found.answered:
                cause = found.why_unanswered or found.error or "it stayed silent"
                text = f"the external target {target.name} answered none of its requests ({found.asked}): {cause}"
                self._failures.append(Observation.from_message(FAILED_HARNESS, target.name, Message(text, advice)))
            elif found.failed:
                self._not_checked.append(f"an outage of the external target {target.name}: {count} ({found.error})")

    def _poll_children(self) -> None:
        for watch in self._children:
            watch.poll()

    def _follow_children(self) -> None:
        while not self._has_ended.wait(_POLL_S):
            self._poll_children()

    def _settle_children(self, within_s: float) -> None:
        if self._children_thread is None:
            return
        self._children_thread.join(_MIN_WAIT_S)
        if self._children_thread.is_alive():  # reading about a process that hangs in the kernel can block
            self._children = []
            self._failures.append(Observation(FAILED_HARNESS, "", "the child processes could not be inspected"))
        deadline = time.monotonic() + within_s
        self._poll_children()
        while not all(watch.is_settled() for watch in self._children) and time.monotonic() < deadline:
            time.sleep(SCAN_FRESH_S)
            self._poll_children()

    def _allows(self, name: str, member: Member) -> bool:
        """Whether the plan has this tolerance for the member or its target."""
        homes = [target.name for target in self._targets if member in target.members]
        return any((name, subject) in self._tolerances for subject in (None, member.name, *homes))

    def _start_s(self, member: Member) -> float:
        return max(start_time_s(target) for target in self._targets if member in target.members)

    def _all(self) -> list[_WatchedMember]:
        return [self._service(member) for target in self._targets for member in target.members]

    def _service(self, member: Member) -> _WatchedMember:
        return self._services.setdefault(member.process, _WatchedMember(member, self._allows("restarts", member)))

    def _follow(self) -> None:
        services = self._all()
        while not self._has_ended.is_set():
            for service in services:
                service.poll()
                service.poll_readiness()
            self._has_ended.wait(_POLL_S)

    def _observe(self, target: Target, deadline: float) -> None:
        try:
            found = target._observe(self._load_start_ns or self._load_end_ns, self._load_end_ns, deadline)
            self._of_targets.extend(found)
        except Exception as error:  # it would be lost with this thread
            text = f"the health of {target.name} is not known: {error}"
            self._of_targets.append(Observation(FAILED_HARNESS, target.name, text))

    def _check(self, service: _WatchedMember, absent: set[str], healed_ns: int, deadline: float) -> None:
        name, began, end_ns = service.member.name, time.monotonic(), self._load_end_ns
        try:
            problem = first = self._problem(service, healed_ns)
            while problem and time.monotonic() < deadline and not self._allows("unhealthy", service.member):
                time.sleep(_POLL_S)
                problem = self._problem(service, healed_ns)
            service.note_unreported_exit()
        except Exception as error:  # such as a plugin's: it would be lost with this thread
            self._failures.append(Observation(FAILED_HARNESS, name, f"the health of {name} is not known: {error}"))
            problem = first = ""
        if not problem and name in absent and service.member.process.state is State.RUNNING:
            problem = "it has not rejoined its cluster"
        since_ns = min(service.failing_ns[0], end_ns) if service.failing_ns else end_ns
        if problem:
            text = f"{name} was unhealthy at the end: {problem}"
            service.observations.append(Observation(UNHEALTHY_AT_END, name, text, since_ns, end_ns))
            return
        if first not in ("", _LOOPS) and time.monotonic() - began > _MIN_WAIT_S:
            service.failing_ns, service.is_unhealthy = (since_ns, end_ns), True
        service.end_failures()

    def _problem(self, service: _WatchedMember, healed_ns: int) -> str:
        """Return why the service is not healthy now; "" if it is, or if its exit has been accounted for."""
        member = service.member
        if service.is_in_crash_loop():
            return _LOOPS
        if member.process.pid is None:
            return ""
        is_new = time.monotonic_ns() - member.process.started_ns < _MAX_UPTIME_S * NS_PER_S
        is_cycling = service.may_restart and bool(service.exits) and is_new and not service.is_unhealthy
        is_fresh = service.passed_ns > max(self._load_end_ns - _FRESH_NS, healed_ns, member.process.started_ns)
        if is_cycling or (is_fresh and not service.failing_ns):
            return ""
        starts = member.process.starts
        try:
            return member.probe_health()
        except TargetError:
            if not member.process.wait_for_exit(_MIN_WAIT_S) and member.process.starts == starts:
                raise
            return self._problem(service, healed_ns)  # it exited during the probe
