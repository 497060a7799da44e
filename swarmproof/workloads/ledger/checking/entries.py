"""Groups a ledger's changes, deletions and reads by the entry that they concern."""

from array import array
from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import chain
from typing import Any

import numpy as np
from numpy.typing import NDArray

from swarmproof.judge.foreign.events import LARGEST
from swarmproof.judge.run_events import Bools, Ints
from swarmproof.records.histories.entry_values import digest_of, fields_of
from swarmproof.records.histories.ledgers import CHANGE, DELETE, SAW, WRITE
from swarmproof.workloads.ledger.history import (
    ACKNOWLEDGED,
    INDETERMINATE,
    REFUSED,
    STEP_KINDS,
    LedgerHistory,
    Step,
    Steps,
    Writes,
)


@dataclass(slots=True)
class Entry:
    """One entry that has a value, or was used after its write."""

    #: Its row in `Writes`; None if this test did not write it.
    row: int | None
    key: str
    #: By the time of their calls. The first is its write, if it has one.
    steps: list[Step]

    def deletions(self) -> list[Step]:
        """Return those that were not refused."""
        return [step for step in self.steps if step.kind == DELETE and step.outcome != REFUSED]

    def final_deletion(self) -> Step | None:
        """Return the first acknowledged deletion that nothing may have undone."""
        deletions = [step for step in self.deletions() if step.outcome == ACKNOWLEDGED]
        if not deletions:
            return None
        # A PUT creates what is absent, and so may whatever a script sends to an entry that it knows to be deleted.
        created_ns = changed_ns = -LARGEST
        for step in self.steps:
            if step.kind == WRITE and step.outcome != REFUSED and step.may_repeat:
                return None
            if step.kind == CHANGE and step.outcome != REFUSED:
                end_ns = LARGEST if step.may_repeat else step.return_ns
                if end_ns >= deletions[0].call_ns and any(attempt.method == "PUT" for attempt in step.trace.attempts):
                    created_ns = max(created_ns, end_ns)
                if step.outcome == ACKNOWLEDGED:
                    changed_ns = step.call_ns
        return next((step for step in deletions if step.call_ns > created_ns and step.return_ns >= changed_ns), None)

    def edits(self) -> Iterator[Step]:
        """Yield the steps that set values. The write ends before a change begins, even if its block is still open."""
        changed_ns = min(
            (one.call_ns for one in self.steps if one.kind == CHANGE and one.outcome == ACKNOWLEDGED), default=LARGEST
        )
        for step in self.steps:
            if step.kind == WRITE and step.return_ns >= changed_ns:
                yield step._replace(return_ns=max(step.call_ns, changed_ns - 1), outcome=ACKNOWLEDGED)
            elif step.kind in (WRITE, CHANGE):
                yield step

    def possible_values(self) -> dict[str, set[str]]:
        """Return, for each field with an acknowledged value, the digests that it can have in the end."""
        newest: dict[str, int] = {}
        edits = [step for step in self.edits() if step.outcome != REFUSED]
        for step in edits:
            if step.outcome == ACKNOWLEDGED:
                newest.update((name, step.call_ns) for name, _ in fields_of(step.values))
        possible: dict[str, set[str]] = {name: set() for name in newest}
        for step in edits:
            for name, token in fields_of(step.values):
                if name in newest and (step.may_repeat or step.return_ns >= newest[name]):
                    possible[name].add(digest_of(token))
        return possible


class Entries:
    """The steps of all entries as columns, sorted by entry. Only the few that need a closer look become an `Entry`.

    A step may name its entry by the ref or by the id. The entries that this test wrote come first, oldest first.
    """

    def __init__(self, ledger: LedgerHistory) -> None:
        self._writes, self._steps = writes, steps = ledger.writes, ledger.steps
        owners, foreign_keys = _owners(writes, steps) if steps else (np.zeros(0, np.int64), [])
        written = len(writes.refs)
        is_used = np.zeros(written + len(foreign_keys), np.bool_)
        is_used[owners] = is_used[list(writes.field_values)] = True
        rows = np.flatnonzero(is_used[:written])
        rows = rows[np.argsort(np.asarray(writes.call_ns)[rows])]  # their steps lie in memory in about this order
        #: By entry, its key and its row in `Writes`, or -1.
        self.keys = [*map(writes.refs.__getitem__, rows.tolist()), *foreign_keys]
        self.rows = np.append(rows, np.full(len(foreign_keys), -1))
        numbers = np.zeros(len(is_used), np.int64)
        numbers[rows], numbers[written:] = np.arange(len(rows)), np.arange(len(rows), len(self))

        def column(of_writes: array[int] | bytearray, name: str) -> Ints:
            return np.append(np.asarray(of_writes)[rows], steps.column(name))

        entry, call_ns = numbers[np.append(rows, owners)], column(writes.call_ns, "call_ns")
        kinds = column(bytearray([STEP_KINDS.index(WRITE)]) * written, "kind")
        order = np.lexsort((np.where(kinds == STEP_KINDS.index(WRITE), -LARGEST, call_ns), entry))
        #: By step.
        self.entry, self.call_ns, self._kinds = entry[order], call_ns[order], kinds[order]
        self.return_ns = column(writes.return_ns, "return_ns")[order]
        self.outcomes = column(writes.outcomes, "outcome")[order]
        # Every pass over all the strings costs time, so they are not sorted. The places of the writes are negative.
        self._values = np.fromiter(chain(steps.values, map(writes.field_values.get, rows.tolist())), object, len(order))
        self._places = order - len(rows)
        #: The steps of entry n are those from `starts[n]` to before `starts[n + 1]`.
        self.starts = np.searchsorted(self.entry, np.arange(len(self) + 1))

    def __len__(self) -> int:
        return len(self.keys)

    def __getitem__(self, number: int) -> Entry:
        row, places = self.rows.item(number), self._places[self.starts.item(number) : self.starts.item(number + 1)]
        steps = [self._writes.as_step(row) if place < 0 else self._steps[place] for place in places.tolist()]
        return Entry(None if row < 0 else row, self.keys[number], steps)

    def __iter__(self) -> Iterator[Entry]:
        return map(self.__getitem__, range(len(self)))

    def values_at(self, steps: Ints | slice) -> NDArray[Any]:
        values: NDArray[Any] = self._values[self._places[steps]]
        return values

    def edits(self, chosen: Bools) -> list[Step]:
        """Return the marked steps, which must not be writes, in the order of the records."""
        return [self._steps[place] for place in np.sort(self._places[chosen]).tolist()]

    def of_kind(self, kind: str) -> Bools:
        return np.asarray(self._kinds == STEP_KINDS.index(kind))

    def acknowledged(self, kind: str) -> Bools:
        return np.asarray(self.of_kind(kind) & (self.outcomes == ACKNOWLEDGED))

    def deletions(self) -> Bools:
        """Mark those that were not refused."""
        return np.asarray(self.of_kind(DELETE) & (self.outcomes != REFUSED))

    def having(self, steps: Bools | Ints) -> Bools:
        """Mark the entries that have one of these steps."""
        return np.bincount(self.entry[steps], minlength=len(self)) > 0

    def counts(self) -> dict[str, int]:
        """Return the numbers of acknowledged changes and deletions, of indeterminate ones, and of reads."""
        is_edit = self.of_kind(CHANGE) | self.of_kind(DELETE)
        return {
            "changes": int(self.acknowledged(CHANGE).sum()),
            "deletions": int(self.acknowledged(DELETE).sum()),
            "indeterminate_edits": int((is_edit & (self.outcomes == INDETERMINATE)).sum()),
            "reads_of_users": int(self.acknowledged(SAW).sum()),
        }


def _rows_with(hashes: Ints, keys: Sequence[str | None]) -> Ints:
    """Return, for each hash, the last row whose key has it, or -1. Hashes have as many bits as the values' digests."""
    if not keys:
        return np.full(len(hashes), -1)
    known = np.fromiter(map(hash, keys), np.int64, len(keys))
    rows, order, found = np.argsort(known, kind="stable"), np.argsort(hashes), np.empty_like(hashes)
    found[order] = rows[np.searchsorted(known[rows], hashes[order], "right") - 1]  # sorted, for the cache's sake
    return np.where(known[found] == hashes, found, -1)


def _owners(writes: Writes, steps: Steps) -> tuple[Ints, list[str]]:
    """Return the row of each step's write, and the keys that have none. Their numbers follow the last row."""
    hashes, end_of = steps.column("key_hash").copy(), writes.return_ns.__getitem__
    owners = _rows_with(hashes, writes.refs)
    if (is_open := owners < 0).any():
        uses = Counter(chain(writes.ids, (server_id for _, server_id in writes.further_ids)))
        owners[is_open] = _rows_with(hashes[is_open], [one if uses[one] == 1 else None for one in writes.ids])
    by_id, foreign = defaultdict[str | None, list[int]](list), dict[str, int]()
    if places := np.flatnonzero(owners < 0).tolist():
        for row, server_id in sorted((*enumerate(writes.ids), *writes.further_ids), key=lambda pair: end_of(pair[0])):
            by_id[server_id].append(row)
    for place in places:
        step = steps[place]
        if rows := by_id.get(step.key):  # servers reuse ids, so one belongs to the latest write that had got it
            owners[place] = rows[max(0, bisect_right(rows, step.call_ns, key=end_of) - 1)]
        else:
            owners[place] = foreign.setdefault(step.key, len(writes.refs) + len(foreign))
    return owners, list(foreign)
