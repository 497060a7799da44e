"""What a run's users did with more than single keys, as the judges of the models take it."""

import struct
from array import array
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain, count, islice, repeat
from operator import getitem, sub
from pkgutil import resolve_name
from typing import Any, Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from swarmproof.judge.foreign.events import LARGEST, Event
from swarmproof.judge.transactions.columns import without_gc
from swarmproof.records.histories.block_traces import PACKED_PREFIX
from swarmproof.records.histories.events import TRANSACTION, read_event_fields
from swarmproof.records.histories.history import consumes, is_write
from swarmproof.records.histories.ledgers import CHANGE, DELETE, LEDGER, WRITE, trace_of
from swarmproof.records.histories.operations import OK
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.workloads import installed

Ints = NDArray[np.int64]
Bools = NDArray[np.bool_]

#: Events are converted by columns, which needs no Python code for each. So many of them fit in the processor's cache.
_BATCH: Final = 128


class _Batch(NamedTuple):
    models: Sequence[str]
    #: One for each field of `Event`.
    columns: list[Sequence[Any]]

    def rows(self) -> Iterator[tuple[Any, ...]]:
        return zip(*self.columns, strict=True)

    def events(self) -> Iterator[Event]:
        return EventStream(self.rows()).events


class EventStream(Iterator[Event]):
    """Events that are made on demand. A consumer that only unpacks them is faster with `rows`, the plain tuples."""

    def __init__(self, rows: Iterator[tuple[Any, ...]]) -> None:
        self.rows = rows
        self.events: Iterator[Event] = map(tuple.__new__, repeat(Event), rows)

    def __iter__(self) -> Iterator[Event]:
        return self.events

    def __next__(self) -> Event:
        return next(self.events)


@dataclass(slots=True)
class Activity:
    """When something was done, whatever it was. ``changes``: it was to change something; ``reads``: to show it."""

    call: Ints
    ret: Ints
    is_ok: Bools
    changes: Bools
    reads: Bools


@dataclass(slots=True)
class RunEvents:
    """``packed``: the events of one workload, as its `WorkloadSpec.pack` returned them. ``others``: by workload."""

    activity: Activity
    packed: Any
    others: dict[str, list[Event]]
    packed_workload: str
    #: Which rows of `activity` belong to ledgers.
    in_ledger: Bools | np.bool_

    @property
    def ledger_acknowledgements(self) -> Ints:
        """Their times. They are the only trace of a client that reports no requests to Locust."""
        return self.activity.ret[self.in_ledger & self.activity.changes & self.activity.is_ok]

    @property
    def workloads(self) -> list[str]:
        return [*([] if self.packed is None else [self.packed_workload]), *self.others]

    def __bool__(self) -> bool:
        return bool(self.workloads)


def run_events(run: RunDirectory, errors_ns: Mapping[str, int]) -> RunEvents:
    """`errors_ns`: by process how wrong its clock may be; its events' intervals are widened by it.

    Errors: HistoryError for a damaged file.
    """
    return _gathered(_batches(read_event_fields(run), errors_ns))


def gathered(events: Iterable[tuple[str, Event]]) -> RunEvents:
    """`events`: each with its model."""
    return _gathered(_Batch(models, list(zip(*some, strict=True))) for models, some in _in_columns(events))


@without_gc()
def _gathered(batches: Iterable[_Batch]) -> RunEvents:
    call, ret, flags = array("q"), array("q"), bytearray()
    known: dict[tuple[str, str, str], bytes] = {}
    others: dict[str, list[Event]] = {}
    packers = {name: spec.pack for name, spec in installed().items() if spec.pack}
    chosen = ""

    def to_pack(batch: _Batch) -> Iterable[tuple[Any, ...]]:
        """The events of the first workload that can be packed. One pass can stream to only one consumer."""
        nonlocal chosen
        models, (_, whats, _, calls, returns, statuses, *_) = batch
        _extend(call, calls)
        _extend(ret, [LARGEST if end is None else end for end in returns])
        rows = list(map(known.get, zip(models, whats, statuses, strict=True)))
        if None in rows:
            for place, (model, event) in enumerate(zip(models, batch.events(), strict=True)):
                rows[place] = row = rows[place] or _flags(model, event)
                if event.what != TRANSACTION:  # its flags depend on its steps
                    known[model, event.what, event.status] = row
        flags.extend(b"".join(rows))  # type: ignore[arg-type]
        chosen = chosen or next(filter(packers.__contains__, models), "")
        if models.count(chosen) == len(models):
            return batch.rows()
        mine: list[Event] = []
        for model, event in zip(models, batch.events(), strict=True):
            (mine if model == chosen else others.setdefault(model, [])).append(event)
        return mine

    stream = chain.from_iterable(map(to_pack, batches))
    first = next(stream, None)
    packed = None if first is None else resolve_name(packers[chosen])(EventStream(chain([first], stream)))
    is_ok, changes, reads, in_ledger = np.frombuffer(flags, np.bool_).reshape(-1, 4).T.copy()
    activity = Activity(np.asarray(call), np.asarray(ret), is_ok, changes, reads)
    return RunEvents(activity, packed, others, chosen, in_ledger)


def _extend(column: array[int], numbers: Sequence[int]) -> None:
    """Like `extend`, but faster."""
    try:
        column.frombytes(struct.pack(f"{len(numbers)}q", *numbers))
    except struct.error as error:
        raise OverflowError(f"a time is no 64-bit integer: {error}") from error


def _flags(model: str, event: Event) -> bytes:
    changes = _changes(model, event)
    return bytes((event.status == OK, changes, not changes or consumes(model, event.what), model == LEDGER))


def with_models(events: Iterable[tuple[Any, ...]], errors_ns: Mapping[str, int]) -> Iterator[tuple[str, Event]]:
    return chain.from_iterable(zip(one.models, one.events(), strict=True) for one in _batches(events, errors_ns))


def _batches(events: Iterable[tuple[Any, ...]], errors_ns: Mapping[str, int]) -> Iterator[_Batch]:
    """Each event with the interval in which it surely took place, and each client with a number of its own."""
    next_number = count(1).__next__
    numbers: dict[str, dict[int, int]] = defaultdict(lambda: defaultdict(next_number))
    for columns in _in_columns(events):
        process, client, model, what, key, value, call, ret, status, told, node, final, _, error = columns
        client = list(map(getitem, map(numbers.__getitem__, process), client))
        if errors_ns:
            widths = list(map(errors_ns.get, process, repeat(0)))
            call = list(map(sub, call, widths))
            ret = [None if end is None else end + width for end, width in zip(ret, widths, strict=True)]
        error = [one or None for one in error]
        yield _Batch(model, [client, what, value, call, ret, status, told, key, error, final, node])


def _in_columns(rows: Iterable[tuple[Any, ...]]) -> Iterator[list[Sequence[Any]]]:
    rest = iter(rows)
    while some := list(islice(rest, _BATCH)):
        yield list(zip(*some, strict=True))


def as_line(event: Event, model: str) -> dict[str, Any]:
    """As `foreign/own.py` reads it. Operations alone do not always tell what they are about."""
    line = {"model": model, "client": event.client, "op": event.what, "value": event.value}
    line["call"] = max(0, event.call_ns)
    line |= {} if event.return_ns is None else {"return": max(0, event.return_ns)}
    line["status"] = event.status
    if event.status == OK and not event.told and event.value is not None and not _changes(model, event):
        line["told"] = False  # the value is the question, not an answer
    more = {"key": event.key, "error": event.error, "final": event.final or None, "node": event.node}
    if model == LEDGER and event.what in (WRITE, CHANGE, DELETE) and str(event.error).startswith(PACKED_PREFIX):
        more |= {"error": str(trace_of(event.error)) or None, "trace": event.error}
    return {**line, **{name: value for name, value in more.items() if value is not None}}


def _changes(model: str, event: Event) -> bool:
    return is_write(model, event.what, event.value) or consumes(model, event.what)
