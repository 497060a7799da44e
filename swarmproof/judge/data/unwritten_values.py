"""Which keys were read with what nobody had written? Also where their replies contradict one another otherwise.

The lineage tells one finding of a key. A store of which not much is claimed may well have others first.
"""

from collections.abc import Collection, Iterable, Mapping

import numpy as np

from swarmproof.judge.contradictions import ABORTED, PHANTOM, Contradiction
from swarmproof.judge.history import APPEND, NONE, STATUS_FAIL, History, Ints, as_bytes


def unwritten_values(
    history: History, known: Mapping[int, Contradiction], doubtful: Iterable[int]
) -> dict[int, Contradiction]:
    """By key the first read of such a value. `known`: findings of the lineage; `doubtful`: other keys to look at."""
    found = {key: one for key, one in known.items() if one.kind in (PHANTOM, ABORTED)}
    keys = sorted({*known, *doubtful} - found.keys())
    rows_of_key = history.rows_of_keys() if keys else []
    return found | {key: finding for key in keys if (finding := _of_key(history, key, rows_of_key[key]))}


def _of_key(history: History, key: int, rows: Ints) -> Contradiction | None:
    writes = rows[history.is_write[rows] & (history.wrote[rows] != NONE)]
    lists = bool((history.kind[writes] == APPEND).any())
    texts = {row: history.text(history.wrote[row]) for row in writes.tolist()}
    written = {text for row, text in texts.items() if history.status[row] != STATUS_FAIL}
    refused = {text: row for row, text in texts.items() if text not in written}
    reads = rows[history.is_read[rows]]
    seen, first = np.unique(history.before[reads], return_index=True)
    values = {row: history.values[version] for version, row in zip(seen.tolist(), reads[first].tolist(), strict=True)}
    read = {row: as_bytes(value) for row, value in values.items() if value is not None}
    explained: list[tuple[bytes, set[int]]] = []  # lists, and where their parts end: others are how they began
    for row, text in sorted(read.items(), key=lambda one: -len(one[1])):
        if text in written or any(len(text) in ends and whole.startswith(text) for whole, ends in explained):
            continue
        ends = reachable_ends(text, written) if lists else set()
        if len(text) in ends:
            explained.append((text, ends))
            continue
        for part, writer in refused.items():
            if text == part or (lists and len(text) in reachable_ends(text, {*written, part})):
                return Contradiction(key, ABORTED, (row, writer))
        return Contradiction(key, PHANTOM, (row,))
    return None


def reachable_ends(text: bytes, parts: Collection[bytes]) -> set[int]:
    """The places up to which `text` can be made of `parts`, one after another."""
    lengths = sorted({len(part) for part in parts if part})
    ends: set[int] = set()
    for place in range(len(text)):
        if not place or place in ends:
            ends |= {place + length for length in lengths if text[place : place + length] in parts}
    return ends
