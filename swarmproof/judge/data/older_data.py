"""Keys, queues, sets and counters that seem to have held data before the run. The checks assume that none did.

On an existing store that is certain only for names that begin with the run's mark. Another name seems to have held data
if it showed something that the run had not written, before any reply had shown its whole state.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence

import numpy as np

from swarmproof.judge.data.unwritten_values import reachable_ends
from swarmproof.judge.foreign.events import LARGEST, Event
from swarmproof.judge.history import APPEND, DELETE, NEVER, NONE, PUT, STATUS_FAIL, STATUS_OK, History, Ints, as_bytes
from swarmproof.judge.parts.divided_history import DividedHistory
from swarmproof.records.histories.operations import FAIL, OK
from swarmproof.records.workloads import KEYS
lazy from swarmproof.judge.data.loss_counts import end_ns
lazy from swarmproof.judge.models.answers import by_key


def older_data(
    history: DividedHistory, events: Mapping[str, Sequence[Event]], marks: Collection[str]
) -> dict[str, list[str]]:
    """Return these names by workload; none without `marks`."""
    if not (prefixes := tuple(f"{mark}/" for mark in marks)):
        return {}
    keys = sorted(part.keys[key] for part in history.parts for key in _keys(part.history, prefixes))
    found = {KEYS: [history.outline.keys[key] for key in keys]}
    for workload, (write, test) in _TESTS.items():
        unmarked = [event for event in events.get(workload, ()) if not str(event.key).startswith(prefixes)]
        for name, of_name in by_key(unmarked).items():
            writes = [event for event in of_name if event.what == write and event.status != FAIL]
            replies = [event for event in of_name if event.what != write and event.status == OK]
            if isinstance(name, str) and test(writes, replies):
                found.setdefault(workload, []).append(name)
    return found


def _keys(history: History, prefixes: tuple[str, ...]) -> list[int]:
    unmarked = [key for key, name in enumerate(history.keys) if not name.startswith(prefixes)]
    if not unmarked:
        return []
    rows = history.rows_of_keys()
    writes = history.is_write & (history.status != STATUS_FAIL)
    replies = (history.status == STATUS_OK) & (history.before != NONE)
    for row in np.flatnonzero(history.is_untold).tolist():
        replies[row] = history.refused_cas[row][0] is None  # it shows that the key was not absent
    return [
        key for key in unmarked if _has_older_data(history, rows[key][writes[rows[key]]], rows[key][replies[rows[key]]])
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
    parts = [history.text(version) for version in history.wrote[writes].tolist() if version != NONE]
    if history.before[row] == NONE:
        return bool(parts)
    if (value := history.values[int(history.before[row])]) is None or (text := as_bytes(value)) in parts:
        return True
    may_be_joined = bool((history.kind[writes] == APPEND).any()) and len(text) <= sum(map(len, parts))
    return may_be_joined and len(text) in reachable_ends(text, set(parts))


def _in_set(adds: Sequence[Event], reads: Sequence[Event]) -> bool:
    """Older elements are in every read, so only the first ones count."""
    first = _until(reads, lambda read: read.told)
    return _has_unwritten(adds, ((read, one) for read in first if isinstance(read.value, list) for one in read.value))


def _in_queue(sends: Sequence[Event], receives: Sequence[Event]) -> bool:
    before_empty = _until(receives, lambda receive: not receive.told or receive.value is None)
    return _has_unwritten(sends, ((one, one.value) for one in before_empty if one.told and one.value is not None))


def _in_counter(adds: Sequence[Event], reads: Sequence[Event]) -> bool:
    """A sum that lost adds can explain is no sign of older data. A read of 0 before any add rules it out."""
    adds, reads = ([one for one in events if type(one.value) in (int, float)] for events in (adds, reads))
    first_add_ns = min((add.call_ns for add in adds), default=LARGEST)
    if any(read.value == 0 and end_ns(read) < first_add_ns for read in reads):
        return False
    adds.sort(key=lambda add: add.call_ns, reverse=True)
    least = most = 0
    for read in sorted(reads, key=end_ns):
        while adds and adds[-1].call_ns <= end_ns(read):
            amount = adds.pop().value
            least, most = least + min(amount, 0), most + max(amount, 0)
        if not least <= read.value <= most:
            return True
    return False


def _until(replies: Sequence[Event], is_last: Callable[[Event], bool]) -> list[Event]:
    """The replies that were requested before the first such one had arrived."""
    last_ns = min((end_ns(one) for one in replies if is_last(one)), default=LARGEST)
    return [one for one in replies if one.call_ns <= last_ns]


def _has_unwritten(writes: Sequence[Event], shown: Iterator[tuple[Event, object]]) -> bool:
    written_ns = {repr(one.value): one.call_ns for one in sorted(writes, key=lambda one: -one.call_ns)}
    return any(written_ns.get(repr(value), LARGEST) > end_ns(reply) for reply, value in shown)


_TESTS = {"set": ("add", _in_set), "queue": ("send", _in_queue), "counter": ("add", _in_counter)}
