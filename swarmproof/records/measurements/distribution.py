"""The distribution of a metric: any finite numbers, counted after rounding to four significant decimal digits.

A percentile is therefore within 0.05% of the true one, and values such as 0, -3, 0.1 and 1250 are kept exactly, so that
a limit of `>= 0.1` means what it says. The minimum, the maximum and the sum are not rounded. Merging loses nothing.

HdrHistogram does not fit, because it has no fractions or negative values.
"""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Final

import numpy as np
from numpy.typing import NDArray

from swarmproof.records.measurements.histogram import count_distinct

#: Larger magnitudes are refused, so that no sum overflows. Those below its reciprocal count as 0 in percentiles.
LARGEST: Final = 1e100

_LEAST_EXPONENT: Final = -101
_LEAST_DIGITS: Final = 1000
_KEYS_PER_DECADE: Final = 9000
#: Distributions wait until they are merged, since many at once cost less than each; but no merge should take long.
_MERGE_AT: Final = 64
_MERGE_AT_BYTES: Final = 65_536

_Ints = NDArray[np.int64]
#: Keys, counts, minimum, maximum and sum.
Packed = tuple[bytes, bytes, float, float, float]


def _keys_of(values: NDArray[np.float64]) -> _Ints:
    """Number the rounded values in their order. Digits that round up to 10,000 give the next decade's first key."""
    magnitudes = np.abs(values)
    clipped = np.minimum(np.maximum(magnitudes, 1 / LARGEST), LARGEST)
    exponents = np.floor(np.log10(clipped))
    digits = np.rint(clipped / 10.0 ** (exponents - 3))
    keys = (exponents - _LEAST_EXPONENT) * _KEYS_PER_DECADE + digits - _LEAST_DIGITS
    return np.where(magnitudes < clipped, 0, np.copysign(keys, values)).astype(np.int64)


def _value_of(key: int) -> float:
    if not key:
        return 0.0
    decade, digits = divmod(abs(key), _KEYS_PER_DECADE)
    return math.copysign(float(f"{digits + _LEAST_DIGITS}e{decade + _LEAST_EXPONENT - 3}"), key)


def _empty() -> _Ints:
    return np.zeros(0, dtype=np.int64)


@dataclass(frozen=True, slots=True)
class Distribution:
    """The sorted keys of the rounded values that occur, and how often each does."""

    keys: _Ints = field(default_factory=_empty)
    counts: _Ints = field(default_factory=_empty)
    minimum: float = math.inf
    maximum: float = -math.inf
    sum: float = 0.0

    @classmethod
    def of(cls, values: NDArray[np.float64]) -> Distribution:
        if not len(values):
            return cls()
        keys, counts = count_distinct(_keys_of(values))
        return cls(keys, counts, float(values.min()), float(values.max()), float(values.sum()))

    @classmethod
    def merged(cls, parts: Iterable[Packed]) -> Distribution:
        total = DistributionSum()
        for packed in parts:
            total.add(packed)
        return total.distribution()

    @property
    def count(self) -> int:
        return int(self.counts.sum())

    @property
    def mean(self) -> float:
        """The mean of a distribution that is not empty. Rounding errors do not take it beyond the extremes."""
        return min(max(self.sum / self.count, self.minimum), self.maximum)

    def percentile(self, percent: float) -> float:
        """Return the least value at or below which `percent` of the values are. There must be a value."""
        rank = max(1, math.ceil(math.nextafter(percent, -math.inf) * self.count / 100))
        position = min(int(np.searchsorted(np.cumsum(self.counts), rank)), len(self.keys) - 1)
        return min(max(_value_of(int(self.keys[position])), self.minimum), self.maximum)

    def figure(self, which: str | float) -> float:
        """Return "mean", "min", "max" or a percentile. There must be a value."""
        if isinstance(which, str):
            return {"mean": self.mean, "min": self.minimum, "max": self.maximum}[which]
        return self.percentile(which)

    def above(self, limit: float) -> Distribution:
        """Return the values above `limit`. If that is only a part, its minimum and sum are those of rounded values."""
        if self.minimum > limit:
            return self
        if self.maximum <= limit:
            return Distribution()
        first = min(int(np.searchsorted(self.keys, _keys_of(np.array([limit]))[0], "right")), len(self.keys) - 1)
        keys, counts = self.keys[first:], self.counts[first:]
        values = np.clip([_value_of(key) for key in keys.tolist()], limit, self.maximum)
        return Distribution(keys, counts, float(values[0]), self.maximum, float(values @ counts))

    def not_above(self, limit: float) -> Distribution:
        """Return the values that `above` leaves out."""
        if not (higher := len(self.above(limit).keys)):
            return self
        if higher == len(self.keys):
            return Distribution()
        keys, counts = self.keys[:-higher], self.counts[:-higher]
        values = np.clip([_value_of(key) for key in keys.tolist()], self.minimum, limit)
        return Distribution(keys, counts, self.minimum, float(values[-1]), float(values @ counts))

    def values(self) -> NDArray[np.float64]:
        """Return the rounded value of each key."""
        return np.array([_value_of(key) for key in self.keys.tolist()], np.float64)

    def pack(self) -> Packed:
        keys, counts = self.keys.astype("<i4").tobytes(), self.counts.astype("<u4").tobytes()
        return keys, counts, self.minimum, self.maximum, self.sum


_EMPTY: Final = Distribution()


def checked(packed: Sequence[object]) -> Packed:
    """Return a packed distribution that was read or received. Errors: ValueError."""
    keys, counts, minimum, maximum, total = packed
    if not (isinstance(keys, bytes) and isinstance(counts, bytes) and len(keys) == len(counts) and not len(keys) % 4):
        raise ValueError("the keys and counts of a distribution do not match")
    if not (isinstance(minimum, float) and isinstance(maximum, float) and isinstance(total, float)):
        raise ValueError("the extremes of a distribution are not numbers")
    if keys and not (math.isfinite(minimum + maximum + total) and any(counts)):
        raise ValueError("a distribution has no finite values")
    return keys, counts, minimum, maximum, total


class DistributionSum:
    """Adds up any number of packed distributions."""

    __slots__ = ("_merged", "_waiting", "_waiting_bytes")

    def __init__(self) -> None:
        self._merged = _EMPTY
        self._waiting: list[Packed] = []
        self._waiting_bytes = 0

    def add(self, packed: Packed) -> None:
        if packed[0]:
            self._waiting.append(packed)
            self._waiting_bytes += len(packed[0])
            if len(self._waiting) >= _MERGE_AT or self._waiting_bytes >= _MERGE_AT_BYTES:
                self.distribution()

    def pack(self) -> Packed:
        is_single = len(self._waiting) == 1 and self._merged is _EMPTY
        return self._waiting[0] if is_single else self.distribution().pack()

    def distribution(self) -> Distribution:
        if self._waiting:
            old = self._merged
            keys, counts, minima, maxima, sums = zip(*self._waiting, strict=True)
            unique, places = np.unique(
                np.concatenate([old.keys, np.frombuffer(b"".join(keys), "<i4")]), return_inverse=True
            )
            added = np.bincount(places, np.concatenate([old.counts, np.frombuffer(b"".join(counts), "<u4")]))
            extremes = min(old.minimum, *minima), max(old.maximum, *maxima)
            self._merged = Distribution(unique, added.astype(np.int64), *extremes, math.fsum((old.sum, *sums)))
            self._waiting, self._waiting_bytes = [], 0
        return self._merged
