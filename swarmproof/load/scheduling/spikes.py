"""Carries out the fault `spike`: the master announces a period, and each process begins and ends it by its clock.

    users of -u, a shape or a Load   each process adds users in proportion to those that it runs
    a rate                           the coordinator multiplies the schedule; the users of `--rate` are multiplied too,
                                     but the limit of a `Load` stays
    iterations                       unchanged, because they are a fixed amount of work

Afterwards each process reports what it sent, and the master compares that with what was asked for.
"""

import contextlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from time import monotonic_ns
from typing import Any, Final

import gevent
from gevent.pool import Group
from locust.env import Environment
from locust.exception import RPCError
from locust.runners import MasterRunner, WorkerRunner

from swarmproof.core.units import NS_PER_S
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.load.scheduling.added_users import AddedUsers
from swarmproof.load.scheduling.coordinator import Coordinator
from swarmproof.load.scheduling.executor import wait_until
from swarmproof.load.scheduling.group_coordinator import MESSAGE_NS
from swarmproof.load.scheduling.participant import Participant
from swarmproof.load.scheduling.rates import RateExecutor
from swarmproof.records.clock import clock_name, read_clock, shift_ns
from swarmproof.records.loads.profile import LoadProfile
from swarmproof.records.run.spike_protocol import GRACE_S, SpikeFiles, SpikeReply, SpikeRequest

_ANNOUNCEMENT: Final = "swarmproof_spike"
_REPORT: Final = "swarmproof_spike_report"
_LOOK_EVERY_S: Final = 0.1
#: How far ahead a single process announces a change.
_LOCAL_LEAD_NS: Final = 50_000_000
_REPORTS_WITHIN_S: Final = 5.0


@dataclass(frozen=True)
class _Spike:
    id: int
    factor: int
    begin_ns: int
    end_ns: int


@dataclass(frozen=True)
class SpikeDelivery:
    """What one process did during a spike."""

    #: The users that it was to add, and how many of them ran on average.
    asked_users: int
    users: float
    #: By group, the arrivals that it started.
    arrivals: Mapping[str, int]


def delivered_share(due: Mapping[str, int], reports: Sequence[SpikeDelivery], processes: int) -> float:
    """Return `SpikeReply.delivered`. It is 0 if nothing was running that could be multiplied."""
    shares = []
    for name, count in due.items():
        if count:
            started = sum(report.arrivals.get(name, 0) for report in reports)
            shares.append((started + bool(started)) / count)  # one may fall on either side of the period's edge
    if asked := sum(report.asked_users for report in reports):
        shares.append(sum(report.users for report in reports) / asked * len(reports) / processes)
    return min(1.0, *shares) if shares else 0.0


class Spikes:
    """Both sides of the spikes of one test after another. A local runner sends the messages to itself."""

    def __init__(self, environment: Environment) -> None:
        self._environment, self._runner = environment, runner_of(environment)
        self._profile: LoadProfile | None = None  # None outside a test
        self._participant: Participant | None = None
        self._announced: dict[int, _Spike] = {}
        self._reports: dict[int, list[SpikeDelivery]] = {}
        self._added: set[AddedUsers] = set()
        self._greenlets = Group()

    def listen(self) -> None:
        if not isinstance(self._runner, WorkerRunner):
            self._runner.register_message(_REPORT, self._on_report)
        if not isinstance(self._runner, MasterRunner):
            self._runner.register_message(_ANNOUNCEMENT, self._on_announcement)

    def begin_test(self, profile: LoadProfile, participant: Participant | None) -> None:
        self._profile, self._participant, self._announced = profile, participant, {}

    def stop(self) -> None:
        """Begin to stop the added users, as Locust does with the others."""
        if self._profile is not None:
            self._profile = None
            self._greenlets.kill(block=False)
            while self._added:
                self._greenlets.spawn(self._added.pop().stop, self._environment.stop_timeout or 0.0)

    def join(self, **_: Any) -> None:
        if self._greenlets:
            self._greenlets.join()

    # In the master.

    def serve(self, files: SpikeFiles, coordinator: Coordinator | None) -> None:
        """Carry out the supervisor's requests, one at a time, until this greenlet is killed."""
        last_id = 0
        while True:
            gevent.sleep(_LOOK_EVERY_S)
            if (request := files.request()).id != last_id and monotonic_ns() < request.expires_ns:
                last_id = request.id
                with contextlib.suppress(OSError):  # without a reply, the spike counts as not delivered
                    self._lead(request, files, coordinator)

    def _lead(self, request: SpikeRequest, files: SpikeFiles, coordinator: Coordinator | None) -> None:
        if self._profile and all(group.iterations for group in self._profile.groups):
            refusal = "iterations are a fixed amount of work, which a spike does not multiply"
            files.answer(SpikeReply(id=request.id, refusal=refusal))
            return
        runner = self._runner
        processes, lead_ns = (
            (runner.worker_count, MESSAGE_NS) if isinstance(runner, MasterRunner) else (1, _LOCAL_LEAD_NS)
        )
        begin_ns = monotonic_ns() + lead_ns
        spike = _Spike(request.id, request.factor, begin_ns, begin_ns + round(request.duration_s * NS_PER_S))
        files.answer(SpikeReply(id=spike.id, begin_ns=begin_ns))
        reports: list[SpikeDelivery] = []
        self._reports = {spike.id: reports}
        due = self._announce(spike, coordinator)
        while monotonic_ns() < spike.end_ns:
            gevent.sleep(_LOOK_EVERY_S)
            if files.is_withdrawn and (end_ns := monotonic_ns() + lead_ns) < spike.end_ns:
                spike = replace(spike, end_ns=end_ns)
                due = self._announce(spike, coordinator)
        if coordinator and due.keys() != coordinator.groups.keys():  # a waiting group may have started meanwhile
            due = coordinator.multiply(spike.begin_ns, spike.end_ns, spike.factor)
        wait_until(lambda: len(reports) >= processes, _REPORTS_WITHIN_S)
        share = round(delivered_share(due, reports, max(processes, len(reports))), 3)
        files.answer(SpikeReply(id=spike.id, begin_ns=begin_ns, end_ns=spike.end_ns, delivered=share))

    def _announce(self, spike: _Spike, coordinator: Coordinator | None) -> dict[str, int]:
        """Return by group how many arrivals are due in the spike."""
        self._send(_ANNOUNCEMENT, {"spike": vars(spike), "clock": clock_name(), "reading": read_clock()})
        return coordinator.multiply(spike.begin_ns, spike.end_ns, spike.factor) if coordinator else {}

    def _on_report(self, msg: Any, **_: Any) -> None:
        self._reports.get(msg.data["id"], []).append(SpikeDelivery(**msg.data["delivery"]))

    # In a process with users.

    def _on_announcement(self, msg: Any, **_: Any) -> None:
        spike = _Spike(**msg.data["spike"])
        shift = 0 if msg.data["clock"] == clock_name() else shift_ns(msg.data["reading"], read_clock())
        if self._profile is not None and spike.id not in self._announced:
            self._greenlets.spawn(self._take_part, spike.id, self._profile)
        self._announced[spike.id] = replace(spike, begin_ns=spike.begin_ns + shift, end_ns=spike.end_ns + shift)

    @guarded
    def _take_part(self, spike_id: int, profile: LoadProfile) -> None:
        spike, added = self._announced[spike_id], AddedUsers(self._environment)
        wait_until(lambda: monotonic_ns() >= spike.begin_ns)
        before, running = self._started_arrivals(), self._runner.user_classes_count
        groups = (group for group in profile.groups if not group.iterations and (group.is_common or not group.rate))
        asked = {name: running.get(name, 0) * (spike.factor - 1) for group in groups for name in group.classes}
        self._added.add(added)
        if monotonic_ns() < spike.end_ns:  # a process that was stalled must not make up for it
            added.start(asked)
        wait_until(lambda: monotonic_ns() >= self._announced[spike_id].end_ns)
        end_ns = self._announced[spike_id].end_ns
        arrivals = {name: count - before[name] for name, count in self._started_arrivals().items()}
        delivery = SpikeDelivery(sum(asked.values()), added.time_ns(end_ns) / (end_ns - spike.begin_ns), arrivals)
        self._send(_REPORT, {"id": spike_id, "delivery": vars(delivery)})
        added.stop(GRACE_S)
        self._added.discard(added)

    def _started_arrivals(self) -> dict[str, int]:
        executors = self._participant.executors if self._participant else {}
        return {name: executor.started for name, executor in executors.items() if isinstance(executor, RateExecutor)}

    def _send(self, kind: str, message: dict[str, Any]) -> None:
        with contextlib.suppress(RPCError):  # that process's part then counts as not delivered
            self._runner.send_message(kind, message)
