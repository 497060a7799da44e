"""Evaluates `mean{pool waiting} < 1` for a Prometheus query. Each of its series must keep the limit by itself.

The values are those of the scrapes. Statistics, phases and windows are those of a metric. A value such as that of
`rate(x[1m])` also describes the minute before it, so it counts only if all of that lies in the limit's period.
"""

import math
from bisect import bisect_left
from collections import Counter
from collections.abc import Sequence
from typing import Final, NamedTuple

import numpy as np

from swarmproof.core.message import Message
from swarmproof.judge.checks.performance.measuring import sliding_windows
from swarmproof.judge.limit_language import limit_names as names
from swarmproof.judge.limit_language.limits import AFTER, Limit, Result, Stretch
from swarmproof.judge.limit_language.query_names import QUERY_PREFIX, why_not_for_query
from swarmproof.judge.verdict import plural
from swarmproof.records.measurements.distribution import LARGEST, Distribution
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.metrics import OF_SCRIPT
from swarmproof.records.prometheus import MIN_SCRAPES, PROMETHEUS_JSON, Answer, Series, is_hint
from swarmproof.records.promql import Reach, reach_of

#: Single scrapes fail in healthy systems too. A larger share, or two in a row, could hide what the limit is about.
MAX_MISSED_SHARE: Final = 0.1
#: `rate` needs this many scrapes in its range.
_RATE_SCRAPES: Final = 2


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


class Reading(NamedTuple):
    """The facts about one series under one limit."""

    limit: Limit
    answer: Answer
    series: Series
    period: Period
    reach: Reach
    #: Of the values whose whole reach lies in the period; None if there are none.
    figure: float | None
    #: The same with the values that reach beyond it. They alone show its first seconds.
    figure_with_edges: float | None
    #: The number of values behind `figure`, and the largest of any series of the answer.
    scrapes: int
    most_scrapes: int

    @property
    def misses(self) -> bool:
        return self.figure is not None and not self.limit.holds(self.figure)

    @property
    def is_missed_by_one(self) -> bool:
        """Whether further values could not undo its miss."""
        return self.misses and (
            self.limit.statistic.is_greatest if self.limit.is_upper else self.limit.statistic.is_least
        )


def evaluate_query(limit: Limit, name: str, answer: Answer | None, period: Period, store: LatencyStore) -> Result:
    """`answer` is None if the run has not stored one. `store` has the names that the query's could be taken for."""
    if why := why_not_for_query(limit):
        return Result.unknown(limit, Message(why))
    if clash := _why_ambiguous(limit, name, store):
        return Result.unknown(limit, clash)
    if answer is None:
        return Result.unknown(limit, Message(f"{PROMETHEUS_JSON} has no answer to the query", "repeat the run"))
    if answer.problem:
        return Result.unknown(limit, Message(answer.problem, answer.next_step))
    if not period.stretches:
        text = f"{limit.left} was not measured"
        return Result(None, False, Message(text, "check the threshold: the run has no such phase", details=text))
    if not answer.series:
        return Result.unknown(limit, Message("the query returned no series"))
    return _result(limit, name, _readings(limit, answer, period))


def _result(limit: Limit, name: str, readings: Sequence[Reading]) -> Result:
    """One series without a doubt can miss the limit, but all must be without one to meet it."""
    doubts = [_doubt_on(reading) for reading in readings]
    missing = sum(reading.misses for reading in readings)
    for reading, doubt in zip(readings, doubts, strict=True):
        if reading.misses and not doubt:
            text = _shown(reading, missing)
            step = f"see below the report's timeline when {name} was {'high' if limit.is_upper else 'low'}"
            return Result(_finite(reading.figure), False, Message(text, step, details=text))
    figure = _finite(readings[0].figure)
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


def _readings(limit: Limit, answer: Answer, period: Period) -> list[Reading]:
    """Return one for each series: the worst first, and those without a figure last."""
    reach = reach_of(answer.query)
    inner = period.inner(reach)
    scrapes = [len(inner.values(series)) for series in answer.series]
    readings = []
    for series, count in zip(answer.series, scrapes, strict=True):
        figure = _figure_in(limit, series, inner)
        with_edges = figure if inner == period else _figure_in(limit, series, _with_edges(limit, series, period, reach))
        readings.append(Reading(limit, answer, series, period, reach, figure, with_edges, count, max(scrapes)))
    sign = -1 if limit.is_upper else 1
    return sorted(readings, key=lambda one: (True, 0.0) if one.figure is None else (False, sign * one.figure))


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


def _shown(worst: Reading, missing: int) -> str:
    assert worst.figure is not None
    limit, place, among = worst.limit, worst.answer.name_of(worst.series), len(worst.answer.series)
    after = f" after the query's range of {worst.reach.back_s:.0f} s" if worst.reach.back_s else ""
    remarks = [plural(worst.scrapes, "scrape") + after]
    if among > 1:
        remarks.append(f"{missing} of {among} series missed it" if missing else f"the worst of {among} series")
    figure = f"{limit.in_unit(worst.figure)}{place and f' at {place}'}"
    return f"{limit.left} is {figure} ({'; '.join(remarks)}), the limit is {limit.right}"


def why_answer_is_partial(reading: Reading) -> Message | None:
    """A sum or an average of some of the series can lie on either side of the limit."""
    if warning := next((one for one in reading.answer.warnings if not is_hint(one)), None):
        return Message(f"Prometheus warned: {warning}", "data may be missing; remove the cause and repeat the run")
    return None


def why_series_were_omitted(reading: Reading) -> Message | None:
    kept, omitted = len(reading.answer.series), reading.answer.omitted
    if reading.misses or not omitted:
        return None
    return Message(f"only {kept} of its {kept + omitted} series were stored", "aggregate them, as with max()")


def why_reach_is_unknown(reading: Reading) -> Message | None:
    if not (part := reading.reach.unknown_by):
        return None
    return Message(
        f"with {part} in the query, its values may describe another time",
        "use no @, and write each range and offset as a plain duration",
    )


def why_range_is_too_long(reading: Reading) -> Message | None:
    """A stretch without a whole range is unobserved, which matters only if the others keep the limit."""
    period, reach, interval_s = reading.period, reading.reach, reading.series.interval_s
    reach_s, needed_s = reach.back_s + reach.ahead_s, MIN_SCRAPES * interval_s
    if not reach_s or reading.is_missed_by_one:
        return None
    parts = [period._replace(stretches=[stretch]) for stretch in period.stretches]
    if reading.scrapes < MIN_SCRAPES and period.inner(reach).length_s < needed_s:
        length_s = max(part.length_s for part in parts)
    elif not reading.misses and (
        short := [part for part in parts if interval_s < part.length_s < reach_s + interval_s]
    ):
        length_s = min(part.length_s for part in short)
    else:
        return None
    step, room_s = f"make that period at least {math.ceil(reach_s + needed_s) + 1} s long", length_s - needed_s - 1
    if room_s >= _RATE_SCRAPES * interval_s:
        step = f"shorten the query's range, with any offset, to at most {math.floor(room_s)} s, or {step}"
    else:
        step += ", or scrape more often and shorten the query's range"
    return Message(
        f"each value of the query covers {reach_s:.0f} s, so too few lie within a period of {length_s:.0f} s", step
    )


def why_scrapes_are_missing(reading: Reading) -> Message | None:
    if reading.is_missed_by_one:
        return None
    period, series = reading.period, reading.series
    by_target: Counter[str] = Counter()
    for gap in dict.fromkeys(series.gaps):  # each metric of a target has the same
        missed = sum(gap.missed_between(*period.bounds(stretch)) for stretch in period.stretches)
        by_target[gap.target] += missed
        if missed > 1 or by_target[gap.target] * series.interval_s > MAX_MISSED_SHARE * period.length_s:
            return Message(
                f"Prometheus has no scrape of {gap.target} from {max(gap.from_s, 0):.0f} s to {gap.to_s:.0f} s",
                "see why in its list of targets; if that was intended, limit another phase or leave out that target",
            )
    return None


def why_period_is_too_short(reading: Reading) -> Message | None:
    length_s, interval_s = reading.period.length_s, reading.series.interval_s
    if reading.is_missed_by_one or length_s >= (MIN_SCRAPES - 1) * interval_s:
        return None
    return Message(
        f"its {length_s:.0f} s are too short for {MIN_SCRAPES} scrapes, which are {interval_s:.3g} s apart",
        "make that period longer, or scrape more often",
    )


def why_window_is_too_short(reading: Reading) -> Message | None:
    window_s, interval_s = reading.limit.window_s, reading.series.interval_s
    if reading.is_missed_by_one or not window_s or window_s >= round(interval_s):
        return None
    return Message(f"the scrapes are {interval_s:.3g} s apart", "make the window at least that long")


def why_numbers_are_few(reading: Reading) -> Message | None:
    """A series with few numbers is no doubt while it keeps the limit: it may be new, or that of an idle route."""
    scrapes = reading.scrapes if reading.misses else reading.most_scrapes
    if reading.is_missed_by_one or scrapes >= MIN_SCRAPES:
        return None
    return Message(
        f"{plural(scrapes, 'scrape')} gave a number, but a limit needs {MIN_SCRAPES}",
        "run for longer, scrape more often, or check that the query does not give NaN",
    )


def why_edges_may_miss(reading: Reading) -> Message | None:
    limit, figure = reading.limit, reading.figure_with_edges
    if reading.misses or figure is None or limit.holds(figure):
        return None
    place = reading.answer.name_of(reading.series)
    return Message(
        f"it is {limit.in_unit(figure)}{place and f' at {place}'} with the values that reach beyond its period",
        "see them below the report's timeline; if they do not matter, limit a later stage",
    )


_FINDERS: Final = (
    why_answer_is_partial,
    why_series_were_omitted,
    why_reach_is_unknown,
    why_range_is_too_long,
    why_scrapes_are_missing,
    why_period_is_too_short,
    why_window_is_too_short,
    why_numbers_are_few,
    why_edges_may_miss,
)


def _doubt_on(reading: Reading) -> Message | None:
    return next(filter(None, (find(reading) for find in _FINDERS)), None)
