"""Whether a step had enough requests for its outcome.

A percentile needs as many as in `compare`, and so does a ratio that allows the same share. Fewer can break a limit only
if more of them were bad than that number allows.
"""

import itertools
import math
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from swarmproof.judge.limit_language.limit_names import is_only_of_listeners
from swarmproof.judge.limit_language.limits import Limit
from swarmproof.judge.limit_language.selectors import expanded
from swarmproof.judge.limit_language.statistics import LEAST_BEYOND, least_samples
from swarmproof.report.comparison.each_name import MOST_UNCOMPARED
from swarmproof.supervisor.search.capacity.goal import DEFAULT_FAILURES, Goal
from swarmproof.supervisor.search.capacity.window import SHORTFALL, Breach, MeasuredWindow, name_of

#: No figure is taken from fewer requests.
MIN_REQUESTS: Final = 40


class SampleSize(NamedTuple):
    """The requests, or values of a metric, that a step has for a limit and that it needs."""

    present: int
    needed: int

    @property
    def share(self) -> float:
        return self.present / self.needed


def sample_size(window: MeasuredWindow, goal: Goal, breaches: Sequence[Breach]) -> SampleSize | None:
    """Return the size that decides: the smallest of a pass, the largest of a failure. None if a failure needs none."""
    if not breaches:
        sizes = (SampleSize(_present(window, limit), _needed(limit)) for limit in _of_load(window, goal))
        return min(sizes, key=lambda size: size.share, default=None)
    of_breaches = list(_of_breaches(window, goal, breaches))
    return None if None in of_breaches else max(filter(None, of_breaches), key=lambda size: size.share)


def stays_missed(window: MeasuredWindow, goal: Goal, factor: float) -> bool:
    """Whether a percentile or a ratio would miss its limit even with `factor` times the samples, the new ones good."""
    limits = (limit for limit in _of_load(window, goal) if limit.statistic.is_ratio or limit.statistic.ignored_share)
    missed = [one for limit in limits for one, value in window.figures(limit) if not one.holds(value)]
    counts = ((one, *_counts(window, one)) for one in missed)
    return any(bad > _allowed_share(one) * max(factor * present, _needed(one)) for one, present, bad in counts)


def _of_load(window: MeasuredWindow, goal: Goal) -> list[Limit]:
    """A longer step adds nothing to the requests of `test_start` and `test_stop`."""
    return [limit for limit in goal.limits if not is_only_of_listeners(window.store, limit.operation)]


def _present(window: MeasuredWindow, limit: Limit) -> int:
    """Count a limit's samples. For `*`, count those of the rarest name outside a small share of rare ones.

    The rare names must keep the limit too, but no step could be long enough to have many requests of each.
    """
    sizes = sorted(_counts(window, one)[0] for one in expanded(window.store, limit))
    rare = MOST_UNCOMPARED * sum(sizes)
    return next((size for size, total in zip(sizes, itertools.accumulate(sizes), strict=True) if total > rare), 0)


def _of_breaches(window: MeasuredWindow, goal: Goal, breaches: Sequence[Breach]) -> Iterator[SampleSize | None]:
    limits = {name_of(limit): limit for limit in (DEFAULT_FAILURES, *_of_load(window, goal))}
    for breach in breaches:
        if breach.limit == SHORTFALL and not goal.by_rate:  # nothing succeeded, perhaps because all users were thinking
            present, bad = _counts(window, DEFAULT_FAILURES)
            yield None if bad else SampleSize(present, MIN_REQUESTS)
        elif limit := limits.get(breach.limit):
            missed = [one for one, value in window.figures(limit) if not one.holds(value)]
            yield from (_of_miss(window, one) for one in missed or [limit])
        else:
            yield None


def _of_miss(window: MeasuredWindow, limit: Limit) -> SampleSize | None:
    present, bad = _counts(window, limit)
    needed = _needed(limit)
    is_decided = bad > round(_allowed_share(limit) * needed, 6) or bad == present > LEAST_BEYOND
    return None if is_decided else SampleSize(present, needed)


def _allowed_share(limit: Limit) -> float:
    """The share of the samples that may be beyond the limit. Errors: ValueError if `combine_limits` refuses it."""
    if limit.statistic.is_ratio:
        return limit.value
    if (percent := limit.statistic.rank_percent) is None:
        raise ValueError(f"'{limit}' cannot limit the load")
    below = percent / 100
    return 1 - below if limit.is_upper else below


def _needed(limit: Limit) -> int:
    share = _allowed_share(limit)
    if limit.window_s or not 0 < share < 1:  # a longer step adds nothing to a window
        return MIN_REQUESTS
    return max(MIN_REQUESTS, math.ceil(round(least_samples(100 * share), 3)))


def _counts(window: MeasuredWindow, limit: Limit) -> tuple[int, int]:
    """Count the samples of a limit, and those of them that failed or are beyond it."""
    samples = window.samples(limit)
    if samples is None:
        return 0, 0
    if not samples.info:
        if limit.statistic.is_ratio:
            refused = samples.total_of(samples.refusals) + (0 if samples.task else samples.refused_calls)
            return sum(samples.outcomes) + refused, sum(samples.outcomes[1:]) + refused
        total, above = samples.times.total, samples.times.above(limit.value * 1e6).total
    elif limit.statistic.is_ratio:
        return samples.values.complete.count + samples.values.failed, samples.values.failed
    else:
        complete, slow = samples.values.complete, samples.values.incomplete.above(limit.value).count
        total, above = complete.count + slow, complete.above(limit.value).count + slow
    return total, above if limit.is_upper else total - above
