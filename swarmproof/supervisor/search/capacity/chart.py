"""Latency against throughput, as SVG, with the limit and the capacity drawn in."""

import math
from collections.abc import Iterator, Sequence

from swarmproof.core.redaction import redact
from swarmproof.judge.limit_language.limits import Limit
from swarmproof.records.measurements.offered import REQUESTS, TASKS
from swarmproof.report.numbers import duration
from swarmproof.report.templating import element, svg
from swarmproof.supervisor.search.capacity.loads import per_second
from swarmproof.supervisor.search.capacity.step import CapacityStep
from swarmproof.supervisor.search.capacity.window import name_of

_WIDTH, _HEIGHT = 900, 356
_LEFT, _RIGHT, _TOP, _BOTTOM = 62, 876, 26, 296


def latency_chart(
    steps: Sequence[CapacityStep],
    limit: Limit | None,
    capacity: tuple[float, float, float] | None,
    unit: str = REQUESTS,
) -> str:
    """`capacity`: its lower bound, value and upper bound. "" without a measured step."""
    points = [(step, step.latency_s) for step in sorted(steps, key=lambda one: one.level) if step.latency_s]
    if not points:
        return ""
    times = [*(time_s for _, time_s in points), *([limit.value] if limit and limit.value else [])]
    low, high = math.floor(math.log10(min(times))), math.floor(math.log10(max(times))) + 1
    most = 1.12 * max(1e-3, *(step.throughput_per_s for step, _ in points), *(capacity or ()))

    def x_of(per_s: float) -> float:
        return _LEFT + (_RIGHT - _LEFT) * per_s / most

    def y_of(time_s: float) -> float:
        return _BOTTOM - (_BOTTOM - _TOP) * (math.log10(time_s) - low) / (high - low)

    parts = []
    for time_s in (10.0**decade for decade in range(low, high + 1)):
        parts.append(element("line", "grid", x1=_LEFT, x2=_RIGHT, y1=y_of(time_s), y2=y_of(time_s)))
        parts.append(element("text", None, duration(time_s * 1e6), x=_LEFT - 6, y=y_of(time_s) + 4, text_anchor="end"))
    for tick in _ticks(most):
        parts.append(element("line", "grid", x1=x_of(tick), x2=x_of(tick), y1=_TOP, y2=_BOTTOM))
        parts.append(element("text", None, per_second(tick), x=x_of(tick), y=_BOTTOM + 16, text_anchor="middle"))
    what = "started tasks" if unit == TASKS else "successful requests"
    captions = f"{what} a second", "green: the step passed, red: failed, yellow: unknown"
    for caption, y in zip(captions, (_HEIGHT - 22, _HEIGHT - 6), strict=True):
        parts.append(element("text", None, caption, x=(_LEFT + _RIGHT) / 2, y=y, text_anchor="middle"))
    if capacity is not None:
        left, middle, right = map(x_of, capacity)
        parts.append(element("rect", "range", x=left, y=_TOP, width=right - left, height=_BOTTOM - _TOP))
        parts.append(element("line", "capacity", x1=middle, x2=middle, y1=_TOP, y2=_BOTTOM))
        parts.append(element("text", None, f"{per_second(capacity[1])}/s", x=middle, y=_TOP - 8, text_anchor="middle"))
    if limit is not None and limit.value:
        parts.append(element("line", "limit", x1=_LEFT, x2=_RIGHT, y1=y_of(limit.value), y2=y_of(limit.value)))
        parts.append(element("text", None, redact(name_of(limit)), x=_LEFT + 6, y=y_of(limit.value) - 6))
    line = " ".join(f"{x_of(step.throughput_per_s):.1f},{y_of(time_s):.1f}" for step, time_s in points)
    parts.append(element("polyline", "b", points=line))
    for step, time_s in points:
        title = element("title", None, f"{step.label}: {duration(time_s * 1e6)}, {step.outcome}")
        parts.append(element("circle", step.colour, title, cx=x_of(step.throughput_per_s), cy=y_of(time_s), r=5))
    return svg("plain", "Latency against throughput", _WIDTH, _HEIGHT, *parts)


def _ticks(most: float) -> Iterator[float]:
    unit = 10.0 ** math.floor(math.log10(most / 5))
    gap = next(unit * factor for factor in (1, 2, 5, 10) if most / (unit * factor) <= 8)
    return (gap * number for number in range(int(most / gap) + 1))
