"""The period to which a limit on a Prometheus query applies, and the values of a series in it."""

import math
from bisect import bisect_left
from collections.abc import Sequence
from typing import NamedTuple

from swarmproof.judge.limit_language.limits import Stretch
from swarmproof.records.prometheus import Series
from swarmproof.records.promql import Reach


class Period(NamedTuple):
    """The seconds of the monotonic clock that a limit applies to. A series counts its times from `zero_s`."""

    stretches: Sequence[Stretch]
    zero_s: float
    #: The load, without a warm-up.
    begin_s: float
    end_s: float

    def bounds(self, stretch: Stretch) -> tuple[float, float]:
        """Return the part of a stretch in which the load ran, in the times of a series."""
        return max(stretch[0], self.begin_s) - self.zero_s, min(stretch[1], self.end_s) - self.zero_s

    @property
    def length_s(self) -> float:
        return sum(max(end - begin, 0.0) for begin, end in map(self.bounds, self.stretches))

    def values(self, series: Series) -> list[float]:
        """Return those of its scrapes. NaN, as from 0 / 0, is no measurement."""
        found = []
        for begin, end in map(self.bounds, self.stretches):
            first, stop = (bisect_left(series.points, at_s, key=lambda point: point[0]) for at_s in (begin, end))
            found += [value for _, value in series.points[first:stop] if not math.isnan(value)]
        return found

    def inner(self, reach: Reach) -> Period:
        """Return the seconds in which a value of this reach rests on its own stretch alone."""
        if not (reach.back_s or reach.ahead_s):
            return self
        parts = (
            (math.ceil(max(first, self.begin_s) + reach.back_s), stop - math.ceil(reach.ahead_s))
            for first, stop in self.stretches
        )
        inner = self._replace(end_s=self.end_s - reach.ahead_s)
        return inner._replace(stretches=[part for part in parts if part[0] < min(part[1], inner.end_s)])
