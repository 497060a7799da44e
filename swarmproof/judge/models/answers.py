"""What the checkers of simple models share: building an assessment with its proof, and checking each key separately."""

import sys
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.finding import Finding
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.foreign.independent import with_key_unpacked
from swarmproof.judge.verdict import INVALID, SEVERITY, UNKNOWN, VALID
from swarmproof.records.histories.operations import FAIL, HistoryError


class Sum(NamedTuple):
    """The violations of all locks of a run together. `reason` is empty if there are none."""

    reason: str
    evidence: dict[str, float]


class Assessor:
    """Builds the assessment of one model for these operations.

    Errors: HistoryError for an operation that is not in `knows`, because its effect is unknown.
    """

    def __init__(self, name: str, events: Sequence[Event], knows: Sequence[str], start_ns: int | None = None) -> None:
        self.name = name
        other = next((event.what for event in events if event.what not in knows and event.status != FAIL), None)
        if other is not None:
            raise HistoryError(f"the model {name} has no operation {other!r}: it has {', '.join(knows)}")
        self._start_ns = min((event.call_ns for event in events), default=0) if start_ns is None else start_ns

    def violation(self, kind: str, sentence: str, *proof: Event, next_step: str = "") -> Assessment:
        """`kind`: the anomaly in a few words. `proof`: operations that cannot all have had correct replies."""
        example = {"kind": kind, "sentence": sentence, "operations": [self._shown(event) for event in proof]}
        finding = Finding.of(self.name, INVALID, f"{kind}: {sentence}", next_step, details=kind)
        return Assessment(self.name, [finding], {}, example)

    def passed(self, reason: str, *not_checked: str) -> Assessment:
        return Assessment(self.name, [Finding.of(self.name, VALID, reason)], not_checked=not_checked)

    def unknown(self, reason: str, next_step: str = "") -> Assessment:
        return Assessment(self.name, [Finding.from_message(self.name, UNKNOWN, Message(reason, next_step))])

    def at(self, moment_ns: int) -> str:
        """A moment in seconds from the start."""
        since_ns = moment_ns - self._start_ns
        return f"at {since_ns / NS_PER_S:.3f} s" if abs(since_ns) >= 10_000 or not since_ns else f"at {since_ns} ns"

    def _shown(self, event: Event) -> dict[str, Any]:
        shown: dict[str, Any] = {"op": event.what, "client": event.client, "status": event.status}
        if event.value is not None:
            shown["steps" if event.what == "txn" else "value"] = event.value
        if event.node is not None:
            shown["node"] = f"n{event.node}"
        shown["call_s"] = round((event.call_ns - self._start_ns) / NS_PER_S, 9)
        back_ns = event.return_ns
        shown["return_s"] = None if back_ns is None else round((back_ns - self._start_ns) / NS_PER_S, 9)
        return shown


def assess_each_key(
    events: Sequence[Event], check: Callable[[Sequence[Event]], Assessment], *, one_is_enough: bool = False
) -> Assessment:
    """Check each key of a history separately, such as two locks or three queues, and return the worst result.

    `one_is_enough`: if some keys are undecided, the others decide.
    Errors: HistoryError when only some operations name their key.
    """
    events = with_keys(events)
    parts = by_key(events)
    if len(parts) < 2:
        return check(events)
    if None in parts:
        raise HistoryError(f"{parts[None][0].what} names no key, and other operations do")
    checks = {key: check(part) for key, part in parts.items()}
    decided = {key: one for key, one in checks.items() if one.verdict != UNKNOWN}
    left_out = tuple(dict.fromkeys(phrase for one in checks.values() for phrase in one.not_checked))
    if one_is_enough and decided:
        undecided = Counter(one.reason for one in checks.values() if one.verdict == UNKNOWN)
        left_out += tuple(f"{count} of {len(parts)} keys ({reason})" for reason, count in undecided.items())
        checks = decided
    key, worst = max(checks.items(), key=lambda item: SEVERITY[item[1].verdict])
    found = replace(worst.with_headline(worst.headline.with_prefix(f"{key}: ")), not_checked=left_out)
    if worst.verdict not in (INVALID, UNKNOWN):
        number = f"all {len(parts)}" if len(checks) == len(parts) else f"{len(checks)} of {len(parts)}"
        found = found.reworded(f"{number} keys passed; {found.reason}")
    elif example := worst.counterexample:
        found.counterexample = example | {"sentence": f"{key}: {example['sentence']}"}
    return found


def by_key(events: Sequence[Event]) -> dict[Any, list[Event]]:
    parts: dict[Any, list[Event]] = {}
    for event in events:
        parts.setdefault(event.key, []).append(event)
    return parts


def with_keys(events: Sequence[Event]) -> Sequence[Event]:
    """Return the events with `key` set, also if the history has the key in the value."""
    if (events and events[0].key is not None) or not _keys_in_values(events):
        return events
    return [with_key_unpacked(event) for event in events if event.value is not None]


def _keys_in_values(events: Sequence[Event]) -> bool:
    """Whether sets or counters are written as Jepsen does it for several keys: add [key, 5], read [key, [5, 6]].

    In a set of pairs a read is a list of lists.
    """
    what = {event.what for event in events if event.told}
    values = [event.value for event in events if event.value is not None]
    pairs = all(isinstance(value, list) and len(value) == 2 and not isinstance(value[0], list) for value in values)
    return what == {"add", "read"} and pairs


def rounding(numbers: Sequence[float], steps: int = 0) -> float:
    """Return the largest floating-point error of a sum of these numbers after `steps` further operations."""
    if all(type(number) is int for number in numbers):
        return 0
    return 4 * sys.float_info.epsilon * (len(numbers) + steps) * sum(map(abs, numbers))


def as_said(number: float) -> float:
    """Round a number for a message, to hide floating-point errors."""
    return number if isinstance(number, int) else float(f"{number:.12g}")
