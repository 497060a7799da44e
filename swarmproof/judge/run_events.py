"""What a run's users did with more than single keys, as the judges of the models take it."""

from array import array
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import chain, tee
from pkgutil import resolve_name
from typing import Any

import numpy as np
from numpy.typing import NDArray

from swarmproof.judge.foreign.events import LARGEST, Event, made_event
from swarmproof.judge.transactions.columns import without_gc
from swarmproof.records.events import LIST_APPEND, TRANSACTION, RecordedEvent, read_event_fields, read_events
from swarmproof.records.history import consumes, is_write
from swarmproof.records.ledgers import LEDGER
from swarmproof.records.operations import OK
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.workloads import installed

Ints = NDArray[np.int64]
Bools = NDArray[np.bool_]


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
    packed: Any = None
    others: dict[str, list[Event]] = field(default_factory=dict)
    packed_workload: str = LIST_APPEND  # the released constructor implied it
    #: Which rows of `activity` belong to ledgers.
    in_ledger: Bools | np.bool_ = np.False_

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
    return gathered(_with_models(read_event_fields(run), errors_ns))


@without_gc()
def gathered(events: Iterable[tuple[str, Event]]) -> RunEvents:
    """`events`: each with its model."""
    call, ret, flags = array("q"), array("q"), bytearray()
    known: dict[tuple[str, str, str], bytes] = {}
    others: dict[str, list[Event]] = {}
    packers = {name: spec.pack for name, spec in installed().items() if spec.pack}
    chosen = ""

    def to_pack() -> Iterator[Event]:
        """The events of the first workload that can be packed. One pass can stream to only one consumer."""
        nonlocal chosen
        last_kind, row = None, b""
        for model, event in events:
            call.append(event.call_ns)
            ret.append(LARGEST if event.return_ns is None else event.return_ns)
            kind = model, event.what, event.status
            if kind[1] == TRANSACTION:
                last_kind, row = kind, _flags(model, event)
            elif kind != last_kind:  # comparing is cheaper than hashing three new strings
                last_kind, row = kind, known.get(kind) or known.setdefault(kind, _flags(model, event))
            flags.extend(row)
            if model == chosen or (not chosen and model in packers):
                chosen = model
                yield event
            else:
                others.setdefault(model, []).append(event)

    stream = to_pack()
    first = next(stream, None)
    packed = None if first is None else resolve_name(packers[chosen])(chain([first], stream))
    is_ok, changes, reads, in_ledger = np.frombuffer(flags, np.bool_).reshape(-1, 4).T.copy()
    activity = Activity(np.asarray(call), np.asarray(ret), is_ok, changes, reads)
    return RunEvents(activity, packed, others, chosen, in_ledger)


def _flags(model: str, event: Event) -> bytes:
    changes = _changes(model, event)
    return bytes((event.status == OK, changes, not changes or consumes(model, event.what), model == LEDGER))


def as_judged(run: RunDirectory, errors_ns: Mapping[str, int]) -> Iterator[tuple[RecordedEvent, Event]]:
    """Each event as it was recorded, and as `run_events` takes it."""
    recorded, copies = tee(read_events(run))
    return zip(recorded, (event for _, event in _with_models(copies, errors_ns)), strict=True)


def _with_models(events: Iterable[tuple[Any, ...]], errors_ns: Mapping[str, int]) -> Iterator[tuple[str, Event]]:
    """Each event with the interval in which it surely took place, and each client with a number of its own."""
    clients: dict[tuple[str, int], int] = {}
    for fields in events:
        process, client, model, what, key, value, call, ret, status, told, node, final, _, error = fields
        client = clients.setdefault((process, client), len(clients) + 1)
        if process in errors_ns:
            call, ret = call - errors_ns[process], None if ret is None else ret + errors_ns[process]
        yield model, made_event((client, what, value, call, ret, status, told, key, error or None, final, node))


def as_line(event: Event, model: str) -> dict[str, Any]:
    """As `foreign/own.py` reads it. Operations alone do not always tell what they are about."""
    line = {"model": model, "client": event.client, "op": event.what, "value": event.value}
    line["call"] = max(0, event.call_ns)
    line |= {} if event.return_ns is None else {"return": max(0, event.return_ns)}
    line["status"] = event.status
    if event.status == OK and not event.told and event.value is not None and not _changes(model, event):
        line["told"] = False  # the value is the question, not an answer
    more = {"key": event.key, "error": event.error, "final": event.final or None, "node": event.node}
    return {**line, **{name: value for name, value in more.items() if value is not None}}


def no_events() -> RunEvents:
    """Of a bare history."""
    none = np.zeros(0, np.int64)
    return RunEvents(Activity(none, none, *[none.astype(np.bool_)] * 3))


def _changes(model: str, event: Event) -> bool:
    return is_write(model, event.what, event.value) or consumes(model, event.what)
