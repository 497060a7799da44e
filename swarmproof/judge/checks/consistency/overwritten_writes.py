"""What earlier reads show about writes that the final reads cannot verify, because they were overwritten.

A put or delete hides the loss of everything before it. A read that missed a write, which then was never read again,
may have been stale or may have met a loss: the history cannot prove either.
"""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from swarmproof.judge.case import Case, CasePart
from swarmproof.judge.history import DELETE, NEVER, NONE, PUT, STATUS_FAIL, Bools, History, Ints, by_key


class Missed(NamedTuple):
    """Columns of the reads that lacked an acknowledged write which no later read showed, as rows of the outline."""

    read: Ints
    write: Ints
    #: Whether the node that answered should have had the write, so that a replica's lag does not explain it.
    suggests_loss: Bools


def overwritten(history: History) -> Bools:
    """Return which rows are acknowledged writes that an acknowledged put or delete may have replaced."""
    replacing = np.flatnonzero(history.is_acknowledged_write & _replaces(history))
    last = np.full(len(history.keys), -NEVER)
    np.maximum.at(last, history.key[replacing], history.ret[replacing])
    is_last = _replaces(history) & (history.ret == last[history.key])
    found: Bools = history.is_acknowledged_write & (history.call < last[history.key]) & ~is_last
    return found


def missed_writes(case: Case, faults_ns: Sequence[int]) -> Missed:
    """Return the reads after which the state that they missed was never seen. `faults_ns`: when faults began."""
    lagging: set[int] = set()
    found = [Missed(np.zeros(0, np.int64), np.zeros(0, np.int64), np.zeros(0, np.bool_))]
    if any(part.linearizability.findings or part.linearizability.unknown for part in case.parts()):
        found += (_missed_in(part, faults_ns, lagging) for part in case.parts())
    read, write, suggests_loss = map(np.concatenate, zip(*found, strict=True))
    node = case.outline.node[read]
    return Missed(read, write, suggests_loss | ((node == case.outline.node[write]) & ~np.isin(node, list(lagging))))


def _missed_in(part: CasePart, faults_ns: Sequence[int], lagging: set[int]) -> Missed:
    """Also add to `lagging` the nodes that missed a write which they had acknowledged, and which was read later."""
    history = part.history
    lacked = _first_lacked(part)
    replaced = set(np.unique(history.key[_replaces(history)]).tolist())
    reads = by_key(history.key, np.flatnonzero(history.is_read))
    writes = by_key(history.key, np.flatnonzero(history.is_acknowledged_write))
    # A read shows all that was acknowledged before any moment after `since` and up to `until`.
    since = _replaced_at(part)
    until = np.minimum(history.call, np.where(lacked == NONE, NEVER, history.ret[lacked]))
    found = []
    for key, rows in reads.items():
        stale = rows[lacked[rows] != NONE]
        if not len(stale):
            continue
        showing = rows[since[rows] < until[rows]]
        begun, ended = (np.searchsorted(np.sort(ends[showing]), history.call[stale]) for ends in (since, until))
        in_order = writes[key][np.argsort(history.ret[writes[key]], kind="stable")]
        places = np.searchsorted(history.ret[in_order], history.call[stale])
        for read, place, is_seen_later in zip(stale.tolist(), places.tolist(), (begun > ended).tolist(), strict=True):
            write, node = int(in_order[place - 1]), int(history.node[read])
            is_own = history.node[write] == node
            if is_seen_later:
                lagging.update([node] if is_own else [])
            elif key in replaced:
                takes_over = place < len(in_order) and history.node[in_order[place]] == node
                spans_fault = any(history.call[write] <= at_ns <= history.call[read] for at_ns in faults_ns)
                found.append((read, write, bool(spans_fault and (is_own or takes_over))))
    columns = np.array(found, np.int64).reshape(-1, 3).T
    return Missed(part.rows[columns[0]], part.rows[columns[1]], columns[2].astype(np.bool_))


def is_unverified_after(case: Case, at_ns: int) -> bool:
    """Whether writes were acknowledged before this moment, and none of them was read after it."""
    has_earlier = bool((case.outline.is_acknowledged_write & (case.outline.ret < at_ns)).any())
    return has_earlier and not any(_is_verified_after(part, at_ns) for part in case.parts())


def _is_verified_after(part: CasePart, at_ns: int) -> bool:
    history, lineage = part.history, part.linearizability.lineage
    earlier = history.is_acknowledged_write & (history.ret < at_ns)
    if (earlier & ~overwritten(history)).any():
        return True
    versions = lineage.wrote[earlier & (lineage.wrote != NONE)]
    depth = np.full(len(lineage.version_key), NEVER)
    np.minimum.at(depth, lineage.root[versions], lineage.depth[versions])
    seen = lineage.before[history.is_read & (history.call > at_ns) & (lineage.before != NONE)]
    return bool((lineage.depth[seen] >= depth[lineage.root[seen]]).any())


def _replaces(history: History) -> Bools:
    found: Bools = ((history.kind == PUT) | (history.kind == DELETE)) & (history.status != STATUS_FAIL)
    return found


def _first_lacked(part: CasePart) -> Ints:
    """By row, the first acknowledged write that a stale read lacked; NONE for other rows."""
    history = part.history
    lacked = np.full(len(history), NONE)
    lacked[part.stale.read] = part.stale.newer
    # Repeated values can hide stale reads, but a key that nobody deleted is never absent again.
    writes = np.flatnonzero(history.is_acknowledged_write)
    writes = writes[np.argsort(history.ret[writes], kind="stable")]
    keys, places = np.unique(history.key[writes], return_index=True)
    first = np.full(len(history.keys), NONE)
    first[keys] = writes[places]
    first[history.key[(history.kind == DELETE) & (history.status != STATUS_FAIL)]] = NONE
    write = first[history.key]
    absent = history.is_read & (history.before == history.initial[history.key])
    return np.where(absent & (write != NONE) & (history.ret[write] < history.call), write, lacked)


def _replaced_at(part: CasePart) -> Ints:
    """By row of a read, when the put or delete returned that its value goes back to; the call if it never did."""
    history, lineage = part.history, part.linearizability.lineage
    rows = np.flatnonzero(_replaces(history) & (lineage.wrote != NONE))
    at = np.full(len(lineage.version_key), -NEVER)
    np.maximum.at(at, lineage.wrote[rows], np.where(history.ret == NEVER, history.call, history.ret)[rows])
    returned: Ints = np.where(lineage.reads, at[lineage.root[lineage.before]], NEVER)
    return returned
