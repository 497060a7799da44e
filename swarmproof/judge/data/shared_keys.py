"""Keys that a script uses in more than one workload, such as `get` on a key that a transaction writes.

Each workload's history is checked by itself, so the writes of another look like values that nobody wrote.
"""

from collections.abc import Iterable
from typing import Any, Final, NamedTuple

import numpy as np

from swarmproof.judge.foreign.events import Event
from swarmproof.judge.history import STATUS_FAIL
from swarmproof.judge.parts.outline import Outline
from swarmproof.judge.run_events import RunEvents
from swarmproof.judge.transactions import columns
from swarmproof.records.histories.events import LIST_APPEND, TRANSACTION
from swarmproof.records.histories.history import consumes, is_write
from swarmproof.records.histories.operations import FAIL
from swarmproof.records.workloads import KEYS

OF_TRANSACTIONS: Final = frozenset({LIST_APPEND, "rw-register", "long-fork"})
#: By the contract of `Store` these act on the same data.
_ONE_NAMESPACE: Final = OF_TRANSACTIONS | {KEYS}
#: These may have a namespace each, or share that of the keys, as in Redis.
_NAMED: Final = _ONE_NAMESPACE | {"queue", "set", "counter", "lock"}


class SharedKeys(NamedTuple):
    """The keys of one workload that the workloads `writers` also write."""

    names: list[str]
    writers: list[str]
    #: Whether they surely are the same data, so that even a check that passes has ignored writes.
    is_same_data: bool


class _Use(NamedTuple):
    used: set[Any]
    written: set[Any]


def shared_keys(history: Outline, events: RunEvents) -> dict[str, SharedKeys]:
    """Return them by workload; a workload without any is left out."""
    if len(_NAMED.intersection(events.workloads)) + bool(len(history)) < 2:
        return {}
    uses = {name: _use_in(name, of_name) for name, of_name in events.others.items() if name in _NAMED}
    uses[KEYS] = _use_of(
        history.keys, np.flatnonzero(history.has_key(history.is_write & (history.status != STATUS_FAIL)))
    )
    if isinstance(lists := events.packed, columns.Transactions):
        may_count = lists.moments.status[lists.appends.transaction] != columns.STATUS_FAIL
        uses[events.packed_workload] = _use_of(lists.keys, lists.appends.key[may_count])
    found = {}
    for name, use in uses.items():
        common = {other: keys for other, its in uses.items() if other != name and (keys := use.used & its.written)}
        if common:
            is_same_data = name in _ONE_NAMESPACE and not _ONE_NAMESPACE.isdisjoint(common)
            found[name] = SharedKeys(sorted(set().union(*common.values()), key=str), sorted(common), is_same_data)
    return found


def _use_of(names: list[Any], written: columns.Ints) -> _Use:
    return _Use(set(names), {names[number] for number in np.unique(written).tolist()})


def _use_in(workload: str, events: Iterable[Event]) -> _Use:
    use = _Use(set(), set())
    for event in events:
        steps = event.value if event.what == TRANSACTION else [(event.what, event.key)]
        for step in steps if isinstance(steps, list) and event.status != FAIL else ():
            if isinstance(step, list | tuple) and len(step) > 1 and isinstance(step[1], str):
                use.used.add(step[1])
                if is_write(workload, str(step[0])) or consumes(workload, str(step[0])):
                    use.written.add(step[1])
    return use
