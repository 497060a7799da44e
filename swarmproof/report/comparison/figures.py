"""The figures of requests that `compare --fail-if` compares, in a whole run or in its stretches."""

import itertools
import math
from collections.abc import Sequence

from swarmproof.judge.checks.performance.measuring import Samples
from swarmproof.judge.limit_language.limits import Limit, Stretch
from swarmproof.judge.limit_language.phases import seconds_with_requests
from swarmproof.judge.limit_language.statistics import Statistic
from swarmproof.records.measurements.histogram import Histogram
from swarmproof.records.measurements.latency import CANCELLED, LatencyStore
from swarmproof.report.comparison.change import Change, Interval
from swarmproof.report.numbers import in_words
from swarmproof.report.topics.metrics import shown


def whole_samples(store: LatencyStore, limit: Limit, view: LatencyStore | None = None) -> Samples | None:
    """Return what a threshold would apply to in all seconds of a run. `view` is a part of `store` to take them from."""
    span = store.span()
    stop = max(math.ceil(span.end_s), (store.newest_second() or 0) + 1)
    return Samples.of(store if view is None else view, limit, [(int(span.begin_s), stop)], span)


def extent_of(statistic: Statistic, store: LatencyStore) -> Stretch:
    seconds = seconds_with_requests(store)
    margin = 1 if statistic.is_rate else 0  # the load began and ended somewhere within these
    return seconds[0] + margin, seconds[-1] + 1 - margin


def equal_parts(first: int, last: int, number: int) -> list[Stretch]:
    return list(itertools.pairwise(first + (last - first) * place // number for place in range(number + 1)))


def counted_outcomes(
    statistic: Statistic, store: LatencyStore, name: str | None, start: int | None = None, end: int | None = None
) -> tuple[int, int, int, int]:
    """The outcomes that a figure counts. As for a threshold, untimed successes do not lower a ratio."""
    ok, failed, unknown, cancelled = store.outcomes(name, start, end)
    if statistic.is_ratio and store.timed(name).total:
        ok = store.responses(name, start, end)
    if statistic.counts_failures:
        failed += store.refused.count(name, start, end)
    return ok, failed, unknown, cancelled


def figure_of(statistic: Statistic, histogram: Histogram, outcomes: Sequence[int], length_s: float) -> float | None:
    """Seconds, a number a second, or a share; None without data."""
    ended = sum(outcomes[:CANCELLED])
    if statistic.is_rate:
        return ended / length_s if length_s > 0 else None
    if not ended or not histogram.total:
        return None
    if statistic.outcome is not None:
        return outcomes[statistic.outcome] / ended
    if statistic.is_of_distribution:
        return statistic.of_times(histogram)
    return None


def shown_figure(change: Change, value: float, *, is_time: bool) -> str:
    if change.statistic.is_ratio:
        return f"{value:.2%}"
    if change.statistic.is_rate:
        return f"{value:.4g}/s"
    return in_words(value) if is_time and value >= 0 else shown(value, is_time=is_time)


def beside_baseline(
    change: Change, base: float, measured: float, interval: Interval | None = None, *, is_time: bool
) -> str:
    """Such as "baseline 40 ms (+24.0%, between +15.2% and +33.1%)". A share changes by percentage points.

    A paired change follows that of the whole runs: "baseline 40 ms (+20.0%), paired +24.0% (+15.2% to +33.1%)".
    """
    was = f"baseline {shown_figure(change, base, is_time=is_time)}"
    if not (base or change.statistic.is_ratio):
        return was
    if interval is None:
        return was if change.statistic.is_ratio else f"{was} ({(measured - base) / abs(base):+.1%})"
    form = "+.2%" if change.statistic.is_ratio else "+.1%"
    low, high = (f"{end:{form}}" if math.isfinite(end) else "" for end in (interval.low, interval.high))
    ends = f"between {low} and {high}" if low and high else f"at least {low}" if low else high and f"at most {high}"
    whole, widened = f"{interval.change:{form}}", "widened to the whole runs" * bool(ends and interval.is_widened)
    if interval.paired is None:
        return f"{was} ({', '.join(filter(None, [whole, ends, widened]))})"
    ends = ", ".join(filter(None, [f"{low} to {high}" if low and high else ends, widened]))
    return f"{was} ({whole}), paired {interval.paired:{form}} ({ends or 'no interval yet'})"


def with_ends(says: str, low: float | None, high: float | None, paired: float | None) -> str:
    """Return the last cell of a table's row, such as "higher (paired 1.24 x, 1.15 to 1.33 x)"."""
    parts = [] if paired is None else [f"paired {paired:.2f} x"]
    parts += [] if low is None or high is None else [f"{low:.2f} to {high:.2f} x"]
    return f"{says} ({', '.join(parts)})" if parts else says


def share_noise(share: float, sizes: Sequence[int]) -> float:
    """Return the standard deviation of the difference between two shares of independent requests."""
    return math.sqrt(share * (1 - share) * sum(1 / size for size in sizes))


def whole_figure(statistic: Statistic, store: LatencyStore, name: str | None) -> float | None:
    outcomes = counted_outcomes(statistic, store, name)
    if statistic.is_rate:
        return store.request_rate(sum(outcomes[:CANCELLED]), name)
    return figure_of(statistic, store.timed(name), outcomes, store.span().length_s)
