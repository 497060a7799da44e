"""Transactions that read and write registers: of each write it is known who saw it, but not what it replaced.

    {"op": "txn", "value": [["r", "x", 3], ["w", "x", 4]], ...}

Written values are unique for their key, so a read names its writer. The order of the versions is known only in part
(`register_edges.py`); the rest is a choice, which `order_search.py` decides.
"""

from array import array
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

import numpy as np
from numpy.typing import NDArray

from swarmproof.judge.foreign.events import Event, mixed
from swarmproof.judge.transactions.anomalies import (
    ABORTED_READ,
    FUTURE_READ,
    INTERMEDIATE_READ,
    LOST_UPDATE,
    OWN_WRITE_MISSED,
    REFUTES,
    UNREPEATABLE_READ,
    UNWRITTEN,
    Anomaly,
)
from swarmproof.judge.transactions.columns import NEVER, STATUS_FAIL, STATUS_INFO, STATUS_OF, STATUS_OK, Ints, Moments
from swarmproof.judge.transactions.explain import moment_of
from swarmproof.judge.transactions.versions import NONE
from swarmproof.records.histories.operations import OK, HistoryError


@dataclass(slots=True)
class Accesses:
    """Reads or writes, one a row: who, of which key, and the row of the write that was seen or made."""

    transaction: Ints
    key: Ints
    value: Ints


@dataclass(slots=True)
class Registers:
    """A history of registers.

    ``writes`` are the last ones of their transactions to each key, ``reads`` those of what others wrote. ``seen``: by
    read the row of the write that it saw, NONE for the initial value. ``steps``: what each transaction did.
    """

    moments: Moments
    keys: list[Any]
    values: list[Any]
    writes: Accesses
    reads: Accesses
    seen: Ints
    committed: NDArray[np.bool_]
    steps: list[Any]
    anomalies: list[Anomaly] = field(default_factory=list)
    undecidable: str = ""
    #: The numbers of the transactions that read what was left at the end.
    final: list[int] = field(default_factory=list)


class _Gathered:
    """Anomalies while they are found: of each kind the first example, and how many."""

    def __init__(self) -> None:
        self._found: dict[str, tuple[tuple[int, ...], str]] = {}
        self._count: dict[str, int] = {}

    def add(self, name: str, transactions: tuple[int, ...], sentence: str) -> None:
        self._found.setdefault(name, (transactions, sentence))
        self._count[name] = self._count.get(name, 0) + 1

    def __contains__(self, name: str) -> bool:
        return name in self._found

    def anomalies(self) -> list[Anomaly]:
        return [
            Anomaly(name, REFUTES[name], *self._found[name], self._count[name])
            for name in REFUTES
            if name in self._found
        ]


def read_registers(events: Iterable[Event], initial: Any = None) -> Registers:
    """`initial`: what every key held at first. Errors: HistoryError for what is no transaction of reads and writes."""
    found = _Gathered()
    status, client, call, ret = array("b"), array("q"), array("q"), array("q")
    nodes = array("h")
    clients: dict[Any, int] = {}
    keys: dict[Any, int] = {}
    values: dict[Any, int] = {initial: 0}
    writes, reads = array("q"), array("q")  # the rows of `Accesses`, one after another
    replaced: dict[tuple[int, int], int] = {}  # written, and then written over by the same transaction
    steps: list[Any] = []
    final: list[int] = []

    for number, event in enumerate(events):
        status.append(STATUS_OF[event.status])
        client.append(clients.setdefault(event.client, len(clients)))
        call.append(event.call_ns)
        ret.append(NEVER if event.return_ns is None else event.return_ns)
        nodes.append(event.node or 0)
        steps.append(event.value)
        if event.final:
            final.append(number)
        now: dict[int, int] = {}
        own: dict[int, int] = {}
        try:
            for step in event.value or ():
                what, name = step[0], step[1]
                key = keys.setdefault(name, len(keys))
                if what == "w":
                    value = values.setdefault(step[2], len(values))
                    if key in own:
                        replaced[key, own[key]] = number
                    own[key] = now[key] = value
                elif what != "r":
                    raise HistoryError(f"an rw-register transaction has no {what!r}: its steps are r and w")
                elif event.status == OK and event.told:
                    value = 0 if step[2] is None else values.setdefault(step[2], len(values))
                    if key not in now:
                        reads.extend((number, key, value))
                    elif now[key] != value:
                        missed = key in own
                        sentence = (
                            f"T{number} wrote {name}, and its next read shows {step[2]!r}"
                            if missed
                            else f"T{number} read {name} twice, and the second time {step[2]!r}"
                        )
                        found.add(OWN_WRITE_MISSED if missed else UNREPEATABLE_READ, (number,), sentence)
                    now[key] = value
        except (TypeError, ValueError, IndexError, KeyError) as error:
            shown = repr(event.value)[:100]
            raise HistoryError(
                f"transaction {number + 1} is not a list of [what, key, value]: {shown} ({error})"
            ) from error
        for key, value in own.items():
            writes.extend((number, key, value))
    moments = Moments(
        *(np.asarray(status, np.int64), np.asarray(client), np.asarray(call), np.asarray(ret), list(clients)),
        np.asarray(nodes),
    )
    history = Registers(
        moments,
        list(keys),
        list(values),
        Accesses(*np.asarray(writes).reshape(-1, 3).T),
        Accesses(*np.asarray(reads).reshape(-1, 3).T),
        np.zeros(0, np.int64),
        moments.status == STATUS_OK,
        steps,
        final=final,
    )
    _find_writers(history, replaced, found)
    history.anomalies = found.anomalies()
    return history


def _find_writers(history: Registers, replaced: dict[tuple[int, int], int], found: _Gathered) -> None:
    """Which write each read saw; reads that saw something impossible are told, and left out."""
    writes, reads, moments = history.writes, history.reads, history.moments
    rows: dict[tuple[int, int], int] = {}
    for row, name in enumerate(zip(writes.key.tolist(), writes.value.tolist(), strict=True)):
        if name in rows or name in replaced:
            key, value = history.keys[name[0]], history.values[name[1]]
            history.undecidable = f"{value!r} was written to {key} twice: only unique values identify their writer"
            return
        rows[name] = row
    seen, good = [], []
    writers, status = [*writes.transaction.tolist(), NONE], moments.status.tolist()
    for number, key, value in zip(reads.transaction.tolist(), reads.key.tolist(), reads.value.tolist(), strict=True):
        row = rows.get((key, value), NONE)
        writer = replaced.get((key, value), writers[row])
        said = f"T{number} read {history.values[value]!r} in {history.keys[key]}"
        is_good = False
        if writer != NONE and not value:
            history.undecidable = f"{said}, the initial value, which was also written: write only unique values"
            return
        if writer == NONE and value:
            of_key = {history.values[one] for name, one in rows if name == key} if UNWRITTEN not in found else ()
            if reason := mixed(history.values[value], of_key):
                history.undecidable = reason
                return
            found.add(
                UNWRITTEN,
                (number,),
                f"{said}, which no client wrote; if it is the initial value, pass it with --initial",
            )
        elif writer == number:
            found.add(FUTURE_READ, (number,), f"{said}, which it wrote only afterwards")
        elif writer != NONE and status[writer] == STATUS_FAIL:
            found.add(ABORTED_READ, (writer, number), f"{said}, which T{writer} wrote, and T{writer} was aborted")
        elif (key, value) in replaced:
            found.add(INTERMEDIATE_READ, (writer, number), f"{said}, which T{writer} wrote and then replaced")
        else:
            is_good = True
            if writer != NONE and status[writer] == STATUS_INFO:
                history.committed[writer] = True
        seen.append(row)
        good.append(is_good)
    kept = np.asarray(good, np.bool_)
    history.reads = Accesses(reads.transaction[kept], reads.key[kept], reads.value[kept])
    history.seen = np.asarray(seen, np.int64)[kept]
    took_place = history.committed[writes.transaction]
    renumbered = np.append(np.where(took_place, np.cumsum(took_place) - 1, NONE), NONE)
    history.writes = Accesses(writes.transaction[took_place], writes.key[took_place], writes.value[took_place])
    history.seen = renumbered[history.seen]
    _find_lost_updates(history, found)


def _find_lost_updates(history: Registers, found: _Gathered) -> None:
    """Two that read the same version, and wrote the key."""
    writing = set(zip(history.writes.transaction.tolist(), history.writes.key.tolist(), strict=True))
    first: dict[tuple[int, int], int] = {}
    reads = history.reads
    for number, key, row in zip(reads.transaction.tolist(), reads.key.tolist(), history.seen.tolist(), strict=True):
        if (number, key) in writing:
            other = first.setdefault((key, row), number)
            if other != number:
                value = history.values[history.writes.value[row] if row != NONE else 0]
                sentence = f"T{other} and T{number} both read {value!r} in {history.keys[key]}, and both wrote it"
                found.add(LOST_UPDATE, (other, number), sentence)


def shown_registers(history: Registers, number: int) -> dict[str, Any]:
    """One transaction as plain data."""
    return {**moment_of(history.moments, number), "steps": list(history.steps[number] or ())}
