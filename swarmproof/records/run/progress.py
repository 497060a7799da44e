"""One line a second from the load generator's master: ``progress.jsonl``, read live by whoever shows it."""

import contextlib
import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from swarmproof.core.yielding import interruptible
from swarmproof.records.run_directory import PROGRESS_JSONL, RunDirectory
from swarmproof.records.storage.appending import Appender
from swarmproof.records.storage.json_record import JsonRecord
from swarmproof.records.storage.salvage import note_damage

#: Locust's workers report every three seconds.
WORKERS_LAG_S: Final = 4


class ProgressLine(JsonRecord):
    """The totals in a line that the reports use."""

    elapsed_s: float | None = None
    users: int | None = None
    workers: int = 0
    #: How many workers have records that wait to be sent, the one with the most, and its bytes.
    workers_behind: int = 0
    furthest_behind: str = ""
    backlog_bytes: int = 0
    cancelled: int = 0
    #: The arrivals of an open load.
    issued: int | None = None
    dropped: int | None = None
    #: `dropped`, and the arrivals that classes with a `Load` dropped.
    all_dropped: int = 0
    unissued: int | None = None


class ProgressWriter:
    """Appends one JSON object a line; each line is complete before it can be read."""

    def __init__(self, run: RunDirectory) -> None:
        # The supervisor takes a long silence for the end of the test, so this writer goes on after an error.
        self._file = Appender(run.file(PROGRESS_JSONL), resumes=True)

    def write(self, line: dict[str, Any]) -> None:
        self._file.write(json.dumps(line).encode() + b"\n")

    def close(self) -> None:
        self._file.close()


class ProgressReader:
    """Reads what has been added since the last call; a file that does not exist yet has no lines.

    Lines that hold no JSON object are left out: whoever wrote them was not the load generator.
    """

    def __init__(self, run: RunDirectory) -> None:
        self._path: Path = run.file(PROGRESS_JSONL)
        self._offset = 0

    def read_new(self) -> list[dict[str, Any]]:
        return list(self._new_lines())

    def new_totals(self) -> Iterator[dict[str, Any]]:
        """As `read_new`, without the figures per operation."""
        for line in self._new_lines():
            yield {sys.intern(key): value for key, value in line.items() if key != "operations"}

    def _new_lines(self) -> Iterator[dict[str, Any]]:
        with contextlib.suppress(FileNotFoundError), self._path.open("rb") as file:
            file.seek(self._offset)
            for text in interruptible(file):
                if not text.endswith(b"\n"):
                    break
                self._offset += len(text)
                if (line := _object_in(text)) is not None:
                    yield line


def read_totals(run: RunDirectory) -> list[dict[str, Any]]:
    """All lines. Only the last keeps its figures per operation, which take hundreds of megabytes in a long run."""
    lines: list[dict[str, Any]] = []
    try:
        with run.file(PROGRESS_JSONL).open("rb") as file:
            for text in file:
                if text.endswith(b"\n") and (line := _object_in(text)) is not None:
                    if lines:
                        lines[-1].pop("operations", None)
                    lines.append({sys.intern(key): value for key, value in line.items()})
                else:
                    note_damage(run, run.file(PROGRESS_JSONL), f"is damaged after line {len(lines)}")
    except FileNotFoundError:
        pass
    return lines


def _object_in(text: bytes) -> dict[str, Any] | None:
    try:
        value = json.loads(text)
    except ValueError, RecursionError:
        return None
    return value if isinstance(value, dict) else None
