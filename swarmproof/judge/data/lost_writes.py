"""Which acknowledged writes does a final read lack without excuse?

The final read of a key shows one version. An acknowledged write that had returned before that read began is there
if it is that version or one that it followed from. Otherwise it must have been overwritten: by the put or delete
at the root of what was read, which is impossible when that was already in place before the write began.

Where other replies contradict one another, the writes and one final read are looked at without them: a write that
somebody saw is lost all the same when it is gone at the end.
"""

from collections.abc import Collection
from dataclasses import replace

import numpy as np

from swarmproof.judge.contradictions import SPLIT_BRAIN
from swarmproof.judge.history import (
    APPEND,
    DELETE,
    GET,
    NONE,
    PUT,
    STATUS_FAIL,
    STATUS_OK,
    History,
    Ints,
    Value,
    as_bytes,
    by_key,
    one_key,
)
from swarmproof.judge.order.lineage import Lineage, trace
from swarmproof.judge.order.linearizability import Effort, Limits, check

_FIRST = np.iinfo(np.int64).min
_LAST = np.iinfo(np.int64).max


def final_reads(history: History) -> Ints:
    """The rows of all final reads, answered or not."""
    return np.flatnonzero(history.final & (history.kind == GET) & ~history.stale)


def lost_writes(
    history: History, lineage: Lineage, outdated_nodes: Collection[int] = ()
) -> dict[int, tuple[Ints, int]]:
    """Per key the acknowledged writes that a final read lacks, and the last such read.

    What `outdated_nodes` lack proves nothing: they had not caught up with the others.
    """
    acknowledged = np.flatnonzero(history.is_acknowledged_write)
    final = final_reads(history)
    answered = final[(history.status[final] == STATUS_OK) & ~np.isin(history.node[final], list(outdated_nodes))]
    writes_of = by_key(history.key, acknowledged)
    earliest = _first_return_of_groups(history, lineage)
    rows_of_key = history.rows_of_keys() if lineage.undecided or lineage.findings or lineage.relaxed else []
    lost: dict[int, tuple[Ints, int]] = {}
    judged: set[tuple[int, int]] = set()
    for read in answered[np.argsort(-history.call[answered], kind="stable")].tolist():
        key, seen = int(history.key[read]), int(history.before[read])
        if key not in writes_of or (key, seen) in judged:
            continue
        judged.add((key, seen))
        rows = writes_of[key]
        rows = rows[history.ret[rows] < history.call[read]]
        if key in lineage.undecided:
            gone = _gone_for_good(history, rows_of_key[key], rows, read)
        elif key in lineage.findings:
            gone = _gone_alone(history, rows_of_key[key], rows, read)
        else:
            gone = _gone(history, lineage, earliest, rows, read)
            if not len(gone) and key in lineage.relaxed:
                gone = _gone_for_good(history, rows_of_key[key], rows, read)
        if len(gone):
            known, shown = lost.get(key, (gone, read))
            lost[key] = np.union1d(known, gone), shown
    return lost


def in_place_before(history: History, lineage: Lineage, write: int, read: int) -> tuple[int, ...]:
    """What shows that the version that was read was there before `write` began; () where nothing has to."""
    key = int(history.key[read])
    if key in lineage.undecided or key in lineage.relaxed:  # whichever of them it was
        return tuple(_begun(history, np.flatnonzero(history.key == key), int(history.before[read])).tolist())
    same = (history.key == history.key[read]) & (history.ret < history.call[write])
    rows = np.flatnonzero(same & lineage.writes & (lineage.wrote != NONE))
    rows = rows[lineage.root[lineage.wrote[rows]] == lineage.root[lineage.before[read]]]
    return (int(rows[np.argmin(history.ret[rows])]),) if len(rows) else ()


def _gone(history: History, lineage: Lineage, earliest: Ints, rows: Ints, read: int) -> Ints:
    """Those of the writes `rows` that `read` should have shown, or what followed from them."""
    if not lineage.reads[read]:
        return rows[:0]
    version = int(lineage.before[read])
    versions = lineage.wrote[rows]
    rows, versions = rows[versions != NONE], versions[versions != NONE]
    root = int(lineage.root[version])
    same = lineage.root[versions] == root
    beyond = same & (lineage.depth[versions] > lineage.depth[version])
    finding = lineage.findings.get(int(history.key[read]))
    if finding is not None and finding.kind == SPLIT_BRAIN:  # of two branches one is gone
        beyond = same & ~np.isin(versions, _line_of(lineage, version))
    too_late = ~same & (history.call[rows] > earliest[root])
    gone: Ints = rows[beyond | too_late]
    return gone


def _line_of(lineage: Lineage, version: int) -> list[int]:
    """A version and all that it followed from."""
    line: dict[int, None] = {}
    while version != NONE and version not in line:
        line[version] = None
        version = int(lineage.parent[version])
    return list(line)


def _gone_alone(history: History, of_key: Ints, rows: Ints, read: int) -> Ints:
    """The same, judged from the writes of one key (its rows are `of_key`) and this one read."""
    part = one_key(history, int(history.key[read]), of_key)
    read, written = int(np.searchsorted(of_key, read)), np.searchsorted(of_key, rows)
    others = part.is_read & (np.arange(len(part)) != read)
    alone = replace(part, status=np.where(others, STATUS_FAIL, part.status))
    lineage = trace(alone)
    finding = lineage.findings.get(0)
    if finding is None or finding.kind == SPLIT_BRAIN:
        return of_key[_gone(alone, lineage, _first_return_of_groups(alone, lineage), written, read)]
    if (alone.is_write & (alone.status != STATUS_FAIL) & (alone.kind != APPEND)).any():
        return rows[:0]  # what is missing may have been overwritten
    text = alone.text(alone.before[read])
    missing = [alone.text(version) not in text for version in alone.wrote[written].tolist()]
    return rows[np.array(missing, np.bool_)]


def _gone_for_good(history: History, of_key: Ints, rows: Ints, read: int) -> Ints:
    """The same where versions cannot be told apart, since values were written twice.

    What was read was begun by a put or cas of its beginning, by a delete, or at the very first. What was called when
    all of these had ended came after that: a put, cas or delete cannot have, and an append must be in what was read,
    as often as it was acknowledged.
    """
    seen = int(history.before[read])
    text = history.text(seen)
    begun = _begun(history, of_key, seen)
    late = rows[history.call[rows] > history.ret[begun].max(initial=_FIRST)]
    gone = late[history.kind[late] != APPEND].tolist()
    appends = late[history.kind[late] == APPEND]
    for version, alike in by_key(history.wrote, appends[np.argsort(history.call[appends], kind="stable")]).items():
        gone += alike[text.count(history.text(version)) :].tolist()
    return np.array(sorted(gone), np.int64)


def _begun(history: History, of_key: Ints, seen: int) -> Ints:
    """The writes that may have begun the version `seen`, of the rows of its key."""
    value = history.values[seen]
    writes = of_key[(history.kind[of_key] >= PUT) & (history.kind[of_key] <= DELETE)]
    writes = writes[history.status[writes] != STATUS_FAIL]
    appended = history.kind[writes] == APPEND
    begun = (history.kind[writes] == DELETE) | (history.wrote[writes] == seen)
    if appended.any():
        begun |= [_begins(history, row, value) for row in writes.tolist()]
    found: Ints = writes[begun & ~appended]
    return found


def _begins(history: History, row: int, value: Value) -> bool:
    """Whether `value` begins with what `row` wrote."""
    written = history.values[int(history.wrote[row])]
    if written is None or value is None:
        return written is value
    return as_bytes(value).startswith(as_bytes(written))


def keys_without_order(
    history: History, keys: Collection[int], limits: Limits, effort: Effort | None = None
) -> list[int]:
    """Those of `keys` whose writes and final reads cannot be put in order, or not within the limits of the search."""
    others = (history.is_read | history.is_untold) & ~history.final
    left_out = others | ~np.isin(history.key, list(keys))
    alone = replace(
        history, status=np.where(left_out, STATUS_FAIL, history.status), refused_matches=history.refused_matches[:0]
    )
    result = check(alone, limits, effort)
    return sorted(set(result.findings) | set(result.unknown))


def _first_return_of_groups(history: History, lineage: Lineage) -> Ints:
    """Per version: when the group of which it is the root was first known to be in place."""
    earliest = np.full(len(lineage.version_key), _LAST)
    rows, version, _ = lineage.live_operations(np.ones(len(history), np.bool_))
    np.minimum.at(earliest, lineage.root[version], history.ret[rows])
    earliest[history.initial] = _FIRST
    return earliest
