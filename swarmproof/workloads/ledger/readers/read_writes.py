"""What a reader has to look for: the recorded writes, and what changes and deletions have made of them."""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field
from typing import Final, NamedTuple

import gevent

from swarmproof.judge.run_events import with_models
from swarmproof.records.histories.entry_values import Values, fields_of
from swarmproof.records.histories.events import RecordedEvent, read_events
from swarmproof.records.histories.ledgers import CHANGE, DELETE, DETAIL, DIVERTED, LEDGER, SAW, WRITE
from swarmproof.records.histories.operations import FAIL, INFO, OK
from swarmproof.records.run_directory import RunDirectory
from swarmproof.workloads.ledger.checking.entries import Entries, Entry
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, REFUSED, LedgerHistory, ledgers_in

_STATUSES: Final = {ACKNOWLEDGED: OK, INDETERMINATE: INFO, REFUSED: FAIL}
_ITEMS_PER_TURN: Final = 200
#: A generated ref, and its part that is the same for all writes of one ledger in one process.
REF_PREFIX: Final = re.compile(r"r[0-9a-f]{12}")
GENERATED_REF: Final = re.compile(rf"({REF_PREFIX.pattern})[0-9a-f]{{7}}")


class Write(NamedTuple):
    ref: str
    server_id: str | None
    status: str
    #: When it returned or, if it did not, began.
    at_ns: int
    values: Values | None = None
    sent_ns: int = 0

    @property
    def key(self) -> str:
        return self.ref if self.server_id is None else self.server_id

    def is_in(self, values: Collection[str]) -> bool:
        return self.ref in values or self.key in values


def cooperatively[T](items: Iterable[T]) -> Iterator[T]:
    """Lets users and heartbeats run during a long loop."""
    for number, item in enumerate(items, 1):
        yield item
        if number % _ITEMS_PER_TURN == 0:
            gevent.sleep(1e-6)  # sleep(0) would not poll the sockets


def histories_of(run: RunDirectory, names: Set[str], max_acknowledged: int | None = None) -> dict[str, LedgerHistory]:
    """Return these ledgers as the judge reads them, or only their first writes and edits. Errors: HistoryError."""
    acknowledged = dict.fromkeys(names, 0)

    def events() -> Iterator[RecordedEvent]:
        for event in cooperatively(read_events(run)):
            if event.model != LEDGER or (name := event.key or "") not in names:
                continue
            if max_acknowledged is None or event.what == DETAIL:
                yield event
            elif event.what in (WRITE, CHANGE, DELETE) and acknowledged[name] < max_acknowledged:
                yield event
                acknowledged[name] += event.what == WRITE and event.status == OK
                if min(acknowledged.values()) == max_acknowledged:
                    return

    return {name: LedgerHistory() for name in names} | ledgers_in(event for _, event in with_models(events(), {}))


def writes_in(ledger: LedgerHistory) -> list[Write]:
    """A retried write may have got several ids. The further ones are read too, but need not exist."""
    rows, writes = ledger.writes, []
    for row, ref in enumerate(cooperatively(rows.refs)):
        status, sent_ns = _STATUSES[rows.outcomes[row]], rows.call_ns[row]
        at_ns = sent_ns if status == INFO else rows.return_ns[row]
        if rows.causes.get(ref) == DIVERTED:  # the judge may require it after the read
            status, at_ns = OK, rows.waited_until_ns[ref]
        writes.append(Write(ref, rows.ids[row], status, at_ns, rows.field_values.get(row), sent_ns))
    return writes + [writes[row]._replace(server_id=further, status=INFO) for row, further in rows.further_ids]


def first_changes(ledger: LedgerHistory) -> list[Write]:
    """They stand for the writes of a script that only changes entries which were there before."""
    first = {step.key: step for step in reversed(ledger.steps)}.values()
    return [Write(step.key, None, _STATUSES[step.outcome], step.call_ns, step.values) for step in first if step.values]


def own_prefixes(writes: Mapping[str, list[Write]]) -> dict[str, set[str]]:
    """Return, by ledger, the prefixes of its generated refs. A script may pass refs on to another ledger's `write`."""
    used = {
        name: {match[1] for write in cooperatively(some) if (match := GENERATED_REF.fullmatch(write.ref))}
        for name, some in writes.items()
    }
    users = Counter(prefix for prefixes in used.values() for prefix in prefixes)
    return {name: {prefix for prefix in prefixes if users[prefix] == 1} for name, prefixes in used.items()}


@dataclass
class Expectations:
    """What polling waits for after the edits: by ref, or by the key of an entry that this test did not write."""

    #: The entries that may be absent, and those that must be.
    optional: set[str] = field(default_factory=set)
    deleted: set[str] = field(default_factory=set)
    values: dict[str, dict[str, set[str]]] = field(default_factory=dict)
    fields: set[str] = field(default_factory=set)
    adopted: list[Write] = field(default_factory=list)

    @classmethod
    def of(cls, ledger: LedgerHistory, *, has_values: bool) -> Expectations:
        expected = cls(fields=set(ledger.resource.omitted_fields if ledger.resource else ()))
        if has_values or any(step.kind != SAW for step in ledger.steps):
            for entry in cooperatively(Entries(ledger)):
                expected._add(entry)
        return expected

    def _add(self, entry: Entry) -> None:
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
