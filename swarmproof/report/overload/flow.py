"""The throughput and the mean times of some request names, in any range of seconds."""

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.records.measurements.latency import CANCELLED, OK, LatencyStore

#: Throughputs that differ by less than this factor are the same.
SAME_RATE: Final = 1.25
#: Fewer replies than this show no throughput, because their number varies too much by chance.
LEAST_REPLIES: Final = 20
#: This share of the highest load counts as all of it.
FULL_LOAD: Final = 0.95
#: A gap is the time of at least so many replies, with less than this share of them.
_GAP_REPLIES: Final = 4
_GAP_SHARE: Final = 0.2


class Flow:
    """Requests count in the second in which they ended. A `time_s` begins when the request was sent."""

    def __init__(self, store: LatencyStore, names: Sequence[str], seconds: range) -> None:
        self._succeeded, self._ended = Counter[int](), Counter[int]()
        self._response_us, self._service_us = Counter[int](), Counter[int]()
        for second, rows in interruptible(store.rows.pages.by_second(names, seconds.start, seconds.stop)):
            for outcomes, response, service, *_ in rows:
                self._succeeded[second] += outcomes[OK]
                self._ended[second] += sum(outcomes[:CANCELLED])
                self._response_us[second] += response[-1]
                self._service_us[second] += service[-1]

    def replies(self, seconds: range) -> int:
        """Count the successes."""
        return sum(self._succeeded[second] for second in seconds)

    def per_s(self, seconds: range) -> float:
        return self.replies(seconds) / len(seconds)

    def time_s(self, seconds: range) -> float:
        """Return the mean time, which is NaN if nothing ended."""
        return self._mean_s(self._service_us, seconds)

    def time_since_due_s(self, seconds: range) -> float:
        """The same with the wait before sending."""
        return self._mean_s(self._response_us, seconds)

    def _mean_s(self, sums_us: Counter[int], seconds: range) -> float:
        ended = sum(self._ended[second] for second in seconds)
        return sum(sums_us[second] for second in seconds) / US_PER_S / ended if ended else math.nan

    def has_gap(self, per_s: float, seconds: range) -> bool:
        """Whether a server that is busy at this throughput would have answered far more in some of these seconds."""
        length_s = math.ceil(_GAP_REPLIES / per_s) if per_s else len(seconds)
        stretches = (range(at_s, at_s + length_s) for at_s in range(seconds.start, seconds.stop - length_s + 1))
        return any(self.replies(stretch) < _GAP_SHARE * per_s * length_s for stretch in stretches)

    def keeps(self, per_s: float, seconds: range, factor: float = SAME_RATE) -> bool:
        """Whether the throughput was `per_s` in these seconds, and in each part of them as far as chance allows."""
        if not (seconds and is_near(self.per_s(seconds), per_s, factor)):
            return False
        for part in parts_of(seconds, math.ceil(LEAST_REPLIES / 2 / per_s)):
            expected = per_s * len(part)
            chance = 2 * math.sqrt(expected)
            if not expected / factor - chance <= self.replies(part) <= expected * factor + chance:
                return False
        return True


def seconds_before(store: LatencyStore, period: range) -> range:
    """Return the seconds from that in which the first request was due."""
    return range(store.samples_ns[0] // NS_PER_S if store.samples_ns else period.start, period.start)


def is_near(value: float, other: float, factor: float) -> bool:
    return other / factor <= value <= other * factor


def parts_of(seconds: range, length_s: int) -> Iterator[range]:
    """Divide the seconds from their end, so that only the earliest part can be shorter."""
    for stop in range(seconds.stop, seconds.start, -length_s):
        yield range(max(seconds.start, stop - length_s), stop)


def halves_of(seconds: range) -> tuple[range, range]:
    return seconds[: len(seconds) // 2], seconds[len(seconds) // 2 :]
