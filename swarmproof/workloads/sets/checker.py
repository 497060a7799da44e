"""A set: ``add`` an element, and ``read`` all of them.

An element is known to be there once its add, or a read of it, has returned. Every later read must have it.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from heapq import heapify, heappop, heappush
from itertools import count
from typing import Any, Final

from swarmproof.core.listing import and_more
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.checker import Asked
from swarmproof.judge.data.loss_counts import FinalReads, Losses, end_ns, last_acknowledged, lost_event
from swarmproof.judge.foreign.events import Event, is_pair, mixed
from swarmproof.judge.foreign.models import (
    values_read,
)
from swarmproof.judge.models.answers import Assessor, with_keys
from swarmproof.judge.verdict import plural
from swarmproof.records.histories.operations import FAIL, OK, HistoryError
from swarmproof.records.storage.values import Distinct, canonical
from swarmproof.workloads.loss_checks import SessionlessChecker, assess_totals

_ADD_ONCE: Final = "add each element only once, for example from self.client.new_id()"


def assess(events: Sequence[Event], *, monotonic: bool = True, start_ns: int | None = None) -> Assessment:
    """`monotonic`: what one read had, later ones must have. Errors: HistoryError for a read that is no list."""
    assessor = Assessor("set", events, ("add", "read"), start_ns)
    adds, known_from = _adds(events)
    reads = [event for event in events if event.what == "read" and event.status == OK and event.told]
    reads.sort(key=lambda event: event.call_ns)
    numbers = count()  # names of several types have no order
    becoming = [(end_ns(add), next(numbers), name) for name, add in known_from.items()]
    heapify(becoming)
    expected: set[Any] = set()
    times_added, ambiguous = _times_added(events), ""
    for number, read in enumerate(reads):
        if not isinstance(read.value, list):
            raise HistoryError(f"a set read must return a list, not {read.value!r}")
        seen = {element(one) for one in read.value}
        where = f"the read {assessor.at(read.call_ns)}"
        if len(seen) < len(read.value):
            if surplus := _surplus(read, times_added):
                return assessor.violation("element twice", f"{where} has {surplus[0]!r} twice", read)
            ambiguous = ambiguous or f"{where} repeats an element that was added more than once"
        for name in seen - expected:
            add = adds.get(name)
            if add is None:
                if reason := mixed(name, adds):
                    raise HistoryError(reason)
                return assessor.violation("phantom element", f"{where} has {name!r}, which no client added", read)
            if add.status == FAIL:
                return assessor.violation("refused element", f"{where} has {name!r}, whose add had failed", add, read)
            if add.call_ns > end_ns(read):
                return assessor.violation(
                    "element from the future", f"{where} has {name!r}, added only later", read, add
                )
            if monotonic and (name not in known_from or end_ns(read) < end_ns(known_from[name])):
                known_from[name] = read
                heappush(becoming, (end_ns(read), next(numbers), name))
        while becoming and becoming[0][0] < read.call_ns:
            expected.add(heappop(becoming)[2])
        if not expected <= seen:
            return _missing(assessor, known_from, expected - seen, reads[number:])
    if not reads:
        return assessor.unknown("the set was never read")
    if ambiguous:
        return assessor.unknown(ambiguous, _ADD_ONCE)
    return assessor.passed(
        f"{plural(len(reads), 'read')} missed no confirmed element, out of {plural(len(adds), 'element')}"
    )


def losses(events: Sequence[Event], *, is_foreign: bool = False) -> Losses:
    """Of all sets together: elements that a final read lacks, and those that a read has more often than added."""
    added = [event for event in events if event.what == "add" and event.status == OK]
    reads = [event for event in events if event.what == "read"]
    final = FinalReads((read.key, read) for read in reads if read.final)
    shown = {key: [(one.call_ns, set(map(element, one.value))) for one in of_key] for key, of_key in final.of.items()}
    missing = [
        lost_event(add)
        for add in added
        if any(end_ns(add) < call_ns and element(add.value) not in seen for call_ns, seen in shown.get(add.key, ()))
    ]
    lost = len(missing)
    times_added = _times_added(events)
    twice = {(one.key, name) for one in reads if one.status == OK and one.told for name in _surplus(one, times_added)}
    found = Losses("element", len(added), lost, len(twice), undecided=final.gap(last_acknowledged(added)))
    found.missing.extend(missing)
    found.evidence = {"acknowledged_elements": len(added), "lost_elements": lost} if final.of else {}
    if len({(add.key, element(add.value)) for add in added}) < len(added):
        found.may_hide("a lost add of an element that was added again", _ADD_ONCE, is_foreign=is_foreign)
    return found


def _times_added(events: Sequence[Event]) -> Counter[tuple[Any, Any]]:
    """By set and element, the adds that may have taken effect."""
    return Counter((one.key, element(one.value)) for one in events if one.what == "add" and one.status != FAIL)


def _surplus(read: Event, times_added: Counter[tuple[Any, Any]]) -> list[Any]:
    """The elements that the read repeats more often than they were added."""
    with suppress(TypeError):  # elements that are lists take the slow way
        if len(set(read.value)) == len(read.value):
            return []
    shown = Counter(map(element, read.value))
    return [name for name, times in shown.items() if times > max(times_added[read.key, name], 1)]


def _adds(events: Sequence[Event]) -> tuple[dict[Any, Event], dict[Any, Event]]:
    """By element the first add that may have put it there, and the one that was acknowledged first.

    From then on it is known to be there. Reads make more elements known.
    """
    adds = [event for event in reversed(events) if event.what == "add"]  # a dictionary keeps the last entry
    possible = sorted(adds, key=lambda add: (add.status != FAIL, -add.call_ns))
    done = sorted((add for add in adds if add.status == OK), key=end_ns, reverse=True)
    return {element(add.value): add for add in possible}, {element(add.value): add for add in done}


def _missing(assessor: Assessor, known_from: dict[Any, Event], gone: set[Any], reads: list[Event]) -> Assessment:
    """`reads`: the one that lacks these elements, and all later ones."""
    read, *others = reads
    name = min(gone, key=lambda one: end_ns(known_from[one]))
    later = any(name in map(element, other.value) for other in others if isinstance(other.value, list))
    more = and_more(len(gone) - 1, before=", ")
    fate = "a later read has it" if later else "no later read has it"
    sentence = f"{name!r} was confirmed before the read {assessor.at(read.call_ns)} and is not in it{more}; {fate}"
    return assessor.violation("stale read" if later else "lost element", sentence, known_from[name], read)


def element(value: Any) -> Any:
    """A hashable form that is equal exactly for equal values."""
    if type(value) is int or type(value) is str:
        return value
    if isinstance(value, list):
        return tuple(map(element, value))
    return Distinct(canonical(value)) if isinstance(value, bool | dict) else value


class SetsChecker(SessionlessChecker):
    signs = ("broadcast",)

    def assess(self, events: Sequence[Event], asked: Asked) -> list[Assessment]:
        own = partial(assess, monotonic=not asked.allows_stale_reads, start_ns=asked.start_ns)
        return [assess_totals(own, partial(losses, is_foreign=asked.is_foreign), with_keys(events), asked)]

    def resembles(self, events: Sequence[Event]) -> bool:
        read, added = values_read(events), [event.value for event in events if event.what == "add"]
        if not added or (read and all(is_pair(value) and not isinstance(value[1], list) for value in [*read, *added])):
            return False  # such pairs are counters with their keys
        unique = not read and len({repr(value) for value in added}) == len(added) > 1
        return unique or any(isinstance(value, list) for value in [*read, *added])

    def normalize(self, events: Iterator[Event]) -> Iterable[Event]:
        return (event._replace(what="add") if event.what == "broadcast" else event for event in events)
