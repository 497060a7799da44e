"""``slowest.jsonl``: examples of a run's slowest requests. The master selects them, and writes the file at the end.

A limit can be about one class, task or phase, and phases are known only when the run is judged. So besides the slowest
of each name, the file has the slowest of each name, class and task in each slot of time. The slots grow with the run.
"""

import json
from collections import defaultdict
from collections.abc import Iterable, Sequence
from functools import lru_cache
from pathlib import Path
from typing import Any, Final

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

#: A result of `Example.to_json`.
_Record = dict[str, Any]


def _took_ns(record: _Record) -> int:
    return int(record["took_ns"])


class SlowestSelection:
    def __init__(self) -> None:
        self._of_names: dict[str, list[_Record]] = {}
        self._in_slots: dict[tuple[object, ...], _Record] = {}
        self._slot_ns = NS_PER_S

    def add(self, record: _Record) -> None:
        """Consider an example whose `at_ns` is on the master's clock."""
        kept = self._of_names.get(record["operation"], [])
        if len(kept) < SLOWEST_PER_NAME or _took_ns(record) > _took_ns(kept[-1]):
            self._of_names[record["operation"]] = sorted([*kept, record], key=_took_ns, reverse=True)[:SLOWEST_PER_NAME]
        if len(self._of_names) > _MAX_NAMES:
            del self._of_names[min(self._of_names, key=lambda name: _took_ns(self._of_names[name][0]))]
        self._put_in_slot(record)
        while len(self._in_slots) > _MAX_IN_SLOTS:
            self._make_room()

    def _put_in_slot(self, record: _Record) -> None:
        sender = (record.get(name) for name in ("operation", "user_class", "task", "sequence"))
        key = *sender, record["at_ns"] // self._slot_ns
        self._in_slots[key] = max(self._in_slots.get(key, record), record, key=_took_ns)

    def _make_room(self) -> None:
        if self._slot_ns >= _MAX_SLOT_NS:
            del self._in_slots[min(self._in_slots, key=lambda key: _took_ns(self._in_slots[key]))]
            return
        records, self._in_slots, self._slot_ns = self._in_slots.values(), {}, 2 * self._slot_ns
        for record in records:
            self._put_in_slot(record)

    def write(self, run: RunDirectory, *, is_private: bool) -> None:
        """Replace the file, with the slowest example first. Errors: OSError."""
        groups = (*self._of_names.values(), self._in_slots.values())
        records = {id(record): record for group in groups for record in group}.values()
        if lines := [json.dumps(record) + "\n" for record in sorted(records, key=_took_ns, reverse=True)]:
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
