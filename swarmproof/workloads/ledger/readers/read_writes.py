"""The recorded writes that a reader has to look for."""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Set
from typing import Any, Final, NamedTuple, TypeVar

import gevent

from swarmproof.records.histories.entry_values import Values
from swarmproof.records.histories.events import RecordedEvent, read_events
from swarmproof.records.histories.ledgers import CHANGE, DELETE, DETAIL, DIVERTED, LEDGER, UNOBSERVED, WRITE, ref_and_id
from swarmproof.records.histories.operations import INFO, OK
from swarmproof.records.run_directory import RunDirectory

T = TypeVar("T")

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


def cooperatively(items: Iterable[T]) -> Iterator[T]:
    """Lets users and heartbeats run during a long loop."""
    for number, item in enumerate(items, 1):
        yield item
        if number % _ITEMS_PER_TURN == 0:
            gevent.sleep(1e-6)  # sleep(0) would not poll the sockets


def writes_of(
    run: RunDirectory,
    ledgers: Set[str],
    *,
    max_acknowledged: int | None = None,
    edited: dict[str, dict[str, RecordedEvent]] | None = None,
) -> dict[str, list[Write]]:
    """By ledger. `edited` receives, by ledger and key, the first change or deletion. Errors: HistoryError."""
    collector = WriteCollector(ledgers, max_acknowledged, edited)
    for event in cooperatively(read_events(run)):
        if not collector.acknowledged:
            break
        collector.add(event)
    return collector.writes()


class WriteCollector:
    """Takes the events of a run one by one. The arguments are those of `writes_of`."""

    def __init__(
        self, ledgers: Set[str], max_acknowledged: int | None, edited: dict[str, dict[str, RecordedEvent]] | None
    ) -> None:
        self._max_acknowledged, self._edited = max_acknowledged, edited
        self._writes: dict[str, list[Write]] = {name: [] for name in ledgers}
        self._ids: dict[str, dict[str, list[str]]] = {name: {} for name in ledgers}
        #: By ref, what a later note has changed.
        self._revised: dict[str, dict[str, Any]] = {}
        #: Of the ledgers that need more.
        self.acknowledged = dict.fromkeys(ledgers, 0)
        #: The ledgers that have a change or a deletion.
        self.with_edits: set[str] = set()

    def add(self, event: RecordedEvent) -> None:
        if event.model != LEDGER or (name := event.key or "") not in self._writes:
            return
        if event.what == DETAIL:
            ref, server_id = ref_and_id(event)
            if server_id is not None:
                self._ids[name].setdefault(ref, []).append(server_id)
            if UNOBSERVED in event.value[3:]:
                self._revised[ref] = {"status": INFO}
            elif DIVERTED in event.value[3:]:  # the judge may require it
                self._revised[ref] = {"status": OK, "at_ns": event.call_ns}
        elif event.what in (CHANGE, DELETE):
            self.with_edits.add(name)
            if self._edited is not None:
                self._edited.setdefault(name, {}).setdefault(event.value[0], event)
        elif event.what == WRITE and name in self.acknowledged:
            values = None if isinstance(event.value, str) else next(iter(event.value[3:]), None)
            at_ns = event.return_ns or event.call_ns
            self._writes[name].append(Write(*ref_and_id(event), event.status, at_ns, values, event.call_ns))
            self.acknowledged[name] += event.status == OK
            if self.acknowledged[name] == self._max_acknowledged:
                del self.acknowledged[name]

    def writes(self) -> dict[str, list[Write]]:
        for some in self._writes.values() if self._revised else ():
            some[:] = [write._replace(**self._revised.get(write.ref, {})) for write in some]
        return {name: list(_with_ids(some, self._ids[name])) for name, some in self._writes.items()}


def own_prefixes(writes: Mapping[str, list[Write]]) -> dict[str, set[str]]:
    """Return, by ledger, the prefixes of its generated refs. A script may pass refs on to another ledger's `write`."""
    used = {
        name: {match[1] for write in cooperatively(some) if (match := GENERATED_REF.fullmatch(write.ref))}
        for name, some in writes.items()
    }
    users = Counter(prefix for prefixes in used.values() for prefix in prefixes)
    return {name: {prefix for prefix in prefixes if users[prefix] == 1} for name, prefixes in used.items()}


def _with_ids(writes: list[Write], ids: dict[str, list[str]]) -> Iterator[Write]:
    """A retried write may have got several ids. The further ones are read too, but need not exist."""
    for write in writes:
        if write.ref not in ids:
            yield write
            continue
        first, *further = dict.fromkeys(one for one in (write.server_id, *ids[write.ref]) if one is not None)
        yield write._replace(server_id=first)
        yield from (write._replace(server_id=one, status=INFO) for one in further)
