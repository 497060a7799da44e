"""A limit of `compare --fail-if` on each request name: `p50{*} > +25%`.

Among many names some exceed a limit by chance, and some have hardly any requests. A name therefore fails only if its
excess is significant after a correction for the number of names (Bonferroni's). One that is suspect without being
certain leaves the limit unknown. Names that are rare or new cannot be compared: they are listed, and must be a small
part of the load.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cached_property
from statistics import NormalDist, median
from typing import Final

from swarmproof.judge.limit_language.statistics import FAIL_RATIO, Statistic
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.report.changes.detection import SURE_Z
from swarmproof.report.comparison.change import FAILED, KEPT, UNKNOWN, Change, NameOutcome, Outcome
from swarmproof.report.comparison.figures import beside_baseline, counted_outcomes, shown_figure, whole_figure
from swarmproof.report.comparison.significance import Scores, excess_z, score_z, share_scores
from swarmproof.report.comparison.variation import LEAST_STRETCHES
from swarmproof.report.numbers import count, some

#: Outcomes of a name that is not compared: it has too few requests in a run, or none in the base.
RARE: Final = "rare"
NEW: Final = "new"

#: The chance that any name fails, if all of them are exactly at the limit.
_FALSE_ALARMS: Final = 0.01
#: With a greater share of a run's requests in names that are not compared, a pass would say too little.
MOST_UNCOMPARED: Final = 0.1
#: A figure that is so many times worse is never passed as noise.
_GROSS_FACTOR: Final = 2
#: So many requests have one beyond their median.
_LEAST_IN_A_STRETCH: Final = 2
#: The names of one kind that a line shows. JSON has all.
_MOST_LISTED: Final = 5
#: The interquartile range of a normal distribution, and the standard error of its median, in standard deviations.
_QUARTILES_APART: Final = 1.349
_MEDIAN_ERROR: Final = 1.253


class EachName:
    """The comparison of these names in two runs."""

    def __init__(self, change: Change, base: LatencyStore, run: LatencyStore, names: Sequence[str]) -> None:
        self._change, self._stores = change, (base, run)
        self._sizes = {name: sizes for name in names if any(sizes := [self._size(one, name) for one in (base, run)])}
        self._failing_z = NormalDist().inv_cdf(1 - _FALSE_ALARMS / max(1, len(self._sizes)))
        self._needed = _needed_requests(change.statistic)

    def worse(self) -> list[NameOutcome]:
        """Return the names that are clearly beyond the limit."""
        return [found for found in map(self._judge, self._sizes) if found.outcome == FAILED]

    def outcome(self, review: Callable[[NameOutcome], NameOutcome]) -> Outcome:
        """`review` adds the doubts that do not come from the number of requests."""
        names = tuple(review(self._judge(name)) for name in self._sizes)
        failed, unknown, kept, rare, new = (
            [found for found in names if found.outcome == outcome] for outcome in (FAILED, UNKNOWN, KEPT, RARE, NEW)
        )
        lack = self._why_too_little(rare + new) if names else "the runs have no requests"
        outcome = FAILED if failed else UNKNOWN if unknown or lack else KEPT
        noisy = [found for found in kept if self._change.exceeded(found.base or 0.0, found.run or 0.0)]
        parts = [listed(failed), listed(unknown, "inconclusive: " if failed else ""), lack]
        if outcome == KEPT:
            parts += [f"{some(len(kept), 'name')} compared", listed(noisy, "within the noise: ")]
        for label, group in (("too rare to compare", rare), ("new, so not compared", new)):
            parts.append(listed(group, f"{label}: "))
        text = f"{self._change.text}: {'; '.join(filter(None, parts))}"
        base, run = next(((found.base, found.run) for found in failed + unknown), (None, None))
        return Outcome(self._change.text, outcome, text, base, run, names)

    def _size(self, store: LatencyStore, name: str) -> int:
        statistic = self._change.statistic
        if not statistic.is_of_distribution:
            return sum(counted_outcomes(statistic, store, name)[:3])
        return store.timed(name).total

    def _judge(self, name: str) -> NameOutcome:
        change, (before, after) = self._change, self._sizes[name]
        base, run = (whole_figure(change.statistic, store, name) for store in self._stores)
        counts = f"{count(before)} and {some(after, 'request')}"

        def result(outcome: str, text: str) -> NameOutcome:
            return NameOutcome(name, outcome, text, base, run, (before, after))

        if not before:
            return result(NEW, f"has {some(after, 'request')}")
        figures = f"has {counts}"
        if base is not None and run is not None:
            measured = shown_figure(change, run, is_time=True)
            figures = f"is {measured}, {beside_baseline(change, base, run, is_time=True)}"
            if change.exceeded(base, run):
                z = excess_z(change, *self._stores, name)
                if z >= self._failing_z:
                    return result(FAILED, figures)
                is_worse = excess_z(replace(change, by=0), *self._stores, name) >= self._failing_z
                if z >= SURE_Z or is_worse or self._is_gross(name, base, run):
                    return result(UNKNOWN, f"{figures}, but {counts} leave the excess uncertain")
        if min(before, after) >= self._needed:
            return result(KEPT, figures)
        if before >= self._needed > after and self._has_dwindled(name):
            return result(UNKNOWN, f"has {some(after, 'request')} in the run, and {count(before)} in the base")
        return result(RARE, f"has {counts}")

    def _is_gross(self, name: str, base: float, run: float) -> bool:
        """Whether an excess is too great to pass, although the rank test cannot confirm it."""
        change, sizes = self._change, self._sizes[name]
        if change.statistic.is_ratio:
            return abs(run - base) >= 1 / _GROSS_FACTOR
        if max(base, run) < _GROSS_FACTOR * min(base, run):
            return False
        if min(sizes) >= self._needed:
            return True
        if change.statistic.is_rate or not (base and run):
            return False
        # A few requests differ that much by chance, if those of the frequent names scatter widely.
        error = _MEDIAN_ERROR * self._scatter * math.sqrt(sum(1 / size for size in sizes))
        return abs(math.log(run / base)) > SURE_Z * error

    @cached_property
    def _scatter(self) -> float:
        """The typical standard deviation of the logarithms of a name's times in the base."""
        frequent = (name for name, sizes in self._sizes.items() if sizes[0] >= self._needed)
        quartiles = [self._stores[0].timed(name).percentiles_us((25, 75)) for name in frequent]
        return median([math.log(high / low) / _QUARTILES_APART for low, high in quartiles] or [0.0])

    @cached_property
    def _totals(self) -> list[int]:
        return [sum(sizes[side] for sizes in self._sizes.values()) for side in (0, 1)]

    def _has_dwindled(self, name: str) -> bool:
        """Whether its share of the requests is clearly smaller in the run, or it has none."""
        before, after = map(Scores.of_share, self._sizes[name], self._totals)
        return not after.total or score_z([before], [after]) <= -self._failing_z

    def _why_too_little(self, uncompared: Sequence[NameOutcome]) -> str:
        for side, (which, total) in enumerate(zip(("base", "run"), self._totals, strict=True)):
            if (share := sum(found.count[side] for found in uncompared) / max(1, total)) > MOST_UNCOMPARED:
                return (
                    f"too little data; a name needs {count(self._needed)} requests in each run, "
                    f"and those with fewer are {share:.0%} of the {which}"
                )
        return ""


def _needed_requests(statistic: Statistic) -> int:
    """Enough to have a request beyond a percentile in each of the fewest stretches: 10 for p50, 100 for p95.

    No other statistic needs fewer than the median.
    """
    if percent := statistic.percent:
        return math.ceil(round(LEAST_STRETCHES * 100 / min(percent, 100 - percent), 6))
    return math.ceil(LEAST_STRETCHES * max(statistic.least_samples, _LEAST_IN_A_STRETCH))


def fails_more(base: LatencyStore, run: LatencyStore, name: str) -> bool:
    """Whether a name fails more often in the run than chance explains, or so often that its median may be a failure."""
    before, after = (share_scores(FAIL_RATIO, store, name) for store in (base, run))
    whole = Scores.joined(after)
    return score_z(before, after) >= SURE_Z or 2 * whole.total >= whole.size


def listed(names: Sequence[NameOutcome], label: str = "") -> str:
    """Return the label and a sentence for each of the first names; "" without names."""
    more = [f"and {count(len(names) - _MOST_LISTED)} more"] if len(names) > _MOST_LISTED else []
    return label + "; ".join([*(f"{one.name} {one.text}" for one in names[:_MOST_LISTED]), *more]) if names else ""
