"""Whether a value `[a b]` is a key with its value, as `jepsen.independent` writes it, or just a pair."""

from collections.abc import Iterable
from typing import Any

from swarmproof.judge.foreign.events import READS, Event, KeyedAnswer, PlainAnswer, is_pair


def registers_are_keyed(events: Iterable[Event]) -> bool:
    """A read of a key names it in its call. Without calls, pairs are taken for keys."""
    events = [event for event in events if event.key is None and event.value is not None]
    if any(event.what == "cas" and _is_keyed_list(event.value) and is_pair(event.value[1]) for event in events):
        return all(is_pair(event.value) for event in events if event.what not in READS)
    if any(type(event.value) is KeyedAnswer for event in events):
        return True
    values = [event.value for event in events if event.what not in ("cas", "append")]
    return bool(values) and all(is_pair(value) and type(value) is not PlainAnswer for value in values)


def with_keys_unpacked(events: list[Event], *, values_may_be_pairs: bool = False) -> list[Event]:
    """With the key in `key`, if the history has it in every value."""
    if not all(event.key is None and is_pair(event.value) for event in events):
        return events
    if values_may_be_pairs and not any(map(_names_key, events)):
        return events
    return list(map(with_key_unpacked, events))


def with_key_unpacked(event: Event) -> Event:
    return event._replace(key=event.value[0], value=event.value[1], told=event.told and event.value[1] is not None)


def _names_key(event: Event) -> bool:
    if type(event.value) is KeyedAnswer or (event.what == "drain" and _is_keyed_list(event.value)):
        return True
    return event.value[1] is None and type(event.value) is not PlainAnswer and event.what not in ("send", "enqueue")


def _is_keyed_list(value: Any) -> bool:
    return is_pair(value) and isinstance(value[0], int | str) and isinstance(value[1], list)
