"""The one recorder of a load-generating process: latencies, history, violations and breakers, as users write them.

Before ``start`` it keeps latencies and violations in memory and has no history, so a user class works anywhere.
"""

import logging
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Protocol
from weakref import WeakSet

from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.operations import OperationLog
from swarmproof.records.measurements.breakers import BreakerLog
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.histogram import GrowingHistogram
from swarmproof.records.measurements.latency_recorder import LatencyLog, LatencyRecorder, warm_up
from swarmproof.records.measurements.metrics import MetricRecorder
from swarmproof.records.measurements.offered import Offered
from swarmproof.records.measurements.request_names import RequestNames
from swarmproof.records.measurements.violations import ViolationLog
from swarmproof.records.run_directory import RunDirectory

logger = logging.getLogger(__name__)


class Gatherer(Protocol):
    """Keeps records for a while and hands them on together."""

    def parts(self) -> Iterator[None]:
        """Hand on all that there is, part by part. Whoever begins and does not go on to the end loses nothing: what is
        left comes first the next time."""
        ...


class RecordedStart(float):
    """The `start_time` of a request event whose request its sender has recorded: listeners that record skip it."""


def _log_lost_batch(error: Exception) -> None:
    logger.error("a batch of requests could not be counted", exc_info=error)


class Recorder:
    """All but ``operations`` and ``events`` always exist; these are None until started with a directory."""

    def __init__(self) -> None:
        self.latency = LatencyRecorder()
        #: Every request name passes through this. The Locust extension sets one with a limit for each test.
        self.names = RequestNames()
        #: Series of numbers that are not requests.
        self.metrics = MetricRecorder(lambda name: name in self.names.protected)
        self.violations = ViolationLog()
        self.breakers = BreakerLog()
        self.operations: OperationLog | None = None
        self.offered = Offered()
        self.evidence = Evidence()
        #: The class and the route of each request that a user has sent before its first task. A flush keeps them.
        self.start_routes: set[tuple[str, str]] = set()
        #: The rows for `TaskTimes` since the last flush.
        self.tasks: list[list[object]] = []
        #: How long users have thought between their requests since the run began, all together.
        self.think_ns = 0
        #: How long replies had been in the kernel when they were read, in microseconds, where that is known.
        self.unread = GrowingHistogram()
        #: Those who keep records in batches: `gather` has them hand on what they have.
        self.gatherers: WeakSet[Gatherer] = WeakSet()
        #: Gets the exception of a gatherer, whose requests are then missing. A run makes it an internal error.
        self.on_lost_batch: Callable[[Exception], None] = _log_lost_batch
        #: Whether users have had calls that go on beside their tasks, to which Little's law does not apply.
        self.has_background_calls = False
        self.warming_up = False
        self.process = ""
        self.run: RunDirectory | None = None
        self._latency_log: LatencyLog | None = None
        self._events: EventLog | None = None
        self._events_path: Path | None = None
        #: Whether `events` are being kept for users, and not only for the ledger blocks of setups and listeners.
        self._has_users = False
        #: Whether a test is being prepared, which has no run directory yet.
        self.is_holding = False

    @property
    def events(self) -> EventLog | None:
        """What is done with more than single keys. Its file begins with the first use: most runs have none."""
        return (self._events or self.ledger_events) if self._has_users else None

    @property
    def ledger_events(self) -> EventLog | None:
        """The same log as `events`. Unlike that, it also exists while a test is prepared, and in a master."""
        if self._events is None and ((path := self._events_path) or self.is_holding):
            self._events = EventLog(path, path.stem if path else "")
        return self._events

    def hold_events(self) -> None:
        """Begin to prepare a test. Its `ledger_events` are held until `keep_events`, or dropped by `stop`."""
        self._end_events()
        self.is_holding = True

    def keep_events(self, run: RunDirectory, process: str, *, has_users: bool = True) -> None:
        """From now on `events` go to this run directory, after those that were held; `start` does it too."""
        path = run.events_dir / f"{process}.msgpack"
        if self.is_holding and self._events:
            self._events.store_in(path, process)
        else:
            self._end_events()
        self._events_path, self._has_users, self.is_holding = path, has_users, False

    def start(self, directory: Path | str, process: str) -> None:
        """Begin a run: from now on everything goes to files named ``process`` in that run directory."""
        if not self.is_holding:
            self._end_events()
        self._end_run()
        warm_up()
        self.run = RunDirectory(Path(directory))
        self.process = process
        self.run.prepare()
        self.keep_events(self.run, process)
        self.latency.reset()
        self.evidence = Evidence()
        self.offered.set(0, 0, 0)
        self.think_ns = 0
        self.unread = GrowingHistogram()
        self.offered.take()
        self.violations = ViolationLog(self.run.violations_dir / f"{process}.jsonl", process)
        self.breakers = BreakerLog(self.run, process)
        self.operations = OperationLog(self.run.operations_dir / f"{process}.msgpack", process)
        self._latency_log = LatencyLog(self.run.latency_dir / f"{process}.msgpack", process)

    def gather(self) -> None:
        """Have everything handed on that is kept in batches: to `latency`, and to Locust's table at the same time."""
        for _ in self.gathering():
            pass

    def gathering(self) -> Iterator[None]:
        """The same in parts, between which the caller may do something else."""
        for gatherer in list(self.gatherers):
            try:
                yield from gatherer.parts()
            except Exception as error:  # it goes through what others may have put into Locust
                self.on_lost_batch(error)

    def take_unread(self) -> GrowingHistogram:
        """`unread` since the last call."""
        taken, self.unread = self.unread, GrowingHistogram()
        return taken

    def flush(self, *, is_periodic: bool = False) -> dict[str, object]:
        """Write what was handed on since the last call; gives the latency delta, with its "extent" in the file.

        A periodic flush writes only the metrics that `metrics.parts` has prepared, so that it does not pause the users.
        """
        delta = self.latency.take()
        if delta["operations"] and self.names.limit is not None:
            delta["names"] = [self.names.limit, self.names.protected]
        self.evidence.load.assign_to(self.process, self.evidence.is_connection_attempt)
        if self.tasks:
            delta["tasks"], self.tasks = self.tasks, []
        if evidence := self.evidence.take():
            delta["evidence"] = evidence
        if metrics := self.metrics.take_prepared() if is_periodic else self.metrics.take():
            delta["metrics"] = metrics
        if self.warming_up:
            delta["warm_up"] = True
        if self._latency_log and (extent := self._latency_log.append(delta)):
            delta["extent"] = extent
        self.violations.flush()
        self.breakers.flush()
        if self.operations:
            self.operations.flush()
        if self._events:
            self._events.flush()
        return delta

    def history_bytes(self) -> dict[str, int]:
        """Return how much this recording has written to its histories, by the folder of each."""
        logs = {"operations": self.operations, "events": self._events}
        return {folder: log.written_bytes for folder, log in logs.items() if log}

    def stop(self) -> None:
        """End the run: flush and close the files."""
        self._end_events()
        self._end_run()

    def _end_run(self) -> None:
        if self.run is None:
            return
        self.gather()
        self.flush()
        if self.operations:
            self.operations.close()
        if self._latency_log:
            self._latency_log.close()
        self.violations.close()
        self.breakers.close()
        self.operations = self._latency_log = self.run = None

    def _end_events(self) -> None:
        if self._events:
            self._events.close()
        self._events = self._events_path = None
        self._has_users = self.is_holding = False


recorder = Recorder()
