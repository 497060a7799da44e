"""A limit of `compare --fail-if` on each request name: `p50{*} > +25%`.

Each name is judged by its own interval, which allows for the number of names. Names that are rare or new cannot be
compared: they are listed, and must be a small part of the load.
"""

from collections.abc import Callable, Sequence
from statistics import NormalDist
from typing import Final

from swarmproof.core.units import US_PER_S
from swarmproof.judge.limit_language.statistics import FAIL_RATIO
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.report.changes.detection import SURE_Z
from swarmproof.report.comparison.betting import FALSE_ALARMS
from swarmproof.report.comparison.change import FAILED, KEPT, UNKNOWN, Change, NameOutcome, Outcome
from swarmproof.report.comparison.estimates import LEAST_SEPARATE, WITHIN, Estimate, Estimator, needed_samples
from swarmproof.report.comparison.excess import standing
from swarmproof.report.comparison.figures import beside_baseline, counted_outcomes, share_noise, shown_figure
from swarmproof.report.numbers import count, some

#: Outcomes of a name that is not compared: it has too few requests in a run, or none in the base.
RARE: Final = "rare"
NEW: Final = "new"

#: With a greater share of a run's requests in names that are not compared, a pass would say too little.
MOST_UNCOMPARED: Final = 0.1
#: A figure that is so many times worse is never passed as too rare.
_GROSS_FACTOR: Final = 2
#: The names of one kind that the text shows. JSON has all.
_MOST_LISTED: Final = 5


class EachName:
    """The comparison of these names in two runs."""

    def __init__(self, change: Change, runs: Estimator, names: Sequence[str]) -> None:
        self._change, self._runs = change, runs
        estimates = {name: runs.of_requests(change.statistic, (name, name)) for name in names}
        self._estimates = {name: found for name, found in estimates.items() if any(found.sizes)}
        self._totals = [sum(found.sizes[side] for found in self._estimates.values()) for side in (0, 1)]
        self._needed = needed_samples(change.statistic)

    def worse(self) -> list[NameOutcome]:
        """Return the names that are clearly beyond the limit."""
        return [found for found in map(self._judge, self._estimates) if found.outcome == FAILED]

    def outcome(self, review: Callable[[NameOutcome], NameOutcome]) -> Outcome:
        """`review` adds the doubts that do not come from the number of requests."""
        names = tuple(review(self._judge(name)) for name in self._estimates)
        failed, unknown, kept, rare, new = (
            [found for found in names if found.outcome == outcome] for outcome in (FAILED, UNKNOWN, KEPT, RARE, NEW)
        )
        lack = self._why_too_little(rare + new) if names else "the runs have no requests"
        outcome = FAILED if failed else UNKNOWN if unknown or lack else KEPT
        parts = [listed(failed), listed(unknown, "inconclusive: "), "" if failed else lack]
        if outcome == KEPT:
            parts.append(f"{some(len(kept), 'name')} compared")
        parts += [listed(rare, "too rare to compare: "), listed(new, "new, so not compared: ")]
        text = f"{self._change.text}: {'; '.join(filter(None, parts))}"
        base, run, interval = next(((one.base, one.run, one.interval) for one in failed + unknown), (None, None, None))
        return Outcome(self._change.text, outcome, text, base, run, names, interval)

    def _judge(self, name: str) -> NameOutcome:
        change, found, is_paired = self._change, self._estimates[name], self._runs.is_paired
        base, run, (before, after) = found.base, found.run, found.sizes

        def result(outcome: str, text: str) -> NameOutcome:
            is_awaited = is_paired and outcome == RARE and self._is_still_sent(name)
            return NameOutcome(name, outcome, text, base, run, found.sizes, found.interval, is_awaited)

        if not before:
            return result(NEW, f"has {some(after, 'request')}")
        counts = figures = f"has {count(before)} and {some(after, 'request')}"
        if base is not None and run is not None:
            compared = beside_baseline(change, base, run, found.interval, is_time=True)
            figures = f"is {shown_figure(change, run, is_time=True)}, {compared}"
        if found.interval:
            outcome = standing(change, found, is_paired=is_paired)
            return result(RARE if outcome == UNKNOWN and self._is_excused(name, found) else outcome, figures)
        if self._is_gross(name, found):
            return result(UNKNOWN, f"{figures}, and {counts}")
        if before >= self._needed and self._has_dwindled(found):
            return result(UNKNOWN, f"has {some(after, 'request')} in the run, and {count(before)} in the base")
        is_brief = min(before, after) >= self._needed
        return result(RARE, counts + f" in {some(found.observations, 'period')}" * is_brief)

    def _is_excused(self, name: str, found: Estimate) -> bool:
        """Whether an undecided name counts as too rare: it shows no difference, and these runs could not settle it."""
        if found.says != WITHIN or self._has_doubled(found) or self._is_gross(name, found):
            return False
        return not self._is_still_sent(name) if self._runs.is_paired else found.is_sparse

    def _is_still_sent(self, name: str) -> bool:
        """Whether it has requests in the later half of the load, unlike a login."""
        spans = ((store, store.span()) for store in self._runs.stores)
        return any(any(store.counts_by_second(name, int(span.end_s - span.length_s / 2))) for store, span in spans)

    def _has_doubled(self, found: Estimate) -> bool:
        """For a share: whether it has risen by half of the requests."""
        base, run = found.base, found.run
        if base is None or run is None or not self._change.exceeded(base, run):
            return False
        if self._change.statistic.is_ratio:
            return abs(run - base) >= 1 / _GROSS_FACTOR
        return max(base, run) >= _GROSS_FACTOR * min(base, run)

    def _is_gross(self, name: str, found: Estimate) -> bool:
        """Whether a name is too suspect to pass as rare.

        For a time, even the quickest request must be beyond the limit, and at several moments, unlike in one stall.
        """
        change, store = self._change, self._runs.run.latency
        if change.statistic.is_ratio:
            return self._has_doubled(found)
        if not (change.statistic.is_ordered and change.above and found.base and found.sizes[1]):
            return False
        if not change.exceeded(found.base, store.timed(name).min_us / US_PER_S):
            return False
        seconds = store.seconds(name)
        return seconds[-1] - seconds[0] > 1 if self._has_doubled(found) else len(seconds) >= LEAST_SEPARATE

    def _has_dwindled(self, found: Estimate) -> bool:
        """Whether its share of the requests is clearly smaller in the run, or it has none."""
        if not found.sizes[1]:
            return True
        before, after = (size / total for size, total in zip(found.sizes, self._totals, strict=True))
        sure_z = NormalDist().inv_cdf(1 - FALSE_ALARMS / len(self._estimates))
        return before - after > sure_z * share_noise(sum(found.sizes) / sum(self._totals), self._totals)

    def _why_too_little(self, uncompared: Sequence[NameOutcome]) -> str:
        for side, (which, total) in enumerate(zip(("base", "run"), self._totals, strict=True)):
            if (share := sum(found.count[side] for found in uncompared) / max(1, total)) > MOST_UNCOMPARED:
                return (
                    f"too little data; names that cannot be compared are {share:.0%} of the {which}; a name needs at "
                    f"least {count(self._needed)} requests in each run, in {self._runs.least_observations} periods"
                )
        return ""


def fails_more(base: LatencyStore, run: LatencyStore, name: str) -> bool:
    """Whether a name fails more often in the run than chance explains, or so often that its median may be a failure."""
    rows = [counted_outcomes(FAIL_RATIO, store, name)[:3] for store in (base, run)]
    failures, sizes = [failed for _, failed, _ in rows], [max(1, sum(row)) for row in rows]
    before, after = (failed / size for failed, size in zip(failures, sizes, strict=True))
    return after - before > SURE_Z * share_noise(sum(failures) / sum(sizes), sizes) or 2 * after >= 1


def listed(names: Sequence[NameOutcome], label: str = "") -> str:
    """Return the label and a sentence for each of the first names; "" without names."""
    more = [f"and {count(len(names) - _MOST_LISTED)} more"] if len(names) > _MOST_LISTED else []
    return label + "; ".join([*(f"{one.name} {one.text}" for one in names[:_MOST_LISTED]), *more]) if names else ""
