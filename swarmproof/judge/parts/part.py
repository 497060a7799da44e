"""A selection of a history's operations, and how selections are split and joined.

Both keep the order of rows, of keys and of each key's versions, so that ties are broken as in the whole history.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import count
from typing import NamedTuple

import numpy as np

from swarmproof.judge.history import COLUMNS, FAILED_CAS, NONE, History, Ints, Value, by_key


class Part(NamedTuple):
    """`history` numbers its keys and rows from 0. `keys` and `rows` are their numbers in the whole history."""

    history: History
    keys: Ints
    rows: Ints


def split(part: Part, group_of_key: Ints) -> Iterator[tuple[int, Part]]:
    """Yield each group with the operations on its keys. `group_of_key` is indexed by the whole history's keys."""
    history, groups = part.history, group_of_key[part.keys]
    keys_of = _members(groups)
    if len(keys_of) <= 1:
        yield next(iter(keys_of), 0), part
        return
    rows_of, versions_of = _members(groups[history.key]), _members(groups[history.version_key])
    new_key, new_version = np.empty(len(groups), np.int64), np.full(len(history.values) + 1, NONE)  # NONE stays
    is_refused_match = np.zeros(len(history), np.bool_)
    is_refused_match[history.refused_matches] = True
    for group, keys in keys_of.items():
        rows, versions = rows_of[group], versions_of[group]
        new_key[keys], new_version[versions] = np.arange(len(keys)), np.arange(len(versions))
        columns = {name: getattr(history, name)[rows] for name in COLUMNS}
        refused = np.flatnonzero(columns["kind"] == FAILED_CAS).tolist()
        selected = History(
            keys=[history.keys[key] for key in keys.tolist()],
            values=[history.values[version] for version in versions.tolist()],
            version_key=new_key[history.version_key[versions]],
            initial=new_version[history.initial[keys]],
            refused_matches=np.flatnonzero(is_refused_match[rows]),
            refused_cas={row: history.refused_cas[int(rows[row])] for row in refused},
            **columns,
        )
        selected.key = new_key[selected.key]
        selected.wrote, selected.before = new_version[selected.wrote], new_version[selected.before]
        yield group, Part(selected, part.keys[keys], part.rows[rows])


def _members(groups: Ints) -> dict[int, Ints]:
    return by_key(groups, np.arange(len(groups)))


def join(parts: Sequence[Part]) -> Part:
    """Return the operations of all `parts`, without their sessions. Equal values of a key become one version."""
    if len(parts) == 1 and (np.diff(parts[0].keys) > 0).all():
        return parts[0]
    keys = np.unique(np.concatenate([part.keys for part in parts]))
    rows = np.sort(np.concatenate([part.rows for part in parts]))
    joined = History([""] * len(keys))
    for name in COLUMNS:
        setattr(joined, name, np.empty(len(rows), getattr(joined, name).dtype))
    versions: dict[tuple[int, Value], int] = defaultdict(count().__next__)
    matches = []
    for history, its_keys, its_rows in parts:
        new_key, new_row = np.searchsorted(keys, its_keys), np.searchsorted(rows, its_rows)
        values = zip(new_key[history.version_key].tolist(), history.values, strict=True)
        new_version = np.array([*map(versions.__getitem__, values), NONE])  # NONE stays
        for name in COLUMNS:
            getattr(joined, name)[new_row] = getattr(history, name)
        joined.key[new_row] = new_key[history.key]
        joined.wrote[new_row], joined.before[new_row] = new_version[history.wrote], new_version[history.before]
        for key, name in zip(new_key.tolist(), history.keys, strict=True):
            joined.keys[key] = name
        joined.refused_cas |= {int(new_row[row]): cas for row, cas in history.refused_cas.items()}
        matches.append(new_row[history.refused_matches])
    joined.values = [value for _, value in versions]
    joined.version_key = np.array([key for key, _ in versions], np.int64)
    joined.initial = np.array([versions[key, None] for key in range(len(keys))], np.int64)
    joined.refused_matches = np.sort(np.concatenate(matches))
    return Part(joined, keys, rows)
