"""Evaluates `mean{pool waiting} < 1` for a Prometheus query. Each of its series must keep the limit by itself.

The values are those of the scrapes. Statistics, phases and windows are those of a metric. A value such as that of
`rate(x[1m])` also describes the minute before it, so it counts only if all of that lies in the limit's period.
"""

import math
from collections.abc import Sequence

import numpy as np

from swarmproof.core.message import Message
from swarmproof.judge.checks.performance.doubts import Caller, OfAnswer, OfSeries, Outcome, decide
from swarmproof.judge.checks.performance.measuring import sliding_windows
from swarmproof.judge.checks.performance.query_periods import Period
from swarmproof.judge.limit_language import limit_names as names
from swarmproof.judge.limit_language.limits import AFTER, Limit, Result, Stretch
from swarmproof.judge.limit_language.query_names import QUERY_PREFIX, why_not_for_query
from swarmproof.judge.verdict import plural
from swarmproof.records.measurements.distribution import LARGEST, Distribution
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.metrics import OF_SCRIPT
from swarmproof.records.prometheus import QueryAnswer, Series
from swarmproof.records.promql import Reach, reach_of


def evaluate_query(limit: Limit, name: str, answer: QueryAnswer | None, period: Period, store: LatencyStore) -> Result:
    """`answer` is None if the run has not stored one. `store` has the names that the query's could be taken for."""
    if why := why_not_for_query(limit):
        return Result.unknown(limit, Message(why))
    if clash := _why_ambiguous(limit, name, store):
        return Result.unknown(limit, clash)
    if doubt := decide(OfAnswer(Outcome.UNMEASURED, None, answer, period), Caller.FINAL).why:
        return Result.unknown(limit, doubt)
    if answer is None or not period.stretches:
        text = f"{limit.left} was not measured"
        return Result(None, False, Message(text, "check the threshold: the run has no such phase", details=text))
    return _result(limit, name, _readings(limit, answer, period))


def _result(limit: Limit, name: str, readings: Sequence[OfSeries]) -> Result:
    """One series without a doubt can miss the limit, but all must be without one to meet it."""
    doubts = [decide(reading, Caller.FINAL).why for reading in readings]
    missing = sum(reading.misses for reading in readings)
    for reading, doubt in zip(readings, doubts, strict=True):
        if reading.misses and not doubt:
            text = _shown(reading, missing)
            step = f"see below the report's timeline when {name} was {'high' if limit.is_upper else 'low'}"
            return Result(_finite(reading.measured), False, Message(text, step, details=text))
    figure = _finite(readings[0].measured)
    if doubt := next(filter(None, doubts), None):
        return Result.unknown(limit, doubt, figure)
    return Result(figure, True, Message(_shown(readings[0], 0)))


def _why_ambiguous(limit: Limit, name: str, store: LatencyStore) -> Message | None:
    if limit.operation != name:
        return None
    metric, requests = store.metrics.get(name), names.request_names(store)
    if metric and metric.kind in OF_SCRIPT:
        other, prefix = f"a {metric.kind}", names.METRIC_PREFIX
    elif any(name in (request, request.partition(" ")[2]) for request in requests):
        other, prefix = "a request", names.REQUEST_PREFIX
    else:
        return None
    return Message(f"{name} names both a query and {other}", f"write {{{QUERY_PREFIX}{name}}} or {{{prefix}{name}}}")


def _readings(limit: Limit, answer: QueryAnswer, period: Period) -> list[OfSeries]:
    """Return one for each series: the worst first, and those without a figure last."""
    reach = reach_of(answer.query)
    inner = period.inner(reach)
    scrapes = [len(inner.values(series)) for series in answer.series]
    readings = []
    for series, count in zip(answer.series, scrapes, strict=True):
        figure = _figure_in(limit, series, inner)
        with_edges = figure if inner == period else _figure_in(limit, series, _with_edges(limit, series, period, reach))
        facts = answer, series, period, reach, with_edges, count, max(scrapes)
        readings.append(OfSeries(Outcome.of_figure(limit, figure), figure, limit, *facts))
    sign = -1 if limit.is_upper else 1
    return sorted(readings, key=lambda one: (True, 0.0) if one.measured is None else (False, sign * one.measured))


def _with_edges(limit: Limit, series: Series, period: Period, reach: Reach) -> Period:
    """Return the period without those first values that carry on a miss from the time before it."""
    stretches: list[Stretch] = []
    for stretch in period.stretches:
        part = period._replace(stretches=[stretch])
        begin_s, _ = period.bounds(stretch)
        before = next((value for at_s, value in reversed(series.points) if at_s < begin_s), math.nan)
        stretches += (part if math.isnan(before) or limit.holds(before) else part.inner(reach)).stretches
    return period._replace(stretches=stretches)


def _figure_in(limit: Limit, series: Series, period: Period) -> float | None:
    parts = [period]
    if limit.window_s:
        windows = sliding_windows(period.stretches, limit, None)
        parts = [period._replace(stretches=[window]) for window in windows]
    elif limit.phase == AFTER:  # the time between faults must not dilute what followed the last one
        parts.append(period._replace(stretches=period.stretches[-1:]))
    figures = [_figure(limit, values) for values in {tuple(part.values(series)) for part in parts} if values]
    return limit.worst(figures) if figures else None


def _figure(limit: Limit, values: Sequence[float]) -> float:
    with np.errstate(invalid="ignore", over="ignore"):
        figure = limit.statistic.of_values(Distribution.of(np.array(values)))
    if math.isnan(figure):  # the mean of both infinities
        return limit.worst(values)
    return math.copysign(math.inf, figure) if abs(figure) >= LARGEST else figure


def _finite(figure: float | None) -> float | None:
    """verdict.json cannot hold an infinity."""
    return None if figure is None else max(-LARGEST, min(figure, LARGEST))


def _shown(worst: OfSeries, missing: int) -> str:
    assert worst.measured is not None
    limit, place, among = worst.limit, worst.answer.name_of(worst.series), len(worst.answer.series)
    after = f" after the query's range of {worst.reach.back_s:.0f} s" if worst.reach.back_s else ""
    remarks = [plural(worst.scrapes, "scrape") + after]
    if among > 1:
        remarks.append(f"{missing} of {among} series missed it" if missing else f"the worst of {among} series")
    figure = f"{limit.in_unit(worst.measured)}{place and f' at {place}'}"
    return f"{limit.left} is {figure} ({'; '.join(remarks)}), the limit is {limit.right}"
