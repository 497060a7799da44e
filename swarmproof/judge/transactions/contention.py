"""Counts the transactions that put isolation to the test.

Transactions that run one after another, or on different keys, look serializable at every isolation level. Only those
that committed count: a failure may be a refused connection, and one without an answer has no known end.
"""

from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import replace
from typing import Final, Protocol

import numpy as np

from swarmproof.core.message import Message
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.finding import Finding
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.kinds import NOTHING_EXAMINED
from swarmproof.judge.transactions.columns import Ints
from swarmproof.judge.verdict import UNKNOWN, VALID, plural
from swarmproof.judge.weighing import doubt_pass
from swarmproof.records.histories.operations import OK

#: Keys are examined in groups of about this many accesses, to bound the memory.
_ACCESSES_AT_ONCE: Final = 500_000


class _Accesses(Protocol):
    transaction: Ints
    key: Ints


class Touched:
    """Accesses, from pairs of a transaction and a key."""

    def __init__(self, pairs: Ints | Sequence[tuple[int, int]]) -> None:
        columns = np.asarray(pairs, np.int64).reshape(-1, 2)
        self.transaction, self.key = columns[:, 0], columns[:, 1]


def contended(call: Ints, ret: Ints, counts: np.ndarray, writes: _Accesses, reads: _Accesses) -> int:
    """How many of the transactions in the mask `counts` overlapped another on a key that one of the two wrote."""
    counts = counts & (call < ret)
    moments, ranks = np.unique(np.concatenate([call, ret]), return_inverse=True)
    size = len(call)
    found = np.zeros(size, bool)
    groups = (len(writes.key) + len(reads.key)) // _ACCESSES_AT_ONCE + 1

    def pairs(rows: _Accesses, group: int) -> Ints:
        chosen = counts[rows.transaction] & (rows.key % groups == group)
        return np.unique(rows.key[chosen] * size + rows.transaction[chosen])

    def spans(accesses: Ints) -> tuple[Ints, Ints]:
        """Each key has a separate stretch of the time line."""
        offset, transaction = accesses // size * len(moments), accesses % size
        return offset + ranks[transaction], offset + ranks[size + transaction]

    def overlaps(these: Ints, those: Ints) -> Ints:
        (begin, end), (begins, ends) = spans(these), spans(those)
        return np.searchsorted(np.sort(begins), end) - np.searchsorted(np.sort(ends), begin, "right")

    for group in range(groups if size else 0):
        written = pairs(writes, group)
        read = np.setdiff1d(pairs(reads, group), written, assume_unique=True)
        found[written[overlaps(written, np.concatenate([written, read])) > 1] % size] = True  # one is itself
        found[read[overlaps(read, written) > 0] % size] = True
    return int(found.sum())


def untested(check: Assessment, transactions: int, *, is_required: bool) -> Assessment:
    """What becomes of a valid check without contention. Where it stays valid, it says nothing about isolation."""
    why = f"0 of {plural(transactions, 'transaction')} overlapped another on a key"
    advice = "use more users, a higher rate or fewer keys"
    if is_required:
        doubt = Message(f"{why}, so isolation was not tested", advice)
        return doubt_pass(check, Finding.from_message(NOTHING_EXAMINED, UNKNOWN, doubt))
    reason = f"no anomaly, but isolation was not tested: {why}"
    return replace(check.reworded(reason), not_checked=(*check.not_checked, f"isolation under concurrency ({why})"))


def with_contention(
    check: Assessment,
    events: Sequence[Event],
    accesses: Callable[[Event], Iterable[tuple[Hashable, bool]]],
    *,
    is_required: bool,
) -> Assessment:
    """Add the contention to a valid check. `accesses` gives an event's keys, and whether it wrote each."""
    if check.verdict != VALID:
        return check
    sent = [event for event in events if not event.final]
    done = [event for event in sent if event.status == OK and event.return_ns is not None]
    keys: dict[Hashable, int] = {}
    rows: dict[bool, list[tuple[int, int]]] = {True: [], False: []}
    for number, event in enumerate(done):
        for key, is_write in accesses(event):
            rows[is_write].append((number, keys.setdefault((event.key, key), len(keys))))
    times = np.array([(event.call_ns, event.return_ns) for event in done], np.int64).reshape(-1, 2)
    count = contended(times[:, 0], times[:, 1], np.ones(len(done), bool), Touched(rows[True]), Touched(rows[False]))
    check = replace(check, evidence=check.evidence | {"overlapping": count})
    if not count:
        return untested(check, len(sent), is_required=is_required)
    return check.reworded(f"{check.reason}; {plural(count, 'transaction')} overlapped on a key")
