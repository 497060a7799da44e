"""HdrHistogram's bucketing, vectorised: values in whole microseconds to counts and back, without loss.

The layout is that of the HdrHistogram library (1 us to 1 hour, 3 significant digits), so that counts can be
handed to it for its file formats and our percentiles equal those of its tools. A histogram here is sparse: the
sorted bucket indices that occur and their counts.
"""

import math
import struct
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

LOWEST_US = 1
#: One hour: longer than any timeout a user would set; larger values are counted in the last bucket.
HIGHEST_US = 3_600_000_000
SIGNIFICANT_DIGITS = 3

# Derived as in HdrHistogram: 2 * 10^3 rounded up to a power of two sub-buckets.
_SUB_BUCKET_HALF_MAGNITUDE = 10
_SUB_BUCKET_HALF = 1 << _SUB_BUCKET_HALF_MAGNITUDE
_SUB_BUCKETS = _SUB_BUCKET_HALF << 1
_MORE_THAN_ANY_US = 1 << 62
# From so many values on, counting them in a table of all buckets (some 24,000) is faster than sorting them.
_MANY = 1_000

#: Packed histograms that wait until they are merged: many at once cost less than each.
_MERGE_AT = 128

Ints = NDArray[np.int64]
#: Indices, counts, minimum, maximum and sum, as `Histogram.pack` gives them.
Packed = tuple[bytes, bytes, int, int, int]
NO_TIMES: Packed = (b"", b"", HIGHEST_US, 0, 0)


def bucket_indices(values_us: Ints) -> Ints:
    """The HdrHistogram counts index of each value; shape kept."""
    values = np.minimum(np.maximum(values_us, 0), HIGHEST_US)
    # frexp gives the bit length exactly below 2^53.
    bucket = np.frexp(values >> (_SUB_BUCKET_HALF_MAGNITUDE + 1))[1].astype(np.int64)
    indices: Ints = (bucket << _SUB_BUCKET_HALF_MAGNITUDE) + (values >> bucket)
    return indices


def count_distinct(values: Ints, weights: Ints | None = None) -> tuple[Ints, Ints]:
    """Return the distinct values in order, and how often each occurs. For few, `np.unique` is mostly overhead."""
    ordered = np.sort(values)
    is_edge = np.empty(len(values) + 1, np.bool_)
    is_edge[0] = is_edge[-1] = True
    is_edge[1:-1] = ordered[1:] != ordered[:-1]
    edges = is_edge.nonzero()[0]
    distinct = ordered[edges[:-1]]
    if weights is None:
        return distinct, edges[1:] - edges[:-1]
    return distinct, np.add.reduceat(weights[values.argsort()], edges[:-1])


def highest_equivalent_us(indices: Ints) -> Ints:
    """The largest value that falls into each bucket: what HdrHistogram reports for a percentile."""
    return lowest_equivalent_us(indices + 1) - 1


def _highest_us(index: int) -> int:
    """Return `highest_equivalent_us` of one bucket. For a few, arrays are mostly overhead."""
    shift = max((index >> _SUB_BUCKET_HALF_MAGNITUDE) - 1, 0)
    return ((index - (shift << _SUB_BUCKET_HALF_MAGNITUDE) + 1) << shift) - 1


def lowest_equivalent_us(indices: Ints) -> Ints:
    shift = np.maximum((indices >> _SUB_BUCKET_HALF_MAGNITUDE) - 1, 0)
    values: Ints = (indices - (shift << _SUB_BUCKET_HALF_MAGNITUDE)) << shift
    return values


def supports(count: int, percent: float) -> bool:
    """Whether a value lies beyond this percentile of `count` values. The p99 of fewer than 100 is their maximum."""
    return round(count * min(percent, 100 - percent), 6) >= 100


def _empty() -> Ints:
    return np.zeros(0, dtype=np.int64)


@dataclass(slots=True)
class Histogram:
    """Sparse counts, plus the exact extremes and sum (bucketing alone would lose them)."""

    indices: Ints = field(default_factory=_empty)
    counts: Ints = field(default_factory=_empty)
    min_us: int = HIGHEST_US
    max_us: int = 0
    sum_us: int = 0

    @classmethod
    def of(cls, values_us: Ints, weights: Ints | None = None) -> Histogram:
        """The histogram of these values (negative ones count as 0), each counted `weights` times if given."""
        if not len(values_us):
            return cls()
        values = np.maximum(values_us, 0)
        buckets = bucket_indices(values)
        if len(values) >= _MANY:
            table = np.bincount(buckets, weights=weights)
            indices = np.flatnonzero(table)
            counts = table[indices]
        else:
            indices, counts = count_distinct(buckets, weights)
        total_us = int(values.sum() if weights is None else values @ weights)
        return cls(indices, counts.astype(np.int64), int(values.min()), int(values.max()), total_us)

    @property
    def total(self) -> int:
        return int(self.counts.sum())

    def percentile_us(self, percent: float) -> float:
        """The least value at or below which ``percent`` of the recorded ones are; 0.0 when empty.

        As the reference implementation (Java) since 2.1.11: the rank is rounded up, after one ulp was taken off
        against overruns. The Python library still rounds to the nearest, which names the last but one of 7,488
        values as p99.99.
        """
        return self.percentiles_us((percent,))[0]

    def percentiles_us(self, percents: Sequence[float]) -> list[float]:
        """Several at once, for hardly more than one."""
        ranks = self.counts.cumsum()
        if not (total := int(ranks[-1]) if len(ranks) else 0):
            return [0.0] * len(percents)
        wanted = [max(1, math.ceil(math.nextafter(percent, -math.inf) * total / 100)) for percent in percents]
        values = map(_highest_us, self.indices.take(ranks.searchsorted(wanted), mode="clip").tolist())
        return [float(min(max(value, self.min_us), self.max_us)) for value in values]

    def above(self, limit_us: float) -> Histogram:
        """The buckets whose values are all above the limit."""
        return self._with(np.where(lowest_equivalent_us(self.indices) > limit_us, self.counts, 0))

    def not_above(self, limit_us: float) -> Histogram:
        """The buckets that `above` leaves out."""
        values = lowest_equivalent_us(self.indices)
        kept = values <= limit_us
        return self if kept.all() else Histogram.of(values[kept], self.counts[kept])

    def lowest(self, count: int) -> Histogram:
        """Return the `count` lowest values."""
        values = np.minimum(highest_equivalent_us(self.indices), self.max_us)
        counts = np.diff(np.minimum(np.cumsum(self.counts), count), prepend=0)
        return self if count >= self.total else Histogram.of(values[counts > 0], counts[counts > 0])

    def highest(self, count: int) -> Histogram:
        """The `count` highest values."""
        higher = np.cumsum(self.counts[::-1])[::-1] - self.counts  # how many are above those of this bucket
        return self._with(np.clip(count - higher, 0, self.counts))

    def lowered(self, by_us: int, floor_us: int) -> Histogram:
        """Return the histogram in which each value is lower by `by_us`, but not pushed below `floor_us`."""
        values = np.minimum(highest_equivalent_us(self.indices), self.max_us)
        return Histogram.of(np.maximum(values - by_us, np.minimum(values, floor_us)), self.counts)

    def _with(self, counts: Ints) -> Histogram:
        """The upper part of this one; its least value and its sum are then known to the bucket."""
        kept = counts > 0
        if not kept.any():
            return Histogram()
        if np.array_equal(counts, self.counts):
            return self
        indices, counts = self.indices[kept], counts[kept]
        least_us = max(self.min_us, int(lowest_equivalent_us(indices[:1])[0]))
        values = np.minimum(highest_equivalent_us(indices), self.max_us)
        return Histogram(indices, counts, least_us, self.max_us, int(values @ counts))

    def pack(self) -> list[object]:
        return [
            self.indices.astype("<u2").tobytes(),
            self.counts.astype("<u4").tobytes(),
            self.min_us,
            self.max_us,
            self.sum_us,
        ]

    @classmethod
    def unpack(cls, packed: Sequence[object]) -> Histogram:
        """The reverse of ``pack``. Errors: ValueError."""
        indices, counts, minimum, maximum, total = checked(packed)
        return cls(
            np.frombuffer(indices, "<u2").astype(np.int64),
            np.frombuffer(counts, "<u4").astype(np.int64),
            minimum,
            maximum,
            total,
        )


def checked(packed: Sequence[object]) -> Packed:
    """A packed histogram that was read or received. Errors: ValueError."""
    if len(packed) != 5:
        raise ValueError("a packed histogram has five fields")
    indices, counts, minimum, maximum, total = packed
    if not (isinstance(indices, bytes) and isinstance(counts, bytes) and len(indices) * 2 == len(counts)):
        raise ValueError("indices and counts of a histogram do not match")
    if len(indices) % 2:
        raise ValueError("the indices of a histogram are truncated")
    if not (isinstance(minimum, int) and isinstance(maximum, int) and isinstance(total, int)):
        raise ValueError("the extremes of a histogram are whole numbers")
    return indices, counts, minimum, maximum, total


def without_lowest(packed: Packed, keep: int, up_to_us: float) -> Packed:
    """Drop the lowest values until `keep` are left, but none above `up_to_us`. Much quicker than unpacking."""
    indices, counts, _, max_us, sum_us = packed
    numbers = struct.unpack(f"<{len(counts) // 4}I", counts)
    surplus = sum(numbers) - keep
    for place, ((index,), count) in enumerate(zip(struct.iter_unpack("<H", indices), numbers, strict=True)):
        shift = max((index >> _SUB_BUCKET_HALF_MAGNITUDE) - 1, 0)
        value_us = (index - (shift << _SUB_BUCKET_HALF_MAGNITUDE)) << shift
        dropped = min(count, max(surplus, 0)) if value_us <= up_to_us else 0
        surplus -= dropped
        sum_us -= dropped * value_us
        if dropped < count:
            rest = struct.pack("<I", count - dropped) + counts[4 * place + 4 :]
            return indices[2 * place :], rest, value_us, max_us, sum_us
    return NO_TIMES


def count_of(packed: Packed) -> int:
    """Count the values of a packed histogram."""
    return sum(struct.unpack(f"<{len(packed[1]) // 4}I", packed[1]))


def lower_part(packed: Packed, rest: Packed) -> Packed:
    """Return what `without_lowest` dropped to leave `rest`. It keeps the extremes of the whole."""
    indices, counts, min_us, max_us, sum_us = packed
    counts = counts[: len(counts) - len(rest[1])]
    if rest[1] and (
        shared := struct.unpack_from("<I", packed[1], len(counts))[0] - struct.unpack_from("<I", rest[1])[0]
    ):
        counts += struct.pack("<I", shared)
    return indices[: len(counts) // 2], counts, min_us, max_us, sum_us - rest[4]


class HistogramSum:
    """Adds up any number of packed histograms, without unpacking each."""

    __slots__ = ("_merged", "_waiting")

    def __init__(self, histograms: Iterable[Packed] = ()) -> None:
        self._merged: Histogram | None = None
        self._waiting: list[Packed] = []
        for packed in histograms:
            self.add(packed)

    def add(self, packed: Packed) -> None:
        if packed[0]:
            self._waiting.append(packed)
            if len(self._waiting) >= _MERGE_AT:
                self.histogram()

    def histogram(self) -> Histogram:
        if len(self._waiting) == 1 and self._merged is None:
            self._merged = Histogram.unpack(self._waiting.pop())
        elif self._waiting:
            indices, counts, minima, maxima, sums = zip(*self._waiting, strict=True)
            unsorted = Histogram.unpack((b"".join(indices), b"".join(counts), min(minima), max(maxima), sum(sums)))
            self._merged = _added([unsorted] if self._merged is None else [unsorted, self._merged])
            self._waiting = []
        return Histogram() if self._merged is None else self._merged


class GrowingHistogram:
    """One value after another; empty at first. Quicker than arrays as long as they are not many at a time."""

    __slots__ = ("_counts", "_max_us", "_min_us", "_sum_us")

    def __init__(self) -> None:
        self._counts: dict[int, int] = {}
        self._min_us, self._max_us, self._sum_us = _MORE_THAN_ANY_US, 0, 0

    def add(self, value_us: int) -> None:
        """Count one value (a negative one as 0)."""
        if value_us < _SUB_BUCKETS:
            value_us = index = value_us if value_us > 0 else 0
        else:
            inside_us = value_us if value_us < HIGHEST_US else HIGHEST_US
            bucket = inside_us.bit_length() - (_SUB_BUCKET_HALF_MAGNITUDE + 1)
            index = ((bucket + 1) << _SUB_BUCKET_HALF_MAGNITUDE) + (inside_us >> bucket) - _SUB_BUCKET_HALF
        self._counts[index] = self._counts.get(index, 0) + 1
        self._sum_us += value_us
        if not self._min_us <= value_us <= self._max_us:
            self._min_us = min(self._min_us, value_us)
            self._max_us = max(self._max_us, value_us)

    def copy(self) -> GrowingHistogram:
        other = GrowingHistogram()
        other._counts = self._counts.copy()
        other._min_us, other._max_us, other._sum_us = self._min_us, self._max_us, self._sum_us
        return other

    def pack(self) -> list[object]:
        """As `Histogram.pack`."""
        indices = sorted(self._counts)
        counts = [self._counts[index] for index in indices]
        packed = struct.pack(f"<{len(indices)}H", *indices), struct.pack(f"<{len(counts)}I", *counts)
        return [*packed, self._min_us if counts else HIGHEST_US, self._max_us, self._sum_us]

    def histogram(self) -> Histogram:
        return Histogram.unpack(self.pack())


def merge(histograms: list[Histogram]) -> Histogram:
    """The histogram of all their values: exact, in any order."""
    filled = [histogram for histogram in histograms if len(histogram.indices)]
    if not filled:
        return Histogram()
    if len(filled) == 1:
        return filled[0]
    return _added(filled)


def _added(filled: list[Histogram]) -> Histogram:
    """Their indices may repeat, and come in any order."""
    together = np.concatenate([item.indices for item in filled])
    added = np.concatenate([item.counts for item in filled])
    if len(together) >= _MANY:
        table = np.zeros(int(together.max()) + 1, dtype=np.int64)
        np.add.at(table, together, added)
        indices = (table != 0).nonzero()[0]  # much quicker for booleans
        counts = table[indices]
    else:
        indices, counts = count_distinct(together, added)
    return Histogram(
        indices,
        counts,
        min(item.min_us for item in filled),
        max(item.max_us for item in filled),
        sum(item.sum_us for item in filled),
    )
