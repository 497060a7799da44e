"""The metrics and groups of two runs side by side."""

import itertools
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from swarmproof.judge.checks.performance.measuring import metric_figure
from swarmproof.judge.limit_language.statistics import Statistic, statistic_named
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.metric_store import MetricInfo
from swarmproof.report.comparison.variation import LEAST_STRETCH_S, LEAST_STRETCHES, MOST_STRETCHES, ranked
from swarmproof.report.numbers import count
from swarmproof.report.topics.metrics import label, selected, shown

_OF_TIMES: Final = ("mean", "p50", "p95", "p99")
_OF_NUMBERS: Final = ("mean", "p5", "p50", "p95")


@dataclass(slots=True)
class Figure:
    """Times are in seconds; `ratio` is b / a. `says` is a word of swarmproof.report.comparison.variation."""

    name: str
    a: float | None
    b: float | None
    ratio: float | None
    says: str


@dataclass(slots=True)
class MetricPair:
    """One metric in both runs. Counts are [a, b]. A short table has only those that are `is_brief`."""

    name: str
    label: str
    is_time: bool
    is_brief: bool
    count: list[int]
    failed: list[int]
    figures: list[Figure]


def are_alike(one: MetricInfo, other: MetricInfo) -> bool:
    return (one.unit, one.kind) == (other.unit, other.kind)


def compared_metrics(a: LatencyStore, b: LatencyStore) -> tuple[list[MetricPair], list[str]]:
    """Return the metrics that both runs have, and notes about the others that a short table would show."""
    brief = {info.name for store in (a, b) for info in selected(store.metrics)}
    pairs, notes = [], []
    for info in a.metrics.all():
        if (other := b.metrics.get(info.name)) is None:
            continue
        if not are_alike(info, other):
            notes.append(f"the metric {info.name} has different units or kinds in the two runs")
            continue
        ours, theirs = info.values(), other.values()
        figures = []
        for statistic in map(statistic_named, _OF_TIMES if info.is_time else _OF_NUMBERS):
            # As for an upper limit: a group whose slow blocks now fail has not become faster.
            first, second = (metric_figure(values, statistic, 0, is_upper_limit=True) for values in (ours, theirs))
            ratio = round(second / first, 4) if first is not None and second is not None and first > 0 else None
            says = ranked(*(metric_stretches(store, info.name, statistic, is_upper_limit=True) for store in (a, b)))
            figures.append(Figure(statistic.name, first, second, ratio, says))
        counts, failed = [ours.complete.count, theirs.complete.count], [ours.failed, theirs.failed]
        pairs.append(MetricPair(info.name, label(info), info.is_time, info.name in brief, counts, failed, figures))
    for side, store, opposite in (("A", a, b), ("B", b, a)):
        if names := [one.name for one in selected(store.metrics) if opposite.metrics.get(one.name) is None]:
            notes.append(f"metrics only in {side}: {', '.join(names)}")
    return pairs, notes


def metric_stretches(
    store: LatencyStore, name: str, statistic: Statistic, *, is_upper_limit: bool = False
) -> list[float]:
    """Return the figure in as many equal stretches of the load as hold enough values; [] if too few do."""
    first, last = store.span().whole_seconds()
    for number in range(min(MOST_STRETCHES, (last - first) // LEAST_STRETCH_S), LEAST_STRETCHES - 1, -1):
        found = []
        for start, end in itertools.pairwise(first + (last - first) * place // number for place in range(number + 1)):
            values = store.metrics.values(name, [(start, end)])
            if values.complete.count + (values.failed if statistic.counts_failures else 0) < statistic.least_samples:
                break
            found.append(metric_figure(values, statistic, end - start, is_upper_limit=is_upper_limit) or 0.0)
        else:
            return found
    return []


def metric_rows(pairs: Sequence[MetricPair]) -> Iterator[list[str]]:
    """Yield the rows of a comparison's table. Only the first row of each metric has its name."""
    for pair in pairs:
        yield [pair.label, "count", *map(count, pair.count), "", ""]
        if any(pair.failed):
            yield ["", "failed", *map(count, pair.failed), "", ""]
        for one in pair.figures:
            both = (shown(value, is_time=pair.is_time) for value in (one.a, one.b))
            yield ["", one.name, *both, "–" if one.ratio is None else f"{one.ratio:.2f} x", one.says]
