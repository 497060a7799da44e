"""``slowest.jsonl``: examples of a run's slowest requests. The master selects them, and writes the file at the end.

A limit can be about one class, task or phase, and phases are known only when the run is judged. So besides the slowest
of each name, the file has the slowest of each name, class and task in each slot of time. The slots grow with the run.
"""

import json
import zlib
from collections import defaultdict
from collections.abc import Iterable, Sequence
from functools import lru_cache
from itertools import batched
from operator import itemgetter
from pathlib import Path
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.records.examples.stored import Example, ExampleReader
from swarmproof.records.run_directory import RunDirectory, write_atomically

SLOWEST_JSONL: Final = "slowest.jsonl"
PRIVATE_SLOWEST: Final = f"nodes/{SLOWEST_JSONL}"
SLOWEST_PER_NAME: Final = 3
#: Enough for the default limit of names, and its reserve.
_MAX_NAMES: Final = 300
_MAX_IN_SLOTS: Final = 300
#: Longer than any run, so that only the number of names, classes and tasks can still be too large.
_MAX_SLOT_NS: Final = 2**22 * NS_PER_S
#: Examples that are compressed together. One that is kept holds them all in memory.
_PER_BATCH: Final = 16

#: What the selection needs of an example: `took_ns`, `at_ns`, the operation, and its class and tasks.
_Head = tuple[int, int, str, str]
#: The heads of some examples, and their compressed records. A master discards nearly all without reading those.
SlowBatch = tuple[list[_Head], bytes]
#: A head on the master's clock, the records of its batch, and its place among them.
_Row = tuple[int, int, str, str, bytes, int]
_took_ns: Final = itemgetter(0)


def slow_batches(examples: Iterable[Example]) -> list[SlowBatch]:
    return [
        (
            [(one.took_ns, one.at_ns, one.operation, f"{one.user_class} {one.task} {one.sequence}") for one in batch],
            zlib.compress(json.dumps([one.to_json() for one in batch]).encode(), 1),
        )
        for batch in batched(examples, _PER_BATCH, strict=False)
    ]


def _line_of(row: _Row) -> str:
    _, at_ns, _, _, records, place = row
    return json.dumps(json.loads(zlib.decompress(records))[place] | {"at_ns": at_ns}) + "\n"


class SlowestSelection:
    def __init__(self) -> None:
        self._of_names: dict[str, list[_Row]] = {}
        self._in_slots: dict[tuple[str, str, int], _Row] = {}
        self._slot_ns = NS_PER_S

    def add(self, batches: Iterable[SlowBatch], shift_ns: int = 0) -> None:
        """Consider examples whose clock is `shift_ns` behind the master's. Errors: ValueError, TypeError."""
        for heads, records in batches:
            for place, (took_ns, at_ns, operation, sender) in enumerate(heads):
                row = int(took_ns), int(at_ns) + shift_ns, operation, sender, records, place
                kept = self._of_names.get(operation, ())
                if len(kept) < SLOWEST_PER_NAME or took_ns > _took_ns(kept[-1]):
                    self._put_in_name(operation, [*kept, row])
                self._put_in_slot(row)
                while len(self._in_slots) > _MAX_IN_SLOTS:
                    self._make_room()

    def _put_in_name(self, operation: str, rows: list[_Row]) -> None:
        self._of_names[operation] = sorted(rows, key=_took_ns, reverse=True)[:SLOWEST_PER_NAME]
        if len(self._of_names) > _MAX_NAMES:
            del self._of_names[min(self._of_names, key=lambda name: _took_ns(self._of_names[name][0]))]

    def _put_in_slot(self, row: _Row) -> None:
        took_ns, at_ns, operation, sender, _, _ = row
        key = operation, sender, at_ns // self._slot_ns
        if took_ns > _took_ns(self._in_slots.setdefault(key, row)):
            self._in_slots[key] = row

    def _make_room(self) -> None:
        if self._slot_ns >= _MAX_SLOT_NS:
            del self._in_slots[min(self._in_slots, key=lambda key: _took_ns(self._in_slots[key]))]
            return
        rows, self._in_slots, self._slot_ns = self._in_slots.values(), {}, 2 * self._slot_ns
        for row in rows:
            self._put_in_slot(row)

    def write(self, run: RunDirectory, *, is_private: bool) -> None:
        """Replace the file, with the slowest example first. Errors: OSError, zlib.error."""
        groups = (*self._of_names.values(), self._in_slots.values())
        rows = sorted({id(row): row for group in groups for row in group}.values(), key=_took_ns, reverse=True)
        if lines := [_line_of(row) for row in rows]:
            write_atomically(run.file(PRIVATE_SLOWEST if is_private else SLOWEST_JSONL), "".join(lines))


def read_slowest(run: RunDirectory) -> Sequence[Example]:
    """Return those that may be shown, the slowest first: none if the run's logs are private."""
    try:
        status = run.file(SLOWEST_JSONL).stat()
    except OSError:
        return ()
    return _read(run.path, (status.st_ino, status.st_mtime_ns, status.st_size))


@lru_cache(maxsize=1)
def _read(path: Path, _version: object) -> Sequence[Example]:
    """Every output asks for them, and each reading redacts them again."""
    return ExampleReader(RunDirectory(path), SLOWEST_JSONL, SLOWEST_PER_NAME * _MAX_NAMES + _MAX_IN_SLOTS).read()


def slowest_by_name(examples: Iterable[Example]) -> dict[str, list[Example]]:
    """Return the first few of each name from a result of `read_slowest`."""
    found = defaultdict[str, list[Example]](list)
    for example in examples:
        if len(found[example.operation]) < SLOWEST_PER_NAME:
            found[example.operation].append(example)
    return dict(found)
