"""Locust's side of the final reads: the master or only process reads ledgers, invariants and stores after the load.

Under a supervisor it waits before each step until the faults are healed; see `swarmproof.supervisor.reads.read_phase`.

A new process would lack the script's state and repeat its setup, which could delete the data.
"""

import contextlib
import logging
import math
import time
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Any, Final

import gevent

from swarmproof.core.details import wants_details
from swarmproof.core.redaction import redact
from swarmproof.load.options.own import is_planned
from swarmproof.load.script.background_errors import background_errors
from swarmproof.records.histories.operations import HistoryError
from swarmproof.records.run.read_protocol import APPLICATION, DONE, READY, ReadStatus, release_file, task_file
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError

if TYPE_CHECKING:
    from locust.env import Environment

logger = logging.getLogger("swarmproof.fleet")

POLL_S: Final = 0.01


class FinalReader:
    """Reads one kind of data after the load. An instance serves one test, and is created before its users start."""

    #: What it reads, in the plural, such as "ledgers".
    kind = ""
    #: The step of `swarmproof.records.run.read_protocol` in which it reads.
    step = APPLICATION
    #: Lower ranks read first.
    rank = 0
    #: Whether `close` removes the test's data, so that a supervisor that is told to stop must wait for it.
    cleans_up = False

    def __init__(self, phase: FinalReadPhase) -> None:
        self.phase = phase

    @classmethod
    def declared(cls, user_classes: Sequence[type]) -> list[str]:
        """Return the names of what it would read after a test with these user classes."""
        return [cls.__name__]

    @classmethod
    def reads_in(cls, environment: Environment) -> bool:
        """Return whether it takes part in the test that this Locust process is about to begin."""
        return bool(cls.declared(environment.user_classes))

    def read(self) -> None:
        """Read the final state and record it in the run directory."""
        raise NotImplementedError

    def can_be_cut_short(self) -> bool:
        """Return False during a request whose response the clean-up needs."""
        return True

    def close(self) -> None:
        """Called after the final reads, even if they were skipped or cut short."""


class _CutShort(BaseException):
    """Raised in the greenlet that reads."""


#: Ledgers and invariants add their readers when the locustfile declares one.
READERS: Final[set[type[FinalReader]]] = set()


class FinalReadPhase:
    """The final reads of one test. Call `begin` before the users start, and `read` when they have stopped."""

    def __init__(
        self, environment: Environment, run: RunDirectory, kinds: Iterable[type[FinalReader]] = READERS
    ) -> None:
        self.environment, self.run = environment, run
        self.load_has_ended = False
        self.is_supervised = is_planned(environment.parsed_options)
        self._kinds = sorted(kinds, key=lambda kind: kind.rank)
        self._status = ReadStatus(pending=list(dict.fromkeys(kind.step for kind in self._kinds)))
        self._status.cleans_up = any(kind.cleans_up for kind in self._kinds)
        self._readers: list[FinalReader] = []
        self._reading: Any = None  # the greenlet
        self._deadline_s = math.inf

    def begin(self) -> None:
        """Announce the steps to the supervisor, and create the readers."""
        self._publish()
        self._readers = [kind(self) for kind in self._kinds]

    def say(self, line: str) -> None:
        """Print a line on the user's console."""
        logger.info("%s", redact(line))
        self._status.lines.append(redact(line))
        self._publish()

    def say_routine(self, line: str) -> None:
        """Print that a step went as expected, but only with `--details`."""
        if wants_details():
            self.say(line)

    def hold_faults(self, reason: str, at_most_s: float = 0.0) -> None:
        """Make scheduled faults wait. An empty reason releases them."""
        self._status.hold, self._status.hold_until_s = reason, time.monotonic() + at_most_s
        self._publish()

    def publish_delays(self, ledger: str, allowed_s: float | None, delays: Sequence[Sequence[int]]) -> None:
        """Tell the supervisor how far a follower is behind, so that the load can wait for it."""
        self._status.delays[ledger] = allowed_s, delays
        self._publish()

    def end_within(self, seconds: float) -> None:
        """Cut the reads short after that time. What they have not recorded by then is missing evidence."""
        self._deadline_s = min(self._deadline_s, time.monotonic() + seconds)

    def read(self) -> None:
        """Take all steps. The records of the users must be complete in the run directory."""
        self.load_has_ended, self._status.stage = True, READY
        heartbeat = gevent.spawn(self._beat)
        try:
            with contextlib.suppress(_CutShort):
                self._reading = gevent.getcurrent()
                self._attempt(self._take_steps)
        finally:
            self._reading = None
            for reader in self._readers:
                self._attempt(reader.close)
            heartbeat.kill()
            self._status.stage, self._status.pending = DONE, []
            self._publish()

    def _take_steps(self) -> None:
        for step in list(self._status.pending):
            if self.is_supervised and not self._wait_for_task(step):
                return
            for reader in self._readers:
                if reader.step == step:
                    self._attempt(reader.read)
            background_errors.count_asserts()  # the verdict may follow at once
            self._status.pending.remove(step)

    def _wait_for_task(self, step: str) -> bool:
        """Return whether the supervisor wants this step. Raises OSError, so that no step begins unannounced."""
        self._status.write(self.run)
        while not release_file(self.run).exists():  # if the supervisor dies, its guard ends this process
            if task_file(self.run, step).exists():
                self._status.begun.append(step)
                self._status.write(self.run)
                return True
            gevent.sleep(POLL_S)
        return False

    def _attempt(self, action: Callable[[], None]) -> None:
        try:
            action()
        except (HistoryError, RunDirectoryError, OSError) as error:
            self.say(f"no final read: {error}")

    def _beat(self) -> None:
        while True:
            gevent.sleep(1)
            self._status.heartbeat += 1
            self._publish()
            is_released = self.is_supervised and self._status.cleans_up and release_file(self.run).exists()
            if is_released or time.monotonic() > self._deadline_s:
                gevent.get_hub().loop.run_callback(self._cut_short)

    def _cut_short(self) -> None:
        """Runs in the event loop itself, so that the readers cannot go on meanwhile."""
        if self._reading is None:
            return
        if all(reader.can_be_cut_short() for reader in self._readers):
            reading, self._reading = self._reading, None
            reading.throw(_CutShort)
        else:
            gevent.spawn_later(POLL_S, gevent.get_hub().loop.run_callback, self._cut_short)

    def _publish(self) -> None:
        if self.is_supervised:
            with contextlib.suppress(OSError):  # the supervisor's waits are bounded
                self._status.write(self.run)
