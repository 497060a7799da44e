"""Leaves quick failures out of response times, so that a dead server does not look like a fast one.

A row has one histogram for successes and failures. Its quickest times are taken to be those of the failures, which is
exact if it has only one of the two, and otherwise can only raise a percentile. This works for the runs of all releases.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from swarmproof.core.units import US_PER_S
from swarmproof.records.measurements.bursts import Burst, Ending, from_bytes
from swarmproof.records.measurements.histogram import Histogram, Packed, checked
from swarmproof.records.measurements.latency_pages import Row
from swarmproof.records.measurements.latency_recorder import CANCELLED, OK

#: A busy generator may need this long to notice a refusal. A timeout of 100 ms is above it.
_QUICK_US: Final = 90_000


class QuickFailures:
    """A failure is quick if it took less than `_QUICK_US`, or less than the mean success of its request name."""

    def __init__(self) -> None:
        # By name, of the rows without a failure.
        self._requests: Counter[str] = Counter()
        self._sum_us: Counter[str] = Counter()

    def add(self, name: str, row: Row) -> None:
        """Learn from a row how long the successes of this name take."""
        if (successes := _successes(row)) == sum(row[0][:CANCELLED]):
            *_, sum_us = row[1]
            self._requests[name] += successes
            self._sum_us[name] += sum_us

    def removed_from(self, name: str, row: Row) -> Packed:
        """Return the response times of a row's successes and slow failures."""
        if (successes := _successes(row)) == sum(row[0][:CANCELLED]):
            return row[1]
        times = Histogram.unpack(row[1])
        limit_us = max(_QUICK_US, self._sum_us[name] / max(1, self._requests[name]))
        # Bursts have the durations of long waits only, and older runs have no bursts.
        slow_failures = sum(
            burst.requests
            for burst in _bursts(row)
            if burst.ending == Ending.FAILED and (burst.first_ended_s - burst.first_sent_s) * US_PER_S > limit_us
        )
        return checked(times.highest(max(successes + int(slow_failures), times.above(limit_us).total)).pack())


def _bursts(row: Row) -> Iterator[Burst]:
    return from_bytes(b"".join(row[3:]))


def _successes(row: Row) -> int:
    """A request without a response is no success, whatever the script called it."""
    return row[0][OK] - int(sum(burst.requests for burst in _bursts(row) if burst.ending == Ending.NO_RESPONSE))
