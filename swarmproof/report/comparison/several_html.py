"""Comparisons and trends as pages: tables and plain SVG, no script; small enough to be sent by mail."""

import math
from collections.abc import Callable, Sequence
from typing import Final

from swarmproof.core.listing import and_more
from swarmproof.records.measurements.latency import RESPONSE
from swarmproof.report.comparison.changed_ends import CHANGED_END_COLUMNS, changed_end_rows
from swarmproof.report.comparison.compared_metrics import metric_rows
from swarmproof.report.comparison.comparing import Comparison
from swarmproof.report.comparison.several_text import pair_rows, spread_of, trend_table
from swarmproof.report.comparison.trend_of_runs import Trend
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import duration, in_words, rate
from swarmproof.report.pages.series import curve_of
from swarmproof.report.templating import element, render, svg

_WIDTH: Final = 900
_HEIGHT: Final = 230
_LEFT: Final = 62
_RIGHT: Final = 24
_TOP: Final = 14
_BOTTOM: Final = 26
_TICK_CHARS: Final = 14
_CHAR_WIDTH: Final = 7
#: Keeps the page small. Names that have drifted come first.
_MOST_CHARTS: Final = 60
_NINES: Final = ((1, "0"), (2, "p50"), (10, "p90"), (100, "p99"), (1_000, "p99.9"), (10_000, "p99.99"))


def comparison_page(found: Comparison, a: Contents, b: Contents) -> str:
    """The page of `compare --html`."""
    return render(
        "comparison.html",
        found=found,
        curves=_curves(found, a, b),
        operations=[row for pair in found.operations for row in pair_rows(pair)],
        ends=(CHANGED_END_COLUMNS, changed_end_rows(found.changed_ends)),
        metrics=list(metric_rows(found.metrics)),
        caveat=found.about,
        recovery=[[row["words"], *(spread_of(row[run], row["figure"]) for run in "ab")] for row in found.recovery],
        checks=[[row["check"], _verdict(row, "a"), _verdict(row, "b")] for row in found.checks],
        differences=[[entry.what, entry.a, entry.b] for entry in found.differences],
    )


def trend_page(trend: Trend) -> str:
    """The page of `report RUN...`."""
    columns, rows = trend_table(trend)
    timed = [one for one in trend.names if any(one.times_us["p50"])]
    return render(
        "trend.html",
        findings=trend.sentences,
        label=trend.label,
        names=[(one, _over_runs(trend, one.name, [*one.times_us.values()], duration)) for one in timed[:_MOST_CHARTS]],
        more_names=and_more(len(timed) - _MOST_CHARTS, after=" names, with fewer requests"),
        charts=_trend_charts(trend),
        columns=columns,
        rows=rows,
        notes=[f"{row.name}: {note}" for row in trend.runs for note in row.notes],
    )


def _curves(found: Comparison, a: Contents, b: Contents) -> list[tuple[str, str]]:
    """Each operation's name and a chart of its percentiles in both runs."""
    pictures = []
    for pair in found.operations:
        name = None if pair.operation == "all" else pair.operation
        curves = [curve_of(contents.latency.histogram(name, RESPONSE)) for contents in (a, b)]
        if all(pair.count):
            pictures.append((pair.operation, percentile_picture(curves)))
    return pictures


def percentile_picture(curves: Sequence[dict[str, list[float]]]) -> str:
    """Curves over an axis of nines, both logarithmic; the first in the colour of A, the second in that of B."""
    xs = [value for curve in curves for value in curve["x"]]
    ys = [max(value, 0.001) for curve in curves for value in curve["ms"]]
    if not xs:
        return ""
    low, high = math.floor(math.log10(min(ys))), math.ceil(math.log10(max(ys)) + 1e-9)
    high = max(high, low + 1)
    most = math.log10(max(*xs, 10.0))

    def point(x: float, ms: float) -> tuple[float, float]:
        across = _LEFT + (_WIDTH - _LEFT - _RIGHT) * math.log10(x) / most
        up = (math.log10(max(ms, 0.001)) - low) / (high - low)
        return across, _HEIGHT - _BOTTOM - (_HEIGHT - _TOP - _BOTTOM) * up

    parts = []
    for decade in range(low, high + 1):
        _, y = point(1, 10.0**decade)
        parts += _grid_line(y, duration(10.0**decade * 1000))
    for nines, label in _NINES:
        if math.log10(nines) <= most:
            x, _ = point(nines, 1)
            parts.append(element("line", "grid", x1=x, x2=x, y1=_TOP, y2=_HEIGHT - _BOTTOM))
            parts.append(element("text", None, label, x=x, y=_HEIGHT - 8, text_anchor="middle"))
    for side, curve in zip(("a", "b"), curves, strict=True):
        points = " ".join(
            f"{x:.1f},{y:.1f}" for x, y in (point(*pair) for pair in zip(curve["x"], curve["ms"], strict=True))
        )
        parts.append(element("polyline", side, points=points))
    return str(svg("plain", "Percentile curves", _WIDTH, _HEIGHT, *parts))


def _verdict(row: dict[str, str], side: str) -> str:
    reason = row.get(f"reason_{side}")
    return f"{row[side]}: {reason}" if reason else row[side]


def _trend_charts(trend: Trend) -> dict[str, str]:
    """Each figure over the runs, oldest first; the colour of a dot is the verdict."""
    rows = trend.runs
    figures: list[tuple[str, list[float | None], Callable[[float], str]]] = [
        ("Rate, per second", [row.rate if row.count else None for row in rows], rate),
        ("p99 response time", [row.shown_us(99) for row in rows], duration),
        ("First acknowledged write after a fault", [row.first_ack_s for row in rows], in_words),
    ]
    return {
        title: _over_runs(trend, title, [values], show)
        for title, values, show in figures
        if sum(value is not None for value in values) > 1
    }


def _over_runs(trend: Trend, title: str, lines: Sequence[Sequence[float | None]], show: Callable[[float], str]) -> str:
    """Draw one or two lines over the runs, on an axis from zero."""
    height, rows, ticks = 150, trend.runs, trend.ticks()
    most = max(value or 0.0 for values in lines for value in values) or 1.0
    step = (_WIDTH - _LEFT - _RIGHT) / len(rows)

    def point(place: int, value: float) -> tuple[float, float]:
        return _LEFT + step * (place + 0.5), height - _BOTTOM - (height - _BOTTOM - _TOP) * value / most

    parts = []
    for value in (0.0, most / 2, most):
        parts += _grid_line(point(0, value)[1], show(value) if value else "0")
    short = [text if len(text) <= _TICK_CHARS else f"{text[: _TICK_CHARS - 1]}…" for text in ticks]
    every = math.ceil((max(map(len, short)) + 1) * _CHAR_WIDTH / step)
    for place in range(len(rows) - 1, -1, -every):
        parts.append(element("text", None, short[place], x=point(place, 0)[0], y=height - 8, text_anchor="middle"))
    for side, values in zip("ba", lines, strict=False):
        known = [(place, value) for place, value in enumerate(values) if value is not None]
        line = " ".join(f"{x:.1f},{y:.1f}" for x, y in (point(*pair) for pair in known))
        parts.append(element("polyline", side, points=line))
        for place, value in known:
            x, y = point(place, value)
            about = element("title", None, f"{ticks[place]}, {rows[place].name}: {show(value)}, {rows[place].headline}")
            parts.append(element("circle", rows[place].colour, about, cx=x, cy=y, r=4))
    return svg("plain", f"{title} across runs", _WIDTH, height, *parts)


def _grid_line(y: float, label: str) -> list[str]:
    return [
        element("line", "grid", x1=_LEFT, x2=_WIDTH - _RIGHT, y1=y, y2=y),
        element("text", None, label, x=_LEFT - 6, y=y + 4, text_anchor="end"),
    ]
