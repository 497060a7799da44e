"""Which failures and waits of a timeline are unusual. A page that always fails now and then has no outage.

Every second of every name is a chance for a false alarm, so the limits are strict unless a fault says where to look.
"""

import math
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from typing import Final

from swarmproof.core.intervals import joined
from swarmproof.core.units import US_PER_S
from swarmproof.judge.outages.availability import HANGS_S, STALLED_S, Availability, Sign, count_of
from swarmproof.judge.outages.baseline import BY_CHANCE, LUCK, MIN_G, Counts, g_statistic, tolerated_share
from swarmproof.judge.outages.periods import MIN_FAILURES, Period, failures_within
from swarmproof.judge.outages.request_timeline import STALL_FACTOR
from swarmproof.records.measurements.bursts import Ending
from swarmproof.records.measurements.histogram import Histogram, merge

#: Without a fault, this share of the successes must be lost.
MIN_UNPLANNED_SHARE: Final = 0.25
#: Without a fault, a request hangs after this many times the earlier p99.
HANG_FACTOR: Final = 10
#: Fewer other requests do not show how long a request usually takes.
_LEAST_SAMPLES: Final = 3
#: With fewer, the slow kind of a name's requests may not have occurred yet.
_ENOUGH_SAMPLES: Final = 20
#: Requests are compared with those of so many seconds on each side.
_AROUND_S: Final = 300


def failing_after_fault(line: Availability, first: int, stop: int) -> Iterator[tuple[int, int]]:
    """Yield the ranges of seconds with more failures than before the faults. A fault began in second `first`.

    Failures are expected at first, so there a single one counts for a name that never failed before.
    """
    seconds, limit = line.active(first, stop), tolerated_share(line.usual)
    place = 0
    while place < len(seconds) and seconds[place] <= first + 1 and line.at(seconds[place]).share <= limit:
        place += 1
    begin = place
    while place < len(seconds) and line.at(seconds[place]).share > limit:
        place += 1
    if place > begin and (
        not line.usual.failed or _is_unusual(line, seconds[begin:place], line.usual, is_expected=True)
    ):
        yield seconds[begin], seconds[place - 1] + 1
        seconds = seconds[place:]
    yield from _failing(line, seconds, line.usual, is_expected=True)


def failing_unexpectedly(line: Availability, *, is_whole_load: bool) -> dict[Period, bool]:
    """Return the periods with unusual failures, and whether the requests before (at the start: after) prove that."""
    if not (failures := line.failures):
        return {}
    worked = line.good[0]
    seconds = line.active(worked + 1, int(line.end_s) + 1)
    edge = 0 if line.usual.failed else 1  # a small part of the seconds on each side may belong to it
    proven = [(first - edge, end + edge) for first, end in _failing(line, seconds, line.at(worked), is_expected=False)]
    # A name that was down at the start has only later requests to compare with.
    if (early := line.active(0, worked)) and worked - max(early[0], line.begin_s) >= 2:
        failed, later = line.counts(0, worked).failed, line.counts(worked + 1, worked + _AROUND_S)
        if failed >= MIN_FAILURES and ((later.failed + 1) / (sum(later) + 2)) ** failed < BY_CHANCE:
            proven.append((early[0], worked))
    suspected = failures_within(line, _failing_suspiciously(line, seconds, edge))
    whole = failures[0].first_s, failures[-1].last_s
    is_in_a_row = line.successes.firsts[0] < whole[0] and not line.successes.between(*whole)
    # A single failure may be an outage if nothing else was sent that could show the server up.
    if is_in_a_row and (is_whole_load or len(failures) > 1):
        suspected.append(whole)
    return dict.fromkeys(suspected, False) | dict.fromkeys(failures_within(line, proven), True)


def _failing_suspiciously(line: Availability, seconds: Sequence[int], edge: int) -> Iterator[tuple[int, int]]:
    """Yield the ranges of seconds that have all failures of the run, or far more than its other seconds."""
    total = line.counts(0, int(line.end_s) + 1)
    limit, place = total.share + (1 - total.share) * MIN_UNPLANNED_SHARE, 0
    while place < len(seconds):
        if (stop := _end_of_excess(line, seconds, place, limit)) > place:
            stretch = seconds[place] - edge, seconds[stop - 1] + 1 + edge
            found = line.counts(*stretch)
            rest = total.minus(found)
            if found.failed >= MIN_FAILURES and (not rest.failed or g_statistic(rest, found) > MIN_G):
                yield stretch
        place = max(stop, place + 1)


def _failing(
    line: Availability, seconds: Sequence[int], calm: Counts, *, is_expected: bool
) -> Iterator[tuple[int, int]]:
    """Compare each stretch of `seconds` with the `calm` counts and the ordinary seconds before it."""
    place, tolerated = 0, tolerated_share(line.usual)
    while place < len(seconds):
        limit = tolerated if is_expected else calm.share + (1 - calm.share) * MIN_UNPLANNED_SHARE
        stop = _end_of_excess(line, seconds, place, limit)
        if stop > place and _is_unusual(line, seconds[place:stop], calm, is_expected=is_expected):
            yield seconds[place], seconds[stop - 1] + 1
            place = stop
            continue
        # After a fault, the suspect seconds of a name that never failed must not become the standard.
        if stop == place or line.usual.failed or not is_expected:
            calm = calm.plus(line.at(seconds[place]))
        place += 1


def _end_of_excess(line: Availability, seconds: Sequence[int], begin: int, limit: float) -> int:
    """Return the index at which the failures beyond the share `limit`, summed from `begin`, reach their maximum."""
    total, most, stop = 0.0, 0.0, begin
    for place in range(begin, len(seconds)):
        ok, failed = line.at(seconds[place])
        total += failed - limit * (ok + failed)
        if total <= 0:
            break
        if total > most:
            most, stop = total, place + 1
    return stop


def _is_unusual(line: Availability, seconds: Sequence[int], calm: Counts, *, is_expected: bool) -> bool:
    """Whether these seconds have too many failures to come from the same service as the `calm` counts."""
    found = line.counts(seconds[0], seconds[-1] + 1)
    if found.failed < MIN_FAILURES or found.share <= calm.share:
        return False
    both = found.plus(calm)
    if g_statistic(calm, found) > MIN_G:
        return True
    # Less is enough if the name never succeeded again.
    if (in_a_row := line.counts(line.good[-1] + 1, seconds[-1] + 1).failed) < MIN_FAILURES:
        return False
    if is_expected:
        return calm.share**in_a_row < BY_CHANCE
    # How likely is it that, in a random order, so many of its failures come last?
    chance = math.prod((both.failed - done) / (sum(both) - done) for done in range(min(in_a_row, both.failed, 1000)))
    return chance < (LUCK if line.failures[0].first_s >= line.good[-1] else BY_CHANCE)


def is_hang(line: Availability, wait: Sign) -> bool:
    """Whether nothing succeeded for a second of this wait."""
    return wait.last_s - wait.first_s >= HANGS_S + line.blur_s


def hanging_unexpectedly(line: Availability, patience_s: float) -> Iterator[tuple[Period, bool]]:
    """Yield the unusually long hangs, and whether enough other requests prove that. One of `patience_s` needs few."""
    is_last_proven: bool | None = None
    for resumed_s, wait in sorted(_longest_hangs(line, patience_s).items()):
        first, stop, has_resumed = int(wait.first_s), int(wait.last_s) + 2, resumed_s < line.end_s
        earlier = line.usual_times(first - _AROUND_S, first + 1)
        is_proven = _is_long(wait, earlier, patience_s, has_resumed=has_resumed)
        if not is_proven:
            held = line.histogram(first, stop).above(wait.took_s * US_PER_S / 2).total
            # A few slow replies set the p99 of a short run. They do not make it usual that several users wait longer.
            is_shared = held >= MIN_FAILURES and wait.took_s >= STALL_FACTOR * earlier.percentile_us(99) / US_PER_S
            is_usual = earlier.total >= _ENOUGH_SAMPLES and is_last_proven is None and not is_shared
            if is_usual and wait.last_s < line.end_s + HANGS_S:
                continue
            others = merge([earlier, line.usual_times(stop, stop + _AROUND_S)])
            # Several hangs are each other's p99, so the first must not make the next look usual.
            is_rare = wait.took_s >= HANG_FACTOR * others.percentile_us(90) / US_PER_S
            is_answered_without_baseline = resumed_s < math.inf and others.total < _LEAST_SAMPLES
            if not (is_rare or is_shared) or is_answered_without_baseline:
                continue
            is_proven = bool(is_last_proven) or _is_long(wait, others, patience_s, has_resumed=has_resumed)
            if not is_proven and has_resumed and held < 2 and line.latency.outcomes(None, first + 1, stop - 2)[0]:
                continue  # one slow request, while other names worked
        is_last_proven = is_proven
        yield (wait.first_s, wait.last_s), is_proven


def _longest_hangs(line: Availability, patience_s: float) -> dict[float, Sign]:
    """Return the longest hang before each success, by the time of that; the last may be infinite."""
    # Timeouts that no success follows are a hang only if the name was left waiting when the load ended.
    final = line.failures_in(line.successes.before(math.inf) - HANGS_S, math.inf)
    is_waiting = any(wait.ending == Ending.ABANDONED or wait.last_s >= line.end_s + HANGS_S for wait in line.waits)
    is_waiting |= count_of(final) > 1 and any(wait.last_s >= line.end_s for wait in line.waits)
    hangs: dict[float, Sign] = {}
    for wait in sorted(line.waits, key=lambda wait: wait.took_s):
        resumed_s = line.successes.after(wait.last_s)
        if is_hang(line, wait) and (resumed_s < math.inf or is_waiting or wait.took_s >= patience_s):
            hangs[resumed_s] = wait
    return hangs


def held_together(line: Availability) -> Iterator[Period]:
    """Yield the waits of several slow requests that were answered at one moment, as when a replica has hung."""
    if line.blur_s:
        return  # whole seconds do not show that
    slow = [wait for wait in line.waits if wait.ending == Ending.SUCCEEDED and wait.took_s >= HANGS_S]
    slow.sort(key=lambda wait: wait.ended_s)
    ends_s = [wait.ended_s for wait in slow]
    for first_s, last_s in joined((end_s, end_s + STALLED_S) for end_s in ends_s):
        held = slow[bisect_left(ends_s, first_s) : bisect_left(ends_s, last_s)]
        is_one_moment = last_s - first_s < HANGS_S
        if is_one_moment and last_s < line.end_s and count_of(held) >= MIN_FAILURES:
            first = min(held, key=lambda wait: wait.sent_s)
            earlier = line.usual_times(int(first.sent_s) - _AROUND_S, int(first.sent_s))
            if _is_long(first, earlier, HANGS_S, has_resumed=True):
                yield first.sent_s, held[-1].ended_s


def _is_long(wait: Sign, others: Histogram, patience_s: float, *, has_resumed: bool) -> bool:
    least_s = HANG_FACTOR * others.percentile_us(99) / US_PER_S
    if others.total < _ENOUGH_SAMPLES:
        least_s = max(least_s, patience_s)
    if not has_resumed:  # it is only known to take longer than this, as an earlier slow request may have
        least_s = max(least_s, min(STALL_FACTOR * others.max_us / US_PER_S, patience_s))
    return others.total >= _LEAST_SAMPLES and wait.took_s >= least_s
