"""A limit of `compare --fail-if` on each request name: `p50{*} > +25%`.

Each name is judged by its own interval, which allows for the number of names. Names that are rare or new cannot be
compared: they are listed, must be a small part of the load, and must not be far beyond the limit in the whole runs.
"""

from collections.abc import Callable, Sequence
from statistics import NormalDist
from typing import Final

from swarmproof.core.units import US_PER_S
from swarmproof.judge.limit_language.statistics import FAIL_RATIO, statistic_named
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.report.changes.detection import SURE_Z
from swarmproof.report.comparison.betting import FALSE_ALARMS
from swarmproof.report.comparison.change import FAILED, KEPT, UNKNOWN, Change, NameOutcome, Outcome, Shortage
from swarmproof.report.comparison.estimates import LEAST_SEPARATE, WITHIN, Estimate, Estimator, needed_samples
from swarmproof.report.comparison.excess import gap_text, parts_of_load, shortage_of, standing
from swarmproof.report.comparison.figures import beside_baseline, counted_outcomes, share_noise, shown_figure
from swarmproof.report.numbers import count, some

#: Outcomes of a name that is not compared: it has too few requests in a run, or none in the base.
RARE: Final = "rare"
NEW: Final = "new"

#: Names that share a queue slow each other, so the name that fails a limit need not be the one that has changed.
SUSPECTED: Final = "also beyond the limit, but not clearly: "

#: With a greater share of a run's requests in names that are not compared, a pass would say too little.
MOST_UNCOMPARED: Final = 0.1
#: A figure that is so many times worse is never passed as too rare.
_GROSS_FACTOR: Final = 2
#: A time that has not doubled is suspect only if this share of the requests is beyond the limit.
_MOST_REQUESTS: Final = 0.75
#: Fewer requests may be absent from the other run by chance, whatever the statistic.
_LEAST_MISSED: Final = needed_samples(statistic_named("p50"))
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
        #: The names that could raise a false alarm. A share that is zero in both runs cannot.
        self._candidates = sum(bool(found.base or found.run) for found in self._estimates.values())

    def worse(self) -> list[NameOutcome]:
        """Return the names that are clearly beyond the limit."""
        return [found for found in map(self._judge, self._estimates) if found.outcome == FAILED]

    def suspected(self) -> list[NameOutcome]:
        """Return the names whose figures are beyond the limit, but not clearly."""
        return self._suspected(list(map(self._judge, self._estimates)))

    def _suspected(self, names: Sequence[NameOutcome]) -> list[NameOutcome]:
        """Those that have changed most come first."""
        found = [one for one in names if one.outcome in (UNKNOWN, RARE) and self._change.is_suspected(one)]
        return sorted(found, key=lambda one: -abs((one.run or 0) - (one.base or 0)))

    def outcome(self, review: Callable[[NameOutcome], NameOutcome]) -> Outcome:
        """`review` adds the doubts that do not come from the number of requests."""
        names = tuple(review(self._judge(name)) for name in self._estimates)
        failed, unknown, kept, rare, new = (
            [found for found in names if found.outcome == outcome] for outcome in (FAILED, UNKNOWN, KEPT, RARE, NEW)
        )
        lack = self._why_too_little(rare + new) if names else "the runs have no requests"
        outcome = FAILED if failed else UNKNOWN if unknown or lack else KEPT
        suspected = self._suspected(names) if failed else []
        unknown, rare = ([one for one in some_names if one not in suspected] for some_names in (unknown, rare))
        parts = [
            listed(sorted(failed, key=lambda found: -abs(found.worsening))),
            listed(suspected, SUSPECTED),
            listed(unknown, "inconclusive: "),
            "" if failed else lack,
        ]
        if outcome == KEPT:
            parts.append(f"{some(len(kept), 'name')} compared")
        parts += [listed(rare, "too rare to compare: "), listed(new, "new, so not compared: ")]
        text = f"{self._change.text}: {'; '.join(filter(None, parts))}"
        base, run, interval = next(((one.base, one.run, one.interval) for one in failed + unknown), (None, None, None))
        shortage = None if failed else self._shortage(unknown, rare if lack else [])
        tells_ends = any(one.tells_changed_ends for one in suspected[:_MOST_LISTED] + unknown[:_MOST_LISTED])
        return Outcome(self._change.text, outcome, text, base, run, names, interval, shortage, tells_ends)

    def _shortage(self, unknown: Sequence[NameOutcome], rare: Sequence[NameOutcome]) -> Shortage | None:
        """Return the greatest. Of the `rare` names, at least the busiest that is still sent must become comparable."""
        names = [one.name for one in unknown if all(one.count)]
        names += [one.name for one in sorted(rare, key=lambda one: (one.is_awaited, min(one.count)))[-1:]]
        shortages = (
            shortage_of(self._change, self._runs, self._estimates[name], name)
            for name in names
            if standing(self._change, self._estimates[name], is_paired=self._runs.is_paired) == UNKNOWN
        )
        return max(shortages, key=lambda shortage: shortage.factor, default=None)

    def _judge(self, name: str) -> NameOutcome:
        change, found, is_paired = self._change, self._estimates[name], self._runs.is_paired
        base, run, (before, after) = found.base, found.run, found.sizes

        def result(outcome: str, text: str) -> NameOutcome:
            is_awaited = is_paired and outcome == RARE and self._is_still_sent(name)
            return NameOutcome(name, outcome, text, base, run, found.sizes, change.above, found.interval, is_awaited)

        if not before:
            return result(NEW, f"has {some(after, 'request')}")
        counts = figures = f"has {count(before)} and {some(after, 'request')}"
        if base is not None and run is not None:
            compared = beside_baseline(change, base, run, found.interval, is_time=True)
            figures = f"is {shown_figure(change, run, is_time=True)}, {compared}"
        outcome = standing(change, found, is_paired=is_paired)
        if outcome != FAILED and after and (gap := self._gap(name, found)):
            return result(UNKNOWN, f"{figures}, but {gap}")
        if found.interval:
            return result(RARE if outcome == UNKNOWN and self._is_excused(name, found) else outcome, figures)
        if self._is_gross(name, found):
            return result(UNKNOWN, f"{figures}, and {counts}")
        if self._has_dwindled(found):
            return result(UNKNOWN, f"has {some(after, 'request')} in the run, and {count(before)} in the base")
        if min(before, after) >= self._needed:
            counts += f" in {some(found.observations, 'period')}"
        is_beyond = base is not None and run is not None and change.exceeded(base, run)
        return result(RARE, f"{figures}, and {counts}" if is_beyond else counts)

    def _gap(self, name: str, found: Estimate) -> str:
        """Say when only the run lacks a name for long, or return "". Logins end, and rare names pause by chance."""
        base, run = self._runs.stores
        if self._change.statistic.is_rate:
            return ""
        ours, theirs = parts_of_load(base), parts_of_load(run)
        silent = [pair for pair in zip(ours, theirs, strict=True) if not any(run.counts_by_second(name, *pair[1]))]
        if not (silent and any(base.counts_by_second(name, *ours[-1]))):
            return ""
        missed = [sum(base.outcomes(name, *part)[:3]) for part, _ in silent]
        shares = 0.0, min(1.0, sum(missed) / found.sizes[0])
        if sum(missed) < _LEAST_MISSED or not has_risen(shares, found.sizes[::-1], len(self._estimates)):
            return ""
        return gap_text(self._runs, silent[missed.index(max(missed))][1])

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
        """Whether the whole runs put a name too far beyond the limit for it to pass as rare."""
        change, base, run = self._change, found.base, found.run
        if base is None or run is None or not change.exceeded(base, run):
            return False
        if change.statistic.is_ratio:
            shares = min(base, run), max(base, run)
            sizes = found.sizes if change.above else found.sizes[::-1]
            return self._has_doubled(found) or has_risen(shares, sizes, self._candidates)
        if not (change.statistic.is_ordered and change.above and base):
            return False
        limit_s = change.limit(base)
        if self._has_doubled(found):
            is_all = self._runs.run.latency.timed(name).min_us > limit_s * US_PER_S
            seconds = self._slow_seconds(name, limit_s if is_all else max(limit_s, _GROSS_FACTOR * base))
            if seconds and seconds[-1] - seconds[0] > 1:  # unlike one stall
                return True
        return len(self._slow_seconds(name, limit_s, _MOST_REQUESTS)) >= LEAST_SEPARATE

    def _slow_seconds(self, name: str, above_s: float, least_share: float = 0.0) -> list[int]:
        """Return the run's seconds with longer times, if all are longer, or clearly more than in the base."""
        above_us, times = above_s * US_PER_S, [store.timed(name) for store in self._runs.stores]
        sizes = [side.total for side in times]
        before, after = (side.above(above_us).total / side.total for side in times)
        if times[1].min_us <= above_us and (after < least_share or not has_risen((before, after), sizes)):
            return []
        return [at_s for at_s, longest_us, _ in self._runs.run.latency.counts_by_second(name) if longest_us > above_us]

    def _has_dwindled(self, found: Estimate) -> bool:
        """Whether its share of the requests is clearly smaller in the run, or it has none."""
        if found.sizes[0] < _LEAST_MISSED:
            return False
        if not found.sizes[1]:
            return True
        before, after = (size / total for size, total in zip(found.sizes, self._totals, strict=True))
        return has_risen((after, before), self._totals[::-1], len(self._estimates))

    def _why_too_little(self, uncompared: Sequence[NameOutcome]) -> str:
        for side, (which, total) in enumerate(zip(("base", "run"), self._totals, strict=True)):
            if (share := sum(found.count[side] for found in uncompared) / max(1, total)) > MOST_UNCOMPARED:
                return (
                    f"too little data; names that cannot be compared are {share:.0%} of the {which}; a name needs at "
                    f"least {count(self._needed)} requests in each run, in {self._runs.least_observations} periods"
                )
        return ""


def has_risen(shares: tuple[float, float], sizes: Sequence[int], names: int = 1) -> bool:
    """Whether the second share of requests exceeds the first by more than chance explains among so many names."""
    pooled = (shares[0] * sizes[0] + shares[1] * sizes[1]) / sum(sizes)
    return shares[1] - shares[0] > NormalDist().inv_cdf(1 - FALSE_ALARMS / names) * share_noise(pooled, sizes)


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
