"""Counts acknowledged and lost writes, from an application's replies and its stored data."""

import json
import re
import sqlite3
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from tests.field.calls import Call

#: The counts have the names that they have in a ledger's evidence.
ACKNOWLEDGED = ("acknowledged", "changes", "deletions")
LOST = ("lost", "lost_edits", "came_back")
#: The lost objects whose DELETE got a conflict. A run cannot tell them from deleted ones.
UNPROVABLE = "unprovable"
#: The locustfiles put this before each ref.
_REF = re.compile(r"ref-([a-z0-9]{20})")

Rows = dict[str, dict[str, Any]]


class Refs(NamedTuple):
    """The truth about a `Ledger`: calls that match `write` send a ref, which `files` must contain."""

    ledger: str
    write: str
    files: str

    def read(self) -> Rows:
        return {ref: {} for file in Path().glob(self.files) for ref in _REF.findall(file.read_text())}

    def count(self, calls: Sequence[Call], rows: Rows) -> Counter[str]:
        refs = [_REF.findall(call.body)[0] for call in calls if call.is_ok and re.fullmatch(self.write, call.name)]
        return Counter(acknowledged=len(refs), lost=sum(ref not in rows for ref in refs))


@dataclass
class _Object:
    id: str
    #: Restored data hands out ids again. Their former owners then read this object while it is being edited.
    has_reused_id: bool
    edits: list[Call] = field(default_factory=list)
    #: None after a DELETE that may have taken effect.
    is_deleted: bool | None = False
    had_delete_conflict: bool = False
    lost_edits: set[int] = field(default_factory=set)

    def compare(self, row: dict[str, Any]) -> None:
        """An edit is lost if one of its fields has neither its value nor that of a later edit."""
        explained = set()
        for number, edit in reversed(list(enumerate(self.edits))):
            sent = members(json.loads(edit.body))
            explained |= {name for name, value in sent.items() if row.get(name) == value}
            if edit.is_ok and sent.keys() - explained:
                self.lost_edits.add(number)


class Objects(NamedTuple):
    """The truth about a resource of `new api`, whose collection has a path that matches `path`."""

    ledger: str
    path: str
    #: Returns the stored objects by id. Their fields have the names that they have in an edit.
    read: Callable[[], Rows]
    #: The members of a create's reply that stand for the object in paths. The first is its id.
    keys: tuple[str, ...] = ("id",)
    #: Fields that the application resets in every other edit. A run names them, and does not count their lost edits.
    reset: tuple[str, ...] = ()

    def count(self, calls: Sequence[Call], rows: Rows) -> Counter[str]:
        counts = Counter(dict.fromkeys(ACKNOWLEDGED, 0))
        created: list[_Object] = []
        by_key: dict[str, _Object] = {}
        for call in calls:
            found = re.fullmatch(rf"(GET|POST|PUT|PATCH|DELETE) {self.path}(?:/([^/]+))?", call.name)
            if not found:
                continue
            method, key = found.groups()
            if method == "DELETE" and call.is_conflict:
                by_key[key].had_delete_conflict = True
            if call.is_ok is False:
                continue
            if method == "GET":  # a later edit or deletion removes the trace of a lost edit from the stored data
                if call.is_ok and not by_key[key].has_reused_id:
                    by_key[key].compare(members(json.loads(call.reply)))
            elif method == "DELETE":
                by_key[key].is_deleted = call.is_ok
                counts["deletions"] += bool(call.is_ok)
            elif key in by_key:
                if members(json.loads(call.body)).keys().isdisjoint(self.reset):
                    by_key[key].edits.append(call)
                counts["changes"] += bool(call.is_ok)
            elif call.is_ok:
                reply = members(json.loads(call.reply))
                created.append(_Object(key := str(reply[self.keys[0]]), key in by_key))
                by_key |= {str(reply[name]): created[-1] for name in self.keys}
        counts["acknowledged"] = len(created)
        for entry in created:
            row = rows.get(entry.id) if by_key[entry.id] is entry else None
            if row is None:
                counts["lost"] += entry.is_deleted is False
                counts[UNPROVABLE] += entry.is_deleted is False and entry.had_delete_conflict
            elif entry.is_deleted:
                counts["came_back"] += 1
            else:
                entry.compare(row)
            counts["lost_edits"] += len(entry.lost_edits)
        return counts


def members(document: dict[str, Any]) -> dict[str, Any]:
    """Flatten nested objects. An outer member hides an inner one of the same name."""
    inner = (members(value) for value in document.values() if isinstance(value, dict))
    outer = {name: value for name, value in document.items() if not isinstance(value, dict)}
    return {name: value for level in (*inner, outer) for name, value in level.items()}


def select(file: str, query: str) -> Iterator[dict[str, Any]]:
    with closing(sqlite3.connect(f"file:{file}?mode=ro", uri=True)) as database:
        database.row_factory = sqlite3.Row
        return map(dict, database.execute(query).fetchall())


def table(file: str, query: str) -> Callable[[], Rows]:
    """Return a reader of an SQLite database. The query needs a column `id`."""
    return lambda: {str(row["id"]): row for row in select(file, query)}
