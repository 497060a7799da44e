"""``merged-latency.msgpack``: the sums that a master made of its workers' latencies, so that nobody repeats them.

    ["swarmproof-merged-latency", version, "master", the run's clock]
    [crc32 of the next two, packed sources, packed deltas]            one batch a second

A source is [process, begin, end, crc32 of the file up to `end`, requests]: bytes of ``latency/<process>.msgpack`` that
the batch replaces. Those files remain the evidence. The sums are used only if all their sources are still there, and
whatever they do not cover, as after a lost report or a killed master, is read from the files.
"""

import contextlib
import zlib
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple

import msgpack

from swarmproof.records.clock import Reading
from swarmproof.records.measurements.latency_recorder import Delta
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.records.storage.appending import Appender
from swarmproof.records.storage.files import checksum_of
from swarmproof.records.storage.formats import MERGED_LATENCY_FORMAT, check_version
from swarmproof.records.storage.salvage import files_in

MERGED_LATENCY: Final = MERGED_LATENCY_FORMAT.files
_MAGIC: Final = "swarmproof-merged-latency"
_MAX_BATCH_BYTES: Final = 1 << 28


class Source(NamedTuple):
    """A part of one process's file, with the fields of its `Extent`."""

    process: str
    begin: int
    end: int
    crc32: int
    requests: int


class Batch(NamedTuple):
    """A batch as it is read. `end` is its end in the file."""

    packed_sources: bytes
    packed_deltas: bytes
    end: int

    def sources(self) -> list[Source]:
        return list(map(Source._make, msgpack.unpackb(self.packed_sources)))

    def deltas(self) -> list[Delta]:
        return list(msgpack.unpackb(self.packed_deltas, strict_map_key=False))


class MergedLog:
    """Appends batches whose times are of `clock`."""

    def __init__(self, run: RunDirectory, clock: Reading) -> None:
        self._file = Appender(run.file(MERGED_LATENCY))
        self._file.write(msgpack.packb([_MAGIC, MERGED_LATENCY_FORMAT.version, "master", clock]))

    def append(self, sources: Sequence[Source], deltas: Sequence[Delta]) -> None:
        packed = msgpack.packb(sources), msgpack.packb(deltas)
        self._file.write(msgpack.packb([_checksum(*packed), *packed]))

    def close(self) -> None:
        self._file.close()


def _checksum(sources: bytes, deltas: bytes) -> int:
    return zlib.crc32(deltas, zlib.crc32(sources))


def read_batches(run: RunDirectory, clock: Reading, offset: int = 0) -> Iterator[Batch]:
    """Yield the batches after `offset`, up to the first that is not whole; none if they are of another clock.

    Errors: RunDirectoryError for a newer format.
    """
    for path in files_in(run, run.path, MERGED_LATENCY):
        with contextlib.suppress(OSError, ValueError, TypeError, msgpack.UnpackException), path.open("rb") as file:
            file.seek(offset)
            records = msgpack.Unpacker(file, max_buffer_size=_MAX_BATCH_BYTES)
            if not offset:
                magic, version, *rest = records.unpack()
                if magic != _MAGIC or version < 1:
                    return
                check_version(int(version), MERGED_LATENCY_FORMAT.version, path)
                if rest != ["master", list(clock)]:
                    return
            for crc32, sources, deltas in records:
                if crc32 != _checksum(sources, deltas):
                    return
                yield Batch(sources, deltas, offset + records.tell())


@dataclass(slots=True)
class Coverage:
    """The sums replace one file up to `end`, except for `gaps`."""

    end: int = 0
    crc32: int = 0
    requests: int = 0
    gaps: list[tuple[int, int]] = field(default_factory=list)


class MergedLatency:
    """The sums that can replace parts of the latency files at `paths`. Errors: RunDirectoryError."""

    def __init__(self, run: RunDirectory, clock: Reading, paths: Sequence[Path]) -> None:
        self._run, self._clock = run, clock
        self._end = 0  # the file may still grow
        #: By process.
        self.coverage: dict[str, Coverage] = defaultdict(Coverage)
        if not (self._read_sources() and self._matches({path.stem: path for path in paths})):
            self._end = 0
            self.coverage.clear()

    def _read_sources(self) -> bool:
        """Return False if a part of a file was merged twice, or out of order."""
        for batch in read_batches(self._run, self._clock):
            for source in batch.sources():
                covered = self.coverage[source.process]
                if source.begin < covered.end:
                    return False
                if source.begin > covered.end:
                    covered.gaps.append((covered.end, source.begin))
                covered.end, covered.crc32 = source.end, source.crc32
                covered.requests += source.requests
            self._end = batch.end
        return True

    def _matches(self, paths: dict[str, Path]) -> bool:
        try:
            return all(
                process in paths and checksum_of(paths[process], covered.end) == (covered.end, covered.crc32)
                for process, covered in self.coverage.items()
            )
        except OSError:  # the reader of that file reports it
            return False

    def deltas(self) -> Iterator[tuple[Delta, float]]:
        """Yield each delta with the share of all that has been read."""
        if not self._end:
            return
        for batch in read_batches(self._run, self._clock):
            for delta in batch.deltas():
                yield delta, batch.end / self._end
            if batch.end == self._end:
                return
        raise RunDirectoryError(f"{self._run.file(MERGED_LATENCY)} changed while it was read")
