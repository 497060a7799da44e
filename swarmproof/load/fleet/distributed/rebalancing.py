"""Keeps the users of each class constant while workers leave, fall silent, return and join.

A silent worker may only be cut off from the master, and then its users go on. It cannot stop them either, because a
stalled master looks the same to it. So it keeps its users until its connection closes, or it has exited for lack of
heartbeats. A worker that is leaving keeps each user until that has stopped.
"""

import logging
import time
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from locust.runners import STATE_MISSING, STATE_RUNNING, MasterRunner

from swarmproof.load.fleet.distributed.placement import UserPlacement
from swarmproof.load.fleet.distributed.worker_slots import SlotReport
from swarmproof.load.locust_adapter.membership.dispatch import Assignment, Dispatch
from swarmproof.load.locust_adapter.membership.heartbeats import exits_in_s, is_connected
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.records.run.load_info import LoadInfo

logger = logging.getLogger("swarmproof.fleet")


@dataclass(slots=True)
class _Job:
    """The last spawn job that a worker was sent."""

    number: int
    slots: Counter[str]
    inherited: Counter[str]
    #: Whether the worker has since sent a report without having the job.
    is_overdue: bool = False


class Rebalancer:
    """Sends the workers of one test their users, in the master. Create it during `test_start`."""

    def __init__(self, runner: MasterRunner) -> None:
        self._runner, self._dispatch = runner, Dispatch(runner, self._on_step)
        self._placement = UserPlacement({user.__name__ for user in runner.user_classes if user.fixed_count})
        self._jobs: dict[str, _Job] = {}
        self._job_number = self._ramp_step = 0
        self._missed_job: set[str] = set()
        self._newcomers: set[str] = set()  # they have not been given an even part yet
        self._asked: dict[tuple[int, str], int] = {}
        self._totals: dict[int, int] = {}
        self._restarted: Counter[str] = Counter()
        #: Whether the workers' users may have differed from those that the test asked for.
        self.has_changed = False

    def update(self, heard: Sequence[Any], silent: Sequence[Any], leaving: Mapping[str, Mapping[str, int]]) -> None:
        """Move users if the workers, Locust's `WorkerNode`s, have changed. `leaving` has the users that remain."""
        kept = [node for node in silent if self._keeps_users(node, has_successor=bool(heard))]
        kept += [node for node in heard if leaving.get(node.id)]
        heard = [node for node in heard if node.id not in leaving]
        if not self._ramp_step:
            return
        placement, reachable = self._placement, {node.id for node in heard}
        self._missed_job |= reachable - placement.shares.keys()
        self._newcomers = (self._newcomers & reachable) | (reachable - self._jobs.keys())
        has_moved = placement.set_workers(reachable, {node.id for node in kept})
        for node in kept:
            if node.id in leaving and not self._dispatch.is_custom:
                has_moved |= placement.release(node.id, leaving[node.id])
        if self._dispatch.is_custom:
            if has_moved and heard:
                placement.adopt(self._dispatch.deal_anew([*heard, *kept]))
        elif self._newcomers and self._can_level(heard):
            placement.level(self._newcomers)
            self._newcomers, has_moved = set(), True
        if has_moved or self._missed_job & reachable:
            self.has_changed = True
            self._send_changes(reachable)

    def note_ended(self, worker: str, report: SlotReport) -> None:
        if report["ramp_step"] == self._ramp_step:
            self._placement.note_ended(worker, report["ended"])

    def note_report(self, worker: str, report: SlotReport) -> None:
        """A job can cross one of Locust's periodic reports. After two, it was lost with a broken connection."""
        self.note_ended(worker, report)
        if (job := self._jobs.get(worker)) and report["job"] < job.number:
            if job.is_overdue:
                self._missed_job.add(worker)
            job.is_overdue = True

    def load_info(self) -> LoadInfo:
        return LoadInfo(
            asked_users=[(second, name, users) for (second, name), users in self._asked.items()],
            planned_users=list(self._totals.items()),
            restarted_users=sorted(self._restarted.items()),
        )

    def _keeps_users(self, node: Any, *, has_successor: bool) -> bool:
        """Return whether a silent worker keeps its slots, and declare it missing otherwise."""
        if exits_in_s(node) > 0 and is_connected(self._runner, node):
            return True
        node.user_classes_count = {}
        if not has_successor:  # Locust would end the test, although a worker can still return or join
            return True
        logger.warning("worker %s is gone; the others take its users, except those known to have ended", node.id)
        node.state = STATE_MISSING
        self._dispatch.remove_worker(node)
        if share := self._placement.shares.get(node.id):
            self._restarted += share.running
        return False

    def _can_level(self, heard: Sequence[Any]) -> bool:
        """Running users stay while a ramp or a worker that has just died may yet fill the newcomers.

        They also wait for the newcomers' listeners of `test_start`.
        """
        return (
            self._runner.state == STATE_RUNNING
            and all(node.state == STATE_RUNNING for node in heard if node.id in self._newcomers)
            and all(is_connected(self._runner, node) for node in heard)
        )

    def _on_step(self, dealt: Assignment) -> Assignment:
        placement, before, second = self._placement, self._placement.asked, int(time.monotonic())
        placement.step(dealt, is_binding=self._dispatch.is_custom)
        self._asked |= {(second, name): users for name, users in placement.asked.items() if users != before[name]}
        self._totals[second] = placement.asked.total()
        self._ramp_step += 1
        self._begin_jobs()
        return {worker: self._job_for(worker) for worker in placement.shares} or dealt  # Locust needs an entry

    def _send_changes(self, workers: set[str]) -> None:
        runner = self._runner
        self._begin_jobs()
        for worker in workers:
            share, job = self._placement.shares[worker], self._jobs.get(worker)
            if not job or worker in self._missed_job or (job.slots, job.inherited) != (share.slots, share.inherited):
                self._dispatch.send(worker, self._job_for(worker))
            if not job and runner.state == STATE_RUNNING:  # its users may wait for this event
                runner.send_message("spawning_complete", {"user_count": runner.target_user_count}, worker)

    def _begin_jobs(self) -> None:
        self._job_number += 1
        options, shares = self._runner.environment.parsed_options, self._placement.shares
        replace(
            RunSettings.of(options),
            job=self._job_number,
            ramp_step=self._ramp_step,
            inherited_users={worker: dict(share.inherited) for worker, share in shares.items() if share.inherited},
        ).store(options)

    def _job_for(self, worker: str) -> dict[str, int]:
        """Return a worker's slots for every class, and note that it is sent them."""
        share = self._placement.shares[worker]
        self._jobs[worker] = _Job(self._job_number, share.slots.copy(), share.inherited.copy())
        self._missed_job.discard(worker)
        return {name: share.slots[name] for name in self._placement.asked}
