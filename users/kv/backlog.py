"""Compares what a node shows with the acknowledged writes, to decide whether waiting for it can help.

This stands in for a replication position where a store has none. It never decides that a write is lost; the judge does.
"""

import math
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, NamedTuple

from swarmproof.records.histories.history import history_of, is_write, steps_of
from swarmproof.records.histories.operations import FAIL, OK
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.workloads import KEYS

#: Each append is searched for in the whole text of its key, so only the latest are.
MAX_WRITES_PER_KEY: Final = 2_000
_REPLACE: Final = ("put", "cas", "delete", "w")


class Write(NamedTuple):
    """`return_ns` is infinite if the outcome is unknown. `replaces`: it sets the value instead of adding to it."""

    call_ns: int
    return_ns: float
    value: Any
    replaces: bool = False


#: The writes that a value proves to be applied, and those that it lacks.
Split = tuple[Sequence[Write], Sequence[Write]]


class Backlog(NamedTuple):
    """How many acknowledged writes a node lacks.

    `has_gap`: it shows a write that was sent after a missing one was acknowledged, so it is not simply behind.
    `has_latest`: it shows a write that was sent after all of the missing ones.
    """

    missing: int = 0
    has_gap: bool = False
    has_latest: bool = False


def writes_in(run: RunDirectory, model: str) -> dict[str, list[Write]]:
    """By name, the writes that may have been applied, oldest first. Errors: HistoryError."""
    found: dict[str, list[Write]] = {}
    for event in history_of(run, model):
        for what, name, value in steps_of(event) if event.status != FAIL else ():
            if name is not None and is_write(model, what):
                return_ns = event.return_ns if event.status == OK and event.return_ns else math.inf
                write = Write(event.call_ns, return_ns, _as_bytes(value) if model == KEYS else value, what in _REPLACE)
                found.setdefault(name, []).append(write)
    for writes in found.values():
        writes.sort(key=lambda write: write.call_ns)
        if model == KEYS:
            del writes[:-MAX_WRITES_PER_KEY]
    return found


def backlog_of(
    split: Callable[[Sequence[Write], Any], Split], writes: Mapping[str, Sequence[Write]], shown: Mapping[str, Any]
) -> Backlog:
    """`shown`: by name, what the node answered."""
    missing: list[Write] = []
    latest = -math.inf
    for name in shown.keys() & writes.keys():
        visible, absent = split(writes[name], shown[name])
        missing += [write for write in absent if write.return_ns < math.inf]
        latest = max([latest, *(write.call_ns for write in visible)])
    if not missing:
        return Backlog()
    has_gap = any(write.return_ns < latest for write in missing)
    return Backlog(len(missing), has_gap, all(write.call_ns < latest for write in missing))


def split_text(writes: Sequence[Write], value: Any) -> Split:
    """For the value of a key."""
    return split_value(writes, _as_bytes(value))


def split_transaction(writes: Sequence[Write], value: Any) -> Split:
    """For a transaction of one read."""
    return split_value(writes, value[0][2])


def split_value(writes: Sequence[Write], value: Any) -> Split:
    """For a value that is one of those written, or a list of them."""
    grows = isinstance(value, bytes) and not all(write.replaces for write in writes)
    bases = [
        write
        for write in writes
        if write.replaces and (write.value == value or (grows and value.startswith(write.value or b"")))
    ]
    since = max((write.return_ns for write in bases), default=-math.inf)
    elements = set(map(repr, value)) if isinstance(value, list) else set()
    visible = bases
    absent: list[Write] = []
    for write in writes:
        if write.call_ns > since:
            is_there = not write.replaces and (write.value in value if grows else repr(write.value) in elements)
            (visible if is_there else absent).append(write)
    # Neither an absent key nor a value that was written twice identifies a write.
    times = Counter(repr(write.value) for write in writes)
    return [write for write in visible if write.value is not None and times[repr(write.value)] == 1], absent


def _as_bytes(value: str | bytes | None) -> bytes | None:
    return value.encode(errors="replace") if isinstance(value, str) else value
