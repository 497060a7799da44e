"""Adds up records for the comparison with the control counts: as a process writes them, and as the judge reads them."""

from collections.abc import Iterable, Mapping, Sequence

from swarmproof.records.measurements.evidence import Evidence, Place, Raised
from swarmproof.records.measurements.latency import CANCELLED, FAILED, UNKNOWN, Delta, LatencyStore
from swarmproof.records.measurements.latency_recorder import listeners_in
from swarmproof.records.measurements.task_times import TaskEnd, task_rows
from swarmproof.records.service.control_counts import RecordedCounts


def add_delta(counts: RecordedCounts, delta: Delta) -> None:
    for part in filter(None, (delta, listeners_in(delta))):
        _add_requests(counts, (row[0] for seconds in part["operations"].values() for row in seconds.values()))
        counts.refused += sum(sum(seconds.values()) for seconds in part.get("refused", {}).values())
    _add_tasks(counts, (row.ends for row in task_rows(delta.get("tasks", ())) if row.scope.is_of_function))
    if raised := delta.get("evidence", {}).get("raised"):
        (evidence := Evidence()).add({"raised": raised})
        _add_exceptions(counts, evidence.raised)


def counts_of_store(store: LatencyStore) -> RecordedCounts:
    counts = RecordedCounts(refused=store.refused.count() + store.listeners.refused.count())
    # By name, because a store's total leaves out the connection attempts.
    _add_requests(counts, (part.outcomes(name) for part in (store, store.listeners) for name in part.operations()))
    for account in store.evidence.load.classes.values():
        _add_tasks(counts, account.task_ends.values())
    _add_exceptions(counts, store.evidence.raised)
    return counts


def _add_requests(counts: RecordedCounts, rows: Iterable[Sequence[int]]) -> None:
    for outcomes in rows:
        counts.outcomes += sum(outcomes)
        counts.failures += outcomes[FAILED] + outcomes[UNKNOWN]
        counts.cancelled += outcomes[CANCELLED]


def _add_tasks(counts: RecordedCounts, rows: Iterable[Sequence[int]]) -> None:
    for ends in rows:
        counts.task_ends += sum(ends)
        counts.failed_tasks += ends[TaskEnd.FAILED]


def _add_exceptions(counts: RecordedCounts, exceptions: Mapping[Place, Raised]) -> None:
    for place, raised in exceptions.items():
        counts.exceptions += raised.count
        if place.is_check or place.exception == AssertionError.__name__:  # an assert in a codec is no check
            counts.asserts += raised.count
