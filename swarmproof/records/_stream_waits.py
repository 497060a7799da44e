"""The part of `Evidence` that concerns streams: how long they waited for data, and which of their times are missing.

`StreamLife` writes it. `swarmproof.outages._stalls` finds stalls in it, and `_stream_limits` the undecided thresholds.
"""

import math
from collections import Counter
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from swarmproof.redaction import redact

#: How a wait ended: with data, without data while the load went on, or with the load.
ANSWERED: Final = "answered"
BROKEN: Final = "broken"
STOPPED: Final = "stopped"

#: Shorter waits are only added up. No multiple of them that makes a stall is longer than the shortest stall.
SHORT_NS: Final = 300_000_000
#: Waits are grouped by length, with so many classes for each doubling.
_CLASSES_PER_DOUBLING: Final = 4
#: The class of a time that will never be known, because its stream failed.
_LOST: Final = 1 << 16
#: Outside a recorded test nobody takes the records, so a name's are dropped when it has so many.
_MAX_UNTAKEN: Final = 10_000
_NS_PER_S: Final = 1_000_000_000


def class_of(length_ns: float) -> int:
    """Return the class of a length: 0 for a short one."""
    if length_ns == math.inf:
        return _LOST
    return 0 if length_ns < SHORT_NS else 1 + int(_CLASSES_PER_DOUBLING * math.log2(length_ns / SHORT_NS))


def lower_bound_s(length_class: int) -> float:
    """Return the least length of a class."""
    if length_class >= _LOST:
        return math.inf
    return SHORT_NS / _NS_PER_S * 2.0 ** ((length_class - 1) / _CLASSES_PER_DOUBLING) if length_class else 0.0


class WaitKey(NamedTuple):
    """Waits that ended alike in one monotonic second. `is_first`: they were for the first data of their streams."""

    second: int
    is_first: bool
    outcome: str
    length_class: int


@dataclass(slots=True)
class Waits:
    """The sum of the waits of one key, the longest, and how far into the second the last ended."""

    total_s: float = 0.0
    longest_s: float = 0.0
    end_s: float = 0.0


class StreamWaits:
    """The waits of one process, or of a whole run."""

    def __init__(self) -> None:
        self.by_name: dict[str, dict[WaitKey, Waits]] = {}
        #: Metric -> (second, class of the time that had passed) -> how many of its values were never measured.
        self.missing: dict[str, Counter[tuple[int, int]]] = {}

    def add_wait(self, name: str, waited_ns: int, end_ns: int, outcome: str, *, is_first: bool) -> None:
        """Record one wait."""
        second, into_ns = divmod(end_ns, _NS_PER_S)
        waited_s, end_s, key = waited_ns / 1e9, into_ns / 1e9, (second, is_first, outcome, class_of(waited_ns))
        table: Any = self.by_name.get(name)
        if table is None or (waits := table.get(key)) is None:  # a plain tuple finds its WaitKey, and is made faster
            _limit(table)
            self._merge(name, WaitKey(*key), waited_s, waited_s, end_s)
            return
        waits.total_s += waited_s
        waits.longest_s = waited_s if waited_s > waits.longest_s else waits.longest_s
        waits.end_s = end_s if end_s > waits.end_s else waits.end_s

    def add_short(self, name: str, total_ns: int, second: int) -> None:
        """Record the sum of short waits that were answered in one second."""
        _limit(self.by_name.get(name))
        self._merge(name, WaitKey(second, False, ANSWERED, 0), total_ns / _NS_PER_S, 0.0, 0.0)

    def add_missing(self, metric: str, at_least_ns: float, now_ns: int) -> None:
        """Record that a value of `metric` is only known to exceed a time; infinity if its stream failed."""
        _limit(self.missing.get(metric))
        self.missing.setdefault(metric, Counter())[now_ns // _NS_PER_S, class_of(at_least_ns)] += 1

    def flowing_seconds(self, name: str | None = None) -> set[int]:
        """Return the seconds in which data arrived on a stream of this name, or of any."""
        tables = self.by_name.values() if name is None else [self.by_name.get(name, {})]
        return {key.second for table in tables for key in table if key.outcome == ANSWERED}

    def take(self) -> dict[str, Any]:
        """Return all since the last call, as plain data; empty if there is nothing."""
        # The garbage collector may end a stream meanwhile.
        by_name, counted, self.by_name, self.missing = self.by_name, self.missing, {}, {}
        waits = [
            [name, *key, one.total_s, one.longest_s, one.end_s]
            for name, table in by_name.items()
            for key, one in table.items()
        ]
        missing = [[name, *key, count] for name, counts in counted.items() for key, count in counts.items()]
        return {"waits": waits, "missing": missing} if waits or missing else {}

    def add(self, taken: dict[str, Any], shift_s: int) -> None:
        """Add what a process has taken whose clock is `shift_s` behind. Raises ValueError or TypeError."""
        for name, second, is_first, outcome, length_class, total_s, longest_s, end_s in taken.get("waits", ()):
            key = WaitKey(int(second) + shift_s, bool(is_first), str(outcome), int(length_class))
            known = name if name in self.by_name else redact(str(name))
            self._merge(known, key, float(total_s), float(longest_s), float(end_s))
        for name, second, length_class, count in taken.get("missing", ()):
            counts = self.missing.setdefault(redact(str(name)), Counter())
            counts[int(second) + shift_s, int(length_class)] += int(count)

    def _merge(self, name: str, key: WaitKey, total_s: float, longest_s: float, end_s: float) -> None:
        table = self.by_name.setdefault(name, {})
        waits = table.get(key) or table.setdefault(key, Waits())
        waits.total_s += total_s
        waits.longest_s, waits.end_s = max(waits.longest_s, longest_s), max(waits.end_s, end_s)


def _limit(untaken: dict[Any, Any] | None) -> None:
    if untaken is not None and len(untaken) >= _MAX_UNTAKEN:
        untaken.clear()
