"""The metrics and groups of two runs side by side."""

from dataclasses import dataclass
from typing import Final

from swarmproof.judge.limit_language.statistics import statistic_named
from swarmproof.records.measurements.metric_store import MetricInfo
from swarmproof.report.comparison.estimates import Estimator
from swarmproof.report.topics.metrics import label, selected

_OF_TIMES: Final = ("mean", "p50", "p95", "p99")
_OF_NUMBERS: Final = ("mean", "p5", "p50", "p95")


@dataclass(slots=True)
class Figure:
    """Times are in seconds; the other fields are those of `Ratios`."""

    name: str
    a: float | None
    b: float | None
    ratio: float | None
    says: str
    low: float | None = None
    high: float | None = None
    paired: float | None = None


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


def compared_metrics(runs: Estimator) -> tuple[list[MetricPair], list[str]]:
    """Return the metrics that both runs have, and notes about the others that a short table would show."""
    a, b = runs.stores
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
            found = runs.of_metric(statistic, (info.name, info.name), is_upper_limit=True)
            figures.append(Figure(statistic.name, found.base, found.run, *found.ratios()))
        counts, failed = [ours.complete.count, theirs.complete.count], [ours.failed, theirs.failed]
        pairs.append(MetricPair(info.name, label(info), info.is_time, info.name in brief, counts, failed, figures))
    for side, store, opposite in (("A", a, b), ("B", b, a)):
        if names := [one.name for one in selected(store.metrics) if opposite.metrics.get(one.name) is None]:
            notes.append(f"metrics only in {side}: {', '.join(names)}")
    return pairs, notes
