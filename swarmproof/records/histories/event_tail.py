"""Reads the events of a run while its processes append to their files."""

from collections.abc import Iterator
from contextlib import nullcontext
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import msgpack

from swarmproof.records.clocks import read_clocks
from swarmproof.records.histories.events import DecodingState, RecordedEvent, decode_events
from swarmproof.records.histories.operations import HistoryError
from swarmproof.records.run_directory import RunDirectory


@dataclass
class _Position:
    read_bytes: int = 0
    state: DecodingState = field(default_factory=DecodingState)


class EventTail:
    """Decodes each record once."""

    def __init__(self, run: RunDirectory) -> None:
        self._run = run
        self._positions: dict[Path, _Position] = {}

    def read_new(self) -> Iterator[RecordedEvent]:
        """Yield the events that have ended since the last call, on the master's clock. Errors: HistoryError."""
        clocks = read_clocks(self._run)
        for path in self._run.events_dir.glob("*.msgpack"):
            try:
                yield from self._read_file(path, clocks[path.stem].offset_ns if path.stem in clocks else 0)
            except (OSError, LookupError, TypeError, ValueError, msgpack.UnpackException) as error:
                raise HistoryError(f"cannot follow {path}: {error}") from error

    def _read_file(self, path: Path, offset_ns: int) -> Iterator[RecordedEvent]:
        position = self._positions.setdefault(path, _Position())
        stream = nullcontext((path.stem, _new_records(path, position)))
        return map(RecordedEvent._make, decode_events(stream, offset_ns, position.state, is_whole=False))


def _new_records(path: Path, position: _Position) -> Iterator[Any]:
    size_bytes = path.stat().st_size
    with path.open("rb") as file:
        start_bytes = file.seek(position.read_bytes)
        records = msgpack.Unpacker(file, raw=False, strict_map_key=False)
        for record in records:
            is_header = not position.read_bytes
            position.read_bytes = start_bytes + records.tell()
            if not is_header:
                yield record
            if position.read_bytes >= size_bytes:  # the writer may be faster than this loop
                return
