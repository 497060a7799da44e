"""The events of each ledger as columns, with one row for each write."""

import struct
from array import array
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from enum import Enum, auto
from sys import intern
from typing import Any, Final, NamedTuple

import numpy as np

from swarmproof.core.features import FEATURES
from swarmproof.core.message import Message
from swarmproof.judge.foreign.events import LARGEST, Event
from swarmproof.judge.run_events import EventStream, Ints
from swarmproof.load.tracking.call_log import request_key
from swarmproof.records.histories.block_traces import BlockTrace
from swarmproof.records.histories.entry_values import Values
from swarmproof.records.histories.ledgers import (
    CHANGE,
    DECLARE,
    DELETE,
    DETAIL,
    DIVERTED,
    FOUND,
    PROOF,
    READ,
    RESOURCE,
    SAW,
    UNOBSERVED,
    UNOBSERVED_EDIT,
    VALUES,
    WITHOUT_SETUP,
    WRITE,
    Reading,
    as_text,
    trace_of,
)
from swarmproof.records.histories.operations import FAIL, INFO, OK, HistoryError
from swarmproof.records.storage.formats import LEDGER_FORMAT

ACKNOWLEDGED: Final = 0
INDETERMINATE: Final = 1
REFUSED: Final = 2
_OUTCOMES: Final = {OK: ACKNOWLEDGED, INFO: INDETERMINATE, FAIL: REFUSED}
STEP_KINDS: Final = (WRITE, CHANGE, DELETE, SAW)
_KIND_NUMBERS: Final = {kind: STEP_KINDS.index(kind) for kind in (CHANGE, DELETE, SAW)}
#: The numbers of one step. `text_end` is where its key and source end in the text of all steps.
_COLUMNS: Final = np.dtype(
    [
        *((name, "q") for name in ("call_ns", "return_ns", "key_hash", "text_end")),
        *(("text_bytes", "I"), ("key_chars", "I"), ("kind", "B"), ("outcome", "B"), ("may_repeat", "?")),
    ]
)
_ROW: Final = struct.Struct("=qqqqIIBB?")


class ReadProblem(Enum):
    """Why a ledger has no final read that can be trusted."""

    PROOF_FAILED = auto()
    NOT_PROVED = auto()
    NOT_READ = auto()
    READ_FAILED = auto()
    INCOMPLETE = auto()
    #: Absence from its result proves nothing (`Reading.doubt`).
    DOUBTFUL = auto()

    def describe(self, detail: Message | None = None, subject: str = "the reader") -> Message:
        """`detail` is what the reader reported."""
        match self:
            case ReadProblem.PROOF_FAILED:
                return (detail or Message("it did not finish")).with_prefix(f"{subject} failed its initial check: ")
            case ReadProblem.NOT_PROVED:
                return Message(f"{subject} was never seen to return an acknowledged write")
            case ReadProblem.NOT_READ:
                return Message("there was no final read")
            case ReadProblem.READ_FAILED:
                return (detail or Message("it did not finish")).with_prefix("the final read failed: ")
            case ReadProblem.INCOMPLETE:
                return Message("the record of the final read is incomplete")
            case ReadProblem.DOUBTFUL:
                return detail or Message("the final read is in doubt")


class Step(NamedTuple):
    """One thing that was done to an entry: `kind` is the name of its event."""

    kind: str
    #: The entry's ref or id.
    key: str
    #: None for a deletion, a write without a value, and a read that found nothing.
    values: Values | None
    call_ns: int
    #: `LARGEST` if it is indeterminate.
    return_ns: int
    outcome: int
    #: The packed `trace` or, of a read, the name of its request.
    source: str
    #: It was retried, and an earlier attempt may still take effect.
    may_repeat: bool = False
    #: The `Event.client` that made it.
    user: Any = None

    @property
    def trace(self) -> BlockTrace:
        return trace_of(None if self.kind in (SAW, READ) else self.source)


class Steps:
    """Changes, deletions and reads in packed form. Most are only checked by column, and never become a `Step`."""

    def __init__(self, steps: Iterable[Step] = ()) -> None:
        self.values: list[Values | None] = []
        self._users: list[Any] = []
        self._rows, self._text = bytearray(), bytearray()
        for step in steps:
            self.add(*step)

    def add(  # noqa: PLR0917  # the fields of `Step`
        self,
        kind: str,
        key: str,
        values: Values | None,
        call_ns: int,
        return_ns: int,
        outcome: int,
        source: str,
        may_repeat: bool,
        user: Any,
    ) -> None:
        text = (key + source).encode("utf-8", "surrogatepass")
        self._text += text
        end, number = len(self._text), _KIND_NUMBERS[kind]
        self._rows += _ROW.pack(call_ns, return_ns, hash(key), end, len(text), len(key), number, outcome, may_repeat)
        self.values.append(values)
        self._users.append(user)

    def column(self, name: str) -> Ints:
        """Return a view of one of `_COLUMNS`. A kind is an index of `STEP_KINDS`."""
        return np.frombuffer(self._rows, _COLUMNS)[name]

    def places_of(self, *kinds: str) -> Ints:
        return np.flatnonzero(np.isin(self.column("kind"), [_KIND_NUMBERS[kind] for kind in kinds]))

    def make_indeterminate(self, place: int) -> None:
        self.column("outcome")[place], self.column("return_ns")[place] = INDETERMINATE, LARGEST

    def __len__(self) -> int:
        return len(self.values)

    def __getitem__(self, place: int) -> Step:
        values, row = self.values[place], _ROW.unpack_from(self._rows, place * _ROW.size)
        call_ns, return_ns, _, end, size, chars, kind, outcome, may_repeat = row
        text = self._text[end - size : end].decode("utf-8", "surrogatepass")
        key, source, user = text[:chars], text[chars:], self._users[place]
        return Step(STEP_KINDS[kind], key, values, call_ns, return_ns, outcome, source, may_repeat, user)

    def __iter__(self) -> Iterator[Step]:
        return map(self.__getitem__, range(len(self)))


@dataclass(slots=True)
class Writes:
    refs: list[str] = field(default_factory=list)
    ids: list[str | None] = field(default_factory=list)
    users: list[Any] = field(default_factory=list)
    #: Packed; see `trace`.
    requests: list[str | None] = field(default_factory=list)
    outcomes: bytearray = field(default_factory=bytearray)
    call_ns: array[int] = field(default_factory=lambda: array("q"))
    #: `LARGEST` for an indeterminate write.
    return_ns: array[int] = field(default_factory=lambda: array("q"))
    #: Row and id, for retried writes that were assigned several ids.
    further_ids: list[tuple[int, str]] = field(default_factory=list)
    #: By ref, for writes with more than one attempt.
    attempts: dict[str, int] = field(default_factory=dict)
    #: By ref, until when the client waited for an indeterminate write.
    waited_until_ns: dict[str, int] = field(default_factory=dict)
    #: By ref, why a write is indeterminate, such as `PARTIAL` or `STOPPED`.
    causes: dict[str, str] = field(default_factory=dict)
    #: By row, for the writes that have a value.
    field_values: dict[int, Values] = field(default_factory=dict)
    #: By ref or id, a moment within each write or edit whose connection lacked the requests of `on_start`.
    without_setup: dict[str, list[int]] = field(default_factory=dict)

    def trace(self, row: int) -> BlockTrace:
        return trace_of(self.requests[row])

    def as_step(self, row: int) -> Step:
        ref, times = self.refs[row], (self.call_ns[row], self.return_ns[row])
        values, source = self.field_values.get(row), self.requests[row] or ""
        return Step(WRITE, ref, values, *times, self.outcomes[row], source, ref in self.attempts, self.users[row])

    def ends(self) -> Ints:
        """When the client stopped waiting for each; `LARGEST` if it never did."""
        end = np.array(self.return_ns)
        for row in np.flatnonzero(end == LARGEST).tolist():
            end[row] = self.waited_until_ns.get(self.refs[row], LARGEST)
        return end

    def times(self) -> tuple[Ints, Ints, Ints]:
        """The starts and ends of the acknowledged writes, and the ends of the others."""
        end, is_ok = self.ends(), np.asarray(self.outcomes) == ACKNOWLEDGED
        return np.asarray(self.call_ns)[is_ok], end[is_ok], end[~is_ok]


@dataclass(slots=True)
class FinalRead:
    call_ns: int
    how: Reading
    counts: Counter[str] = field(default_factory=Counter)
    #: By id, the ref that a lookup returned.
    stored: dict[str, str] = field(default_factory=dict)
    #: By ref or id.
    field_values: dict[str, Values] = field(default_factory=dict)

    def as_step(self) -> Step:
        return Step(READ, "", None, self.call_ns, LARGEST, ACKNOWLEDGED, "the final read")


@dataclass(kw_only=True)
class Narrowed:
    """What the ledger of a `Resource` still needs after it was narrowed to what can be judged."""

    #: By what was left out and why, the paths of the objects.
    skipped: dict[tuple[str, Message], set[str]] = field(default_factory=lambda: defaultdict(set))
    foreign_edits: int = 0
    #: The fields that a PUT has omitted. The final read records them, since it may show that they were kept.
    omitted_fields: set[str] = field(default_factory=set)
    #: The steps on its objects before any were left out. Their requests were all inside a block.
    all_steps: list[Step] = field(default_factory=list)
    #: By field, the script's acknowledged edits, if the proof has seen none take effect; "" stands for deletions.
    unproved_edits: Counter[str] = field(default_factory=Counter)


@dataclass(slots=True)
class LedgerHistory:
    writes: Writes = field(default_factory=Writes)
    within_s: float | None = None
    follows: str | None = None
    read: FinalRead | None = None
    #: The changes, the deletions and what was passed to `saw`.
    steps: Steps = field(default_factory=Steps)
    reads_may_be_stale: bool = False
    #: The statuses that its `refused` lists.
    refused_statuses: list[int] = field(default_factory=list)
    resource: Narrowed | None = None
    #: Why the final read cannot be used; None if it can.
    read_problem: ReadProblem | None = None
    #: What the reader reported about it.
    problem_detail: Message | None = None
    #: The advice that the reader's reports end with.
    next_steps: list[str] = field(default_factory=list)
    #: When its reader began, after the setups.
    declared_ns: int = 0

    def set_problem(self, problem: ReadProblem, detail: str | None = None) -> None:
        text = str(detail or "")
        next_step = next(filter(text.endswith, self.next_steps), "")
        self.read_problem, self.problem_detail = problem, Message.from_record(text, next_step) if text else None

    def why_unreadable(self) -> Message | None:
        """Describe `read_problem`, with its advice in a separate field."""
        return self.read_problem.describe(self.problem_detail) if self.read_problem else None


def ledgers_in(events: Iterable[Event]) -> dict[str, LedgerHistory]:
    """By name. The events may come in any order. Errors: HistoryError."""
    ledgers: dict[str, LedgerHistory] = defaultdict(LedgerHistory)
    others: dict[str, list[Event]] = defaultdict(list)
    try:
        for row in events.rows if isinstance(events, EventStream) else events:
            user, what, ref, call_ns, return_ns, status, _, name, request, _, _ = row
            if what in _KIND_NUMBERS:
                key, values = ref[0], ref[1]
                if type(key) is not str or (values is not None if what == DELETE else type(values) is not str):
                    raise TypeError(f"a {what} cannot have the value {ref!r}")
                if what == SAW:
                    call_ns, request = 0 if ref[2] is None else call_ns - int(ref[2]), ref[3]
                ledgers[name].steps.add(
                    what,
                    key,
                    values,
                    call_ns,
                    return_ns or LARGEST,
                    _OUTCOMES[status],
                    request or "",
                    len(ref) == 3,
                    user,
                )
                continue
            if what != WRITE:
                if what == DECLARE:  # before the writes that follow it are misread as damaged
                    LEDGER_FORMAT.check(ref, f"the ledger {name!r}", HistoryError)
                others[name].append(Event(*row))
                continue
            writes, server_id = ledgers[name].writes, None
            if type(ref) is list:
                if len(ref) > 3:
                    ref, server_id, attempts, values = ref
                    if type(values) is not str:
                        raise TypeError(f"a value must be a string, not {values!r}")
                    writes.field_values[len(writes.refs)] = values
                else:
                    ref, server_id, attempts = ref
                if attempts > 1:
                    writes.attempts[ref] = attempts
            if type(ref) is not str or not (server_id is None or type(server_id) is str):
                raise ValueError(f"refs and ids must be strings, not {Event(*row).value!r}")
            writes.refs.append(ref)
            writes.ids.append(server_id)
            writes.users.append(user)
            writes.requests.append(request and intern(request))
            writes.outcomes.append(_OUTCOMES[status])
            writes.call_ns.append(call_ns)
            writes.return_ns.append(LARGEST if return_ns is None else return_ns)
        for name in {*ledgers, *others}:
            if not isinstance(name, str):
                raise TypeError("its key must be the ledger's name")
            _complete(ledgers[name], sorted(others.pop(name, ()), key=lambda one: one.call_ns))
    except (TypeError, ValueError, LookupError, AttributeError, OverflowError, struct.error) as error:
        raise HistoryError(f"invalid ledger event: {error}") from error
    return dict(sorted(ledgers.items()))


def _complete(ledger: LedgerHistory, events: list[Event]) -> None:
    by_kind: dict[str, list[Event]] = {what: [] for what in (DECLARE, DETAIL, PROOF, FOUND, VALUES, READ, RESOURCE)}
    for event in events:
        if event.what not in by_kind:
            raise ValueError(f"unknown operation {event.what!r}")
        by_kind[event.what].append(event)
    for event in by_kind[DECLARE]:
        if next_step := event.value.get("next_step"):
            ledger.next_steps.append(str(next_step))
            continue
        if event.value.get("edits"):
            ledger.reads_may_be_stale = bool(event.value.get("reads_may_be_stale"))
            continue
        within_s, follows = event.value.get("within_s"), event.value.get("follows")
        ledger.declared_ns = ledger.declared_ns or event.call_ns
        ledger.within_s = None if within_s is None else float(within_s)
        ledger.refused_statuses += map(int, event.value.get("refused", ()))
        ledger.follows = None if follows is None else str(follows)
    if retracted := {one.value[0] for one in by_kind[DETAIL] if UNOBSERVED_EDIT in one.value[3:]}:
        for place, step in enumerate(ledger.steps):
            if step.key in retracted and step.kind != SAW:
                ledger.steps.make_indeterminate(place)
    _add_details(ledger.writes, [one for one in by_kind[DETAIL] if UNOBSERVED_EDIT not in one.value[3:]])
    proofs, reads = by_kind[PROOF], by_kind[READ]
    is_proved = any(proof.status == OK for proof in proofs)
    if proofs and not is_proved:
        ledger.set_problem(ReadProblem.PROOF_FAILED, proofs[-1].error)
    elif not reads:
        ledger.set_problem(ReadProblem.NOT_READ)
    elif reads[-1].status != OK:
        ledger.set_problem(ReadProblem.READ_FAILED, reads[-1].error)
    elif not is_proved:
        ledger.set_problem(ReadProblem.NOT_PROVED)
    elif read := _final_read(reads[-1], by_kind[FOUND] + by_kind[VALUES]):
        ledger.read = read
        _acknowledge_diverted(ledger.writes, read)
        if read.how.doubt:
            ledger.set_problem(ReadProblem.DOUBTFUL, read.how.doubt)
    else:
        ledger.set_problem(ReadProblem.INCOMPLETE)
    if by_kind[RESOURCE]:
        narrow: Callable[[LedgerHistory, list[Event]], Narrowed] = FEATURES["resource-history"]
        ledger.resource = narrow(ledger, by_kind[RESOURCE])


def _add_details(writes: Writes, details: list[Event]) -> None:
    ids: dict[str, list[str]] = defaultdict(list)
    for event in details:
        ref, server_id, attempts, *cause = event.value
        if cause == [WITHOUT_SETUP]:
            writes.without_setup.setdefault(ref, []).append(event.call_ns)
            continue
        if cause:
            (writes.causes[ref],) = cause
        writes.waited_until_ns.setdefault(ref, event.call_ns)
        if server_id is not None:
            ids[ref].append(as_text(server_id))
        if attempts > 1:
            writes.attempts[ref] = attempts
    for row, ref in enumerate(writes.refs if UNOBSERVED in writes.causes.values() else ()):
        if writes.causes.get(ref) == UNOBSERVED:
            writes.outcomes[row], writes.return_ns[row] = INDETERMINATE, LARGEST
    for row, ref in enumerate(writes.refs if ids else ()):
        if ref in ids:
            first, *further = dict.fromkeys(one for one in (writes.ids[row], *ids[ref]) if one is not None)
            writes.ids[row] = first
            writes.further_ids += [(row, one) for one in further]


def _acknowledge_diverted(writes: Writes, read: FinalRead) -> None:
    """A path that has stored a write is no login page. A retried write may have been stored by another attempt."""
    routes = {
        row: tuple(request_key(attempt.method, attempt.location) for attempt in writes.trace(row).last_tries)
        for row, ref in enumerate(writes.refs if DIVERTED in writes.causes.values() else ())
        if writes.causes.get(ref) == DIVERTED
    }
    found = (row for row in routes if writes.refs[row] in read.counts or writes.ids[row] in read.counts)
    storing = {routes[row] for row in found if writes.refs[row] not in writes.attempts}
    for row in (row for row, route in routes.items() if route in storing):
        writes.outcomes[row], writes.return_ns[row] = ACKNOWLEDGED, writes.waited_until_ns[writes.refs[row]]


def _final_read(event: Event, chunks: list[Event]) -> FinalRead | None:
    fields: dict[str, Any] = event.value
    read = FinalRead(event.call_ns, Reading(**{name: fields[name] for name in Reading._fields if name in fields}))
    total = 0
    for chunk in chunks:
        number, values = chunk.value
        if (chunk.client, number) != (event.client, fields["number"]):
            continue
        total += len(values)
        if chunk.what == VALUES:
            read.field_values.update(values)
        elif set(map(type, values)) == {str}:
            read.counts.update(values)
        else:
            read.stored.update(values)
    if set(map(type, read.field_values.values())) - {str}:
        raise TypeError("the values of a final read must be strings")
    return read if total == fields["total"] else None
