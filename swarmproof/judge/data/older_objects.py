"""Queues, sets and counters that seem to have held data before the run; `older_data` is the same for keys.

One seems so if it showed something that the run had not written, before any reply had shown it to be empty.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from typing import Final

from swarmproof.judge.data.loss_counts import end_ns
from swarmproof.judge.foreign.events import LARGEST, Event
from swarmproof.records.histories.operations import FAIL, OK

_WRITES: Final = ("add", "send")


def objects_with_older_data(events: Mapping[str, Sequence[Event]], marks: Collection[str]) -> dict[str, list[str]]:
    """Return the unmarked names, by workload; none without `marks`."""
    prefixes = tuple(f"{mark}/" for mark in marks)
    found: dict[str, list[str]] = {}
    for workload, has_older_data in _TESTS.items() if marks else ():
        unmarked: dict[str, list[Event]] = {}
        for event in events.get(workload, ()):
            if isinstance(event.key, str) and not event.key.startswith(prefixes) and event.status != FAIL:
                unmarked.setdefault(event.key, []).append(event)
        for name, of_name in unmarked.items():
            writes = [one for one in of_name if one.what in _WRITES]
            replies = [one for one in of_name if one.what not in _WRITES and one.status == OK]
            if has_older_data(writes, replies):
                found.setdefault(workload, []).append(name)
    return found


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


_TESTS: Final = {"set": _in_set, "queue": _in_queue, "counter": _in_counter}
