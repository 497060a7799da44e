"""The master's part: collects the workers' digests, and merges them in batches for the live figures and the file."""

import logging
from collections.abc import Callable
from typing import Final

from swarmproof.records.clock import Reading
from swarmproof.records.measurements.latency.merged_file import MergedLog, Source
from swarmproof.records.measurements.latency_recorder import INVALID_DELTA, Delta
from swarmproof.records.merging.digest import Digest
from swarmproof.records.merging.sums import merge_digests
from swarmproof.records.run_directory import RunDirectory

logger = logging.getLogger("swarmproof.records")

#: A batch is merged early at either limit. A larger one would delay the answers to heartbeats.
_MAX_DIGESTS: Final = 500
_MAX_ARRAY_BYTES: Final = 4 << 20


class Merger:
    """Passes merged deltas, whose times are of `clock`, to `add`. Call `merge` once a second.

    `on_invalid` gets the exception of a batch that cannot be merged.
    """

    def __init__(
        self, run: RunDirectory, clock: Reading, add: Callable[[Delta], None], on_invalid: Callable[[Exception], None]
    ) -> None:
        self._clock, self._add, self._on_invalid = clock, add, on_invalid
        self._log = MergedLog(run, clock)
        self._digests: list[Digest] = []
        self._sources: list[Source] = []
        self._array_bytes = 0
        self._is_closed = False

    def add(self, process: str, digest: Digest) -> None:
        """Queue a digest of the file of `process`. Errors: ValueError, TypeError, KeyError."""
        begin, end, crc32 = map(int, digest["extent"])
        self._array_bytes += int(digest["array_bytes"])
        self._sources.append(Source(process, begin, end, crc32, int(digest["recorded"])))
        self._digests.append(digest)
        if self._is_closed or len(self._digests) >= _MAX_DIGESTS or self._array_bytes >= _MAX_ARRAY_BYTES:
            self.merge()

    def merge(self) -> None:
        digests, sources = self._digests, self._sources
        if not digests:
            return
        self._digests, self._sources, self._array_bytes = [], [], 0
        try:
            deltas = merge_digests(digests, self._clock)
            for delta in deltas:
                self._add(delta)
            self._log.append(sources, deltas)
        except INVALID_DELTA as error:  # the verdict reads these parts from the workers' files
            self._on_invalid(error)  # the end of the load and `abort` depend on the live figures
            logger.error("the live figures lack %d reports, because one of them is invalid: %r", len(digests), error)

    def close(self) -> None:
        """Finish the file. Later digests reach only the live figures."""
        self.merge()
        self._log.close()
        self._is_closed = True
