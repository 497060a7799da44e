"""The final histograms and export files of a run. Building them can take minutes, so it yields for heartbeats."""

from collections.abc import Callable
from typing import Any

import gevent
from gevent.lock import RLock

from swarmproof.core.labels import labels_text
from swarmproof.records.exports import write_tables
from swarmproof.records.measurements.hlog import write_hlog
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import LATENCY_HLOG, RunDirectory


class Results:
    """Loads and exports the current run's histograms in a master or local runner, skipping unchanged input."""

    def __init__(self) -> None:
        self._lock = RLock()
        self._pause: Callable[[], None] | None = gevent.sleep
        self.forget()

    def hurry(self) -> None:
        """Stop yielding to the event loop, because the process is exiting.

        After a signal, yielding would let Locust's main greenlet shut everything down a second time and overwrite its
        statistics with empty ones.
        """
        self._pause = None

    def forget(self) -> None:
        """Clear the cache for a new run. Waits until the previous run's files are written."""
        with self._lock:
            self._store = LatencyStore()
            self._read: Any = None
            self._written: Any = None

    def store(self, run: RunDirectory, end_ns: int) -> LatencyStore:
        """Return the histograms of all processes, for a load that ended at `end_ns`. Raises RunDirectoryError."""
        with self._lock:
            # The files only grow, so their sizes show whether anything has arrived.
            found = [(path, path.stat().st_size) for path in sorted(run.latency_dir.glob("*.msgpack"))]
            if found != self._read:
                self._store = LatencyStore.load(run, pause=self._pause)
                self._read = found
            self._store.end_ns = end_ns
            return self._store

    def write(self, run: RunDirectory, end_ns: int, start_time_s: float) -> None:
        """Write latency.hlog, requests.csv and requests.json. Raises RunDirectoryError or OSError."""
        with self._lock:
            store = self.store(run, end_ns)
            if self._written == (self._read, end_ns):
                return
            write_tables(run, store)
            labels = labels_text(read_run_info(run).labels)
            write_hlog(store, run.file(LATENCY_HLOG), start_time_s, self._pause, labels=labels)  # last: the slowest
            self._written = (self._read, end_ns)
