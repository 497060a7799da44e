"""Our own queries, which find the scrapes behind the user's. They stay small however long the load was."""

import json
import math
import re
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from swarmproof.supervisor.prometheus.api import CORRECT, PrometheusApi, QueryError, RangeSteps, RawSeries
from swarmproof.supervisor.prometheus.period import USUAL_STEPS, QueryPeriod
from swarmproof.supervisor.prometheus.scrapes import COUNTED_S, OF_TARGET, ScrapeSource, Target, sources_of, target_of

#: Each metric that a selector matches costs a few requests.
MAX_METRICS: Final = 50
#: The timestamps have a series for each target, and at most so many more.
_MAX_FURTHER_SERIES: Final = 100
_PLAIN_LABEL: Final = re.compile(r"(?!__)[a-zA-Z_][a-zA-Z0-9_]*")
_SELECT_FEWER: Final = "select fewer series, by their names or labels"


class Scraped(NamedTuple):
    """A selector of one metric, and for each of its targets the most samples that a series has in `COUNTED_S`."""

    selector: str
    counts: dict[Target, float]


def shortest_interval_s(metrics: Iterable[Scraped]) -> float:
    """Return a lower bound of the time between the scrapes of any target."""
    return COUNTED_S / (1 + max((count for metric in metrics for count in metric.counts.values()), default=0))


class ScrapeQueries:
    """Asks about one period, and collects the server's `warnings`. Errors of all methods: QueryError."""

    def __init__(self, api: PrometheusApi, period: QueryPeriod) -> None:
        self._api, self._period = api, period
        self._coarse = period.steps_of(COUNTED_S // 2)
        self.warnings: list[str] = []

    def metrics(self, selectors: Iterable[str]) -> list[Scraped]:
        """Return the metrics that these selectors match."""
        return [Scraped(one, self._counts(one)) for selector in selectors for one in self._by_name(selector)]

    def sources(
        self, metrics: Iterable[Scraped], steps: RangeSteps, answer: Sequence[RawSeries] = ()
    ) -> list[ScrapeSource]:
        """Return their sources, divided by the labels of the answer where that is cheap."""
        labels = {key for series in answer for key in series.labels if _PLAIN_LABEL.fullmatch(key)}
        found = []
        for metric in metrics:
            query = f"max by ({self._grouping(metric, labels)}) (timestamp({metric.selector}))"
            timestamps = [
                RawSeries(of, {step: self._period.since_begin(at_s) for step, at_s in values.items()})
                for of, values in map(self._period.shifted, self._ask(query, steps))
            ]
            found += sources_of(timestamps, metric.counts, self._period.length_s, steps.step)
        return found

    def _by_name(self, selector: str) -> list[str]:
        """Functions drop the name, and then refuse series with equal labels. So each name gets its own selector."""
        if not selector.startswith("{"):
            return [selector]
        query = f"count by (__name__) (last_over_time({selector}[{self._coarse.step}s]))"
        names = sorted(series.labels.get("__name__", "") for series in self._ask(query, self._coarse))
        if len(names) > MAX_METRICS:
            text = f"the query selects {len(names)} metrics, but the scrapes of at most {MAX_METRICS} are checked"
            raise QueryError(text, next_step=_SELECT_FEWER)
        if len(names) < 2:
            return [selector]
        return [f"{{__name__={json.dumps(name, ensure_ascii=False)},{selector[1:]}" for name in names]

    def _counts(self, selector: str) -> dict[Target, float]:
        query = f"max by ({', '.join(OF_TARGET)}) (count_over_time({selector}[{COUNTED_S}s]))"
        return {target_of(labels): max(values.values()) for labels, values in self._ask(query, self._coarse)}

    def _grouping(self, metric: Scraped, labels: set[str]) -> str:
        """A label such as `pod` tells which targets feed a series. One such as `route` only multiplies them."""
        of_target, of_all = ", ".join(OF_TARGET), ", ".join(sorted({*OF_TARGET, *labels}))
        if labels.issubset(OF_TARGET):
            return of_target
        query = f"count(count by ({of_all}) (count_over_time({metric.selector}[{self._coarse.step}s])))"
        most = max((max(series.values.values()) for series in self._ask(query, self._coarse)), default=0)
        return of_all if most <= len(metric.counts) + _MAX_FURTHER_SERIES else of_target

    def _ask(self, query: str, steps: RangeSteps) -> list[RawSeries]:
        """Ask in parts, which bounds the server's work for one request. Return the series that have numbers."""
        found: dict[frozenset[tuple[str, str]], dict[float, float]] = {}
        part_s = USUAL_STEPS * steps.step
        # Counted from the end, so that no part ends in the seconds that a server may hide.
        for end in reversed(range(steps.end, steps.start - 1, -part_s)):
            try:
                matrix = self._api.query_range(
                    query, RangeSteps(max(end - part_s + steps.step, steps.start), end, steps.step)
                )
            except QueryError as error:
                text, step = error.problem.sentence, error.problem.next_step
                step = _SELECT_FEWER if step == CORRECT else step
                raise QueryError(f"the query works, but its scrapes are unknown: {text}", next_step=step) from None
            self.warnings += matrix.warnings
            for labels, values in matrix.series:
                found.setdefault(frozenset(labels.items()), {}).update(values)
        return [
            RawSeries(dict(labels), values)
            for labels, values in found.items()
            if values and all(map(math.isfinite, values.values()))
        ]
