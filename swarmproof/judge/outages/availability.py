"""When the requests of a name succeeded, failed and waited. Times are seconds of the monotonic clock."""

import math
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from itertools import accumulate
from typing import Final, NamedTuple

from swarmproof.core.units import NS_PER_S, US_PER_S
from swarmproof.core.yielding import give_way, interruptible, interruptible_sort
from swarmproof.judge.outages import old_seconds
from swarmproof.judge.outages.baseline import Counts
from swarmproof.judge.outages.history import UserHistory
from swarmproof.judge.outages.long_polls import hidden_by_stalls, polling_time_s, unseen_polling_time_s
from swarmproof.judge.outages.message_ages import bursts_without_ages
from swarmproof.judge.outages.request_timeline import STALL_FACTOR, Timeline
from swarmproof.judge.stall_discount import StallDiscount
from swarmproof.records.measurements.bursts import GAP_NS, TOUCHING_S, WAIT_NS, Burst, Ending
from swarmproof.records.measurements.histogram import Histogram
from swarmproof.records.measurements.latency import OK, SERVICE, LatencyStore

#: Successes: the first and the last time, and a count that is negative if they were withdrawn.
_Bursts = list[tuple[float, float, float]]

GAP_S: Final = GAP_NS / NS_PER_S
#: A request has stalled when it takes this long, and `STALL_FACTOR` times its usual p99.
STALLED_S: Final = WAIT_NS / NS_PER_S
#: A shorter wait is no hang, unless a fault has just begun.
HANGS_S: Final = 1.0
#: It takes more waits than this to show that events or pushes come regularly.
REGULAR_WAITS: Final = 5
#: Within a burst, the next success is taken to come after at most so many of its mean intervals.
_INTERVALS: Final = 5
#: So many bursts of successes are coalesced before more names are read.
_MANY: Final = 50_000
#: The resolution of recorded times.
_TICK_S: Final = 1e-6
_FAILING: Final = frozenset({Ending.FAILED, Ending.NO_RESPONSE})


class Sign(NamedTuple):
    """A burst of requests that failed or stalled, and from when to when that may show an outage."""

    first_s: float
    last_s: float
    requests: float
    #: When the last of them was sent, and when it was answered or given up.
    sent_s: float
    ended_s: float
    #: How a wait ended; None for a failure.
    ending: int | None = None
    has_stalled: bool = False

    @property
    def took_s(self) -> float:
        """The response time."""
        return self.ended_s - self.sent_s


def count_of(bursts: Iterable[Sign]) -> int:
    """Count the requests of some bursts."""
    return round(sum(burst.requests for burst in bursts))


class Successes:
    """The times of successes, as bursts that do not overlap."""

    def __init__(self, bursts: _Bursts) -> None:
        bursts = [burst for burst in _coalesced(bursts) if burst[2] > 0]
        self.firsts, self.lasts, self.counts = ([burst[column] for burst in bursts] for column in range(3))
        self._totals = [0.0, *accumulate(self.counts)]

    def before(self, at_s: float, nth: int = 1) -> float:
        """Return the time of the `nth` last success before a moment; minus infinity without one."""
        place = bisect_left(self.firsts, at_s) - 1
        if place < 0:
            return -math.inf
        is_inside = at_s <= self.lasts[place]
        found_s = max(self.firsts[place], at_s - self._step_s(place)) if is_inside else self.lasts[place]
        return found_s if nth == 1 else min(found_s, self._time_of(self._until(at_s) - nth + 1))

    def after(self, at_s: float, nth: int = 1) -> float:
        """Return the time of the `nth` success from a moment on; infinity without one."""
        give_way()
        place = bisect_left(self.lasts, at_s)
        if place == len(self.lasts):
            return math.inf
        is_inside = at_s > self.firsts[place]
        found_s = min(self.lasts[place], at_s + self._step_s(place)) if is_inside else self.firsts[place]
        return found_s if nth == 1 else max(found_s, self._time_of(self._until(at_s) + nth))

    def between(self, begin_s: float, end_s: float) -> float:
        """Estimate the number of successes in a period. It is 0 only if there was none."""
        return max(self._until(end_s) - self._until(begin_s), 0.0)

    def _until(self, at_s: float) -> float:
        place = bisect_left(self.lasts, at_s)
        if place == len(self.lasts) or at_s <= self.firsts[place]:
            return self._totals[place]
        share = (at_s - self.firsts[place]) / (self.lasts[place] - self.firsts[place])
        return self._totals[place] + share * self.counts[place]

    def _time_of(self, number: float) -> float:
        if not 0 < number <= self._totals[-1]:
            return math.inf if number > 0 else -math.inf
        place = bisect_left(self._totals, number) - 1
        share = (number - self._totals[place]) / self.counts[place]
        return self.firsts[place] + share * (self.lasts[place] - self.firsts[place])

    def _step_s(self, place: int) -> float:
        return min(GAP_S, _INTERVALS * (self.lasts[place] - self.firsts[place]) / self.counts[place])


def _coalesced(bursts: _Bursts) -> _Bursts:
    """Join the bursts that overlap or nearly touch, within each second."""
    found: _Bursts = []
    begin_s, end_s, total = -1.0, -math.inf, 0.0
    for first_s, last_s, count in interruptible(interruptible_sort(bursts)):
        if last_s > end_s:
            if first_s > end_s + TOUCHING_S or int(first_s) > begin_s:
                found.append((begin_s, end_s, total))
                begin_s, total = max(first_s, end_s), 0.0
            end_s = last_s
        total += count
    return [*found, (begin_s, end_s, total)][1:]


class Availability(Timeline):
    """A timeline with the `successes`, `failures` and `waits` of its requests.

    The seconds before `usual_until` show what is usual; by default, the first two with a success do. Failures before
    `warm_s`, the end of the warm-up, are not usual. Requests in flight may have been broken off at `faults_s`.
    Successes after `cutoff_s` are ignored, as if their users had been stopped then.
    """

    def __init__(
        self,
        latency: LatencyStore,
        names: Sequence[str],
        end_s: float,
        *,
        usual_until: int | None = None,
        warm_s: float = 0.0,
        faults_s: Sequence[float] = (),
        cutoff_s: float = math.inf,
        history: UserHistory | None = None,
    ) -> None:
        super().__init__(latency, names, end_s=end_s)
        #: By how much every time can be wrong.
        self.blur_s = 0.0 if latency.has_bursts or history else old_seconds.BLUR_S
        #: By name, for how long the server holds a long poll.
        self.polls_s: dict[str, float] = {}
        self._hidden_by_stalls: set[Burst] = set()
        successes, others = self._read(names, history, usual_until or (int(min(faults_s)) if faults_s else None))
        if cutoff_s < math.inf:
            successes = [burst for burst in successes if burst[0] <= cutoff_s]
        self.usual_until = usual_until or int(successes[0][0] if successes else self.begin_s) + 2
        self.stalls = latency.evidence.stalls
        usual = self.usual_times(None, self.usual_until)
        #: The time in which a response usually comes, and the least that it takes.
        self.usual_s = self._usual_time_s(usual, usual_until)
        self.quickest_s = 0.0 if self.blur_s else min(usual.min_us / US_PER_S, self.usual_s)
        #: A success this soon after the begin of a trouble was already on its way.
        self.in_flight_s = max(GAP_S, self._usual_without_rare_pushes_s())
        stalled_s = max(STALLED_S, STALL_FACTOR * self.usual_s)
        self.successes = Successes(successes)
        #: The requests that a long stall of the generator held up, as they were measured. They prove no outage.
        self.held_up: list[Sign] = []
        others = self._due_to_server(others, stalled_s, cutoff_s, faults_s)
        self.failures = sorted(
            self._failures(burst, stalled_s) for burst in interruptible(others) if burst.ending != Ending.SUCCEEDED
        )
        stalled = [burst for burst in interruptible(others) if _took_s(burst) > stalled_s]
        if flowing := list(self._flowing(stalled)):
            self.successes = Successes(successes + flowing)
        #: When the last success was sent, if it was slow enough for that to be recorded.
        self._last_success_sent_s = _last_sent_s(others, self.successes.before(math.inf))
        self.waits = self._overdue_waits(stalled, stalled_s)
        #: No failure or wait began longer before its end.
        self.longest_s = max(map(_took_s, stalled), default=0.0) + HANGS_S
        self._active = list(self.seconds)
        #: The seconds with a success, in order.
        self.good = [at_s for at_s, counts in self.seconds.items() if counts.ok]
        #: The requests that ended in the usual seconds, from the first success on.
        self.usual = self._usual_counts(warm_s)

    def _usual_time_s(self, usual: Histogram, usual_until: int | None) -> float:
        p99_s = usual.percentile_us(99) / US_PER_S
        # The first responses may be those that hung, or have the age of messages from before the load.
        if usual_until is None or p99_s > usual_until - self.begin_s + HANGS_S:
            median_s = self.histogram(None, None).percentile_us(50) / US_PER_S
            return min(p99_s, max(HANGS_S / STALL_FACTOR, median_s))
        return p99_s

    def _due_to_server(
        self, bursts: list[Burst], stalled_s: float, cutoff_s: float, faults_s: Sequence[float]
    ) -> list[Burst]:
        """Correct the failed and slow bursts for the end of the load, the generator's stalls and the faults' times."""
        bursts = [
            burst
            for burst in interruptible(bursts)
            if burst.ending != Ending.ABANDONED or self._was_overdue(burst, stalled_s)
        ]
        if cutoff_s < math.inf:
            bursts = list(self._cut_off(bursts, cutoff_s, stalled_s))
        if self.stalls.long():
            bursts = list(self._since_stalls(bursts, stalled_s))
        if faults_s:
            replies = (burst for burst in interruptible(bursts) if burst.ending == Ending.SUCCEEDED)
            if slow := sorted((burst.first_ended_s, _took_s(burst)) for burst in replies):
                ordered_s = [*sorted(faults_s), math.inf]
                bursts = [self._since_fault(burst, ordered_s, slow) for burst in interruptible(bursts)]
        return bursts

    def _overdue_waits(self, stalled: Sequence[Burst], stalled_s: float) -> list[Sign]:
        waits = sorted(
            {wait for burst in interruptible(stalled) for wait in self._waits(burst) if wait.took_s > stalled_s}
        )
        if self.latency.evidence.load.has_service:  # the users' interruptions show which of these pushes were overdue
            return [wait for wait in interruptible(waits) if not self.may_be_idle(wait)]
        return waits

    def _usual_counts(self, warm_s: float) -> Counts:
        first = self.good[0] if self.good else self.usual_until
        # A cold server's failures are not usual, unless the baseline has nothing but the warm-up.
        if self.failures_in(first, warm_s) and self.counts(math.ceil(warm_s), self.usual_until).ok:
            first = math.ceil(warm_s)
        early = (burst for burst in self.failures_in(first, self.usual_until) if burst.ended_s < self.usual_until)
        return Counts(self.counts(first, self.usual_until).ok, count_of(early))

    def _usual_without_rare_pushes_s(self) -> float:
        """The interval before a rare push is no time in flight, and must not hide the successes of other names."""
        names = {name for name in self.request_names if name}
        pushes = names & self.latency.evidence.intervals
        if not pushes:
            return self.usual_s

        def p99_s(some: Iterable[str]) -> float:
            return Timeline(self.latency, list(some)).histogram(None, self.usual_until).percentile_us(99) / US_PER_S

        shortest_s = min(filter(None, (p99_s([name]) for name in interruptible(pushes))), default=0.0)
        return min(self.usual_s, max(shortest_s, p99_s(names - pushes)))

    def _dated_counts(self) -> Iterator[tuple[int, float, float]]:
        for first_s, count in zip(self.successes.firsts, self.successes.counts, strict=True):
            yield int(min(first_s, self.end_s)), count, 0
        for failures in self.failures:
            yield int(min(failures.first_s, self.end_s)), 0, failures.requests

    def counts(self, first: int, stop: int) -> Counts:
        """Count the successes and failures of these seconds."""
        seconds = [self.seconds[at_s] for at_s in self.active(first, stop)]
        return Counts(sum(counts.ok for counts in seconds), sum(counts.failed for counts in seconds))

    def between(self, begin_s: float, end_s: float) -> Counts:
        """Count the successes and failures of this period."""
        return Counts(round(self.successes.between(begin_s, end_s)), count_of(self.failures_in(begin_s, end_s)))

    def active(self, first: int, stop: int) -> list[int]:
        """Return those of these seconds that have a success or a failure."""
        give_way()
        return self._active[bisect_left(self._active, first) : bisect_left(self._active, stop)]

    def possible_hangs(self) -> Iterator[tuple[float, float]]:
        """Yield the longest hang that each wait in or right after a long stall may have belonged to."""
        held_up = set(self.held_up)
        for wait in (*held_up, *self.waits):
            since_s = max(self.successes.before(wait.sent_s) - GAP_S, wait.sent_s - HANGS_S)
            begins_s = [
                max(stall.begin_s, since_s - stall.longest_s) for stall in self.stalls.long(since_s, wait.sent_s)
            ]
            if begins_s or wait in held_up or self.stalls.long(wait.first_s, wait.last_s):
                yield min([wait.sent_s, *begins_s]), min(wait.ended_s, self.successes.after(wait.last_s))

    def caught_up_s(self, at_s: float) -> float:
        """Return from when on successes were answered after this moment: the generator may have been stalled then."""
        return max(
            [at_s, *(min(stall.end_s, at_s + stall.longest_s) + GAP_S for stall in self.stalls.long(at_s, at_s))]
        )

    def usual_times(self, first: int | None, stop: int) -> Histogram:
        """Return the response times of these seconds without long stalls, which would make a hang look usual."""
        since = max(first or 0, int(self.begin_s) - 1)
        if not (stalls := self.stalls.long(since - HANGS_S, stop)):
            return self.histogram(first, stop)
        discount = StallDiscount(self.latency, stalls, self.histogram, [(since, stop)])
        discount.floor_us = discount.floor_us or self.histogram(None, None).min_us
        return discount.times(since, stop)

    def median_s(self, first: int, stop: int) -> float:
        """Return the median service time of these seconds, or 0 unless most requests succeeded."""
        ok, failed = self.counts(first, stop)
        return self.histogram(first, stop, SERVICE).percentile_us(50) / US_PER_S if ok > failed else 0.0

    def failures_in(self, begin_s: float, end_s: float) -> list[Sign]:
        """Return the failures that began in this period."""
        return self.failures[bisect_left(self.failures, (begin_s,)) : bisect_left(self.failures, (end_s,))]

    def waits_in(self, begin_s: float, end_s: float) -> list[Sign]:
        """Return the waits that began in this period."""
        return self.waits[bisect_left(self.waits, (begin_s,)) : bisect_left(self.waits, (end_s,))]

    def may_be_idle(self, sign: Sign) -> bool:
        """Whether it is only the interval before a push, in which the server may have had nothing to send.

        A push is overdue if its name came regularly, and far more often, in the baseline or in the rest of the load.
        The p99 of the intervals does not show that, since those within a batch of pushes outnumber the pauses.
        """
        if sign.ending not in (Ending.SUCCEEDED, Ending.ABANDONED) or not (pauses := self._push_pauses):
            return False
        at_s, since_s = (sign.first_s + sign.last_s) / 2, self.successes.firsts[0]
        length_s = min(self.successes.after(at_s), sign.ended_s) - max(self.successes.before(at_s), since_s)
        other_s = next((end_s - begin_s for begin_s, end_s in pauses if not begin_s <= at_s <= end_s), 0.0)
        samples = (self._baseline_pause_s, self.usual_until - since_s), (other_s, self.end_s - since_s - length_s)
        return not any(
            max(longest_s, GAP_S) < min(length_s / STALL_FACTOR, observed_s / REGULAR_WAITS)
            for longest_s, observed_s in samples
        )

    @cached_property
    def _push_pauses(self) -> list[tuple[float, float]]:
        """The period after each burst of pushes, longest first. Empty if the timeline has response times."""
        evidence, successes = self.latency.evidence, self.successes
        timed = set(self.request_names) - evidence.one_way
        if not (timed and timed <= evidence.intervals and successes.firsts):
            return []
        pauses = zip(successes.lasts, [*successes.firsts[1:], self.end_s], strict=True)
        return sorted(pauses, key=lambda pause: pause[0] - pause[1])

    @cached_property
    def _baseline_pause_s(self) -> float:
        return max(min(end_s, self.usual_until) - begin_s for begin_s, end_s in self._push_pauses)

    def _read(
        self, names: Sequence[str], history: UserHistory | None, usual_until: int | None
    ) -> tuple[_Bursts, list[Burst]]:
        """Return the successes, and the bursts that failed or were slow."""
        latency, requests = self.latency, set(self.request_names)
        successes: _Bursts = []
        others: list[Burst] = []
        coalesced = 0
        for name in interruptible(names):
            bursts = (
                bursts_without_ages(latency, name)
                if latency.has_bursts
                else old_seconds.bursts_of(latency, name, history)
            )
            sends: _Bursts = []
            failing: set[int] = set()
            earlier, begin_s = len(others), math.inf
            for burst in interruptible(bursts):  # a list of them would cause full garbage collections
                ending, count, first_s, last_s, first_sent_s, _ = burst
                begin_s = first_sent_s if first_sent_s < begin_s else begin_s
                if ending in _FAILING:
                    others.append(burst)
                    failing.add(int(first_s))
                    continue
                if name not in requests:
                    continue
                if ending == Ending.SUCCEEDED:
                    successes.append((first_s, last_s, count))
                elif ending == Ending.UNTIMED:
                    sends.append((first_s, last_s, count))
                elif ending == Ending.WITHDRAWN:
                    successes.append((first_s, last_s, -count))
                if first_sent_s < first_s:  # only a request that has waited keeps the time at which it was sent
                    others.append(burst)
            if latency.has_bursts and name not in latency.evidence.intervals:
                others[earlier:] = self._without_polling(name, others[earlier:], begin_s, usual_until)
                self._hidden_by_stalls.update(hidden_by_stalls(latency, name, others[earlier:]))
            # A send succeeds whether or not the server is alive, so it must not outweigh requests that fail.
            is_timed = latency.histogram(name).total
            successes += [send for send in sends if not (is_timed and int(send[0]) in failing)]
            if len(successes) > 2 * coalesced + _MANY:  # keeps many names together as small as one
                coalesced = len(successes := _coalesced(successes))
        return interruptible_sort(successes), others

    def _without_polling(self, name: str, bursts: list[Burst], begin_s: float, usual_until: int | None) -> list[Burst]:
        """Leave out the waits of a long poll, and date its failures when they occurred."""
        long = [burst for burst in interruptible(bursts) if _took_s(burst) >= HANGS_S]
        if not long:
            return bursts
        usual = begin_s, usual_until or begin_s + STALL_FACTOR * HANGS_S
        held_s = polling_time_s(long, self.latency.outcomes(name)[OK], usual, self.end_s)
        if usual_until:
            held_s = max(held_s, unseen_polling_time_s(long, self.latency.outcomes(name, None, usual_until)[OK], usual))
        if not held_s:
            return bursts
        self.polls_s[name] = limit_s = held_s + STALLED_S
        broken = (burst for burst in bursts if burst.ending in _FAILING and _took_s(burst) <= limit_s)
        return [
            *(burst for burst in bursts if _took_s(burst) > limit_s),
            *(burst._replace(first_sent_s=burst.first_ended_s, last_sent_s=burst.last_ended_s) for burst in broken),
        ]

    def _cut_off(self, bursts: Iterable[Burst], cutoff_s: float, stalled_s: float) -> Iterator[Burst]:
        """Replace the successes after `cutoff_s` by abandoned requests if they were overdue by then, or drop them."""
        overdue_s = max(stalled_s, HANGS_S, self.histogram(None, int(cutoff_s)).percentile_us(99) / US_PER_S)
        for burst in bursts:
            if burst.ending != Ending.SUCCEEDED or burst.first_ended_s <= cutoff_s:
                yield burst
            elif cutoff_s - burst.first_sent_s > overdue_s:
                sent_s = burst.first_sent_s, min(burst.last_sent_s, cutoff_s)
                yield Burst(Ending.ABANDONED, burst.requests, cutoff_s, cutoff_s, *sent_s)

    def _since_stalls(self, bursts: Iterable[Burst], stalled_s: float) -> Iterator[Burst]:
        """Shorten each wait by the stalls that met it before it was overdue, and fill `held_up`.

        A failure is left out if the stall may have made it a timeout, and the name worked afterwards.
        """
        for burst in interruptible(bursts):
            stalls = self.stalls.long(burst.first_sent_s, burst.last_ended_s) if _took_s(burst) else []
            is_failure = burst.ending in _FAILING
            # A call that blocked the generator and then failed may have waited for the server.
            if not stalls or (is_failure and any(stall.is_blocking for stall in stalls)):
                yield burst
                continue
            dated = burst._replace(
                first_sent_s=self._resumed_s(burst.first_sent_s, burst.first_ended_s, stalled_s),
                last_sent_s=self._resumed_s(burst.last_sent_s, burst.last_ended_s, stalled_s),
            )
            worked_s = self.successes.after(dated.first_sent_s)
            is_excused = is_failure and _took_s(dated) <= stalled_s and worked_s < math.inf
            is_shortened_wait = dated != burst and _took_s(burst) > stalled_s
            if is_excused or is_shortened_wait:
                sent_s, ended_s, ending = burst.first_sent_s, burst.last_ended_s, None if is_excused else burst.ending
                self.held_up.append(Sign(sent_s, min(ended_s, worked_s), burst.requests, sent_s, ended_s, ending))
            if not is_excused:
                yield dated

    def _resumed_s(self, sent_s: float, ended_s: float, stalled_s: float) -> float:
        since_s = sent_s
        for stall in self.stalls.within(sent_s, ended_s):
            if stall.begin_s <= since_s + stalled_s:
                since_s = min(stall.end_s, ended_s)
        return min(since_s, sent_s + self.stalls.delay_s(sent_s, ended_s))

    def _was_overdue(self, burst: Burst, stalled_s: float) -> bool:
        """Whether requests had waited for longer than replies take when their users were stopped."""
        seconds = range(int(burst.first_ended_s) - 1, int(burst.last_ended_s) + 2)
        return _took_s(burst) > max(stalled_s, HANGS_S) and (
            burst in self._hidden_by_stalls
            or any(self.latency.abandoned_in(name or "", at_s) for name in self.request_names for at_s in seconds)
        )

    @staticmethod
    def _since_fault(burst: Burst, faults_s: Sequence[float], slow: Sequence[tuple[float, float]]) -> Burst:
        """Date the requests that a fault broke from that fault, unless they had stalled beside the latest responses.

        `slow` has the end and the response time of the slow successes, in order. `faults_s` ends with infinity.
        """
        sent_s, ended_s = burst.first_sent_s, burst.first_ended_s
        fault_s = faults_s[bisect_right(faults_s, sent_s)]
        if fault_s > ended_s or burst.ending not in _FAILING:
            return burst
        waited_s = fault_s - sent_s
        recent = slow[bisect_left(slow, (sent_s - waited_s,)) : bisect_left(slow, (fault_s,))]
        if not any(waited_s <= STALL_FACTOR * took_s for _, took_s in recent):
            return burst
        return burst._replace(first_sent_s=fault_s, last_sent_s=max(burst.last_sent_s, fault_s))

    def _failures(self, burst: Burst, stalled_s: float) -> Sign:
        """Timeouts are dated when they were sent: giving up says nothing about the server."""
        _, requests, first_ended_s, ended_s, first_sent_s, sent_s = burst
        if _took_s(burst) <= stalled_s:
            return Sign(first_ended_s, ended_s, requests, sent_s, ended_s)
        first_s = first_sent_s + self.usual_s
        return Sign(first_s, max(first_s, sent_s + 2 * self.blur_s), requests, sent_s, ended_s, has_stalled=True)

    def _waits(self, burst: Burst) -> Iterator[Sign]:
        """Yield the parts of a wait in which nothing succeeded and a response was overdue."""
        for sent_s, ended_s in ((burst.first_sent_s, burst.first_ended_s), (burst.last_sent_s, burst.last_ended_s)):
            # Responses that were already on their way do not show that the server still worked.
            overdue_s = min(sent_s + self.in_flight_s + 2 * self.blur_s, ended_s)
            if self._last_success_sent_s < sent_s:  # that includes a slow one, unless it came late as in a queue
                final_s = self.successes.before(math.inf)
                if STALL_FACTOR * (final_s - self._last_success_sent_s) < ended_s - final_s:
                    overdue_s = max(overdue_s, final_s + _TICK_S)
            first_s = max(sent_s + self.usual_s, self.successes.before(overdue_s) + _TICK_S)
            last_s = min(ended_s, self.successes.after(overdue_s) - self.usual_s)
            yield Sign(first_s, max(first_s, last_s), burst.requests, sent_s, ended_s, burst.ending, has_stalled=True)

    def _flowing(self, stalled: Sequence[Burst]) -> Iterator[tuple[float, float, float]]:
        """Yield a success for each second in which only streams got data, unless new requests failed or hung."""
        streams = self.latency.evidence.streams
        seconds = {at_s for name in self.request_names for at_s in streams.flowing_seconds(name) if at_s <= self.end_s}
        for burst in stalled if seconds else ():
            seconds.difference_update(range(int(burst.first_sent_s), int(burst.last_ended_s) + 1))
        for at_s in seconds:
            worked_s = self.successes.before(at_s + 1)
            if worked_s < at_s and not self.failures_in(worked_s, at_s + 1):
                yield at_s, at_s, 1


def _last_sent_s(bursts: list[Burst], since_s: float) -> float:
    """Return when the last request was sent that succeeded from this time on; infinity without one."""
    replies = (burst for burst in interruptible(bursts) if burst.ending == Ending.SUCCEEDED)
    return max((burst.last_sent_s for burst in replies if burst.last_ended_s >= since_s), default=math.inf)


def _took_s(burst: Burst) -> float:
    first_s, last_s = burst.first_ended_s - burst.first_sent_s, burst.last_ended_s - burst.last_sent_s
    return first_s if first_s > last_s else last_s  # `max` is slower, and a fleet has a burst for nearly each failure
