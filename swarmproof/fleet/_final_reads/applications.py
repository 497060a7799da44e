"""The audit of an application: the final reads that a locustfile declares as ledgers and invariants.

They run in the master or local runner, also under a supervisor. A new process would lack the script's state, such as
a token or an initial total, and would repeat its setup, which may empty the very tables that are to be read.
"""

import contextlib
import logging
import time
from collections.abc import Callable
from typing import Any, Final

import gevent

from swarmproof.fleet._startup.launch import is_planned
from swarmproof.records.audit import DONE, READY, AuditStatus, healed_marker
from swarmproof.records.operations import HistoryError
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.redaction import redact

logger = logging.getLogger("swarmproof.fleet")

POLL_S: Final = 0.05


class Auditor:
    """One part of the audit of one test. It is created just before the users start."""

    #: Lower ranks read first.
    rank = 0

    def __init__(self, audit: "Audit") -> None:
        self.audit = audit

    def read(self) -> None:
        """Read and record the application's final state."""
        raise NotImplementedError


#: Filled as the locustfile is imported.
AUDITORS: Final[set[type[Auditor]]] = set()


class Audit:
    """The audit of one test."""

    def __init__(self, environment: Any, run: RunDirectory) -> None:
        self.environment, self.run = environment, run
        self.load_has_ended = False
        self._is_supervised = is_planned(environment.parsed_options)
        self._status = AuditStatus()
        self._auditors: list[Auditor] = []

    def begin(self) -> None:
        self._publish()
        self._auditors = [kind(self) for kind in sorted(AUDITORS, key=lambda kind: kind.rank)]

    def say(self, line: str) -> None:
        """Print a line on the user's console."""
        logger.info("%s", redact(line))
        self._status.lines.append(redact(line))
        self._publish()

    def hold_faults(self, reason: str, at_most_s: float = 0.0) -> None:
        """Make scheduled faults wait. An empty reason releases them."""
        self._status.hold, self._status.hold_until_s = reason, time.monotonic() + at_most_s
        self._publish()

    def read(self) -> None:
        """Call it when the users have stopped and all their records are in the run directory."""
        self.load_has_ended, self._status.stage = True, READY
        heartbeat = gevent.spawn(self._beat)
        try:
            if self._is_supervised:
                self._attempt(self._wait_until_healed)
            if not self._is_supervised or healed_marker(self.run).exists():
                for auditor in self._auditors:
                    self._attempt(auditor.read)
        finally:
            heartbeat.kill()
            self._status.stage = DONE
            self._publish()

    def _wait_until_healed(self) -> None:
        self._status.write(self.run)
        while not healed_marker(self.run).exists():  # if the supervisor dies, its guard ends this process
            gevent.sleep(POLL_S)

    def _attempt(self, step: Callable[[], None]) -> None:
        try:
            step()
        except (HistoryError, RunDirectoryError, OSError) as error:
            self.say(f"no final read: {error}")

    def _beat(self) -> None:
        while True:
            gevent.sleep(1)
            self._status.heartbeat += 1
            self._publish()

    def _publish(self) -> None:
        if self._is_supervised:
            with contextlib.suppress(OSError):  # the supervisor's waits are bounded
                self._status.write(self.run)
