"""Every write that a check has proved lost, and lost-writes.csv, from which somebody can repair the data.

verdict.json has only counts and a few examples. The file is derived from the records, and no check reads it.
"""

import json
from collections.abc import Iterable, Iterator
from contextlib import suppress
from datetime import UTC, datetime
from itertools import chain
from pathlib import Path
from typing import Any, Final, NamedTuple, Self

from swarmproof.core.redaction import redact, redact_data
from swarmproof.core.units import NS_PER_S
from swarmproof.records.histories.spool import Spool
from swarmproof.records.plain_text import write_csv

LOST_WRITE: Final = "lost write"
UNDONE_DELETION: Final = "undone deletion"
COLUMNS: Final = (
    *("ledger", "finding", "id", "ref", "value", "found"),
    *("sent_s", "acknowledged_s", "acknowledged_utc", "user", "request"),
)
#: So many writes are in memory at a time, a few megabytes.
_BATCH: Final = 10_000


class LostWrite(NamedTuple):
    """It begins like an item of `Losses.missing`. None stands for what the history does not say."""

    #: What the timeline calls it.
    ref: Any
    sent_ns: int
    #: None for a write that is required only because another ledger has it.
    acknowledged_ns: int | None
    #: The server's id of the entry, or the key.
    id: Any = None
    value: Any = None
    user: Any = None
    request: str = ""
    finding: str = LOST_WRITE
    #: What a read had in its place.
    found: Any = None


class Origin(NamedTuple):
    """What all writes of a list have in common."""

    #: The ledger, the resource or the workload.
    name: str = ""
    #: The start of the load, on the run's clock and as Unix time.
    start_ns: int = 0
    start_time: float | None = None


class LostWriteList:
    """All but its last batch is in a temporary file.

    An error while it is filled must not cost the check its result. It is raised when the list is read.
    """

    def __init__(self, writes: Iterable[LostWrite] = (), origin: Origin | None = None) -> None:
        self.origin = origin or Origin()
        self._batches: Spool[list[LostWrite]] = Spool()
        self._last: list[LostWrite] = []
        self._error: Exception | None = None
        self.extend(writes)

    def extend(self, writes: Iterable[LostWrite]) -> None:
        try:
            for write in writes:
                if not self._last or len(self._last) == _BATCH:
                    self._last = []
                    self._batches.append(self._last)
                self._last.append(write)
        except Exception as error:
            self._error = self._error or error

    def __bool__(self) -> bool:
        return bool(self._last or self._error)

    def __iter__(self) -> Iterator[LostWrite]:
        if self._error:
            raise self._error
        yield from chain.from_iterable(self._batches)

    def __reduce__(self) -> tuple[type[Self], tuple[list[LostWrite], Origin]]:
        """A `Verdict` can be copied and pickled, which an open file cannot."""
        return type(self), (list(self), self.origin)


def write_lost_writes(path: Path, lists: Iterable[LostWriteList]) -> None:
    """Write the file row by row. Errors: OSError, HistoryError."""
    with path.open("w", encoding="utf-8", newline="") as file:
        write_csv(file, chain([COLUMNS], (_row(write, listed.origin) for listed in lists for write in listed)))


def _row(write: LostWrite, origin: Origin) -> list[object]:
    sent_s, acknowledged_s = (
        None if at_ns is None else round((int(at_ns) - origin.start_ns) / NS_PER_S, 6)
        for at_ns in (write.sent_ns, write.acknowledged_ns)
    )
    clock = None
    if acknowledged_s is not None and origin.start_time is not None:
        with suppress(OverflowError, ValueError, OSError):  # only a damaged record has such a time
            clock = datetime.fromtimestamp(origin.start_time + acknowledged_s, UTC).isoformat(timespec="milliseconds")
    texts = map(_text, (origin.name, write.finding, write.id, write.ref, write.value, write.found))
    return [*texts, sent_s, acknowledged_s, clock, _text(write.user), _text(write.request)]


def _text(value: Any) -> str:
    """Text stays as it is, and other values become JSON. Both lose their secrets."""
    if isinstance(value, bytes):
        value = _decoded(value)
    if value is None or isinstance(value, str):
        return redact(value or "")
    hidden = redact_data(value)
    try:
        return json.dumps(hidden, ensure_ascii=False, default=_decoded)
    except TypeError, ValueError:  # keys that JSON lacks
        return redact(repr(hidden))


def _decoded(value: object) -> str:
    return redact(value.decode("utf-8", "backslashreplace") if isinstance(value, bytes) else str(value))
