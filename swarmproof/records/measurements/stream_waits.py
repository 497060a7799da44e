"""The part of `Evidence` that concerns streams: how long they waited for data, and which of their times are missing.

`StreamLife` writes it. `swarmproof.judge.outages.stalls` finds stalls in it, and `stream_limits` the undecided
thresholds.
"""

import math
from collections import Counter
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from swarmproof.core.redaction import redact
from swarmproof.core.units import NS_PER_S

#: How a wait ended: with data, without data while the load went on, or with the load.
ANSWERED: Final = "answered"
BROKEN: Final = "broken"
STOPPED: Final = "stopped"
#: Among the waits for events, this marks a name's first heartbeat. Until then, its waits for data were for events.
HEARTBEAT: Final = "heartbeat"

#: Shorter waits are only added up. No multiple of them that makes a stall is longer than the shortest stall.
SHORT_NS: Final = 300_000_000
#: Waits are grouped by length, with so many classes for each doubling.
_CLASSES_PER_DOUBLING: Final = 4
#: Unfinished times are compared with limits, so their classes are finer, and begin at a millisecond.
_FINE_PER_DOUBLING: Final = 32
#: The class of a time that will never be known, because its stream failed.
_LOST: Final = 1 << 16
#: Outside a recorded test nobody takes the records, so a name's are dropped when it has so many.
_MAX_UNTAKEN: Final = 10_000


def class_of(length_ns: float) -> int:
    """Return the class of a wait: 0 for a short one."""
    return 0 if length_ns < SHORT_NS else 1 + int(_CLASSES_PER_DOUBLING * math.log2(length_ns / SHORT_NS))


def _fine_class_of(length_ns: float) -> int:
    return _LOST if length_ns == math.inf else int(_FINE_PER_DOUBLING * math.log2(max(length_ns / 1e6, 1)))


def lower_bound_s(length_class: int) -> float:
    """Return the least length of a class of `missing` or `unended`."""
    return math.inf if length_class >= _LOST else 2.0 ** (length_class / _FINE_PER_DOUBLING) / 1e3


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
        #: The waits for whole events, which heartbeats do not end. Short ones are only there if they were no burst.
        self.for_events: dict[str, dict[WaitKey, Waits]] = {}
        #: Metric -> (second, class of the time that had passed) -> how many of its values were never measured.
        self.missing: dict[str, Counter[tuple[int, int]]] = {}
        #: Likewise, the times that were still running when their users were stopped. The waits for pushes are
        #: here too, by request name.
        self.unended: dict[str, Counter[tuple[int, int]]] = {}
        #: Likewise, the waits after a push that came once. It is a greeting, unless another process saw it repeat.
        self.unrepeated: dict[str, Counter[tuple[int, int]]] = {}

    def add_wait(
        self, name: str, waited_ns: int, end_ns: int, outcome: str, *, is_first: bool, for_event: bool = False
    ) -> None:
        """Record one wait."""
        tables = self.for_events if for_event else self.by_name
        second, into_ns = divmod(end_ns, NS_PER_S)
        waited_s, end_s, key = waited_ns / 1e9, into_ns / 1e9, (second, is_first, outcome, class_of(waited_ns))
        table: Any = tables.get(name)
        if table is None or (waits := table.get(key)) is None:  # a plain tuple finds its WaitKey, and is made faster
            _limit(table)
            _merge(tables.setdefault(name, {}), WaitKey(*key), waited_s, waited_s, end_s)
            return
        waits.total_s += waited_s
        waits.longest_s = waited_s if waited_s > waits.longest_s else waits.longest_s
        waits.end_s = end_s if end_s > waits.end_s else waits.end_s

    def add_short(self, name: str, total_ns: int, second: int, *, for_event: bool = False) -> None:
        """Record the sum of short waits, the last of which was answered in this second."""
        tables = self.for_events if for_event else self.by_name
        _limit(tables.get(name))
        _merge(tables.setdefault(name, {}), WaitKey(second, False, ANSWERED, 0), total_ns / NS_PER_S, 0.0, 0.0)

    def add_missing(self, metric: str, at_least_ns: float, now_ns: int) -> None:
        """Record that a value of `metric` is only known to exceed a time; infinity if its stream failed."""
        _count(self.missing, metric, at_least_ns, now_ns)

    def add_unended(self, metric: str, passed_ns: int, now_ns: int) -> None:
        """Record that a time of `metric` was still running when its user was stopped."""
        _count(self.unended, metric, passed_ns, now_ns)

    def add_open_wait(self, name: str, passed_ns: int, now_ns: int, *, is_due: bool) -> None:
        """Record a stopped user's last wait for a push. `is_due`: a further one is known to follow as a rule."""
        _count(self.unended if is_due else self.unrepeated, name, passed_ns, now_ns)

    def flowing_seconds(self, name: str | None = None) -> set[int]:
        """Return the seconds in which data arrived on a stream of this name, or of any."""
        tables = self.by_name.values() if name is None else [self.by_name.get(name, {})]
        return {key.second for table in tables for key in table if key.outcome == ANSWERED}

    def take(self) -> dict[str, Any]:
        """Return all since the last call, as plain data; empty if there is nothing."""
        # The garbage collector may end a stream meanwhile.
        waits, self.by_name, self.for_events = self._waits(), {}, {}
        counted, self.missing, self.unended, self.unrepeated = self._counted(), {}, {}, {}
        taken = {
            kind: [
                [name, *key, one.total_s, one.longest_s, one.end_s]
                for name, table in tables.items()
                for key, one in table.items()
            ]
            for kind, tables in waits.items()
        }
        for kind, metrics in counted.items():
            taken[kind] = [[name, *key, count] for name, counts in metrics.items() for key, count in counts.items()]
        return {kind: rows for kind, rows in taken.items() if rows}

    def add(self, taken: dict[str, Any], shift_s: int) -> None:
        """Add what a process has taken whose clock is `shift_s` behind. Raises ValueError or TypeError."""
        for kind, tables in self._waits().items():
            for name, second, is_first, outcome, length_class, total_s, longest_s, end_s in taken.get(kind, ()):
                key = WaitKey(int(second) + shift_s, bool(is_first), str(outcome), int(length_class))
                known = name if name in tables else redact(str(name))
                _merge(tables.setdefault(known, {}), key, float(total_s), float(longest_s), float(end_s))
        for kind, metrics in self._counted().items():
            for name, second, length_class, count in taken.get(kind, ()):
                counts = metrics.setdefault(redact(str(name)), Counter())
                counts[int(second) + shift_s, int(length_class)] += int(count)

    def _waits(self) -> dict[str, dict[str, dict[WaitKey, Waits]]]:
        return {"waits": self.by_name, "event_waits": self.for_events}

    def _counted(self) -> dict[str, dict[str, Counter[tuple[int, int]]]]:
        return {"missing": self.missing, "unended": self.unended, "unrepeated": self.unrepeated}


def _merge(table: dict[WaitKey, Waits], key: WaitKey, total_s: float, longest_s: float, end_s: float) -> None:
    waits = table.get(key) or table.setdefault(key, Waits())
    waits.total_s += total_s
    waits.longest_s, waits.end_s = max(waits.longest_s, longest_s), max(waits.end_s, end_s)


def _count(metrics: dict[str, Counter[tuple[int, int]]], metric: str, length_ns: float, now_ns: int) -> None:
    _limit(metrics.get(metric))
    metrics.setdefault(metric, Counter())[now_ns // NS_PER_S, _fine_class_of(length_ns)] += 1


def _limit(untaken: dict[Any, Any] | None) -> None:
    if untaken is not None and len(untaken) >= _MAX_UNTAKEN:
        untaken.clear()
