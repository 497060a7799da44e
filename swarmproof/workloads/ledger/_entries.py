"""Groups a ledger's changes, deletions and reads by the entry that they concern."""

from bisect import bisect_right
from collections.abc import Iterator
from dataclasses import dataclass, field
from operator import attrgetter

from swarmproof.judge.foreign.events import LARGEST
from swarmproof.records._entry_values import digest_of, fields_of
from swarmproof.records.ledgers import _CHANGE, _DELETE, _SAW, WRITE
from swarmproof.workloads.ledger.history import (
    ACKNOWLEDGED,
    INDETERMINATE,
    REFUSED,
    LedgerHistory,
    Writes,
    _made_step,
    _Step,
)


@dataclass(slots=True)
class Entry:
    """One entry that has a value, or was used after its write."""

    #: Its row in `Writes`; None if this test did not write it.
    row: int | None
    key: str
    #: By the time of their calls. The first is its write, if it has one.
    steps: list[_Step] = field(default_factory=list)
    has_deletions: bool = False
    has_reads: bool = False

    def deletions(self) -> list[_Step]:
        """Return those that were not refused."""
        if not self.has_deletions:
            return []
        return [step for step in self.steps if step.kind == _DELETE and step.outcome != REFUSED]

    def final_deletion(self) -> _Step | None:
        """Return the first acknowledged deletion that nothing may have undone."""
        for deletion in self.deletions():
            if deletion.outcome == ACKNOWLEDGED and not any(_may_recreate(one, deletion) for one in self.steps):
                return deletion
        return None

    def edits(self) -> Iterator[_Step]:
        """Yield the steps that set values. The write ends before a change begins, even if its block is still open."""
        changed_ns = min(
            (one.call_ns for one in self.steps if one.kind == _CHANGE and one.outcome == ACKNOWLEDGED), default=LARGEST
        )
        for step in self.steps:
            if step.kind == WRITE and step.return_ns >= changed_ns:
                yield step._replace(return_ns=changed_ns - 1, outcome=ACKNOWLEDGED)
            elif step.kind in (WRITE, _CHANGE):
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


def _may_recreate(step: _Step, deletion: _Step) -> bool:
    """A PUT creates what is absent, and so may whatever a script sends to an entry that it knows to be deleted."""
    if step.kind in (_SAW, _DELETE) or step.outcome == REFUSED:
        return False
    is_late = step.may_repeat or (step.kind != WRITE and step.return_ns >= deletion.call_ns)
    if is_late and (step.kind == WRITE or "PUT " in step.request):
        return True
    return step.kind == _CHANGE and step.outcome == ACKNOWLEDGED and step.call_ns > deletion.return_ns


def entries_of(ledger: LedgerHistory) -> list[Entry]:
    """A step may name its entry by the ref or by the id."""
    writes = ledger.writes
    if not (ledger._steps or writes._values):
        return []
    rows = {ref: row for row, ref in enumerate(writes.refs)}
    owners = _IdOwners(writes)
    entries: dict[int | str, Entry] = {row: _written(writes, row) for row in writes._values}
    unordered: dict[int | str, Entry] = {}
    for step in ledger._steps:
        row = rows.get(step.key)
        if row is None:
            row = owners.at(step)
        name = step.key if row is None else row
        if (entry := entries.get(name)) is None:
            entry = entries[name] = Entry(None, step.key) if row is None else _written(writes, row)
        elif step.call_ns < entry.steps[-1].call_ns:
            unordered[name] = entry
        entry.steps.append(step)
        if step.kind == _DELETE:
            entry.has_deletions = True
        elif step.kind == _SAW:
            entry.has_reads = True
    for entry in unordered.values():
        first = entry.row is not None
        entry.steps[first:] = sorted(entry.steps[first:], key=attrgetter("call_ns"))
    return list(entries.values())


def _written(writes: Writes, row: int) -> Entry:
    ref, outcome = writes.refs[row], writes.outcomes[row]
    return_ns = LARGEST if outcome == INDETERMINATE else writes.return_ns[row]
    values, request, is_retried = writes._values.get(row), writes.requests[row] or "", ref in writes.attempts
    return Entry(
        row, ref, [_made_step((WRITE, ref, values, writes.call_ns[row], return_ns, outcome, request, is_retried))]
    )


class _IdOwners:
    """Servers reuse the ids of deleted entries, so an id belongs to the latest write that had got it."""

    def __init__(self, writes: Writes) -> None:
        self._writes = writes
        self._rows: dict[str, list[int]] | None = None

    def at(self, step: _Step) -> int | None:
        writes = self._writes
        if self._rows is None:
            self._rows = {}
            pairs = [*((row, one) for row, one in enumerate(writes.ids) if one is not None), *writes.further_ids]
            for row, server_id in sorted(pairs, key=lambda pair: writes.return_ns[pair[0]]):
                self._rows.setdefault(server_id, []).append(row)
        if (rows := self._rows.get(step.key)) is None:
            return None
        return rows[max(0, bisect_right(rows, step.call_ns, key=writes.return_ns.__getitem__) - 1)]
