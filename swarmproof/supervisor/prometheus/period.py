"""The period that a server is asked about, and the steps of its range queries."""

import math
from typing import Final, NamedTuple

from swarmproof.supervisor.prometheus.api import RangeSteps, RawSeries

#: The API refuses more than 11,000 points for a series.
MAX_STEPS: Final = 10_000
#: A longer period gets longer steps, as far as they still show each scrape.
USUAL_STEPS: Final = 1000
#: A step shows only its newest scrape, so two that are seen can be this many steps apart without a gap.
RESOLUTION_STEPS: Final = 2
#: The time before the load gives the interval of the scrapes and the usual values. It is the API's lookback.
BEFORE_S: Final = 300.0
#: VictoriaMetrics replaces its last 30 s with an older value, unless the query ends in the future. With this much after
#: the load, a query either does, or comes so late that those seconds are not the load's.
AFTER_S: Final = 120.0


class QueryPeriod(NamedTuple):
    """`begin_s` is on the server's clock."""

    begin_s: float
    length_s: float

    def steps(self, interval_s: float = math.inf) -> RangeSteps:
        """Return few steps that show each scrape of this interval, if the API allows that many."""
        whole_s = BEFORE_S + self.length_s + AFTER_S
        wanted_s = math.floor(min(math.ceil(whole_s / USUAL_STEPS), interval_s / RESOLUTION_STEPS))
        return self.steps_of(wanted_s)

    def steps_of(self, wanted_s: int) -> RangeSteps:
        """They are multiples of whole seconds, because a caching frontend would align them otherwise."""
        first_s, last_s = self.begin_s - BEFORE_S, self.begin_s + self.length_s + AFTER_S
        step_s = max(wanted_s, math.ceil((last_s - first_s) / MAX_STEPS))
        return RangeSteps(math.floor(first_s / step_s) * step_s, math.ceil(last_s / step_s) * step_s, step_s)

    def last(self, length_s: float) -> QueryPeriod:
        length_s = min(length_s, self.length_s)
        return QueryPeriod(self.begin_s + self.length_s - length_s, length_s)

    def since_begin(self, at_s: float) -> float:
        return round(at_s - self.begin_s, 3)

    def shifted(self, series: RawSeries) -> RawSeries:
        """Return it with its steps in seconds since the beginning."""
        return RawSeries(series.labels, {self.since_begin(step): value for step, value in series.values.items()})
