"""What the final reads should show after the changes and deletions, so that polling knows what it waits for."""

from collections.abc import Iterator, Sequence, Set
from dataclasses import dataclass, field

from swarmproof.judge.run_events import with_models
from swarmproof.records.histories.entry_values import Values, digest_of, fields_of
from swarmproof.records.histories.events import RecordedEvent, read_events
from swarmproof.records.histories.ledgers import CHANGE, LEDGER, SAW
from swarmproof.records.histories.operations import INFO, OK
from swarmproof.records.run_directory import RunDirectory
from swarmproof.workloads.ledger.checking.entries import Entries, Entry
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, ledgers_in
from swarmproof.workloads.ledger.readers.read_writes import Write, WriteCollector, cooperatively
from swarmproof.workloads.ledger.readers.reader import Snapshot


@dataclass
class Expectations:
    """By ref, or by the key of an entry that this test did not write."""

    #: The entries that may be absent, and those that must be.
    optional: set[str] = field(default_factory=set)
    deleted: set[str] = field(default_factory=set)
    values: dict[str, dict[str, set[str]]] = field(default_factory=dict)
    fields: set[str] = field(default_factory=set)
    adopted: list[Write] = field(default_factory=list)

    def add(self, entry: Entry) -> None:
        edits = [step for step in entry.steps if step.kind != SAW]
        self.fields.update(name for step in edits for name, _ in fields_of(step.values))
        if entry.row is None and edits:
            is_there = any(step.kind == CHANGE and step.outcome == ACKNOWLEDGED for step in edits)
            self.adopted.append(Write(entry.key, None, OK if is_there else INFO, edits[0].call_ns))
        if entry.deletions():
            self.optional.add(entry.key)
        if entry.final_deletion():
            self.deleted.add(entry.key)
        elif possible := entry.possible_values():
            self.values[entry.key] = possible

    def applied_to(self, writes: Sequence[Write]) -> Sequence[Write]:
        """Return the writes to look for. Only those with status OK must exist."""
        if not (self.optional or self.adopted):
            return writes
        return [one._replace(status=INFO) if one.ref in self.optional else one for one in (*writes, *self.adopted)]


def writes_and_expectations(
    run: RunDirectory, origins: Set[str], with_values: Set[str]
) -> tuple[dict[str, list[Write]], dict[str, Expectations]]:
    """Both by ledger, from one pass over the events. Errors: HistoryError.

    Only the ledgers that have values or edits have expectations.
    """
    collector = WriteCollector(origins, None, None)

    def collected() -> Iterator[RecordedEvent]:
        for event in cooperatively(read_events(run)):
            if event.model == LEDGER:
                collector.add(event)
                yield event

    ledgers = ledgers_in(event for _, event in with_models(collected(), {}))
    names = collector.with_edits.union(origins & with_values)
    result = {name: Expectations() for name in names}
    for name in result.keys() & ledgers.keys():
        for entry in cooperatively(Entries(ledgers[name])):
            result[name].add(entry)
    return collector.writes(), result


class ValueSeries:
    """Compares the successive final reads with the expectations. An edit may arrive late, but may not disappear."""

    def __init__(self, expected: Expectations, writes: Sequence[Write], *, with_deletions: bool) -> None:
        kept = {one.key for one in writes if one.ref not in expected.deleted}  # an id can be used again
        deleted = expected.deleted if with_deletions else ()
        self._expected = expected
        self._writes = [
            one for one in writes if one.ref in expected.values or (one.ref in deleted and one.key not in kept)
        ]
        #: The entries that are not as expected in the latest read, and those that were in an earlier one.
        self.behind: list[Write] = []
        self.reverted: set[str] = set()
        self._right: dict[str, Values | None] = {}
        self._has_returned = False

    def add(self, snapshot: Snapshot) -> None:
        """Once a reverted entry is right again, the reads come from several copies, and `snapshot` gets the newest."""
        self.behind = []
        for write in cooperatively(self._writes):
            key = write.key if write.key in snapshot.found else write.ref
            values = snapshot.field_values.get(key)
            if write.ref in self._expected.deleted:
                is_right = not snapshot.has(write)
            elif values is None:
                continue
            else:
                possible = self._expected.values[write.ref]
                is_right = all(digest_of(one) in possible[name] for name, one in fields_of(values) if name in possible)
            if is_right:
                self._has_returned |= write.ref in self.reverted
                self._right[write.ref] = values
            elif write.ref not in self._right:
                self.behind.append(write)
            else:
                self.reverted.add(write.ref)
                if not self._has_returned:
                    self.behind.append(write)
                elif (right := self._right[write.ref]) is not None:
                    snapshot.field_values[key] = right
                else:
                    snapshot.found.pop(key, None)
                    snapshot.field_values.pop(key, None)
