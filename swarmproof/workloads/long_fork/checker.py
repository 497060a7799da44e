"""Long fork: independent keys are read in groups, and all must see the writes to them in one order.

read [["r", 0, 1], ["r", 1, null]]     saw the write to 0 and not that to 1
read [["r", 0, null], ["r", 1, 1]]     saw it the other way round

Each key is written once, or by one client that counts: 1, 2, 3, ...
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from itertools import pairwise
from typing import Any

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.checker import Asked, Checker
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.foreign.models import (
    has_steps,
    steps_in,
    with_whole_steps,
)
from swarmproof.judge.models.answers import Assessor, assess_each_key
from swarmproof.judge.transactions.contention import with_contention
from swarmproof.judge.verdict import plural
from swarmproof.records.histories.operations import FAIL, OK, HistoryError
from swarmproof.workloads.loss_checks import add_durability
from swarmproof.workloads.registers import losses as lost_registers


def assess(events: Sequence[Event], *, start_ns: int | None = None) -> Assessment:
    """Errors: HistoryError for a read that is no list of steps."""
    assessor = Assessor("long fork", events, ("write", "read", "txn"), start_ns)
    #: By group of keys: each state that was seen, and who saw it first.
    groups: dict[tuple[Any, ...], dict[tuple[Any, ...], Event]] = {}
    reads = 0
    for event in events:
        if event.what == "write" or event.status != OK or not event.told:
            continue
        try:
            seen = {key: value for what, key, value in event.value if what == "r"}
        except (TypeError, ValueError) as error:
            raise HistoryError(f"a group read must be a list of [r, key, value], not {event.value!r}") from error
        if len(seen) < 2:
            continue
        reads += 1
        keys = tuple(sorted(seen, key=str))
        groups.setdefault(keys, {}).setdefault(tuple(map(seen.__getitem__, keys)), event)
    for keys, states in groups.items():
        ranked = _ranked(keys, states)
        for earlier, later in pairwise(sorted(ranked, key=sum)):
            back = next((place for place, rank in enumerate(earlier) if rank > later[place]), None)
            if back is not None:
                on = next(place for place, rank in enumerate(earlier) if rank < later[place])
                one, other = ranked[earlier], ranked[later]
                sentence = (
                    f"{_saw(one, keys, back, on)}, and {_saw(other, keys, back, on)}: "
                    "each shows a write that the other does not have yet"
                )
                return assessor.violation("long fork", sentence, one, other)
    if unwritten := _unwritten_value(events):
        read, key, value = unwritten
        return assessor.violation("unwritten value", f"a final read shows {key} = {value!r}, which nobody wrote", read)
    if not reads:
        return assessor.unknown("no group of keys was read")
    return assessor.passed(f"{plural(reads, 'read')} saw the writes in one order")


def _unwritten_value(events: Sequence[Event]) -> tuple[Event, Any, Any] | None:
    """Return a final read with a key and value that no transaction may have written. Only runs have final reads."""
    final = [event for event in events if event.final and event.status == OK and event.told]
    steps = (step for event in events if final and event.status != FAIL for step in event.value or ())
    written = {(key, repr(value)) for what, key, value in steps if what == "w"}
    seen = ((read, key, value) for read in final for what, key, value in read.value if what == "r")
    return next((one for one in seen if one[2] is not None and (one[1], repr(one[2])) not in written), None)


def _ranked(keys: Sequence[Any], states: dict[tuple[Any, ...], Event]) -> dict[tuple[int, ...], Event]:
    """The states with a number for each value, which grows with each write. Errors: HistoryError."""
    values = [{state[place] for state in states if state[place] is not None} for place in range(len(keys))]
    if all(len(of_key) <= 1 for of_key in values):
        return {tuple(int(value is not None) for value in state): event for state, event in states.items()}
    for key, of_key in zip(keys, values, strict=True):
        if not all(type(value) is int and value > 0 for value in of_key):
            raise HistoryError(
                f"{key} was written several times, and not with 1, 2, 3, ...: its version order is unknown"
            )
    return {tuple(value or 0 for value in state): event for state, event in states.items()}


def _saw(read: Event, keys: Sequence[Any], *places: int) -> str:
    seen = {key: value for _, key, value in read.value}
    shown = " and ".join(f"{keys[place]} = {'nothing' if (v := seen[keys[place]]) is None else v}" for place in places)
    who = "somebody" if read.client is None else f"client {read.client}"
    return f"{who} read {shown}{f' at n{read.node}' if read.node else ''}"


def _accesses(event: Event) -> list[tuple[str, bool]]:
    return [(str(step[1]), step[0] == "w") for step in steps_in(event)]


class LongForkChecker(Checker):
    def assess(self, events: Sequence[Event], asked: Asked) -> list[Assessment]:
        own = assess_each_key(events, partial(assess, start_ns=asked.start_ns))
        own = with_contention(own, events, _accesses, is_required=asked.requires_overlap) if asked.timed else own
        return add_durability(own, partial(lost_registers.losses, start_ns=asked.start_ns), events, asked)

    def resembles(self, events: Sequence[Event]) -> bool:
        return has_steps(events)

    def normalize(self, events: Iterator[Event]) -> Iterable[Event]:
        return with_whole_steps(events)
