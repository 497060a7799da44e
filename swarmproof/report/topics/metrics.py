"""The table and the chart data of metrics and groups, the same in every output."""

import math
from collections.abc import Sequence
from typing import Any, Final

from swarmproof.core.listing import and_more
from swarmproof.core.yielding import interruptible
from swarmproof.records.measurements.histogram import supports
from swarmproof.records.measurements.metric_store import MetricInfo, MetricStore, Values
from swarmproof.records.measurements.metrics import BUILT_IN, COMPLETE, GROUP, OF_SCRIPT, OF_STREAMS
from swarmproof.report.numbers import count, duration
from swarmproof.report.topics.table import aligned

_FIGURES: Final[dict[str, str | float]] = {
    "min": "min", "p5": 5, "p50": 50, "mean": "mean", "p90": 90, "p95": 95, "p99": 99, "max": "max"
}  # fmt: skip
#: A short table has so many names of each built-in kind, the busiest.
_BUSIEST: Final = 5
#: Points of all charts together, and the least and the most of one.
_CHART_POINTS: Final = 12_000
_POINTS_EACH: Final = (40, 300)


def shown(value: float | None, *, is_time: bool) -> str:
    """Return a value of a metric with four digits, or as a duration; a dash for None."""
    if value is None:
        return "–"
    if is_time:
        return ("-" if value < 0 else "") + duration(abs(value) * 1e6)
    return count(round(value)) if 1000 <= abs(value) < 1e6 else f"{value:.4g}"


def shown_share(values: Values) -> str:
    """Return the share of true values in per cent. It is rounded to 100% only if none was false."""
    share = values.complete.mean
    candidates = (f"{share * 100:.{digits}g}%" for digits in range(4, 17))
    return next(text for text in candidates if text != "100%" or share == 1)


def label(info: MetricInfo) -> str:
    if info.is_share:
        return f"{info.name} (share true)"
    return f"{info.name} ({info.unit})" if info.unit and not info.is_time else info.name


def selected(metrics: MetricStore, kinds: Sequence[str] = OF_STREAMS) -> list[MetricInfo]:
    """Return the metrics of a short table: all of the script's, and the busiest of these built-in kinds."""
    every = metrics.all()
    busiest = sorted(every, key=lambda one: -one.counts[COMPLETE])
    kept = {one.name for kind in kinds for one in [one for one in busiest if one.kind == kind][:_BUSIEST]}
    return [one for one in every if one.kind in OF_SCRIPT or one.name in kept]


def _supported(values: Values, which: str | float) -> float | None:
    return values.figure(which) if isinstance(which, str) or supports(values.complete.count, which) else None


def metric_table(infos: Sequence[MetricInfo]) -> tuple[list[str], list[list[str]]]:
    """Return the columns and the rows. Only a table with a group has columns for incomplete blocks.

    A percentile of too few values is a dash.
    """
    has_groups = any(info.kind == GROUP for info in infos)
    rows = []
    for info in interruptible(infos):
        values = info.values()
        incomplete = [count(values.failed), count(values.unfinished)] if info.kind == GROUP else ["–", "–"]
        figures = [shown(_supported(values, which), is_time=info.is_time) for which in _FIGURES.values()]
        if info.is_share:  # percentiles of 0 and 1 say nothing more
            figures = [shown_share(values) if name == "mean" else "–" for name in _FIGURES]
        rows.append([label(info), count(values.complete.count), *(incomplete if has_groups else ()), *figures])
    return ["metric", "count", *(("failed", "unfinished") if has_groups else ()), *_FIGURES], rows


def left_out(metrics: MetricStore, infos: Sequence[MetricInfo], kinds: Sequence[str] = OF_STREAMS) -> str:
    """Say how many metrics of these kinds a short table lacks; "" if none."""
    number = sum(one.kind in kinds for one in metrics.all()) - sum(one.kind in BUILT_IN for one in infos)
    return and_more(number, after=" in the HTML report")


def metric_lines(metrics: MetricStore) -> list[str]:
    """Return the short table as aligned text; [] if it is empty."""
    infos = selected(metrics)
    columns, rows = metric_table(infos)
    return [*aligned([columns, *rows], fits_cells=True), *filter(None, [left_out(metrics, infos)])] if rows else []


def metric_series(metrics: MetricStore, zero_s: float) -> list[dict[str, Any]]:
    """Return each metric's `min`, `p5`, `p50`, `p95` and `max` at times `t`, for a chart. Times are in milliseconds.

    A metric of booleans also has the `share` of true values, in per cent.
    """
    infos, (first, end) = metrics.all(), metrics.extent or (0, 0)
    least, most = _POINTS_EACH
    step = max(1, math.ceil((end - first) / min(most, max(least, _CHART_POINTS // max(1, len(infos))))))
    starts = range(first, end, step)
    charts = []
    for info in infos:
        parts = [metrics.values(info.name, [(start, start + step)]) for start in starts]
        chart: dict[str, Any] = {"name": label(info), "is_time": info.is_time}
        chart["t"] = [round(start + step / 2 - zero_s, 3) for start in starts]
        for name in ("min", "p5", "p50", "p95", "max"):
            figures = (_supported(part, _FIGURES[name]) for part in parts)
            chart[name] = [one and float(f"{one * (1000 if info.is_time else 1):.4g}") for one in figures]
        if info.is_share:
            chart["share"] = [round(part.complete.mean * 100, 4) if part.complete.count else None for part in parts]
        charts.append(chart)
    return charts
