"""Loads the latencies of a run once for all steps of a command, because that is most of the work on a long run."""

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.records.storage.formats import MERGED_LATENCY_FORMAT
from swarmproof.records.storage.salvage import SalvagedRun, files_in


class LatencyLoader:
    """Gives each step the same store, as long as its files are unchanged. The steps must not modify it.

    A damaged run is loaded every time, so that each step notes the damage, or raises an error for it.
    """

    def __init__(self) -> None:
        self._store: LatencyStore | None = None
        self._inputs: object = None

    def load(self, run: RunDirectory) -> LatencyStore:
        """As `LatencyStore.load`."""
        inputs = _inputs_of(run)
        if self._store is None or inputs is None or inputs != self._inputs:
            self._store = None  # frees its memory first
            self._store = LatencyStore.load(run)
            self._inputs = None if isinstance(run, SalvagedRun) and run.damage else inputs
        return self._store


def _inputs_of(run: RunDirectory) -> object:
    """Return what the store depends on, or None if that is unknown. Listeners and lost workers may still write."""
    try:
        paths = files_in(run, run.latency_dir, "*.msgpack") + files_in(run, run.path, MERGED_LATENCY_FORMAT.files)
        return read_run_info(run).load.to_json(), [(path, path.stat().st_size) for path in paths]
    except RunDirectoryError, OSError:
        return None
