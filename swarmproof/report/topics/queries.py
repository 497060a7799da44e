"""The answers to the plan's Prometheus queries: their rows in the table of changes, and their charts.

Whether more is worse depends on the query, so a row says only that a series rose or fell.
"""

import math
from collections.abc import Mapping, Sequence
from functools import partial
from statistics import fmean
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from swarmproof.judge.checks.performance.query_periods import Period
from swarmproof.judge.checks.performance.thresholds import query_period
from swarmproof.judge.limit_language.limits import BEFORE, DURING, PHASES, Limit, stored_limits
from swarmproof.judge.limit_language.query_names import query_named
from swarmproof.records.prometheus import MIN_SCRAPES, QueryAnswer, Series
from swarmproof.report.changes.cells import Cell, Grid, Line
from swarmproof.report.changes.detection import FACTOR
from swarmproof.report.numbers import count

if TYPE_CHECKING:
    from swarmproof.report.contents import Contents

#: Of one query, the table and the chart show the series that changed most.
_MOST_ROWS: Final = 3
_MOST_LINES: Final = 12
_MOST_POINTS: Final = 1000
_PREFIXES: Final = ((1e12, "T"), (1e9, "G"), (1e6, "M"))


class _Compared(NamedTuple):
    series: Series
    values: dict[str, list[float]]
    #: The phases whose mean clearly differs from that before, each with the difference.
    changes: dict[str, float]

    @property
    def weight(self) -> tuple[float, bool, float]:
        highest = max(
            (value for phase, values in self.values.items() if phase != BEFORE for value in values), default=0
        )
        return max(map(abs, self.changes.values()), default=0.0), bool(self.series.gaps), highest


class QueriesView(NamedTuple):
    """`baseline` says what "before" refers to. `charts` is for queries.js."""

    grid: Grid
    baseline: str
    charts: list[dict[str, Any]]


def queries_view(contents: Contents) -> QueriesView:
    """Queries with a limit that was not met come first, and then those that changed."""
    answers = contents.queries
    if not answers:
        return QueriesView(Grid([], [], []), "", [])
    periods = _periods(contents)
    compared = {
        name: sorted((_compare(one, periods) for one in answer.series), key=lambda one: one.weight, reverse=True)
        for name, answer in answers.items()
    }
    limits = [limit for limit in stored_limits(contents.info.all_thresholds) if isinstance(limit, Limit)]
    failed = {result.limit for result in contents.stored.check("thresholds").limits.results if not result.holds}
    unmet = {query_named(limit, answers) for limit in limits if str(limit) in failed}
    order = sorted(answers, key=lambda name: (name not in unmet, not any(one.changes for one in compared[name])))
    phases = list(dict.fromkeys([BEFORE, *periods]))
    # Almost everything rises when a load begins, so without faults only a query with an unmet limit is marked.
    marked = answers.keys() if BEFORE in periods else unmet
    lines = [
        line._replace(is_major=line.is_major and name in marked)
        for name in order
        for line in _lines(name, answers[name], compared[name], phases)
    ]
    charts = [
        _chart(name, answers[name], compared[name], [one for one in limits if query_named(one, answers) == name])
        for name in order
        if compared[name]
    ]
    return QueriesView(Grid(["mean", "max"], phases, lines), "the faults" if BEFORE in periods else "the load", charts)


def _periods(contents: Contents) -> dict[str, Period]:
    """Without faults, the whole load is "during"."""
    period_of = partial(query_period, contents.latency.span(), contents.info, contents.faults)
    return {phase: period for phase in PHASES if (period := period_of(phase)).stretches} or {DURING: period_of(None)}


def _compare(series: Series, periods: Mapping[str, Period]) -> _Compared:
    values = {BEFORE: [value for at_s, value in series.points if at_s < 0 and not math.isnan(value)]}
    values |= {phase: period.values(series) for phase, period in periods.items()}
    before, changes = values[BEFORE], {}
    for phase, later in values.items():
        if phase != BEFORE and later and len(before) >= MIN_SCRAPES:
            usual, mean = _mean(before), _mean(later)
            if _differ(usual, mean) and (mean > max(before) or mean < min(before)):
                changes[phase] = mean - usual
    return _Compared(series, values, changes)


def _differ(usual: float, mean: float) -> bool:
    smaller, larger = sorted([abs(usual), abs(mean)])
    return usual * mean < 0 or (larger > smaller and larger >= FACTOR * smaller)


def _mean(values: Sequence[float]) -> float:
    return fmean(values) if all(map(math.isfinite, values)) else sum(values)


def _lines(name: str, answer: QueryAnswer, compared: Sequence[_Compared], phases: Sequence[str]) -> list[Line]:
    if not compared:
        return [Line(name, "", answer.problem, False, [[Cell("–", False)] * len(phases)] * 2)]
    among = len(compared) + answer.omitted
    lines = []
    for one in compared[:_MOST_ROWS]:
        cells = [
            [Cell(_text(of(values)) if values else "–", phase in one.changes) for phase, values in one.values.items()]
            for of in (_mean, max)
        ]
        place = ", ".join(filter(None, [answer.name_of(one.series), f"one of {among}" * (among > _MOST_ROWS)]))
        lines.append(Line(f"{name} ({place})" if place else name, "", _summary(one), bool(one.changes), cells))
    return lines


def _summary(one: _Compared) -> str:
    gaps = ["scrapes are missing"] if one.series.gaps else []
    if one.changes:
        phase, difference = max(one.changes.items(), key=lambda change: abs(change[1]))
        return "; ".join([f"{'rose' if difference > 0 else 'fell'} {_means_text(one, phase)}", *gaps])
    if len(one.values[BEFORE]) < MIN_SCRAPES or not one.values.get(DURING):
        return "; ".join(gaps or ["too few scrapes to compare"])
    usual = _mean(one.values[BEFORE])
    for phase, values in one.values.items():
        if values and _differ(usual, _mean(values)):  # as when an earlier load lies in the time before
            return "; ".join([f"went {_means_text(one, phase)}, a level that it had also reached earlier", *gaps])
    return "; ".join(gaps or ["no clear change"])


def _means_text(one: _Compared, phase: str) -> str:
    when = "" if phase == DURING else f" {phase}"
    return f"from {_text(_mean(one.values[BEFORE]))} to {_text(_mean(one.values[phase]))}{when}"


def _text(value: float) -> str:
    if not math.isfinite(value) or abs(value) < 999.5:
        return f"{value:.3g}"
    scaled = (f"{value / size:.4g} {prefix}" for size, prefix in _PREFIXES if abs(value) >= size)
    return next(scaled, count(round(value)))


def _chart(name: str, answer: QueryAnswer, compared: Sequence[_Compared], limits: Sequence[Limit]) -> dict[str, Any]:
    lines = [{"name": answer.name_of(one.series), "points": _drawn(one.series)} for one in compared[:_MOST_LINES]]
    more = len(compared) + answer.omitted - len(lines)
    bounds = [{"value": limit.value, "text": str(limit)} for limit in limits]
    return {"name": name, "query": answer.query, "lines": lines, "more": more, "limits": bounds}


def _drawn(series: Series) -> list[tuple[float, float | None]]:
    """None interrupts the line. A long series keeps the extremes of each of its parts."""
    points = [point for point in series.points if point[0] >= -series.interval_s]
    breaks = [(at_s, None) for at_s, value in points if not math.isfinite(value)]
    breaks += [(gap.from_s, None) for gap in series.gaps]
    points = [point for point in points if math.isfinite(point[1])]
    size = math.ceil(2 * len(points) / _MOST_POINTS) or 1
    parts = (points[first : first + size] for first in range(0, len(points), size))
    kept = {extreme(part, key=lambda point: point[1]) for part in parts for extreme in (min, max)}
    drawn: list[tuple[float, float | None]] = [*(points if size <= 2 else kept), *breaks[:_MOST_POINTS]]
    return sorted(drawn, key=lambda point: point[0])
