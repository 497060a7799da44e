"""Which reads showed what had been replaced, and for how long it had been?

A read is stale when it lacks a write that had been acknowledged before it began. The history proves that the write was
newer than what was read: it followed from that, or it began when that was in place already. So each read that is
counted is a contradiction by itself. None is counted for a write that was lost: that there is nothing to read any more
is the loss and not a stale read.

Only keys that are not linearizable have any. Where their values cannot be told apart, only what is sure is counted.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass

import numpy as np

from swarmproof.judge.history import APPEND, NEVER, NONE, PUT, STATUS_OK, Bools, History, Ints
from swarmproof.judge.order.states import common_length
from swarmproof.judge.order.versions import Lineage


@dataclass(frozen=True, slots=True)
class StaleReads:
    """Columns, by the calls of the reads: `newer` is the write that each lacked and that had been acknowledged first,
    `age_ns` for how long it had been."""

    read: Ints
    newer: Ints
    age_ns: Ints

    def __len__(self) -> int:
        return len(self.read)


def stale_reads(
    history: History, lineage: Lineage, keys: Collection[int], lost: Mapping[int, tuple[Ints, int]]
) -> StaleReads:
    """All of the keys `keys`. `lost`: per key the rows of lost writes, and something beside them."""
    pairs: list[tuple[Ints, Ints]] = [(np.zeros(0, np.int64), np.zeros(0, np.int64))]
    lists = {key for key in keys if key in lineage.findings and _only_appended(history, lineage, key)}
    told = np.zeros(len(history.keys), np.bool_)
    told[[key for key in keys if key not in lists]] = True
    if told.any():
        pairs.append(_by_lineage(history, lineage, told, lost))
    if lists:
        rows_of_key = history.rows_of_keys()
        pairs += [_by_text(history, rows_of_key[key], lost.get(key)) for key in sorted(lists)]
    read, newer = map(np.concatenate, zip(*pairs, strict=True))
    order = np.argsort(history.call[read], kind="stable")
    read, newer = read[order], newer[order]
    return StaleReads(read, newer, history.call[read] - history.ret[newer])


def _only_appended(history: History, lineage: Lineage, key: int) -> bool:
    kinds = history.kind[(history.key == key) & lineage.writes]
    return bool(len(kinds)) and bool((kinds == APPEND).all())


# -- by the forest of versions ---------------------------------------------------------------------------------------


def _by_lineage(
    history: History, lineage: Lineage, keys: Bools, lost: Mapping[int, tuple[Ints, int]]
) -> tuple[Ints, Ints]:
    """Of all keys at once: (read, newer)."""
    rows, version, is_read = lineage.live_operations(keys[history.key])
    read = rows[is_read]
    if not len(read):
        return read, read
    # Each return a number of its own, so that the smallest names its row.
    by_return = np.argsort(history.ret[rows], kind="stable")
    rank = np.empty(len(rows), np.int64)
    rank[by_return] = np.arange(len(rows))
    known = _remained(history, lineage, lost)[version] & (history.status[rows] == STATUS_OK) & ~is_read
    deeper = _first_deeper(lineage, version, rank, known, is_read)
    other = _first_of_later_groups(history, lineage, rows, version, rank=rank, known=known, is_read=is_read)
    first = np.minimum(deeper, other)
    found = first < len(rows)
    newer = rows[by_return[first[found]]]
    late = history.ret[newer] < history.call[read[found]]
    return read[found][late], newer[late]


def _remained(history: History, lineage: Lineage, lost: Mapping[int, tuple[Ints, int]]) -> Bools:
    """Versions that were surely there for all to see: neither lost nor made of what was, and seen or read back."""
    gone = np.zeros(len(lineage.version_key), np.bool_)
    for rows, _ in lost.values():
        versions = lineage.wrote[rows]
        gone[versions[versions != NONE]] = True
    above = np.where(lineage.parent == NONE, np.arange(len(gone)), lineage.parent)
    for _ in range(len(gone).bit_length()):
        further = above[above]
        gone |= gone[above]
        if (further == above).all():
            break
        above = further
    seen = np.zeros(len(gone), np.bool_)
    seen[lineage.before[lineage.reads]] = True
    below = np.flatnonzero(lineage.live & (lineage.parent != NONE))
    seen[lineage.parent[below]] = True
    read_back = np.zeros(len(history.keys), np.bool_)
    read_back[history.key[history.final & (history.status == STATUS_OK)]] = True
    result: Bools = ~gone & (seen | read_back[lineage.version_key])
    return result


def _first_deeper(lineage: Lineage, version: Ints, rank: Ints, known: Bools, is_read: Bools) -> Ints:
    """For each read: the rank of the first write that followed from what it read; their number if there is none."""
    none = len(version)
    span = int(lineage.depth.max(initial=0)) + 2
    place = lineage.root[version] * span + lineage.depth[version]
    shown = np.flatnonzero(known)
    shown = shown[np.argsort(place[shown], kind="stable")]
    if not len(shown):
        return np.full(int(is_read.sum()), none)
    group = np.cumsum(np.diff(lineage.root[version[shown]], prepend=lineage.root[version[shown[0]]]) != 0)
    # From the end on: the lower numbers of earlier groups begin each minimum anew.
    best = np.minimum.accumulate((group * none + rank[shown])[::-1])[::-1] - group * none
    at = np.searchsorted(place[shown], place[is_read], side="right")
    inside = np.minimum(at, len(shown) - 1)
    same = (at < len(shown)) & (lineage.root[version[shown[inside]]] == lineage.root[version[is_read]])
    return np.where(same, best[inside], none)


def _first_of_later_groups(
    history: History, lineage: Lineage, rows: Ints, version: Ints, *, rank: Ints, known: Bools, is_read: Bools
) -> Ints:
    """For each read: the rank of the first write of a group that came after the one that was read."""
    none = len(rows)
    roots, group = np.unique(lineage.root[version], return_inverse=True)
    key = lineage.version_key[roots]
    initial = roots == history.initial[key]
    in_place = np.full(len(roots), NEVER)
    np.minimum.at(in_place, group, history.ret[rows])
    in_place[initial] = -NEVER
    begun = np.full(len(roots), -NEVER)  # the latest call of a write that belongs to the group
    np.maximum.at(begun, group[~is_read], history.call[rows[~is_read]])
    begun[initial] = -NEVER  # nothing comes before it
    first = np.full(len(roots), none)
    np.minimum.at(first, group[known], rank[known])

    order = np.lexsort((-begun, key))  # per key the latest first
    starts = np.searchsorted(key[order], key)
    # Running minima of each key, and the second smallest for a group that is the smallest itself.
    level = (len(history.keys) - key[order]) * (none + 1)
    smallest = np.minimum.accumulate(first[order] + level)
    before = np.concatenate(([NEVER], smallest[:-1]))
    fresh = np.concatenate(([True], np.diff(key[order]) != 0))
    passed = np.where(fresh, none + level, np.maximum(first[order] + level, before))
    second = np.minimum.accumulate(passed)
    # How many groups of its key began after each was in place: calls and returns as one row of numbers.
    times = np.unique(np.concatenate((begun, in_place)))
    rise = len(times) + 1
    sought = key * rise + (len(times) - np.searchsorted(times, in_place))
    listed = key[order] * rise + (len(times) - np.searchsorted(times, begun[order]))
    count = np.searchsorted(listed, sought, side="left") - starts
    last = np.maximum(starts + count - 1, 0)
    best = smallest[last] - level[last]
    best = np.where((best == first) & (best < none), second[last] - level[last], best)
    best = np.where(count > 0, np.minimum(best, none), none)
    result: Ints = best[group[is_read]]
    return result


# -- by the text of lists --------------------------------------------------------------------------------------------


def _by_text(history: History, rows: Ints, lost: tuple[Ints, int] | None) -> tuple[Ints, Ints]:
    """Of a key whose lists disagree: what does each read lack of the list that remained?"""
    reads = rows[history.is_read[rows]]
    final = reads[history.final[reads]]
    remained = max(
        (history.text(history.before[row]) for row in (final if len(final) else reads).tolist()), key=len, default=b""
    )
    gone = set() if lost is None else set(lost[0].tolist())
    found: list[tuple[int, int, bytes]] = []  # where it stands in the list, row, token
    for row in rows[(history.kind[rows] >= PUT) & (history.status[rows] == STATUS_OK)].tolist():
        token = history.text(history.wrote[row]) if history.wrote[row] != NONE else b""
        at = remained.find(token) if token and row not in gone else -1
        if at >= 0:
            found.append((at, row, token))
    found.sort()
    # From each place on, the one that was acknowledged first.
    first = list(found)
    for place in range(len(first) - 2, -1, -1):
        first[place] = min(first[place], first[place + 1], key=lambda one: int(history.ret[one[1]]))
    starts = [one[0] for one in found]
    pairs: list[tuple[int, int]] = []
    for row in reads.tolist():
        text = history.text(history.before[row])
        place = int(np.searchsorted(starts, common_length(text, remained)))
        if place < len(first):
            _, newer, token = first[place]
            if history.ret[newer] < history.call[row] and token not in text:
                pairs.append((row, newer))
    table = np.array(pairs, np.int64).reshape(-1, 2)
    return table[:, 0], table[:, 1]
