"""Tracks lost workers. One that missed its heartbeats for 3 s may only be paused or partitioned, and can return."""

import logging
import time
from typing import Any, Final

import gevent
from locust.runners import STATE_RUNNING, MasterRunner

logger = logging.getLogger("swarmproof.fleet")

#: A worker that came back tells its users within its next report (3 s); then the balance can be seen.
BALANCE_WITHIN_S: Final = 10.0


class LostWorkers:
    """One run's. In a process without workers it stays empty."""

    def __init__(self, runner: Any) -> None:
        self._runner = runner if isinstance(runner, MasterRunner) else None
        self.lost: set[str] = set()
        self.returned: set[str] = set()
        self._on_disk: set[str] = set()
        self._balance_until = 0.0

    def start(self) -> None:
        self.lost, self.returned, self._on_disk = set(), set(), set()
        self._balance_until = 0.0

    def has_files_here(self, worker: str) -> None:
        """This worker writes into the run directory itself: what it wrote survives it."""
        self._on_disk.add(worker)

    def look(self) -> None:
        """Once a second: who has gone, and who is back?"""
        if self._runner is None:
            return
        clients = self._runner.clients
        for client in clients.missing:
            if client.id not in self.lost:
                self.lost.add(client.id)
                logger.warning("worker %s is lost; its unreported requests are missing from Locust's table", client.id)
        for client in clients.ready + clients.spawning + clients.running:
            if client.id in self.lost:
                self.lost.remove(client.id)
                self.returned.add(client.id)
                self._balance_until = time.monotonic() + BALANCE_WITHIN_S
                logger.warning("worker %s is back and is sending its pending reports", client.id)
        self._balance()

    def _balance(self) -> None:
        """One who comes back while its users are being given to others keeps them too: Locust overlooks that."""
        runner = self._runner
        if runner is None or time.monotonic() > self._balance_until or not runner.rebalancing_enabled():
            return
        is_settled = runner.state == STATE_RUNNING and runner.spawning_completed
        if is_settled and runner.user_count > runner.target_user_count:
            self._balance_until = 0.0
            logger.info("%d users are running instead of %d: rebalancing", runner.user_count, runner.target_user_count)
            gevent.spawn(runner.start, runner.target_user_count, runner.spawn_rate)

    def facts(self) -> dict[str, Any]:
        """For run.json. `unsalvaged_workers`: what these sent last is in no file of the run."""
        return {
            "lost_workers": sorted(self.lost),
            "returned_workers": sorted(self.returned),
            "unsalvaged_workers": sorted(self.lost - self._on_disk),
            **self._due(),
        }

    def _due(self) -> dict[str, int]:
        """How many arrivals the workers must account for. One can fail to issue its share without being lost."""
        environment: Any = self._runner.environment if self._runner else None
        tolerance = getattr(environment, "open_load_tolerance", None)
        return {} if tolerance is None else {"due": environment.open_load_due(), "due_tolerance": tolerance}
