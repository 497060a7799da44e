"""The scheduler's part in a master or local runner: it starts the clock and the groups that wait, and sees the end."""

from collections.abc import Callable, Iterable, Mapping
from time import monotonic_ns
from typing import Any, Final

import gevent
from gevent.event import Event
from locust import runners
from locust.env import Environment
from locust.runners import STATE_MISSING, STATE_RUNNING, MasterRunner

from swarmproof.core.units import NS_PER_S
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.membership.heartbeats import is_silent
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.load.scheduling.group_coordinator import MESSAGE_NS, GroupCoordinator
from swarmproof.load.scheduling.messages import GroupStatus
from swarmproof.load.scheduling.timing.open_load import schedule_for
from swarmproof.records.breakdown.steps import has_one_level
from swarmproof.records.clock import clock_name, read_clock
from swarmproof.records.loads.outcome import Ending, GroupOutcome
from swarmproof.records.loads.profile import COMMON, LoadGroup, LoadProfile

#: Between the decision to start and the origin, the orders reach the workers, and the users of `--rate` connect.
#: On workers, a group that has waited for another starts with the same lead.
START_LEAD_NS: Final = 500_000_000
#: During a slow ramp, `--rate` waits this long for all workers to have users, and then begins with those that have.
_ALL_READY_WITHIN_NS: Final = 2 * NS_PER_S
_LOOK_EVERY_S: Final = 0.1
#: Changes of the workers are noticed within this time. A group that may be done is examined at once.
_UPDATE_EVERY_S: Final = 0.25
#: How far ahead a single process changes its own rates.
_LOCAL_CHANGE_NS: Final = 50_000_000
#: The name under which a local runner sends messages to itself.
_LOCAL: Final = "local"


def _aligned_ns(earliest_ns: int, groups: Iterable[LoadGroup]) -> int:
    """Return when these groups start (monotonic).

    Samples are recorded by whole seconds of that clock. Stages wait for the next one, so that they share none.
    """
    return earliest_ns if all(map(has_one_level, groups)) else earliest_ns + -earliest_ns % NS_PER_S


class Coordinator:
    """Coordinates one test. `send` takes a worker and a message; `on_origin` is called when the origin has come.

    `on_starts` gets the actual starts of the groups that have waited, in seconds, whenever these change.
    """

    def __init__(
        self,
        environment: Environment,
        profile: LoadProfile,
        send: Callable[[str, dict[str, Any]], None],
        on_origin: Callable[[int], None] | None,
        on_starts: Callable[[Mapping[str, float]], None],
    ) -> None:
        self._on_starts = on_starts
        self._starts_s: dict[str, float] = {}
        #: The earliest end of the test so far, and the spikes by their begin. Waiting groups get them at their start.
        self._end: tuple[int, Ending] | None = None
        self._spikes: dict[int, tuple[int, int]] = {}
        self._pauses_ns: list[tuple[int, int]] = []  # until the origin is decided
        self._runner, self._send, self._on_origin = runner_of(environment), send, on_origin
        self._is_alone = not isinstance(self._runner, MasterRunner)
        parsed = environment.parsed_options
        self._ready_within_ns = RunSettings.of(parsed).ready_within_s * NS_PER_S
        self.groups = {
            group.name: GroupCoordinator(group, schedule_for(group, parsed), is_alone=self._is_alone)
            for group in profile.groups
        }
        self._has_common_rate = bool(profile.common and profile.common.rate)
        #: The zero of all schedules (monotonic); 0 until it is decided.
        self.origin_ns = 0
        #: Set when all groups are done, or the test is stopped.
        self.over = Event()
        self._has_news = Event()
        self.is_stopped = False
        self._had_users_ns: dict[str, int] = {}
        self._greenlet = gevent.spawn(self._run)

    @property
    def elapsed_ns(self) -> int:
        return monotonic_ns() - self.origin_ns if self.origin_ns else 0

    @property
    def due_until_ns(self) -> int | None:
        """The monotonic time from which no work is due, once that has been set."""
        return self.origin_ns + self._end[0] if self._end and self.origin_ns else None

    def end_at(self, elapsed_ns: int, ending: Ending) -> None:
        if self._end is None or elapsed_ns < self._end[0]:
            self._end = elapsed_ns, ending
        for group in self.groups.values():
            if not group.is_waiting:
                group.end_at(elapsed_ns - group.start_ns, ending)
        if any(start_s * NS_PER_S > elapsed_ns for start_s in self._starts_s.values()):  # announced, but too late
            self._starts_s = {name: at_s for name, at_s in self._starts_s.items() if at_s * NS_PER_S <= elapsed_ns}
            self._on_starts(self._starts_s)
        self._end_waits()
        self._send_orders()

    def multiply(self, begin_ns: int, end_ns: int, factor: int) -> dict[str, int]:
        """Multiply the rates in a period (monotonic), and return by group how many arrivals are due in it."""
        self._spikes[begin_ns] = end_ns, factor
        due = {name: self._add_spike(group, begin_ns) for name, group in self.groups.items() if not group.is_waiting}
        self._send_orders()
        return due

    def pause(self, periods_ns: Iterable[tuple[int, int]]) -> None:
        """Let the rates have no arrivals in these periods (monotonic). What is due very soon cannot be withdrawn."""
        self._pauses_ns += periods_ns
        while self.origin_ns and self._pauses_ns:
            begin_ns, end_ns = self._pauses_ns.pop(0)
            if (begin_ns := max(begin_ns, monotonic_ns() + (0 if self._is_alone else START_LEAD_NS))) < end_ns:
                self.multiply(begin_ns, end_ns, 0)

    def _add_spike(self, group: GroupCoordinator, begin_ns: int) -> int:
        zero_ns, (end_ns, factor) = self.origin_ns + group.start_ns, self._spikes[begin_ns]
        return group.multiply(begin_ns - zero_ns, end_ns - zero_ns, factor)

    def steer(self, rates: Mapping[str, float], most_users: int) -> int:
        """Change the rates of these groups as soon as all workers can know of it, and return that time (monotonic)."""
        at_ns = monotonic_ns() + (_LOCAL_CHANGE_NS if self._is_alone else MESSAGE_NS)
        for name, per_s in rates.items():
            group = self.groups[name]
            group.steer(at_ns - self.origin_ns - group.start_ns, per_s, most_users)
        self._update()
        return at_ns

    def stop(self) -> None:
        """Locust tells the workers only after the master's listeners of `test_stop`, which may take long."""
        if not self.is_stopped:
            self._greenlet.kill(block=False)
            self.end_at(self.elapsed_ns, Ending.STOPPED)
            self.is_stopped = True
            self.over.set()

    def note(self, worker: str, statuses: Mapping[str, Mapping[str, Any]], *, is_periodic: bool = False) -> None:
        for name, fields in statuses.items():
            group, status = self.groups[name], GroupStatus(**fields)
            if group.done_ns is None and (status.is_done or (status.ended_seats and not status.users)):
                self._has_news.set()
            group.note(worker, status)
            if name != COMMON and isinstance(self._runner, MasterRunner) and (node := self._runner.clients.get(worker)):
                node.user_classes_count[name] = status.users  # Locust's next report can be three seconds away
            if is_periodic:
                group.repeat_if_missed(worker)
        self._send_orders()

    def outcomes(self) -> dict[str, GroupOutcome]:
        return {
            name: group.outcome(self.elapsed_ns - group.start_ns, is_stopped=self.is_stopped)
            for name, group in self.groups.items()
        }

    @guarded
    def _run(self) -> None:
        self._wait_until_ready()
        lead_ns = 0 if self._is_alone and not self._has_common_rate else START_LEAD_NS
        on_schedule = [group.group for group in self.groups.values() if not group.is_waiting]
        self.origin_ns = _aligned_ns(monotonic_ns() + lead_ns, on_schedule)
        self.pause(())
        self._update()
        while self.elapsed_ns < 0:
            gevent.sleep(-self.elapsed_ns / NS_PER_S)
        if self._on_origin:
            self._on_origin(self.origin_ns)
        while any(group.done_ns is None for group in self.groups.values()):
            self._has_news.wait(_UPDATE_EVERY_S)
            self._has_news.clear()
            self._update()
        self.over.set()

    def _wait_until_ready(self) -> None:
        """A participant first reports after its listeners of `test_start`."""
        statuses = (self.groups.get(COMMON) or next(iter(self.groups.values()))).statuses
        while not statuses:
            gevent.sleep(_LOOK_EVERY_S)
        latest_ns = monotonic_ns() + self._ready_within_ns
        while monotonic_ns() < latest_ns:
            heard, _ = self._workers()
            ready = sum(status.is_ready for status in statuses.values())
            wanted = min(len(heard), self._runner.target_user_count) if self._has_common_rate else 0
            if ready >= wanted and all(worker in statuses for worker in heard):
                return
            if ready and wanted:
                latest_ns = min(latest_ns, monotonic_ns() + _ALL_READY_WITHIN_NS)
            gevent.sleep(_LOOK_EVERY_S)

    def _workers(self) -> tuple[list[str], list[str]]:
        """Return the heard workers and the silent ones."""
        if not isinstance(self._runner, MasterRunner):
            return [_LOCAL], []
        nodes = [node for node in self._runner.clients.all if node.state != STATE_MISSING]
        return [node.id for node in nodes if not is_silent(node)], [node.id for node in nodes if is_silent(node)]

    def _update(self) -> None:
        heard, silent = self._workers()
        for group in self.groups.values():
            now_ns = self.elapsed_ns - group.start_ns
            if not group.is_waiting:
                group.update(now_ns, heard, silent)
                if group.group.iterations and not group.group.rate:
                    self._end_without_users(group, now_ns)
            # Otherwise the first worker would get the users of all small classes.
            shift = group.group.max_users % max(1, len(heard))
            heard = heard[shift:] + heard[:shift]
        self._end_waits()
        self._send_orders()

    def _end_waits(self) -> None:
        """Start the groups whose predecessors are done, and give up those for which the test ends too early."""
        earliest_ns, count = self.elapsed_ns + (0 if self._is_alone else START_LEAD_NS), len(self._starts_s)
        for name, group in self.groups.items():
            if not group.is_waiting or group.done_ns is not None:
                continue
            start_ns = _aligned_ns(self.origin_ns + earliest_ns, [group.group]) - self.origin_ns
            if self._end and self._end[0] <= start_ns:
                group.give_up(self._end[1])
            elif all(self.groups[before].done_ns is not None for before in group.group.awaited):
                self._start(group, start_ns)
                self._starts_s[name] = start_ns / NS_PER_S
        if len(self._starts_s) > count:
            self._on_starts(self._starts_s)
            self._has_news.set()

    def _start(self, group: GroupCoordinator, start_ns: int) -> None:
        group.start_at(start_ns)
        if self._end:
            group.end_at(self._end[0] - start_ns, self._end[1])
        for begin_ns, (end_ns, _) in self._spikes.items():
            if end_ns > self.origin_ns + start_ns:
                self._add_spike(group, begin_ns)

    def _end_without_users(self, group: GroupCoordinator, now_ns: int) -> None:
        """Give up iterations that nobody is left to run. Users may be on their way to a worker, or a worker to us."""
        runner, name = self._runner, group.group.name
        expects_users = runner.state != STATE_RUNNING or runner.shape_greenlet or not runner.target_user_count
        if group.has_users or (name == COMMON and expects_users):
            self._had_users_ns[name] = now_ns
        has_workers = name == COMMON and group.has_workers
        patience_s = runners.WORKER_REPORT_INTERVAL if has_workers else runners.MASTER_HEARTBEAT_TIMEOUT
        if now_ns - self._had_users_ns.setdefault(name, now_ns) > patience_s * NS_PER_S:
            group.end_at(now_ns, Ending.NO_USERS)

    def _send_orders(self) -> None:
        if self.is_stopped:
            return
        for name, group in self.groups.items():
            for worker, order in group.take_orders().items():
                clock = {"origin_ns": self.origin_ns, "clock": clock_name(), "reading": read_clock()}
                self._send(worker, {"group": name, "start_ns": group.start_ns, "order": vars(order), **clock})
