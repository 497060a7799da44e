"""Records metrics: named series of numbers that are not requests, such as the gaps between the events of a stream.

    gaps = recorder.metrics.series("event gap GET /chat", TIME)   # once
    gaps.add(now_ns - previous_ns)                                # for each value

A value belongs to the second of the monotonic clock in which it was added.
"""

import math
from collections import Counter
from collections.abc import Callable
from time import monotonic
from typing import Any, Final

import numpy as np

from swarmproof.records._distribution import Distribution, Packed
from swarmproof.redaction import redact

#: The unit of a series that is given integer nanoseconds. They are stored as seconds, rounded to the microsecond.
TIME: Final = "time"

#: The series of the clients. All but the last two are followed by a request's name: "stream GET /chat".
BUILT_IN: Final = ("first event", "event gap", "stream", "first byte", "connect", "tls")

#: Each name costs the load generator time in every second. Each built-in kind has a limit apart from the script's.
MAX_METRICS: Final = 100
MAX_BUILT_IN_NAMES: Final = 50

#: Values that wait until they are counted: enough for numpy to pay, and too few to pause the users noticeably.
_BATCH: Final = 4096
#: If nobody takes the batches of a series, as outside a test, the oldest are forgotten.
_MAX_BATCHES: Final = 4096


class Series:
    """The values of one name. It stays valid for the life of the process."""

    __slots__ = ("_batches", "_until_s", "_values", "kind", "name", "unit")

    def __init__(self, name: str, unit: str, kind: str) -> None:
        self.name, self.unit, self.kind = name, unit, kind
        self._values: list[float] = []
        self._until_s = 0.0  # the end of the second that `_values` belong to
        self._batches: list[tuple[int, Packed]] = []

    def add(self, value: float) -> None:
        """Count a finite number. The caller has checked it."""
        if monotonic() >= self._until_s or len(self._values) >= _BATCH:
            self._fold()
        self._values.append(value)

    def take(self) -> list[tuple[int, Packed]]:
        """Return the distributions since the last call, each with its second."""
        if self._values:
            self._fold()
        taken, self._batches = self._batches, []
        return taken

    def _fold(self) -> None:
        values, second = self._values, int(self._until_s) - 1
        self._values, self._until_s = [], math.floor(monotonic()) + 1.0
        if values:
            numbers = np.array(values, dtype=np.float64)
            if self.unit == TIME:
                numbers = np.rint(np.maximum(numbers, 0) / 1e3) / 1e6
            self._batches.append((second, Distribution.of(numbers).pack()))
            del self._batches[:-_MAX_BATCHES]


class _Overflow(Series):
    """Stands for all names of one kind beyond its limit, and only counts their values."""

    __slots__ = ("dropped",)

    def __init__(self, kind: str) -> None:
        super().__init__("", "", kind)
        self.dropped = 0

    def add(self, value: float) -> None:
        self.dropped += 1


class MetricRecorder:
    """The series of this process. `is_protected` says whether a threshold needs a name, which is then always kept."""

    def __init__(self, is_protected: Callable[[str], bool] = lambda name: False) -> None:
        self._is_protected = is_protected
        self._series: dict[str, Series] = {}
        self._names_by_kind: Counter[str] = Counter()
        self._overflows: dict[str, _Overflow] = {}

    def series(self, name: str, unit: str) -> Series:
        """Return the series of this name. Keep it, or ask again: that costs one look-up."""
        return self._series.get(name) or self._register(name, unit)

    def take(self) -> dict[str, Any]:
        """Return what was added since the last call, as plain data; empty if nothing was."""
        series = [
            [redact(one.name), one.unit, one.kind, batches] for one in self._series.values() if (batches := one.take())
        ]
        dropped = {kind: overflow.dropped for kind, overflow in self._overflows.items() if overflow.dropped}
        for overflow in self._overflows.values():
            overflow.dropped = 0
        return {"series": series, "dropped": dropped} if series or dropped else {}

    def _register(self, name: str, unit: str) -> Series:
        kind = next((kind for kind in BUILT_IN if name == kind or name.startswith(f"{kind} ")), "")
        is_full = self._names_by_kind[kind] >= (MAX_BUILT_IN_NAMES if kind else MAX_METRICS)
        if is_full and not self._is_protected(name):
            return self._overflows.get(kind) or self._overflows.setdefault(kind, _Overflow(kind))
        self._names_by_kind[kind] += 1
        series = self._series[name] = Series(name, unit, kind)
        return series
