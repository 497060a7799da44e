"""Reads the latencies of a run while its processes are still writing them."""

from pathlib import Path

import msgpack

from swarmproof.records.measurements.latency import LatencyStore, clock_of_run
from swarmproof.records.measurements.latency.merged_file import read_batches
from swarmproof.records.run_directory import RunDirectory


class LatencyTail:
    """`store` has all that was written before the last `read_new`, including the warm-up.

    With `reads_sums`, it has what the master had merged by then, which is seconds later but cheap for any fleet.
    """

    def __init__(self, run: RunDirectory, start_ns: int, *, reads_sums: bool = False) -> None:
        self._run, self._clock, self._reads_sums = run, clock_of_run(run), reads_sums
        self._merged_offset = 0
        self.store = LatencyStore(self._clock, start_ns)
        self._folder = run.latency_dir
        self._offsets: dict[Path, int] = {}
        self._damaged: set[Path] = set()

    def read_new(self) -> None:
        if self._reads_sums and self._clock:
            for batch in read_batches(self._run, self._clock, self._merged_offset):
                self._merged_offset = batch.end
                for delta in batch.deltas():
                    self.store.add(delta)
            return
        for path in sorted(set(self._folder.glob("*.msgpack")) - self._damaged):
            try:
                self._read(path)
            except OSError:  # such as too many open files
                continue
            except msgpack.UnpackException, ValueError, TypeError, LookupError, AttributeError, OverflowError:
                self._damaged.add(path)  # the judge reports it

    def _read(self, path: Path) -> None:
        with path.open("rb") as file:
            file.seek(offset := self._offsets.get(path, 0))
            deltas = msgpack.Unpacker(file, strict_map_key=False, max_buffer_size=1 << 26)
            for delta in deltas:  # it stops before an incomplete record
                self.store.add(delta)
                self._offsets[path] = offset + deltas.tell()
