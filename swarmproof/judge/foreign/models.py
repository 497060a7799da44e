"""Recognizes and normalizes the notations of history files, for the checkers of the workloads."""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from math import isfinite
from typing import Any, Final

from swarmproof.judge.foreign.events import Event, is_steps
from swarmproof.records.histories.operations import HistoryError
from swarmproof.records.storage.values import Distinct

#: Python takes True for 1.
_BOOLEANS: Final = {True: Distinct("true"), False: Distinct("false")}


def values_read(events: Iterable[Event]) -> list[Any]:
    return [event.value for event in events if event.what in ("read", "get") and event.told]


def has_steps(events: Iterable[Event]) -> bool:
    return any(is_steps(event.value) for event in events)


def has_mixed_transactions(events: Sequence[Event]) -> bool:
    """Whether there are transactions, and they are not all labeled as reads or writes."""
    return has_steps(events) and not all(event.what in ("read", "write") for event in events)


def with_whole_steps(events: Iterator[Event], *, lists: bool = False) -> Iterator[Event]:
    """With the short forms of Jepsen's tools expanded. Errors, while reading: HistoryError."""
    for event in events:
        for step in steps_in(event):
            if len(step) == 2 and step[0] == "r":
                step.append(None)
            if len(step) != 3:
                raise HistoryError(f"the transaction {event.value!r:.100} is not a list of [what, key, value]")
            what, _, value = step
            kind = type(value)
            if lists and what == "r" and value is not None and kind is not list:
                raise HistoryError(f"{step!r:.100}: a list-append read must return a list, or nil for an empty one")
            if kind is bool:
                step[2] = _BOOLEANS[value]
            elif kind is list and bool in map(type, value):
                step[2] = [_BOOLEANS[one] if type(one) is bool else one for one in value]
        yield event


def steps_in(event: Event) -> Iterator[list[Any]]:
    if isinstance(event.value, list):
        yield from (step for step in event.value if isinstance(step, list))


def initial_number(text: str) -> float:
    """Errors: HistoryError."""
    with suppress(ValueError):
        return int(text)
    with suppress(ValueError):
        if isfinite(number := float(text)):
            return int(number) if number.is_integer() else number
    raise HistoryError(f"--initial must be a number for this history, not {text!r}")
