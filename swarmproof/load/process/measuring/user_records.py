"""Writes the records of the users in this process, and measures its health. A master has no users and skips this."""

import socket
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from gevent import getcurrent

from swarmproof.load.control.time_slices import at_once
from swarmproof.load.locust_adapter.environment.parts import runner_of
from swarmproof.load.locust_adapter.runtime.internal_errors import guarded
from swarmproof.load.options.own import is_planned, own_option
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.load.process.measuring.busy_poll import BusyPoll
from swarmproof.load.process.measuring.generator_health import HealthProbe
from swarmproof.load.process.measuring.littles_law import LittlesLaw, lanes_of
from swarmproof.load.process.measuring.measured_period import MeasuredPeriod
from swarmproof.load.script.destinations import Destinations
from swarmproof.load.script.failure_examples import failure_examples
from swarmproof.load.script.pending_checks import running_greenlets
from swarmproof.load.script.slow_examples import prepare_slow_examples, start_watches, take_slow_examples
from swarmproof.load.script.split_times import SplitTimes
from swarmproof.load.script.user_census import UserCensus
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.user_life import life_of
from swarmproof.records.measurements.latency import Delta
from swarmproof.records.measurements.latency.recorded_counts import add_delta
from swarmproof.records.service.control_counts import ProcessCounts, RecordedCounts, control_counts

if TYPE_CHECKING:
    from locust.env import Environment

#: Receives each delta that was written: a local runner adds it to its totals, a worker queues it for the master.
Sink = Callable[[Delta], None]


class UserRecords:
    """Records the users of one process, one test after another.

    For each test, call `start`, then `tick` once a second, `stopping`, a last `tick`, and `stop`.
    """

    def __init__(self, environment: Environment, add: Sink) -> None:
        self._environment = environment
        self._add = add
        self.busy_poll = BusyPoll(environment)
        self.probe = HealthProbe(self.busy_poll.idle_ns)
        self.period = MeasuredPeriod(self.probe, self.flush)
        self.little = LittlesLaw()
        self._written: list[Delta] = []  # in the files, but not yet passed to `add`
        self._stopping_ns = 0
        self._destinations = Destinations()
        self._recorded = RecordedCounts()
        self._split: SplitTimes | None = None
        self.census = UserCensus(environment)

    def start(self, directory: Path, process: str) -> None:
        """Start recording into the run directory `directory`, in files named after `process`."""
        self._stopping_ns = 0
        recorder.start(directory, process)
        control_counts.reset()
        self._recorded = RecordedCounts()
        recorder.evidence.counts.processes[process].recordings_begun += 1
        failure_examples.start()
        header, has_engine = (own_option(self._environment.parsed_options, name) for name in ("split_by", "engine"))
        self._split = SplitTimes(header) if header and not has_engine else None  # the engine keeps no headers
        start_watches(self._split)
        self.census.start()
        if own_option(self._environment.parsed_options, "busy_poll", False):
            self.busy_poll.start()
        if is_planned(self._environment.parsed_options):
            self._destinations.start()
        self.probe.start(RunSettings.of(self._environment.parsed_options).workers_on(socket.gethostname()))
        self.little.start()

    def stopping(self, now_ns: int) -> None:
        """Note when the users were told to stop. Waiting after the stop timeout is not the server's latency."""
        self._stopping_ns = now_ns
        self.census.stopping()
        self._destinations.stop()
        recorder.latency.stopped_ns = now_ns + int((self._environment.stop_timeout or 0.0) * 1e9)

    def tick(self) -> Iterator[None]:
        """Write the new records and pass them to the sink, in parts (see `time_slices`).

        If the iterator is abandoned, the next call does the remaining work.
        """
        yield from prepare_slow_examples()
        yield from recorder.gathering()
        yield from recorder.metrics.parts()
        yield
        self._destinations.report(recorder.evidence)
        yield from self.census.report()
        self._write(is_periodic=True)
        yield
        self._add_up()
        yield
        users = 0 if self._stopping_ns else runner_of(self._environment).user_count
        lanes = lanes_of(self._environment, users)
        self.little.look(users, lanes, recorder.think_ns, self._stopping_ns or time.monotonic_ns())

    def flush(self) -> None:
        """Write the records so far and pass them to the sink, without yielding."""
        if recorder.run:
            self._write()
            self._add_up()

    def stop(self) -> None:
        self._destinations.stop()
        self.probe.stop()
        self._write_counts()
        recorder.stop()

    @guarded
    def _write_counts(self) -> None:
        """Store the control counts, with the sums of the records up to the same moment."""
        recorder.gather()
        at_once(self.census.report())
        self._write(is_last=True)
        running = sum(life_of(greenlet) is not None for greenlet in (*running_greenlets(), getcurrent()))
        control = replace(control_counts, greenlets_running=running)
        counts = ProcessCounts(recordings_ended=1, control=control, recorded=self._recorded)
        counts.history_bytes = recorder.history_bytes()
        recorder.evidence.counts.processes[recorder.process] = counts
        self.flush()

    def _write(self, *, is_periodic: bool = False, is_last: bool = False) -> None:
        delta = recorder.flush(is_periodic=is_periodic)
        # They are in no file of this process, since they may be private.
        if examples := failure_examples.take():
            delta["examples"] = examples
        if slowest := take_slow_examples(self._split, of_all=is_last):
            delta["slowest"] = slowest
        if self._split and (rows := self._split.take()):
            delta["split"] = rows
        self._written.append(delta)
        add_delta(self._recorded, delta)

    def _add_up(self) -> None:
        written, self._written = self._written, []
        for delta in written:
            self.little.gather(delta)
            self._add(delta)
