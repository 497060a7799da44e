"""The interface to a run's history, whichever of the two file formats (operations.py, events.py) holds it.

`history_of` returns events of any workload. `user_operations` keeps the fields that only key-value operations have.
"""

from collections.abc import Iterator, Sequence
from functools import cache
from typing import Any

from swarmproof.records.histories.events import TRANSACTION, RecordedEvent, read_events
from swarmproof.records.histories.operations import (
    CONDITION_FAILED,
    FAIL,
    OK,
    Operation,
    read_operations,
    user_operations,
)
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.workloads import KEYS, WorkloadSpec, installed

__all__ = ["as_event", "consumes", "history_of", "is_write", "steps_of", "user_operations"]


def history_of(run: RunDirectory, workload: str | None = None, *, with_keys: bool = True) -> Iterator[RecordedEvent]:
    """The events of one workload or of all, in no particular order. Errors: HistoryError."""
    if with_keys and workload in (None, KEYS):
        yield from map(as_event, read_operations(run))
    if workload is None:
        yield from read_events(run)
    elif workload != KEYS:
        yield from (event for event in read_events(run) if event.model == workload)


def as_event(one: Operation) -> RecordedEvent:
    """A compare-and-set whose condition did not hold is a failed write."""
    status, error = (FAIL, CONDITION_FAILED) if one.ok is False else (one.status, one.error)
    has_result = one.op == "get" and status == OK
    call = one.process, one.client, KEYS, one.op, one.key, one.out if has_result else one.value, one.call_ns
    return RecordedEvent(*call, one.return_ns, status, has_result, one.node, one.final, one.attempts, error)


def steps_of(event: RecordedEvent) -> Sequence[Sequence[Any]]:
    """Operation, key and value of each step. Only a transaction has several."""
    return event.value if event.what == TRANSACTION and event.key is None else [(event.what, event.key, event.value)]


def is_write(workload: str, what: str, value: Any = None) -> bool:
    """Whether an operation, or a step of a transaction, writes data."""
    if what == TRANSACTION:
        return any(step[0] != "r" for step in value or ())
    return what not in reads(workload)


@cache
def consumes(workload: str, what: str) -> bool:
    """Whether an operation removes what it reads."""
    return workload in installed() and what in installed()[workload].consumes


@cache
def reads(workload: str) -> tuple[str, ...]:
    return ("r", *(installed()[workload].reads if workload in installed() else WorkloadSpec.reads))
