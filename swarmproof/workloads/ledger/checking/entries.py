"""Groups a ledger's changes, deletions and reads by the entry that they concern."""

from bisect import bisect_right
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import chain, count, repeat
from operator import attrgetter

import numpy as np

from swarmproof.judge.foreign.events import LARGEST
from swarmproof.judge.run_events import Ints
from swarmproof.records.histories.entry_values import digest_of, fields_of
from swarmproof.records.histories.ledgers import CHANGE, DELETE, SAW, WRITE
from swarmproof.workloads.ledger.history import (
    ACKNOWLEDGED,
    INDETERMINATE,
    REFUSED,
    LedgerHistory,
    Step,
    Writes,
    new_tuple,
)


@dataclass(slots=True)
class Entry:
    """One entry that has a value, or was used after its write."""

    #: Its row in `Writes`; None if this test did not write it.
    row: int | None
    key: str
    #: By the time of their calls. The first is its write, if it has one.
    steps: list[Step] = field(default_factory=list)
    has_deletions: bool = False
    has_reads: bool = False

    def deletions(self) -> list[Step]:
        """Return those that were not refused."""
        if not self.has_deletions:
            return []
        return [step for step in self.steps if step.kind == DELETE and step.outcome != REFUSED]

    def final_deletion(self) -> Step | None:
        """Return the first acknowledged deletion that nothing may have undone."""
        for deletion in self.deletions():
            if deletion.outcome == ACKNOWLEDGED and not any(map(_may_recreate, self.steps, repeat(deletion))):
                return deletion
        return None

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


def _may_recreate(step: Step, deletion: Step) -> bool:
    """A PUT creates what is absent, and so may whatever a script sends to an entry that it knows to be deleted."""
    if step.kind in (SAW, DELETE) or step.outcome == REFUSED:
        return False
    is_late = step.may_repeat or (step.kind != WRITE and step.return_ns >= deletion.call_ns)
    if is_late and (step.kind == WRITE or any(attempt.method == "PUT" for attempt in step.trace.attempts)):
        return True
    return step.kind == CHANGE and step.outcome == ACKNOWLEDGED and step.call_ns > deletion.return_ns


def entries_of(ledger: LedgerHistory) -> list[Entry]:
    """A step may name its entry by the ref or by the id. The entries that this test wrote come first, oldest first."""
    writes, steps = ledger.writes, ledger.steps
    if not (steps or writes.field_values):
        return []
    owners, foreign_keys = _owners(writes, steps)
    call_ns = np.asarray(writes.call_ns)
    is_used = np.zeros(len(call_ns) + len(foreign_keys), np.bool_)
    is_used[owners] = is_used[list(writes.field_values)] = True
    rows = np.flatnonzero(is_used[: len(call_ns)])
    rows = rows[np.argsort(call_ns[rows], kind="stable")]  # their steps lie in memory in about this order
    size = len(rows) + len(foreign_keys)
    numbers = np.zeros(len(is_used), np.int64)
    numbers[rows], numbers[len(call_ns) :] = np.arange(len(rows)), np.arange(len(rows), size)
    owners = numbers[owners]
    kinds = np.array(list(map(attrgetter("kind"), steps)), object)
    has_deletions, has_reads = (np.bincount(owners[kinds == kind], minlength=size) > 0 for kind in (DELETE, SAW))
    order = np.lexsort((np.fromiter(map(attrgetter("call_ns"), steps), np.int64, len(steps)), owners))
    ordered = np.fromiter(steps, object, len(steps))[order].tolist()
    ends = np.cumsum(np.bincount(owners, minlength=size)).tolist()
    groups = list(map(ordered.__getitem__, map(slice, [0, *ends], ends)))
    written = rows.tolist()
    refs = list(map(writes.refs.__getitem__, written))
    for group, write in zip(groups, as_steps(writes, rows), strict=False):
        group.insert(0, write)
    keys = chain(refs, foreign_keys)
    return list(map(Entry, chain(written, repeat(None)), keys, groups, has_deletions.tolist(), has_reads.tolist()))


def _owners(writes: Writes, steps: list[Step]) -> tuple[Ints, list[str]]:
    """Return the row of each step's write, and the keys that have none. Their numbers follow the last row."""
    rows, ids = dict(zip(writes.refs, count())), _IdOwners(writes)
    owners = np.fromiter(map(rows.get, map(attrgetter("key"), steps), repeat(-1)), np.int64, len(steps))
    foreign: dict[str, int] = {}
    for place in np.flatnonzero(owners < 0).tolist():
        row = ids.at(step := steps[place])
        owners[place] = foreign.setdefault(step.key, len(writes.refs) + len(foreign)) if row is None else row
    return owners, list(foreign)


def as_steps(writes: Writes, rows: Ints) -> Iterator[Step]:
    """Return the writes in these rows."""
    places, outcomes = rows.tolist(), np.asarray(writes.outcomes)[rows]
    refs = list(map(writes.refs.__getitem__, places))
    columns = (
        repeat(WRITE),
        refs,
        map(writes.field_values.get, places),
        np.asarray(writes.call_ns)[rows].tolist(),
        np.where(outcomes == INDETERMINATE, LARGEST, np.asarray(writes.return_ns)[rows]).tolist(),
        outcomes.tolist(),
        [writes.requests[row] or "" for row in places],
        map(writes.attempts.__contains__, refs),
    )
    return map(new_tuple, repeat(Step), zip(*columns, strict=False))


class _IdOwners:
    """Servers reuse the ids of deleted entries, so an id belongs to the latest write that had got it."""

    def __init__(self, writes: Writes) -> None:
        self._writes = writes
        self._rows: dict[str, list[int]] | None = None

    def at(self, step: Step) -> int | None:
        writes = self._writes
        if self._rows is None:
            self._rows = {}
            pairs = [*((row, one) for row, one in enumerate(writes.ids) if one is not None), *writes.further_ids]
            for row, server_id in sorted(pairs, key=lambda pair: writes.return_ns[pair[0]]):
                self._rows.setdefault(server_id, []).append(row)
        if (rows := self._rows.get(step.key)) is None:
            return None
        return rows[max(0, bisect_right(rows, step.call_ns, key=writes.return_ns.__getitem__) - 1)]
