"""A history of keys, divided into parts that each have all operations on some of the keys.

The operations are read in batches. Once the size of every key is known, each batch is split by part, and the pieces of
each part are joined. A short history is one batch and one part, which a `Spool` keeps in memory.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import chain, count
from operator import length_hint
from typing import Final, Self

import numpy as np

from swarmproof.judge.history import History, Ints, Speakers, read_history
from swarmproof.judge.parts.outline import Outline
from swarmproof.judge.parts.part import Part, join, split
from swarmproof.judge.transactions.columns import without_gc
from swarmproof.records.histories.operations import Operation
from swarmproof.records.histories.spool import Spool
from swarmproof.records.workloads import OPERATION_BYTES

#: The memory for one batch or part, which a single key may exceed. Larger parts are no faster.
PART_BYTES: Final = 64_000_000


@dataclass(frozen=True)
class DividedHistory:
    """There is at least one part. Keys with fewer operations are in earlier parts.

    The general search takes keys in the same order, so its budget ends at the same key whatever the size of the parts.
    """

    outline: Outline
    parts: Spool[Part]

    @classmethod
    def of(cls, history: History) -> Self:
        """Use a history that is already in memory as the only part."""
        part = Part(history, np.arange(len(history.keys)), np.arange(len(history)))
        divided = cls(Outline(history.keys, len(history)), Spool())
        divided.outline.fill(part)
        divided.parts.append(part)
        return divided

    def whole(self) -> History:
        """Load all parts into memory, as one history."""
        parts = list(self.parts)
        history = join(parts).history
        if len(sessions := np.concatenate([part.history.session for part in parts])):
            history.session = sessions[np.argsort(np.concatenate([part.rows for part in parts]))]
        return history


@without_gc()
def read_in_parts(
    operations: Iterable[Operation], *, widen_ns: Mapping[str, int] | None = None, sessions: bool = False
) -> DividedHistory:
    """As `read_history`. HistoryError is also raised if a temporary file cannot be written."""
    speakers = Speakers(operations)
    batches, outline = _read_batches(chain(speakers if sessions else operations), widen_ns)
    part_of_key = _assign_keys(batches, len(outline.keys))
    pieces: Spool[Part] = Spool()
    pieces_of: dict[int, list[int]] = defaultdict(list)
    for batch in batches:
        outline.fill(batch)
        for number, piece in split(batch, part_of_key):
            pieces_of[number].append(len(pieces))
            pieces.append(piece)
    del batches  # frees their file
    session = speakers.sessions(outline) if sessions else None  # a failure on any key ends a session
    parts: Spool[Part] = Spool()
    for number in sorted(pieces_of):
        part = join([pieces[place] for place in pieces_of[number]])
        if session is not None:
            part.history.session = session[part.rows]
        parts.append(part)
    return DividedHistory(outline, parts)


def _read_batches(operations: Iterator[Operation], widen_ns: Mapping[str, int] | None) -> tuple[Spool[Part], Outline]:
    """Return at least one batch, and an outline that has yet to be filled."""
    batches: Spool[Part] = Spool()
    numbers: dict[str, int] = defaultdict(count().__next__)
    rows = 0
    while len(history := read_history(_one_batch(operations), widen_ns=widen_ns)) or not batches:
        keys = np.array([numbers[name] for name in history.keys], np.int64)
        batches.append(Part(history, keys, np.arange(rows, rows + len(history))))
        rows += len(history)
    return batches, Outline(list(numbers), rows)


def _one_batch(operations: Iterator[Operation]) -> Iterator[Operation]:
    size_bytes = 0
    for operation in operations:
        yield operation
        size_bytes += OPERATION_BYTES + length_hint(operation.value) + length_hint(operation.out or operation.expect)
        if size_bytes >= PART_BYTES:
            return


def _assign_keys(batches: Iterable[Part], keys: int) -> Ints:
    """Return a part's number for each key. The numbers may have gaps."""
    operations, size_bytes = np.zeros((2, keys), np.int64)
    for history, numbers, _ in batches:
        np.add.at(operations, numbers[history.key], 1)
        np.add.at(size_bytes, numbers[history.version_key], np.fromiter(map(length_hint, history.values), np.int64))
        for row, values in history.refused_cas.items():
            size_bytes[numbers[history.key[row]]] += sum(map(length_hint, values))
    size_bytes += operations * OPERATION_BYTES
    order = np.argsort(operations, kind="stable")
    part_of_key = np.empty(keys, np.int64)
    part_of_key[order] = np.cumsum(size_bytes[order]) // PART_BYTES
    return part_of_key
