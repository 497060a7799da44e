"""Tracks lost workers. One that missed its heartbeats for 3 s may only be paused or partitioned, and can return."""

import logging
import time
from typing import Any, Final

import gevent
from locust.runners import STATE_RUNNING, MasterRunner

from swarmproof.records.run.load_info import LoadInfo

logger = logging.getLogger("swarmproof.fleet")

#: How long to watch for surplus users after a worker returns. Its next report (every 3 s) has its user count.
BALANCE_WITHIN_S: Final = 10.0


class LostWorkers:
    """The ids of the workers that were lost, and that returned, in one run. Empty unless this is a master."""

    def __init__(self, runner: Any) -> None:
        self._runner = runner if isinstance(runner, MasterRunner) else None
        self.lost: set[str] = set()
        self.returned: set[str] = set()
        self._on_disk: set[str] = set()
        self._absent: set[str] = set()  # missing since before this run; Locust lists them for another minute
        self._balance_until = 0.0

    def start(self) -> None:
        self.lost, self.returned, self._on_disk = set(), set(), set()
        self._absent = {client.id for client in self._runner.clients.missing} if self._runner else set()
        self._balance_until = 0.0

    def has_files_here(self, worker: str) -> None:
        """Note that `worker` writes directly into the run directory, so its records survive its death."""
        self._on_disk.add(worker)
        self._absent.discard(worker)

    def look(self) -> None:
        """Update the lost and returned workers from Locust's runner. Call it once a second."""
        if self._runner is None:
            return
        clients = self._runner.clients
        for client in clients.missing:
            if client.id not in self.lost and client.id not in self._absent:
                self.lost.add(client.id)
                logger.warning("worker %s is lost; its unreported requests are missing from Locust's table", client.id)
        for client in clients.ready + clients.spawning + clients.running:
            self._absent.discard(client.id)
            if client.id in self.lost:
                self.lost.remove(client.id)
                self.returned.add(client.id)
                self._balance_until = time.monotonic() + BALANCE_WITHIN_S
                logger.warning("worker %s is back and is sending its pending reports", client.id)
        self._balance()

    def _balance(self) -> None:
        """Remove surplus users. A worker that returns while Locust hands its users to others keeps them too."""
        runner = self._runner
        if runner is None or time.monotonic() > self._balance_until or not runner.rebalancing_enabled():
            return
        is_settled = runner.state == STATE_RUNNING and runner.spawning_completed
        if is_settled and runner.user_count > runner.target_user_count:
            self._balance_until = 0.0
            logger.info("%d users are running instead of %d: rebalancing", runner.user_count, runner.target_user_count)
            gevent.spawn(runner.start, runner.target_user_count, runner.spawn_rate)

    def facts(self) -> dict[str, Any]:
        """Return the entries for run.json. `unsalvaged_workers` are lost workers whose last records are missing."""
        workers = LoadInfo(
            lost_workers=sorted(self.lost),
            returned_workers=sorted(self.returned),
            unsalvaged_workers=sorted(self.lost - self._on_disk),
        )
        return (workers | self._due()).to_json()

    def _due(self) -> LoadInfo:
        """In open load, return how many arrivals were due. A worker can miss its share without being lost."""
        environment: Any = self._runner.environment if self._runner else None
        tolerance = getattr(environment, "open_load_tolerance", None)
        return LoadInfo() if tolerance is None else LoadInfo(due=environment.open_load_due(), due_tolerance=tolerance)
