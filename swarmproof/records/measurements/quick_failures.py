"""Leaves quick failures out of response times, so that a dead server does not look like a fast one.

A row has one histogram for successes and failures. Its quickest times are taken to be those of the failures, which is
exact if it has only one of the two, and otherwise can only raise a percentile. This works for the runs of all releases.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Final

from swarmproof.core.units import US_PER_S
from swarmproof.records.measurements.bursts import Ending, from_bytes
from swarmproof.records.measurements.histogram import NO_TIMES, Packed, count_of, lower_part, without_lowest
from swarmproof.records.measurements.latency_pages import Row
from swarmproof.records.measurements.latency_recorder import OK

#: A busy generator may need this long to notice a refusal. A timeout of 100 ms is above it.
_QUICK_US: Final = 90_000


class QuickFailures:
    """A failure is quick if it took less than `_QUICK_US`, or less than the mean success of its request name."""

    def __init__(self) -> None:
        # By name, of the rows without a failure.
        self._requests: Counter[str] = Counter()
        self._sum_us: Counter[str] = Counter()

    def add(self, name: str, row: Row) -> None:
        """Learn how long the successes of this name take, from a row whose successes all had a response."""
        (ok, failed, unknown, _), (*_, sum_us) = row[0], row[1]
        if not (failed or unknown):
            self._requests[name] += ok
            self._sum_us[name] += sum_us

    def removed_from(self, name: str, row: Row) -> Packed:
        """Return the response times of a row's successes and slow failures."""
        limit_us = max(_QUICK_US, self._sum_us[name] / max(1, self._requests[name]))
        keep = row[0][OK]
        # Bursts have the durations of long waits only, and older runs have no bursts.
        for burst in from_bytes(b"".join(row[3:])):
            if burst.ending == Ending.NO_RESPONSE:  # no success, whatever the script called it
                keep -= int(burst.requests)
            elif burst.ending == Ending.FAILED and (burst.first_ended_s - burst.first_sent_s) * US_PER_S > limit_us:
                keep += int(burst.requests)
        _, _, _, max_us, _ = times = row[1]
        return NO_TIMES if keep <= 0 and max_us <= limit_us else without_lowest(times, keep, limit_us)


def split_times(
    outcomes: Sequence[int], response: Packed, bursts: Sequence[Sequence[int]]
) -> tuple[Packed, Packed] | None:
    """Divide a row's response times into those that `removed_from` keeps and drops. `bursts` are packed.

    Returns None if that depends on the rest of the run, as for a slow failure.
    """
    ok, failed, unknown, _ = outcomes
    for ending, _, _, _, *sent_us in bursts:
        if ending == Ending.NO_RESPONSE or (sent_us and ending == Ending.FAILED):
            return None
    if not (failed or unknown):
        return (response, NO_TIMES) if count_of(response) <= ok else None
    indices, counts, min_us, max_us, sum_us = without_lowest(response, ok, _QUICK_US)
    kept = indices, counts, max(min_us, response[2]), max_us, sum_us
    return (kept, lower_part(response, kept)) if count_of(kept) <= ok else None
