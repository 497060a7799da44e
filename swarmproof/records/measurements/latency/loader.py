"""Loads the latencies of a run once for all steps of a command, because that is most of the work on a long run."""

from collections.abc import Hashable
from contextlib import suppress
from typing import Final

from swarmproof.core.redaction.known import redaction_state
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.records.storage.formats import MERGED_LATENCY_FORMAT
from swarmproof.records.storage.salvage import SalvagedRun, files_in

#: A larger run takes so long that it needs a progress bar, and the memory of the processes that have yet to end.
_PRELOADED_BYTES: Final = 1 << 20


class LatencyLoader:
    """Gives each step the same store, as long as its files are unchanged. The steps must not modify it.

    A damaged run is loaded every time, so that each step notes the damage, or raises an error for it.
    """

    def __init__(self) -> None:
        self._store: LatencyStore | None = None
        self._inputs: object = None
        self._preloaded_in: Hashable = None  # the state of the redaction

    def preload(self, run: RunDirectory) -> None:
        """Load a small run during a wait. `load` repeats that if more has been recorded or become secret since."""
        with suppress(RunDirectoryError, OSError):  # `load` raises them again
            if sum(path.stat().st_size for path in run.latency_dir.glob("*.msgpack")) <= _PRELOADED_BYTES:
                state = redaction_state()
                self.load(SalvagedRun(run.path))
                self._preloaded_in = state

    def load(self, run: RunDirectory) -> LatencyStore:
        """As `LatencyStore.load`."""
        inputs = _inputs_of(run)
        if self._preloaded_in not in (None, redaction_state()):
            self._store = None
        self._preloaded_in = None
        if self._store is None or inputs is None or inputs != self._inputs:
            self._store = None  # frees its memory first
            self._store = LatencyStore.load(run)
            self._inputs = None if isinstance(run, SalvagedRun) and run.damage else inputs
        return self._store


def _inputs_of(run: RunDirectory) -> object:
    """Return what the store depends on, or None if that is unknown. Listeners and lost workers may still write."""
    try:
        paths = files_in(run, run.latency_dir, "*.msgpack") + files_in(run, run.path, MERGED_LATENCY_FORMAT.files)
        load = read_run_info(run).load
        times = load.clock, load.start_ns, load.warm_up_end_ns, load.end_ns
        return times, [(path, path.stat().st_size) for path in paths]
    except RunDirectoryError, OSError:
        return None
