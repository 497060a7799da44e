"""Which response times are normal for a request name. Times are seconds of the monotonic clock."""

import math
import statistics
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cache, cached_property

from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.judge.limit_language.limits import AFTER, Limit, stored_limits
from swarmproof.judge.limit_language.selectors import covered_requests, is_of_task
from swarmproof.judge.outages.baseline import BY_CHANCE, IN_A_ROW, LUCK, Counts, chance_of
from swarmproof.judge.outages.request_timeline import BASELINE_S
from swarmproof.judge.outages.slowdowns.norms import NOTICEABLE_S, RESPONSE_TIMES, RISING, baseline_begin, slow_above_s
from swarmproof.judge.outages.subjects import Requests
from swarmproof.records.measurements.bursts import Burst, Ending
from swarmproof.records.measurements.histogram import Histogram, merge
from swarmproof.records.measurements.latency import OK


def median_s(times: Histogram) -> float:
    return times.percentile_us(50) / US_PER_S


class Baseline:
    """The seconds from `first` to before `stop`: the later half of those before the faults, when caches are warm."""

    def __init__(self, requests: Requests, stop: int, spikes: Sequence[range] = (), since: int | None = None) -> None:
        """`spikes` are the seconds in which a higher load is the fault itself, and so excuses nothing.

        The seconds before `since` do not count at all.
        """
        self._load, self.stop, self._spikes, self.since = requests.load, stop, spikes, since
        self.begin = since or max(int(requests.latency.span().begin_s), min(requests.latency.seconds(), default=stop))
        warm = math.ceil(requests.warm_s) if requests.warm_s < stop - 1 else 0
        self.first = min(max(baseline_begin(self.begin, stop), warm), stop - 1)
        self._rates = [group for group in self._load.profile.groups if group.rate]
        # A rate adds users when the server is slow, and those are no higher load.
        paced = {name for group in self._rates for name in group.classes}
        self._users = [account for name, account in requests.latency.evidence.load.classes.items() if name not in paced]
        self.load_factor = cache(self._load_factor)

    def _load_factor(self, at_s: int) -> float:
        """Return by which factor the rate or the users of a second exceed those of the baseline; 1 if they do not."""
        if any(at_s in spike for spike in self._spikes):
            return 1.0
        levels = zip((usual or 1 for usual in self._usual_levels), self._levels(at_s), strict=True)
        return max((now / usual for usual, now in levels if RESPONSE_TIMES.is_higher_load(usual, now)), default=1.0)

    def has_load_fallen(self, earlier: int, later: int) -> bool:
        return any(map(RESPONSE_TIMES.is_higher_load, self._levels(later), self._levels(earlier)))

    @property
    def is_ramp(self) -> bool:
        """Whether the load was still rising in these seconds."""
        return self.has_load_fallen(self.stop - 1, self.first)

    @cached_property
    def _usual_levels(self) -> list[float]:
        levels = map(self._levels, interruptible(range(self.first, self.stop)))
        return list(map(statistics.median_high, zip(*levels, strict=True)))

    def _levels(self, at_s: int) -> tuple[float, float]:
        elapsed_s = at_s - (self._load.start_ns or 0) / NS_PER_S
        users = sum(min(account.asked[at_s], account.running[at_s]) for account in self._users)
        return sum(group.rate_at(elapsed_s) for group in self._rates), users


class ResponseTimes:
    """The times of one name, or of several that differ in ids, beside their baseline."""

    def __init__(
        self, requests: Requests, names: Sequence[str], baseline: Baseline, max_bound_s: float = math.inf
    ) -> None:
        """`max_bound_s` lowers the bound, but not below what the user's limits or long polls make normal."""
        self._requests, self._latency, self._baseline, self.names = requests, requests.latency, baseline, names
        self.before = self.ended_in(baseline.since, baseline.stop)
        late = self._when_warm()
        self._usual_times = late if late.total >= IN_A_ROW else self.before
        self.usual_s = median_s(self._usual_times)
        self.bound_s = slow_above_s(self.usual_s, requests.info, max_bound_s)
        self._abandoned: list[Burst] = []
        self.accepted_s = 0.0
        if any(self._has_long_waits(name) for name in names):  # the rest reads all bursts
            polls_s = requests.timeline(names, usual_until=baseline.stop).polls_s.values()
            self.accepted_s = self._accepted_s()
            self.bound_s = max(self.bound_s, self.accepted_s, *polls_s)
            bursts = (burst for name in names for burst in interruptible(self._latency.bursts(name)))
            self._abandoned = [burst for burst in bursts if burst.ending == Ending.ABANDONED]
        # The first requests add evidence, unless they were slow.
        self.usual, warm = _counted(self.before, self.bound_s), _counted(late, self.bound_s)
        if late.total >= IN_A_ROW and 2 * warm.share < self.usual.share:
            self.usual = warm

    def ended_in(self, first: int | None, stop: int | None) -> Histogram:
        return merge([self._latency.waited(name, first, stop) for name in self.names])

    def replies(self, first: int, stop: int) -> dict[int, Counts]:
        """Count the normal and the slow successes by second. Those that a long stall made slow are neither."""
        found: dict[int, Counts] = {}
        for name in self.names:
            for at_s, longest_us, outcomes in interruptible(self._latency.counts_by_second(name, first, stop)):
                counts = Counts(outcomes[OK], 0)
                if longest_us > self.bound_s * US_PER_S:
                    times = self._latency.waited(name, at_s, at_s + 1)
                    bound_s = self.bound_s * self._baseline.load_factor(at_s)
                    stalls = self._latency.evidence.stalls.long(at_s - longest_us / US_PER_S, at_s + 1)
                    stalled_s = sum(stall.longest_s for stall in stalls)
                    timeouts = max(times.total - outcomes[OK], 0)
                    slow = max(times.above((bound_s + stalled_s) * US_PER_S).total - timeouts, 0)
                    counts = Counts(min(times.not_above(bound_s * US_PER_S).total, outcomes[OK]), slow)
                if sum(counts) > 0:
                    found[at_s] = found[at_s].plus(counts) if at_s in found else counts
        return found

    def unanswered(self, first: int, stop: int) -> Iterator[tuple[int, Counts]]:
        """Count the requests that were still waiting at the end, by the second in which they became slow."""
        found = Counter[int]()
        for burst in self._abandoned:
            step_s = (burst.last_sent_s - burst.first_sent_s) / max(burst.requests - 1, 1)
            sent_s = (burst.first_sent_s + number * step_s for number in range(round(burst.requests)))
            slow_s = (at_s + self.bound_s * self._baseline.load_factor(int(at_s)) for at_s in sent_s)
            found.update(int(at_s) for at_s in slow_s if first <= at_s < min(stop, burst.last_ended_s))
        return ((at_s, Counts(0, count)) for at_s, count in found.items())

    def last_seconds(self, first: int, stop: int, requests: int) -> range:
        """Return the end of these seconds that has so many successes, or all of them if they have fewer."""
        counts = Counter[int]()
        for name in self.names:
            for at_s, _, outcomes in interruptible(self._latency.counts_by_second(name, first, stop)):
                counts[at_s] += outcomes[OK]
        for at_s in sorted(counts, reverse=True):
            if (requests := requests - counts[at_s]) <= 0:
                return range(at_s, stop)
        return range(first, stop)

    def raised_median_s(self, first: int, stop: int) -> float | None:
        """Return the median of the successes in the last of these seconds, if it is clearly above the usual one."""
        last = self.last_seconds(first, stop, IN_A_ROW).start
        final = self._succeeded_in(max(min(last, stop - BASELINE_S), first), stop)
        above_s = max(RISING * self.usual_s, self.usual_s + NOTICEABLE_S)
        is_unusual = chance_of(_counted(self._usual_times, above_s), _counted(final, above_s)) < LUCK
        final_s = min(median_s(final), median_s(self._succeeded_in(last, stop)))  # a queue may have drained just now
        return final_s if is_unusual and final_s > above_s else None

    def _succeeded_in(self, first: int, stop: int) -> Histogram:
        """The longest times of a second are taken to be those of its timeouts and unanswered requests."""
        latency = self._latency
        seconds = ((name, *row) for name in self.names for row in latency.counts_by_second(name, first, stop))
        return merge(
            [latency.waited(name, at_s, at_s + 1).lowest(ends[OK]) for name, at_s, _, ends in interruptible(seconds)]
        )

    def _when_warm(self) -> Histogram:
        """Return the times of the baseline, without its earlier half if slow first requests reach into that."""
        first, stop = self._baseline.first, self._baseline.stop
        earlier, later = self.ended_in(first, (first + stop) // 2), self.ended_in((first + stop) // 2, stop)
        bound_s = slow_above_s(median_s(later), self._requests.info)
        was_cold = chance_of(_counted(later, bound_s), _counted(earlier, bound_s)) < BY_CHANCE
        return later if was_cold else merge([earlier, later])

    def _has_long_waits(self, name: str) -> bool:
        return self._latency.histogram(name).max_us > self.bound_s * US_PER_S

    def _accepted_s(self) -> float:
        """Return the lowest of the user's limits on these times, if all hold in their last seconds; otherwise 0."""
        limits = [
            limit
            for limit in stored_limits(self._requests.info.all_thresholds)
            if isinstance(limit, Limit) and limit.accepts_times and limit.phase in (None, AFTER)
            if not is_of_task(self._latency, limit)
            if not covered_requests(self._latency, [limit.operation]).isdisjoint([None, *self.names])
        ]
        if not limits:
            return 0.0
        seconds = sorted({at_s for name in self.names for at_s in self._latency.seconds(name)})
        final = self.ended_in(seconds[-BASELINE_S:][0], None)
        all_hold = all(limit.holds(limit.statistic.of_times(final) if final.total else 0.0) for limit in limits)
        return min(limit.value for limit in limits) if all_hold else 0.0


def _counted(times: Histogram, bound_s: float) -> Counts:
    slow = times.above(bound_s * US_PER_S).total
    return Counts(times.total - slow, slow)
