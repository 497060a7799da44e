"""The data that the live page and the report both draw: a timeline's points, and the outage bands of a fault."""

import heapq
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from swarmproof.core.yielding import interruptible
from swarmproof.judge.outages.periods import Period
from swarmproof.judge.outages.request_timeline import Timeline
from swarmproof.records.measurements.generator_stalls import LONG_STALL_S
from swarmproof.records.measurements.histogram import merge, supports
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import FaultRecord

#: The column of outages.csv that lists a fault's outages, and how many: CSV readers limit the size of a cell.
PERIODS: Final = "outage_periods_s"
MAX_PERIODS: Final = 200

#: A shorter part of a second gives no rate. The end needs more, because the requests in flight then end late.
_LEAST_AT_BEGIN_S: Final = 0.01
_LEAST_AT_END_S: Final = 0.05
#: Seconds at the end of a run that may hold nothing but cancelled requests.
_END_S: Final = 3

_PERCENTS: Final = (50, 99)
_TIMES: Final = ("p50", "p99", "max")
_RATES: Final = ("ok", "failed", "unknown")
COLUMNS: Final = ("t", *_TIMES, *_RATES)


class _Point(NamedTuple):
    outcomes: tuple[int, int, int, int]
    times_ms: tuple[float | None, ...]


def time_axis(whole_run: Timeline, max_points: int, stop: int | None = None) -> range:
    """Return the first second of each point of a chart; the step is the width of a point. Empty without requests.

    The axis ends before second `stop`, by default after the last request that was not cancelled.
    """
    seconds = whole_run.latency.seconds()
    if not seconds:
        return range(0)
    if stop is None:
        ended = (at_s for at_s in seconds[-_END_S:] if any(whole_run.outcomes(at_s, at_s + 1)[:3]))
        stop = max((at_s for at_s in ended if at_s > seconds[-1] - _END_S), default=seconds[-1]) + 1
    stop = max(stop, seconds[0] + 1)
    return range(seconds[0], stop, -(-(stop - seconds[0]) // max_points))


class Chart:
    """Builds the series of one timeline. Keep it while the load runs, and it reads only the points that changed."""

    def __init__(self, *, only_supported: bool = False) -> None:
        """With `only_supported`, a percentile is None at a point that has too few requests for it."""
        self._only_supported = only_supported
        self._points: dict[tuple[int, int], _Point] = {}

    def series(self, line: Timeline, axis: range, zero_s: float) -> dict[str, list[float | None]]:
        """Return columns of equal length, with one row per point of `axis`.

        `t` is the middle of the point in seconds since `zero_s`. `p50`, `p99` and `max` are response times in
        milliseconds without quick failures, or None if no other request ended. `ok`, `failed` and `unknown` are
        requests per second.
        """
        series: dict[str, list[float | None]] = {column: [] for column in COLUMNS}
        for first, point in zip(interruptible(axis), self._read(line, axis), strict=True):
            # The load begins and ends within a point, and the part without load is no drop in the rate.
            ran_s = min(first + axis.step, line.end_s) - max(first, line.begin_s)
            per_s = ran_s if ran_s >= (_LEAST_AT_BEGIN_S if first <= line.begin_s else _LEAST_AT_END_S) else axis.step
            series["t"].append(round(first + axis.step / 2 - zero_s, 3))
            for column, time_ms in zip(_TIMES, point.times_ms, strict=True):
                series[column].append(time_ms)
            for column, count in zip(_RATES, point.outcomes, strict=False):
                series[column].append(round(count / per_s, 3))
        return series

    def _read(self, line: Timeline, axis: range) -> list[_Point]:
        """Read the new points, then older ones from the newest back until the counts add up: workers report late."""
        spans = [(first, min(first + axis.step, axis.stop)) for first in axis]
        total = sum(line.outcomes()) - sum(line.outcomes(axis.stop))
        known = self._points
        points = {span: known.get(span) or self._point(line, *span) for span in spans}
        missing = total - sum(sum(point.outcomes) for point in points.values())
        for span in reversed(spans):
            if missing > 0 and span in known:
                points[span] = self._point(line, *span)
                missing -= sum(points[span].outcomes) - sum(known[span].outcomes)
        self._points = points
        return list(points.values())

    def _point(self, line: Timeline, first: int, stop: int) -> _Point:
        times = merge([line.latency.waited(name, first, stop) for name in line.request_names])
        outcomes = line.outcomes(first, stop)
        if not times.total:
            return _Point(outcomes, (None,) * len(_TIMES))
        percentiles_ms = (
            time_us / 1000 if supports(times.total, percent) or not self._only_supported else None
            for percent, time_us in zip(_PERCENTS, times.percentiles_us(_PERCENTS), strict=True)
        )
        return _Point(outcomes, (*percentiles_ms, times.max_us / 1000))


def periods_cell(periods: Iterable[Period]) -> str:
    """Format the `MAX_PERIODS` longest periods for outages.csv, in order of time, as `0.000..1.250 3.000..4.000`."""
    longest = sorted(periods, key=lambda period: period[0] - period[1])[:MAX_PERIODS]
    return " ".join(f"{begin:.3f}..{end:.3f}" for begin, end in sorted(longest))


def outage_bands(fault: FaultRecord, row: Mapping[str, str], requested_s: float, end_s: float) -> list[Period]:
    """Return the outages in a fault's `row` of outages.csv, on an axis with the fault at `requested_s`.

    Earlier releases recorded only the end of the outage. One that did not end lasts until `end_s`.
    """
    if PERIODS in row:
        periods = [(float(a), float(b)) for a, b in re.findall(r"(\d+\.\d+)\.\.(\d+\.\d+)", row[PERIODS] or "")]
    elif fault.not_recovered:
        periods = [(0.0, end_s - requested_s)]
    else:
        periods = [(0.0, fault.figures.get("recovery_s", fault.figures.get("first_ack_s")) or 0.0)]
    return [(round(requested_s + begin, 3), round(requested_s + end, 3)) for begin, end in periods if end > begin]


def stall_bands(latency: LatencyStore, zero_s: float) -> list[Period]:
    """Return the long stalls of the generator since `zero_s`, on an axis that begins then. Of many, the longest."""
    stalls = heapq.nlargest(
        MAX_PERIODS, latency.evidence.stalls.long(zero_s + LONG_STALL_S), lambda stall: stall.length_s
    )
    return sorted((round(max(stall.begin_s - zero_s, 0), 3), round(stall.end_s - zero_s, 3)) for stall in stalls)


def beside_stalls(outages: Iterable[Period], stalls: Sequence[Period]) -> list[Period]:
    """Cut a stall off each end of an outage's band. One in the middle has signs of the outage on both sides."""
    bands = []
    for begin_s, end_s in interruptible(outages):
        first_s = max(
            [begin_s, *(to_s for from_s, to_s in stalls if from_s - LONG_STALL_S <= begin_s and from_s < end_s)]
        )
        last_s = min([end_s, *(from_s for from_s, to_s in stalls if end_s <= to_s + LONG_STALL_S and begin_s < to_s)])
        if first_s <= last_s:
            bands.append((first_s, last_s))
    return bands
