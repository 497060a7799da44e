"""Decides, for each request name and for all together, whether its times were normal again after each fault.

Only the seconds between a heal and the next fault decide that, so a node that stays down by plan may cost any time.
The slow seconds before a heal only add to the recovery time.

Names together are counted against their separate bounds, because a script may move on to slower pages.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import pairwise, takewhile
from typing import Final

from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.judge.limit_language.limits import Limit, stored_limits
from swarmproof.judge.outages.baseline import BY_CHANCE, LUCK, Counts, chance_of
from swarmproof.judge.outages.deadline import RECOVERY_BOUND_S
from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.detection import IN_FLIGHT_S, RELAPSE_S, Impact, only_slows
from swarmproof.judge.outages.periods import MIN_FAILURES
from swarmproof.judge.outages.recovery import RaisedMedian, Slowdown, SlowdownDoubt
from swarmproof.judge.outages.request_timeline import BASELINE_S
from swarmproof.judge.outages.slowdowns.comparison import (
    SlowStretch,
    excess,
    partly_slow_stretches,
    slow_stretches,
    total,
)
from swarmproof.judge.outages.slowdowns.normal import Baseline, ResponseTimes, median_s
from swarmproof.judge.outages.slowdowns.norms import RESPONSE_TIMES, RISING, SLOWDOWN_FACTOR, slow_above_s
from swarmproof.judge.outages.subjects import Requests
from swarmproof.records.derived.spikes import scheduled_spikes, unjudged_peaks
from swarmproof.records.measurements.histogram import merge
from swarmproof.records.measurements.latency import SERVICE
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.spike_protocol import GRACE_S

#: A slowdown that begins so long after the deadline is not the fault's.
_UNRELATED_S: Final = 30
#: The machine has become busy if the share of time in which the generator is stalled has grown by this much.
_BUSIER: Final = 0.1
#: A minority whose median is below so many times the bound is only the upper end of times that are allowed.
_WELL_ABOVE: Final = 1.5


def add_slowdowns(impacts: Sequence[Impact], requests: Requests, only: Sequence[str] | None = None) -> None:
    """Add its `slowdowns` to each impact, whose outages must be known. `only` names subjects to examine alone."""
    # A spike near a fault has no impact, but what it leaves behind is not normal either.
    spikes = list(map(_seconds_of, scheduled_spikes(requests.load, requests.latency)))
    baseline = _baseline_of(impacts, requests, min([impacts[0].first, *(spike.start for spike in spikes)]))
    windows, slowed_until_s, opening = [], 0.0, impacts[0]
    for earlier, impact in pairwise([impacts[0], *impacts]):
        if not _follows_closely(earlier, impact):
            opening = impact
        if only_slows(impact.fault):
            slowed_until_s = impact.healed_s
        may_be_slow = impact.begin_s < slowed_until_s or impact.healed_s >= requests.end_s
        windows.append(_Window(impact, requests, baseline, spikes, opening.first, is_timed_before_heal=not may_be_slow))
    pools = {} if only else {name: set(members) for name, members in requests.pools().items()}
    for name, times in interruptible(_timed_subjects(requests, baseline, only)):
        shared = [pool for pool in pools if times.names[0] in pools[pool] and not is_tolerated(name, requests)]
        for window in windows:
            window.add_name(name, times, shared)
        windows[-1].add_raised_median(name, times)
    for window in windows:
        window.add_pools()
    for later, impact in pairwise(reversed(impacts)):
        _continue_in(later, impact, requests.end_s)


def is_tolerated(name: str, requests: Requests) -> bool:
    """Whether the user accepts that this name stays slow."""
    return requests.expects_no_recovery(name) or requests.expects_overload(name)


def _baseline_of(impacts: Sequence[Impact], requests: Requests, stop: int) -> Baseline:
    """A peak that could not be judged is no baseline for a later spike, and neither is a slowdown that it left."""
    spikes = [_seconds_of(impact.fault) for impact in impacts if impact.fault.traits.is_spike]
    peaks = unjudged_peaks(requests.load, requests.latency) if impacts[0].fault.traits.is_spike else []
    if not (peaks := [peak for peak in peaks if peak.end_s < stop - 1]):
        return Baseline(requests, stop, spikes)
    before = Baseline(requests, int(peaks[0].begin_s), spikes)
    after = Baseline(requests, stop, spikes, since=math.ceil(peaks[-1].end_s))
    has_left_slowdown = any(
        times.before.total >= MIN_FAILURES and _is_slow_in(times, range(after.first, stop))
        for _, times in _timed_subjects(requests, before)
    )
    return before if has_left_slowdown else after


def _is_slow_in(times: ResponseTimes, seconds: range) -> bool:
    counts = total(times.replies(seconds.start, seconds.stop).values())
    return counts.failed > 1 and excess(counts, times.usual) > 0


def _follows_closely(earlier: Impact, impact: Impact) -> bool:
    """Whether an earlier fault accounts for slow times before this one, because it could not yet be judged by them."""
    is_comparable = impact.fault.is_scheduled_load or not earlier.fault.is_scheduled_load
    return is_comparable and impact.begin_s < earlier.deadline_s + RELAPSE_S


def _has_recovery_limit(requests: Requests) -> bool:
    limits = stored_limits(requests.info.all_thresholds)
    return any(isinstance(limit, Limit) and limit.statistic.is_of_outages for limit in limits)


def _seconds_of(spike: FaultRecord) -> range:
    """They include those in which its users finish their tasks, and one more until that is counted."""
    return range(spike.requested_ns // NS_PER_S, math.ceil((spike.healed_ns or 0) / NS_PER_S + GRACE_S) + 1)


def _timed_subjects(
    requests: Requests, baseline: Baseline, only: Sequence[str] | None = None
) -> Iterator[tuple[str, ResponseTimes]]:
    evidence = requests.latency.evidence
    for subject in only or requests.subjects:
        members = requests.subjects[subject]
        names = [name for name in members if name not in evidence.intervals]  # the server may have less to push
        if names and (times := ResponseTimes(requests, names, baseline)).usual_s:
            yield subject, times


def _continue_in(later: Impact, impact: Impact, end_s: float) -> None:
    """A slowdown that lasted until the next fault ends with the recovery from that one."""
    for name in impact.still_slow:
        if later.healed_s < end_s and not later.still_slow:
            normal_s = max([later.healed_s - later.begin_s, *(slow.after_s or 0 for slow in later.slowdowns.values())])
            impact.slowdowns[name] |= Slowdown(after_s=round(later.begin_s + normal_s - impact.begin_s, 4))


def _with_begin_of(earlier: Sequence[Slowdown], slow: Slowdown) -> Slowdown:
    """Let a slowdown begin with an earlier one that it continues."""
    continued = (other for other in earlier if (other.after_s or math.inf) >= slow.began_after_s)
    first = min([slow, *continued], key=lambda other: other.began_by_s)
    return slow | Slowdown(began_after_s=first.began_after_s, began_by_s=first.began_by_s)


@dataclass
class _Series:
    """The counts of one name, or of several together, in one window."""

    members: list[ResponseTimes] = field(default_factory=list)
    by_second: dict[int, Counts] = field(default_factory=dict)
    slow_replies: int = 0
    before_heal: dict[int, Counts] = field(default_factory=dict)

    def add(self, times: ResponseTimes, replies: dict[int, Counts], unanswered: Iterable[tuple[int, Counts]]) -> None:
        self.members.append(times)
        self.slow_replies += sum(counts.failed for counts in replies.values())
        for at_s, counts in interruptible([*replies.items(), *unanswered]):
            self.by_second[at_s] = self.by_second[at_s].plus(counts) if at_s in self.by_second else counts

    def add_before_heal(self, replies: dict[int, Counts]) -> None:
        for at_s, counts in interruptible(replies.items()):
            self.before_heal[at_s] = counts.plus(self.before_heal.get(at_s, Counts(0, 0)))

    def slow_median_s(self, first: int, stop: int) -> float:
        return median_s(merge([times.ended_in(first, stop).above(times.bound_s * US_PER_S) for times in self.members]))

    @property
    def bound_s(self) -> float:
        return min(times.bound_s for times in self.members)

    @property
    def usual(self) -> Counts:
        return total(times.usual for times in self.members)

    def median_s(self, seconds: Sequence[int]) -> float:
        if not seconds:
            return 0.0
        return median_s(merge([times.ended_in(seconds[0], seconds[-1] + 1) for times in self.members]))

    def is_falling(self, earlier: Sequence[int], later: Sequence[int]) -> bool:
        """Whether the median fell by more than the scatter of the times explains (Mood's median test)."""
        if not RESPONSE_TIMES.is_falling(self.median_s(earlier), self.median_s(later)):
            return False
        parts = [merge([one.ended_in(part[0], part[-1] + 1) for one in self.members]) for part in (earlier, later)]
        middle_us = merge(parts).percentile_us(50)
        above = [part.above(middle_us).total for part in parts]
        before, now = (Counts(part.total - slow, slow) for part, slow in zip(parts, above, strict=True))
        return chance_of(now, before) < LUCK


class _Window:
    """The whole seconds from one fault to the next."""

    def __init__(
        self,
        impact: Impact,
        requests: Requests,
        baseline: Baseline,
        spikes: Sequence[range],
        calm_until: int,
        *,
        is_timed_before_heal: bool,
    ) -> None:
        """`calm_until` is the first second of this fault, or of those that it follows closely."""
        self._spikes, self._calm_until = spikes, calm_until
        self._impact, self._requests, self._baseline = impact, requests, baseline
        self._first, self._stop = math.ceil(impact.healed_s), min(impact.stop, math.ceil(requests.end_s))
        self._timed_from = impact.first if is_timed_before_heal else self._first
        spike_ends = (spike.stop for spike in spikes if spike.start < impact.deadline_s)
        self._unrelated_s = max([impact.deadline_s, *spike_ends]) + _UNRELATED_S
        self._pools: dict[str, _Series] = defaultdict(_Series)

    def add_name(self, name: str, times: ResponseTimes, pools: Sequence[str]) -> None:
        outage = self._impact.outages.get(name)
        if outage and outage.state is State.FAILS and not outage.has_ended:
            return  # it is down, which says more
        replies, unanswered = times.replies(self._first, self._stop), list(times.unanswered(self._first, self._stop))
        alone, before_heal = _Series(), times.replies(self._timed_from, min(self._first, self._stop))
        for series in (alone, *(self._pools[pool] for pool in pools)):
            series.add(times, replies, unanswered)
            series.add_before_heal(before_heal)
        if found := self._slowdown(name, alone):
            self._impact.slowdowns[name] = found

    def add_raised_median(self, name: str, times: ResponseTimes) -> None:
        first = self._first if self._first < self._stop else self._impact.first  # a fault may stay to the end
        if final_s := times.raised_median_s(first, self._stop):
            self._impact.raised_medians.append(RaisedMedian(name=name, usual_s=times.usual_s, final_s=final_s))

    def add_pools(self) -> None:
        """Add what several names together show, if that is worse than what each of them shows."""
        slowdowns = self._impact.slowdowns
        for name, series in self._pools.items():
            known = [slow for slow in slowdowns.values() if not is_tolerated(slow.name, self._requests)]
            if (found := self._slowdown(name, series)) and all(self._is_worse(found, slow) for slow in known):
                slowdowns[name] = found

    def _is_worse(self, pooled: Slowdown, single: Slowdown) -> bool:
        """Their seconds differ a little even if both are the same slowdown."""
        pooled_s, single_s = (self._impact.bounds_by(slow)[1] for slow in (pooled, single))
        return (pooled.severity, pooled_s) > (single.severity, single_s + 1)

    def _slowdown(self, name: str, series: _Series) -> Slowdown | None:
        """Return the worst one, or else the longest."""
        found = list(self._from_before_heal(name, series))
        most = max(self._of_majority(name, series), key=lambda slow: (slow.severity, slow.at_least_s), default=None)
        if most:
            found.insert(0, _with_begin_of(found, most))
        found += [_with_begin_of(found, slow) for slow in self._of_minority(name, series, most)]
        found += self._after_rise(name, series)
        return max(found, key=lambda slow: (slow.severity, self._impact.bounds_by(slow)[1]), default=None)

    def _from_before_heal(self, name: str, series: _Series) -> Iterator[Slowdown]:
        """Yield those that began while the fault was in effect. They decide no verdict."""
        whole = _Series(series.members, series.before_heal | series.by_second)
        for stretch in interruptible(slow_stretches(whole.by_second, whole.usual)):
            first, last = stretch.seconds[0], stretch.seconds[-1]
            is_unusual = stretch.chance * len(self._requests.subjects) < LUCK
            if first < min(self._first, last) and is_unusual and not self._was_only_held(stretch):
                found = self._measure(name, whole, stretch)
                # The next fault's window may begin within its last second.
                after_s = found.after_s or round(min(last + 2, self._impact.next_s) - self._impact.begin_s, 4)
                yield found | Slowdown(after_s=after_s, is_in_time=True)

    def _was_only_held(self, stretch: SlowStretch) -> bool:
        """Whether it has only the replies at the ends of outages, whose times are known more exactly."""
        ends_s = [end_s for outage in self._impact.outages.values() for _, end_s in outage.periods]
        return all(any(-IN_FLIGHT_S < end_s - at_s < 1 + IN_FLIGHT_S for end_s in ends_s) for at_s in stretch.seconds)

    def _of_minority(self, name: str, series: _Series, most: Slowdown | None) -> Iterator[Slowdown]:
        """Yield those of a large share of the requests, once `most` are normal again."""
        if any(times.accepted_s for times in series.members):  # a limit that holds allows the times beyond it
            return
        # The first second has the requests that the outage held.
        since_s = min(series.by_second, default=0) + 1.0
        if most:
            since_s = round(self._impact.begin_s + (most.after_s or math.inf), 0)
        rest = {at_s: counts for at_s, counts in series.by_second.items() if at_s >= since_s}
        for stretch in interruptible(partly_slow_stretches(rest, series.usual)):
            first, stop = stretch.seconds[0], stretch.seconds[-1] + 1
            is_evident = stop - first > RELAPSE_S and stretch.chance * len(self._requests.subjects) < BY_CHANCE
            if not (is_evident and self._follows_fault(stretch, int(since_s))):
                continue
            slow_s, bound_s = series.slow_median_s(first, stop), series.bound_s
            is_noise = slow_s < SLOWDOWN_FACTOR * bound_s and self._may_be_machine(first, stop, slow_s, bound_s)
            if series.slow_replies >= MIN_FAILURES and slow_s > _WELL_ABOVE * bound_s and not is_noise:
                yield self._measure(name, series, stretch) | Slowdown(
                    doubt=SlowdownDoubt.MINORITY,
                    slow_s=slow_s,
                    at_least_s=most.at_least_s if most else 0.0,
                    is_falling=False,
                )

    def _after_rise(self, name: str, series: _Series) -> Iterator[Slowdown]:
        """Yield one that lasts to the end by the bound of all times before the faults, if those were rising.

        Their later half then does not show what is normal. Neither do all of them, so this never convicts.
        """
        if self._impact.next_s < math.inf or not self._trend_s(series, self._stop) or self._baseline.is_ramp:
            return
        whole = _Series()
        for usual in series.members:
            # Times that have stayed at their level before the faults have stopped rising.
            bound_s = max(slow_above_s(median_s(usual.before), self._requests.info), RISING * usual.usual_s)
            times = ResponseTimes(self._requests, usual.names, self._baseline, bound_s)
            whole.add(times, times.replies(self._first, self._stop), times.unanswered(self._first, self._stop))
        for slow in self._of_majority(name, whole):
            if slow.after_s is None:
                usual_s = median_s(merge([times.before for times in whole.members]))
                yield slow | Slowdown(doubt=SlowdownDoubt.EARLIER_RISE, usual_s=usual_s, at_least_s=0.0)

    def _of_majority(self, name: str, series: _Series) -> Iterator[Slowdown]:
        if series.slow_replies < MIN_FAILURES:  # requests that only hang are an outage
            return
        resumed = min(series.by_second)
        for stretch in interruptible(slow_stretches(series.by_second, series.usual)):
            if self._follows_fault(stretch, resumed) and self._is_unusual(series, stretch):
                yield self._measure(name, series, stretch)

    def _follows_fault(self, stretch: SlowStretch, resumed: int) -> bool:
        first, last, deadline_s = stretch.seconds[0], stretch.seconds[-1], self._impact.deadline_s
        if first < resumed + RELAPSE_S:
            return last > first  # one slow second has only the requests that the outage held
        if stretch.normal_at is None:
            return last - first >= RELAPSE_S and first < self._unrelated_s
        return last - first >= RECOVERY_BOUND_S and first < deadline_s  # a shorter one can come at any time

    def _is_unusual(self, series: _Series, stretch: SlowStretch) -> bool:
        # A rare name has too few requests for the test.
        is_always_slow = not (series.usual.failed or any(counts.ok for counts in series.by_second.values()))
        return is_always_slow or stretch.chance * len(self._requests.subjects) < LUCK

    def _measure(self, name: str, series: _Series, stretch: SlowStretch) -> Slowdown:
        impact, seconds, normal_at = self._impact, stretch.seconds, stretch.normal_at
        last, third = seconds[-1], max(len(seconds) // 3, 1)
        is_retired = last < impact.deadline_s and self._stop - last > max(last - self._first, BASELINE_S)
        if is_retired and (normal_at is None or normal_at > impact.deadline_s):  # such as the logins after a restart
            normal_at = last
        if normal_at and series.by_second[normal_at].failed:  # it ended within that second
            normal_at += 1
        slow_s = series.median_s(seconds if normal_at else seconds[-BASELINE_S:]) or series.median_s(seconds)
        doubt = self._doubt(series, stretch, slow_s)
        # The requests that were sent in its last moments may have been normal.
        proven_s = last - series.bound_s
        is_cut_short = normal_at is None and impact.next_s == math.inf
        is_late = proven_s > impact.deadline_s
        lacks_proof = SlowdownDoubt.EARLY_END if is_cut_short else ""
        if is_late:
            lacks_proof = SlowdownDoubt.INFERRED_SPIKE if self._follows_inferred_spike(series, stretch) else ""
        members = series.members
        # It began when its first requests were sent. The second before may have had a few slow replies too.
        sent_s = seconds[0] - series.slow_median_s(seconds[0], seconds[0] + 1) - impact.begin_s
        return Slowdown(
            name=name,
            fault=impact.fault.id,
            usual_s=median_s(merge([times.before for times in members])) if members[1:] else members[0].usual_s,
            slow_s=slow_s,
            at_least_s=0.0 if doubt else round(max(proven_s - impact.begin_s, 0), 4),
            after_s=None if normal_at is None else round(normal_at - impact.begin_s, 4),
            began_after_s=round(max(sent_s - 1, 0), 4),
            began_by_s=round(max(sent_s + 1, 0), 4),
            slow_share=round(stretch.counts.share, 4),
            has_load_fallen=self._baseline.has_load_fallen(self._first + 1, last),
            is_in_time=not (is_late or is_cut_short),
            doubt=doubt or lacks_proof,
            is_falling=series.is_falling(seconds[-2 * third : -third], seconds[-third:]),
        )

    def _doubt(self, series: _Series, stretch: SlowStretch, slow_s: float) -> str:
        """Return the `SlowdownDoubt` about its cause; "" if there is none."""
        first, stop, latency = stretch.seconds[0], stretch.seconds[-1] + 1, self._requests.latency
        names = (name for times in series.members for name in times.names)
        served_s = median_s(merge([latency.histogram(name, SERVICE, first, stop) for name in names]))
        bound_s = series.bound_s
        if self._needs_higher_load(series, stretch):
            return SlowdownDoubt.HIGHER_LOAD
        if self._may_be_machine(first, stop, slow_s, bound_s):
            return SlowdownDoubt.BUSY_MACHINE
        if served_s <= min(series.median_s(stretch.seconds) / 2, bound_s):
            return SlowdownDoubt.UNSENT
        if 2 * self._trend_s(series, stop) > slow_s:
            return SlowdownDoubt.EARLIER_RISE
        if self._began_before_fault(series, slow_s):
            return SlowdownDoubt.EARLIER_BEGIN
        if first > max(self._impact.deadline_s, min(series.by_second)):
            return SlowdownDoubt.LATE_BEGIN
        return SlowdownDoubt.FEW_REQUESTS if stretch.chance * len(self._requests.subjects) >= BY_CHANCE else ""

    def _began_before_fault(self, series: _Series, slow_s: float) -> bool:
        """Whether the last requests before the fault were slow, or already took half as long as those after it."""
        lasts = [
            (times, times.last_seconds(self._baseline.first, self._calm_until, MIN_FAILURES))
            for times in series.members
        ]
        if lasts[1:]:  # the median of several names depends on which were sent
            counts = total(part for times, last in lasts for part in times.replies(last.start, last.stop).values())
            return excess(counts, series.usual) > 0
        ((times, last),) = lasts
        return _is_slow_in(times, last) or 2 * series.median_s(last) > slow_s

    def _follows_inferred_spike(self, series: _Series, stretch: SlowStretch) -> bool:
        """Whether a peak of the stages is the last event before it, and no limit asks for a recovery from that."""

        def was_normal_before(stop: int) -> bool:
            """A peak raises the bound, and so can divide a slowdown that the fault began."""
            last = max((at_s for at_s in series.by_second if at_s < stop), default=None)
            return last is not None and excess(series.by_second[last], series.usual) <= 0

        peaks = (spike.start for spike in self._spikes if spike.start <= stretch.seconds[0])
        follows_peak = self._impact.fault.is_scheduled_load or any(map(was_normal_before, peaks))
        return follows_peak and not _has_recovery_limit(self._requests)

    def _needs_higher_load(self, series: _Series, stretch: SlowStretch) -> bool:
        """Whether the load rose, and the seconds before that do not show a missed deadline."""
        if self._impact.fault.is_scheduled_load and self._baseline.is_ramp:  # it is back at the end of that ramp
            return False
        same = list(takewhile(lambda at_s: self._baseline.load_factor(at_s) == 1, stretch.seconds))
        late = [series.by_second[at_s] for at_s in same if at_s > self._impact.deadline_s]
        return same != stretch.seconds and (len(late) < RELAPSE_S or excess(total(late), series.usual) <= 0)

    def _may_be_machine(self, first: int, stop: int, slow_s: float, bound_s: float) -> bool:
        stalls, baseline = self._requests.latency.evidence.stalls, self._baseline
        usual_share = stalls.total_s(baseline.first, baseline.stop) / (baseline.stop - baseline.first)
        # What became due in a stall arrives at once, and a nearly full server keeps that backlog.
        at_begin = stalls.long(first - 1 - slow_s, first + 1)
        began_with_stall = any(2 * stall.longest_s > slow_s for stall in at_begin)
        share = stalls.total_s(first, stop) / (stop - first)
        is_normal_without_stalls = slow_s * (1 - share) <= bound_s < slow_s
        return began_with_stall or is_normal_without_stalls or share > usual_share + _BUSIER

    def _trend_s(self, series: _Series, at_s: int) -> float:
        """Return where a rise in the baseline would have led, as that of a growing list does; 0 without one."""
        begin, middle, stop = self._baseline.begin, self._baseline.first, self._baseline.stop
        early_s, late_s = series.median_s(range(begin, middle)), series.median_s(range(middle, stop))
        if not 0 < RISING * early_s < late_s:
            return 0.0
        return late_s + (late_s - early_s) * (2 * at_s - middle - stop) / (stop - begin)
