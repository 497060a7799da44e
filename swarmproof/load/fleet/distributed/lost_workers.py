"""Follows the workers of a test. A silent one can return, so only the last reports decide which are lost."""

import logging
import time
from functools import cached_property
from typing import Any, Final

import gevent
from locust import runners
from locust.runners import STATE_MISSING, MasterRunner

from swarmproof.core.intervals import joined
from swarmproof.load.fleet.distributed.rebalancing import Rebalancer
from swarmproof.load.fleet.distributed.worker_changes import WorkerChanges
from swarmproof.load.fleet.distributed.worker_slots import SLOTS, SlotReport
from swarmproof.load.fleet.joining.notices import NOTICES
from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.locust_adapter.membership import heartbeats
from swarmproof.load.locust_adapter.membership.last_worker import LastWorker
from swarmproof.records.run.load_info import LoadInfo

logger = logging.getLogger("swarmproof.fleet")

#: All changes within this time lead to one new assignment of the users.
_LOOK_EVERY_S: Final = 0.25


class LostWorkers:
    """For each test, call `start` and `watch`, and `settle` after the last reports. Only a master has workers."""

    def __init__(self, runner: MasterRunner) -> None:
        self._runner = runner
        self._watcher: Any = None
        self._is_master = isinstance(runner, MasterRunner)
        if self._is_master:
            runner.register_message(SLOTS, self._on_slots)
            runner.environment.events.worker_report.add_listener(self._on_report)
            prepend_listener(runner.environment.events.test_stopping, self._stop_watching)
        self.start()

    def start(self) -> None:
        self._stop_watching()
        #: Until `settle`, the workers that are silent.
        self.lost: set[str] = set()
        self.returned: set[str] = set()
        #: After the load: the silent workers of this machine whose connection is closed, and from `settle` on all lost.
        self.gone: set[str] = set()
        #: Whether all workers had left or were leaving when the load ended.
        self.have_all_left = False
        self._leaving: dict[str, dict[str, int]] = {}  # those that have announced it, with their remaining users
        self._changes = WorkerChanges()
        self._on_disk: set[str] = set()
        self._members: set[str] = set()  # not silent, or silent with their users
        self._exits_at: dict[str, float] = {}
        self._rebalancer: Rebalancer | None = None
        self._absences: list[tuple[int, int]] = []
        self._stopped_s = 0.0
        self._is_settled = False

    def watch(self) -> None:
        """Follow the workers and rebalance their users until the test stops."""
        if self._is_master:
            self._rebalancer = Rebalancer(self._runner)
            self._changes = WorkerChanges(self._runner.clients, NOTICES.write if NOTICES.is_supervised else None)
            self._watcher = self._runner.greenlet.spawn(self._look_forever)

    def _on_slots(self, msg: Any, **_: Any) -> None:
        if self._rebalancer:
            self._note_leaving(msg.node_id, msg.data)
            self._rebalancer.note_ended(msg.node_id, msg.data)

    def _on_report(self, client_id: str, data: dict[str, Any], **_: Any) -> None:
        if self._rebalancer and SLOTS in data:
            self._note_leaving(client_id, data[SLOTS])
            self._rebalancer.note_report(client_id, data[SLOTS])

    def _note_leaving(self, worker: str, report: SlotReport) -> None:
        if "remaining" in report and self._watcher is not None:
            if worker not in self._leaving:
                logger.info("worker %s is leaving the test", worker)
            self._leaving[worker] = report["remaining"]

    @cached_property
    def _last(self) -> LastWorker:
        return LastWorker(self._runner, self._may_restart)

    def _may_restart(self, worker: str) -> bool:
        """A worker announces that it leaves only after a signal. A headless master exits with its workers."""
        return self._watcher is not None and bool(self._runner.environment.web_ui) and worker in self._leaving

    def has_files_here(self, worker: str) -> None:
        """Note that `worker` writes directly into the run directory, so its records survive its death."""
        self._on_disk.add(worker)

    def remote_among(self, workers: set[str]) -> list[str]:
        return sorted(workers - self._on_disk)

    def _look_forever(self) -> None:
        while self.look():
            gevent.sleep(_LOOK_EVERY_S)
        logger.error("no worker is left; ending the test")
        gevent.spawn(self._runner.stop if self._runner.environment.web_ui else self._runner.quit)

    def look(self) -> bool:
        """Notice the workers that fell silent or returned. Returns False if all have been silent for too long."""
        heard: list[Any] = []
        silent: list[Any] = []
        for node in self._runner.clients.all:
            heartbeats.hold(node)
            if node.state != STATE_MISSING and node is not self._last.node:
                (silent if heartbeats.is_silent(node) else heard).append(node)
        for node in silent:
            if node.id not in self.lost:
                self.lost.add(node.id)
                logger.warning("worker %s has sent no heartbeat for %g s", node.id, heartbeats.silence_s(node))
        for node in heard:
            self.note_return(node.id)
        if heard:
            self._last.deliver()
        if absent := [*silent, *filter(None, [self._last.node])]:
            self._note_absence(time.monotonic(), max(map(heartbeats.silence_s, absent)))
        self._members = {node.id for node in (*heard, *silent)}
        if self._rebalancer:
            self._changes.update([node.id for node in heard], self._leaving)
            self._rebalancer.update(heard, silent, self._leaving)
        return bool(heard) or not absent or max(map(heartbeats.exits_in_s, absent)) > 0

    def note_return(self, worker: str) -> None:
        """Note a heartbeat or a last report. After `settle` it is too late, because the final reads have begun."""
        if worker in self.lost and not self._is_settled:
            self.lost.remove(worker)
            self.returned.add(worker)
            logger.warning("worker %s is back", worker)

    def _note_absence(self, until_s: float, silence_s: float) -> None:
        """A worker's records end with the report before its silence."""
        period = int(until_s - silence_s - runners.WORKER_REPORT_INTERVAL), int(until_s) + 1
        self._absences[-1:] = joined([*self._absences[-1:], period])

    def _stop_watching(self, **_: Any) -> None:
        if self._watcher is None:
            return
        self._watcher.kill(block=False)
        self._watcher, self._stopped_s = None, time.monotonic()
        self._last.discard()
        nodes = list(self._runner.clients.all)
        self._members = {node.id for node in nodes if node.state != STATE_MISSING}
        self._changes.update(self._members - self.lost, self._leaving)  # the last worker's departure ends the test
        self.have_all_left = bool(self._leaving) and self._members <= self._leaving.keys()
        for node in nodes:
            if node.id not in self._on_disk and heartbeats.is_connected(self._runner, node):
                self._exits_at[node.id] = self._stopped_s + (left_s := heartbeats.exits_in_s(node))
                if node.id in self.lost and left_s > 0:
                    logger.warning("waiting up to %.0f s for worker %s, whose users may still run", left_s, node.id)
            elif node.id in self.lost & self._on_disk and not heartbeats.is_connected(self._runner, node):
                self.gone.add(node.id)
            heartbeats.release(node)

    def may_be_cut_off(self, worker: str) -> bool:
        """After the load: whether a remote worker may still be writing to the target, and can still return."""
        return time.monotonic() < self._exits_at.get(worker, 0.0)

    def settle(self, incomplete: set[str]) -> None:
        """Declare the silent workers lost, and also those whose reports are `incomplete`."""
        if self._is_settled or not self._is_master:
            return
        if incomplete - self.lost:
            self._note_absence(self._stopped_s, runners.HEARTBEAT_LIVENESS * runners.HEARTBEAT_INTERVAL)
        self._is_settled = True
        self.lost |= incomplete
        self.gone |= self.lost
        for worker in self.lost:  # Locust's web UI would show "stopping" for as long as they are listed
            self._runner.clients.pop(worker, None)
        if self.lost or not self._members:
            self._runner.check_stopped()

    def facts(self) -> dict[str, Any]:
        """Return the entries for run.json."""
        workers = LoadInfo(lost_workers=sorted(self.lost), returned_workers=sorted(self.returned - self.lost))
        left = sorted(self._leaving.keys() - self.lost)
        workers |= LoadInfo(joined_workers=sorted(self._changes.joined), left_workers=left).without_empty()
        if self._rebalancer and (self._rebalancer.has_changed or self.lost or self.returned):
            workers |= self._rebalancer.load_info() | LoadInfo(
                worker_absences=list(self._absences),
                lost_last_worker=bool(self.lost) and self._members <= self.lost,
            )
        return workers.to_json()
