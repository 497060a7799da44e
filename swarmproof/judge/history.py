"""A history as columns: one numpy array per field, values replaced by numbers.

A million operations as Python objects cost a gigabyte and half a minute; as columns they cost a hundred
megabytes, and every rule of the zone algorithm becomes a sort or a prefix maximum over arrays.

Each distinct ``(key, value)`` pair is a *version* of the key, made by the write of that value and known by a
number. A key's version for the value None stands for "absent, as it was at first". A delete has no value; the version
that it makes (its tombstone) is found in ``order/tombstones.py``.
"""

from array import array
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import chain, count
from typing import Any, Protocol

import numpy as np
from numpy.typing import NDArray

from swarmproof.judge.transactions.columns import without_gc
from swarmproof.records.histories.operations import FAIL, INFO, OK, HistoryError, Operation

Ints = NDArray[np.int64]
Bools = NDArray[np.bool_]
Value = str | bytes | None

GET = 0
PUT = 1
CAS = 2
APPEND = 3
DELETE = 4
#: A cas whose precondition failed: it wrote nothing and tells what it saw, so it is judged as a read.
FAILED_CAS = 5

KIND_OF_OP = {"get": GET, "put": PUT, "cas": CAS, "append": APPEND, "delete": DELETE}
OP_OF_KIND = ("get", "put", "cas", "append", "delete", "cas")

STATUS_OK = 0
STATUS_FAIL = 1
STATUS_INFO = 2
_STATUS = {OK: STATUS_OK, FAIL: STATUS_FAIL, INFO: STATUS_INFO}
STATUS_NAMES = (OK, FAIL, INFO)

#: No version: the operation wrote or saw nothing that can be named.
NONE = -1
#: The return time of an operation that was never answered.
NEVER = int(np.iinfo(np.int64).max)
#: A reply that names no version.
NO_VERSION = -1


def as_text(value: bytes) -> str | bytes:
    """Text where the bytes are UTF-8. Some stores know no difference (etcd keeps bytes), so it is none here."""
    try:
        return value.decode()
    except UnicodeDecodeError:
        return value


def normalized(value: Value) -> Value:
    return as_text(value) if type(value) is bytes else value


def as_bytes(value: str | bytes) -> bytes:
    return value.encode() if isinstance(value, str) else value


def same(one: Value, other: Value) -> bool:
    """Whether two values are one: text is its UTF-8."""
    return one == other or (one is not None and other is not None and as_bytes(one) == as_bytes(other))


def joined(before: str | bytes, part: str | bytes) -> str | bytes:
    """What an append makes of a value. Parts that are no text can make one together."""
    if isinstance(before, str) and isinstance(part, str):
        return before + part
    return as_text(as_bytes(before) + as_bytes(part))


@dataclass(slots=True)
class History:
    """Columns over all operations (``len(history)`` rows), and the table of versions.

    ``wrote``   version that was written (put, append, cas), NONE for get and delete
    ``before``  version seen: the value read (get, failed cas) or demanded (successful or unanswered cas)
    ``node``    the cluster's node that was asked, NONE where nobody says
    ``named``   the number by which the reply named the version, NO_VERSION where it named none
    ``session`` what one client did over one connection, by number; empty unless it was asked for
    ``refused_matches`` rows of failed cas that told of seeing the very value that they demanded
    ``refused_cas`` by row of a failed cas what it had demanded and was to write: columns keep what it saw
    ``version_key``, ``values``, ``initial``: per version its key and value; per key its version for "absent"
    """

    keys: list[str] = field(default_factory=list)
    values: list[Value] = field(default_factory=list)
    version_key: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    initial: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    id: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    client: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    node: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    key: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    kind: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    status: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    call: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    ret: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    wrote: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    before: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    named: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    stale: Bools = field(default_factory=lambda: np.zeros(0, np.bool_))
    final: Bools = field(default_factory=lambda: np.zeros(0, np.bool_))
    session: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    refused_matches: Ints = field(default_factory=lambda: np.zeros(0, np.int64))
    refused_cas: dict[int, tuple[Value, Value]] = field(default_factory=dict)

    def __len__(self) -> int:
        return len(self.id)

    @property
    def is_write(self) -> Bools:
        """Rows that write when they take effect (a failed cas does not)."""
        result: Bools = (self.kind >= PUT) & (self.kind <= DELETE)
        return result

    @property
    def is_untold(self) -> Bools:
        """Failed cas of which it is only known what they did not see."""
        result: Bools = (self.kind == FAILED_CAS) & (self.status == STATUS_OK) & (self.before == NONE)
        return result

    @property
    def is_acknowledged_write(self) -> Bools:
        result: Bools = self.is_write & (self.status == STATUS_OK)
        return result

    @property
    def is_read(self) -> Bools:
        """Answered reads that linearizability speaks of: gets and failed cas, without stale gets."""
        read = ((self.kind == GET) & ~self.stale) | (self.kind == FAILED_CAS)
        result: Bools = read & (self.status == STATUS_OK) & (self.before != NONE)
        return result

    def text(self, version: int) -> bytes:
        """A version's value as bytes, which are empty for an absent key."""
        return as_bytes(self.values[version] or "")

    def rows_of_keys(self) -> list[Ints]:
        """Per key the rows of its operations, ascending."""
        order = np.argsort(self.key, kind="stable")
        bounds = np.searchsorted(self.key[order], np.arange(len(self.keys) + 1))
        return [order[bounds[number] : bounds[number + 1]] for number in range(len(self.keys))]


def by_key(keys: Ints, rows: Ints) -> dict[int, Ints]:
    """`rows` in parts, by what `keys` says of each."""
    if not len(rows):
        return {}
    order = rows[np.argsort(keys[rows], kind="stable")]
    distinct, starts = np.unique(keys[order], return_index=True)
    return dict(zip(distinct.tolist(), np.split(order, starts[1:]), strict=True))


def one_key(history: History, key: int, rows: Ints) -> History:
    """The history of one key alone, whose rows are `rows`; with what its refused cas were to write among the values."""
    versions = np.flatnonzero(history.version_key == key)
    values = [history.values[version] for version in versions.tolist()]
    number: dict[Value, int] = {value: place for place, value in enumerate(values)}
    refused: dict[int, tuple[Value, Value]] = {}
    for place in np.flatnonzero(history.kind[rows] == FAILED_CAS).tolist():
        demanded, written = history.refused_cas[int(rows[place])]
        refused[place] = demanded, written
        for value in (demanded, written):
            number.setdefault(normalized(value), len(number))

    def renumbered(column: Ints) -> Ints:
        return np.where(column == NONE, NONE, np.searchsorted(versions, column))

    columns = {name: getattr(history, name)[rows] for name in COLUMNS}
    columns |= {name: renumbered(columns[name]) for name in ("wrote", "before")}
    columns["key"] = np.zeros(len(rows), np.int64)
    return History(
        keys=[history.keys[key]],
        values=list(number),
        version_key=np.zeros(len(number), np.int64),
        initial=np.array([number[None]]),
        refused_matches=np.flatnonzero(np.isin(rows, history.refused_matches)),
        refused_cas=refused,
        **columns,
    )


@without_gc()
def read_history(
    operations: Iterable[Operation], *, widen_ns: Mapping[str, int] | None = None, sessions: bool = False
) -> History:
    """Gather operations into columns. ``widen_ns``: by process, how wrong its clock may be; the intervals of its
    operations are widened by so much on both sides. ``sessions``: also tell the sessions of clients apart.

    Errors: HistoryError for what is no operation at all.
    """
    try:
        if not sessions:
            return _read(operations, widen_ns or {})
        speakers = Speakers(operations)
        history = _read(speakers, widen_ns or {})
        history.session = speakers.sessions(history)
        return history
    except OverflowError as error:
        raise HistoryError("the history holds a number of more than 64 bits") from error
    except AttributeError as error:
        raise HistoryError(f"a history is made of operations (read_jsonl reads them from a file): {error}") from error
    except (KeyError, TypeError, ValueError) as error:
        raise HistoryError(f"the history holds an operation of an unknown kind: {error}") from error


class _Outcomes(Protocol):
    call: Ints
    status: Any  # an array of integers of any width, as is `node`
    node: Any


class Speakers:
    """Operations as they pass by, with who sent each. Clients are numbered by each process for itself.

    A session is one connection: what a store promises to one it does not promise to the next. So it is what a client
    does at one node, and ends where an operation failed, was left unanswered or had to be sent again.
    """

    def __init__(self, operations: Iterable[Operation]) -> None:
        self._operations = operations
        self._numbers: dict[tuple[str, int], int] = {}
        self._speaker = array("i")
        self._again = bytearray()

    def __iter__(self) -> Iterator[Operation]:
        for operation in self._operations:
            who = operation.process, operation.client
            self._speaker.append(self._numbers.setdefault(who, len(self._numbers)))
            self._again.append(bool(operation.attempts > 1))
            yield operation

    def sessions(self, history: _Outcomes) -> Ints:
        """By row of what was made of these operations."""
        speaker, again = np.asarray(self._speaker), np.frombuffer(self._again, np.bool_)
        order = np.lexsort((history.call, speaker))
        fresh = again[order]
        fresh[1:] |= np.diff(speaker[order]) != 0
        fresh[1:] |= (history.status[order] != STATUS_OK)[:-1]
        lives = np.empty(len(order), np.int64)
        lives[order] = np.cumsum(fresh, dtype=np.uint32)
        del order  # these columns span the whole run, so few may exist at a time
        nodes = np.unique(history.node)
        lives *= len(nodes)
        lives += np.searchsorted(nodes, history.node)
        return lives


def _read(operations: Iterable[Operation], widen_ns: Mapping[str, int]) -> History:
    next_version = count().__next__
    #: By key, its number and the version of each value. Looking up a new value numbers it.
    tables: dict[str, tuple[int, dict[Value, int]]] = {}
    refused_matches: list[int] = []
    refused_cas: dict[int, tuple[Value, Value]] = {}

    def rows() -> Iterator[tuple[int, ...]]:
        for row, operation in enumerate(operations):
            if operation.key not in tables:
                tables[operation.key] = len(tables), defaultdict(next_version, {None: next_version()})
            key, versions = tables[operation.key]
            kind, status = KIND_OF_OP[operation.op], _STATUS[operation.status]
            wrote = before = NONE
            if kind == CAS and status == STATUS_OK and operation.ok is False:
                kind = FAILED_CAS
                refused_cas[row] = operation.expect, operation.value
                if not operation.untold:
                    before = versions[normalized(operation.out)]
                    if operation.out == operation.expect:
                        refused_matches.append(row)
            elif kind == CAS:
                before = versions[normalized(operation.expect)]
            elif kind == GET and status == STATUS_OK:
                before = versions[normalized(operation.out)]
            if PUT <= kind <= APPEND:
                wrote = versions[normalized(operation.value)]
            wrong_ns = widen_ns.get(operation.process, 0) if widen_ns else 0
            yield (
                operation.id,
                operation.client,
                NONE if operation.node is None else operation.node,
                key,
                kind,
                status,
                operation.call_ns - wrong_ns,
                NEVER if operation.return_ns is None or status == STATUS_INFO else operation.return_ns + wrong_ns,
                wrote,
                before,
                NO_VERSION if operation.version is None else operation.version,
                operation.stale,
                operation.final,
            )

    cells = np.fromiter(chain.from_iterable(rows()), np.int64).reshape(-1, len(COLUMNS))
    history = History(list(tables), refused_matches=np.array(refused_matches, np.int64), refused_cas=refused_cas)
    for name, column in zip(COLUMNS, cells.T, strict=True):
        setattr(history, name, column.astype(getattr(history, name).dtype))
    _set_versions(history, list(tables.values()), next_version())
    return history


def _set_versions(history: History, tables: list[tuple[int, dict[Value, int]]], total: int) -> None:
    """Fill in the value and the key of each version. `tables` has each key's number, and its versions by value."""
    history.initial = np.array([versions[None] for _, versions in tables], np.int64)
    history.values = [None] * total
    history.version_key = np.empty(len(history.values), np.int64)
    for key, versions in tables:
        for value, version in versions.items():
            history.values[version], history.version_key[version] = value, key


#: The fields of `History` that have one entry for each operation.
COLUMNS = (
    "id", "client", "node", "key", "kind", "status", "call", "ret", "wrote", "before", "named", "stale", "final",
)  # fmt: skip
