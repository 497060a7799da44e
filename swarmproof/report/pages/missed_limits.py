"""The missed limits on times, each with its own figure over the run, for the timeline. Times are in milliseconds."""

from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from typing import Any, Final

from swarmproof.core.units import MS_PER_S
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.limit_language.limits import Limit, Stretch, ThresholdError, parse, sides_of
from swarmproof.judge.limit_language.phases import stretches_for
from swarmproof.judge.limit_language.selectors import limit_on, store_for
from swarmproof.judge.limit_language.stages import in_stage
from swarmproof.judge.outages.charts import time_axis
from swarmproof.judge.outages.request_timeline import Timeline
from swarmproof.records.measurements.histogram import supports
from swarmproof.report.contents import Contents
from swarmproof.report.pages.series import MAX_POINTS, zero_of

#: Each takes a pass over the run, and nobody looks through a longer list.
_MOST_LIMITS: Final = 12


def missed_limits(contents: Contents) -> list[dict[str, Any]]:
    """Return for each limit its value ``ms``, the ``periods`` in which it applies, and the ``steps`` of its figure.

    A step is [from, to, figure]. ``request`` is "" unless the limit is on one request name.
    """
    store, zero_s = contents.with_warm_up or contents.latency, zero_of(contents)
    axis, found = time_axis(Timeline(store, None), MAX_POINTS), []
    for limit in islice(_missed(contents), _MOST_LIMITS if axis else 0):
        own = store_for(store, limit.operation)
        measured = axis.start if store is contents.latency else int(contents.latency.span().begin_s)
        whole = measured, max([axis.stop, *(at_s + 1 for at_s in own.seconds()[-1:])])  # a task may end later
        whole = limit.stage.within(whole) if limit.stage and not limit.phase else whole
        samples = Samples.of(own, limit, stretches_for(contents.faults, limit, whole), own.span())
        if samples is None or (samples.info and not samples.info.is_time):
            continue
        steps = _of_windows(samples, axis.step) if limit.window_s else _of_periods(samples, range(*whole, axis.step))
        found.append(
            {
                "text": str(limit),
                "figure": limit.left,
                "request": samples.request or "",
                "ms": limit.value * MS_PER_S,
                "periods": [[round(at_s - zero_s, 3) for at_s in stretch] for stretch in samples.stretches],
                "steps": [
                    [round(first - zero_s, 3), round(stop - zero_s, 3), round(figure * MS_PER_S, 3)]
                    for (first, stop), figure in steps
                    if figure is not None
                ],
            }
        )
    return found


def _missed(contents: Contents) -> Iterator[Limit]:
    """A limit on `*` yields one for each name that missed it, the worst first."""
    for row in contents.stored.check(thresholds.NAME).limits.results:
        with suppress(ThresholdError):  # such as the locustfile's own exit code
            limit = parse(*sides_of(row.limit))
            if row.holds is False and row.measured is not None and limit.is_of_distribution:
                limit = in_stage(contents.latency, contents.info.load, limit)
                yield from [limit_on(contents.latency, limit, name) for name in row.requests] or [limit]


def _of_periods(samples: Samples, axis: range) -> Iterator[tuple[Stretch, float | None]]:
    """Join the points of the axis until they have enough values for the percentile. The last period takes the rest."""
    percent, periods = samples.limit.percent, list[Stretch]()
    first, stop, values = None, 0, 0
    for at_s in axis:
        point = samples.within((at_s, end := min(at_s + axis.step, axis.stop)))
        if not (count := point.values.complete.count if point.info else point.times.total):
            continue
        first, stop, values = at_s if first is None else first, end, values + count
        if percent is None or supports(values, percent):
            periods.append((first, stop))
            first, values = None, 0
    if first is not None:
        periods[-1:] = [(periods[-1][0] if periods else first, stop)]
    return ((period, samples.within(period).window_figure()) for period in periods)


def _of_windows(samples: Samples, width_s: int) -> Iterator[tuple[Stretch, float | None]]:
    """Put each sliding window at its last second. A point that covers several has the worst."""
    windows = sorted(samples.windows(), key=lambda window: window.stretches[0][1])
    for group in (windows[place : place + width_s] for place in range(0, len(windows), width_s)):
        figures = [figure for window in group if (figure := window.window_figure()) is not None]
        if figures:
            yield (group[0].stretches[0][1] - 1, group[-1].stretches[0][1]), samples.limit.worst(figures)
