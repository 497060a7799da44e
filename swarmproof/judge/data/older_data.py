"""Keys that seem to have held data before the run. The checks assume that every key is absent at first.

On an existing store that is certain only for keys that begin with the run's mark.
"""

from collections.abc import Collection

import numpy as np

from swarmproof.judge.data.unwritten_values import reachable_ends
from swarmproof.judge.history import APPEND, DELETE, NEVER, NONE, PUT, STATUS_FAIL, STATUS_OK, History, Ints, as_bytes


def keys_with_older_data(history: History, marks: Collection[str]) -> list[str]:
    """Return the unmarked keys whose first replies the run's writes do not explain; none without `marks`."""
    prefixes = tuple(f"{mark}/" for mark in marks)
    unmarked = [key for key, name in enumerate(history.keys) if not name.startswith(prefixes)] if marks else []
    if not unmarked:
        return []
    rows = history.rows_of_keys()
    writes = history.is_write & (history.status != STATUS_FAIL)
    replies = (history.status == STATUS_OK) & (history.before != NONE)
    for row in np.flatnonzero(history.is_untold).tolist():
        replies[row] = history.refused_cas[row][0] is None  # it shows that the key was not absent
    return [
        history.keys[key]
        for key in unmarked
        if _has_older_data(history, rows[key][writes[rows[key]]], rows[key][replies[rows[key]]])
    ]


def _has_older_data(history: History, writes: Ints, replies: Ints) -> bool:
    overwrites = writes[np.isin(history.kind[writes], (PUT, DELETE)) & (history.status[writes] == STATUS_OK)]
    known_ns = int(history.ret[overwrites].min(initial=NEVER))  # older data explains nothing that was sent later
    for row in replies[np.argsort(history.call[replies])].tolist():
        if history.call[row] > known_ns:
            break
        if not _is_explained(history, row, writes[(history.call[writes] <= history.ret[row]) & (writes != row)]):
            return True
        if history.before[row] != NONE:
            known_ns = min(known_ns, int(history.ret[row]))
    return False


def _is_explained(history: History, row: int, writes: Ints) -> bool:
    """Whether `writes` can have produced what the reply in `row` saw, from an absent key."""
    parts = [as_bytes(history.values[version] or "") for version in history.wrote[writes].tolist() if version != NONE]
    if history.before[row] == NONE:
        return bool(parts)
    if (value := history.values[int(history.before[row])]) is None or (text := as_bytes(value)) in parts:
        return True
    may_be_joined = bool((history.kind[writes] == APPEND).any()) and len(text) <= sum(map(len, parts))
    return may_be_joined and len(text) in reachable_ends(text, set(parts))
