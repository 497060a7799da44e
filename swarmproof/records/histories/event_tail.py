"""Reads the events of a run while its processes append to their files."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import msgpack

from swarmproof.records.clocks import read_clocks
from swarmproof.records.histories.events import SHORT_COMPLETE, SHORT_INVOKE, SUBJECT, RecordedEvent
from swarmproof.records.histories.operations import COMPLETE, INVOKE, OK, HistoryError
from swarmproof.records.run_directory import RunDirectory


@dataclass
class _Position:
    read_bytes: int = 0
    subjects: dict[int, list[Any]] = field(default_factory=dict)
    in_flight: dict[int, tuple[Any, ...]] = field(default_factory=dict)


class EventTail:
    """Decodes each record once. Its events have only the fields up to `status`."""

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
        position, process = self._positions.setdefault(path, _Position()), path.stem
        size_bytes = path.stat().st_size
        with path.open("rb") as file:
            start_bytes = file.seek(position.read_bytes)
            records = msgpack.Unpacker(file, raw=False, strict_map_key=False)
            for form, number, *rest in records:
                position.read_bytes = start_bytes + records.tell()
                if form == SUBJECT:
                    position.subjects[number] = rest[:3]
                elif form == SHORT_INVOKE:
                    client, subject, value, call_ns = rest
                    position.in_flight[number] = client, *position.subjects[subject], value, call_ns
                elif form == INVOKE:
                    position.in_flight[number] = *rest[:5], rest[-1]
                elif form in (COMPLETE, SHORT_COMPLETE):
                    status, return_ns, answer = rest[:3] if form == COMPLETE else (OK, rest[0], None)
                    client, model, what, key, value, call_ns = position.in_flight.pop(number)
                    value = answer if status == OK and answer is not None else value
                    times_ns = call_ns - offset_ns, return_ns - offset_ns
                    yield RecordedEvent(process, client, model, what, key, value, *times_ns, status)
                if position.read_bytes >= size_bytes:  # the writer may be faster than this loop
                    return
