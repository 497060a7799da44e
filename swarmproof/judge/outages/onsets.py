"""Failures and hangs at any time of a timeline, when no fault says where to look.

Every second of every name is a chance for a false alarm, so the limits are stricter than those of `symptoms`. Each
period is compared with all the ordinary seconds before it: an outage can begin in the second second of a run. Where
there are too few of those, it is compared with the seconds after it.
"""

import math
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from typing import Final

from swarmproof.core.units import US_PER_S
from swarmproof.judge.outages.request_timeline import STALL_FACTOR, Counts, Timeline
from swarmproof.judge.outages.symptoms import BY_CHANCE, MIN_FAILURES, MIN_G, Trouble, g_statistic
from swarmproof.records.measurements.histogram import Histogram, merge

#: At least this share of the requests that would have succeeded must fail. Less is for the `fail_ratio` threshold.
_LEAST_LOSS: Final = 0.25
#: The odds of an accident that are accepted for a name that never failed, and then never worked again.
_BY_CHANCE_IF_CLEAN: Final = 0.01
#: A request hangs after this long, and this many times the earlier p99.
_HANGS_S: Final = 1.0
HANG_FACTOR: Final = 10
#: Fewer other requests do not show how long a request usually takes.
_LEAST_SAMPLES: Final = 3
#: With fewer, the slow kind of a name's requests may not have occurred yet.
_ENOUGH_SAMPLES: Final = 20
#: A wait is compared with the response times of so many seconds on each side.
_AROUND_S: Final = 300


def failing_periods(line: Timeline) -> Iterator[Trouble]:
    """Yield the periods in which many more requests failed than before, or, at the start, than afterwards."""
    yield from _failing_start(line)
    seconds = line.active(line.good[0], int(line.end_s) + 1)
    is_clean = not line.counts(int(line.begin_s) - 1, seconds[0]).failed
    calm, place = line.at(seconds[0]), 1
    while place < len(seconds):
        stop = _end_of_loss(line, seconds, place, calm)
        if stop > place and _is_no_accident(line, seconds[place], seconds[stop - 1], calm, is_clean=is_clean):
            first, last = seconds[place], seconds[stop - 1]
            # A complete outage began and ended within the seconds beside it.
            first -= not line.at(first).ok and line.at(first - 1).failed > 0
            last += not line.at(last).ok and line.at(last + 1).failed > 0
            yield Trouble(first, last)
            place = stop
        else:
            ok, failed = line.at(seconds[place])
            calm, place = Counts(calm.ok + ok, calm.failed + failed), place + 1


def _failing_start(line: Timeline) -> Iterator[Trouble]:
    worked = line.good[0]
    seconds = line.active(int(line.begin_s) - 1, worked)
    if not seconds or worked - max(seconds[0], line.begin_s) < 2:
        return
    failed, later = line.counts(seconds[0], worked).failed, line.counts(worked + 1, worked + _AROUND_S)
    if failed >= MIN_FAILURES and ((later.failed + 1) / (sum(later) + 2)) ** failed < BY_CHANCE:
        yield Trouble(seconds[0], worked)


def _end_of_loss(line: Timeline, seconds: Sequence[int], begin: int, calm: Counts) -> int:
    """Return the index at which the failures beyond the limit, summed from `begin`, reach their maximum."""
    limit = calm.share + (1 - calm.share) * _LEAST_LOSS
    total, most, stop = 0.0, 0.0, begin
    sent = lost = in_a_row = 0
    for place in range(begin, len(seconds)):
        ok, failed = line.at(seconds[place])
        total += failed - limit * (ok + failed)
        if failed:
            sent, lost, in_a_row = sent + in_a_row + ok + failed, lost + failed, 0
        else:
            in_a_row += ok
        if total <= 0 or (1 - lost / sent) ** in_a_row < BY_CHANCE:  # later failures are another outage
            break
        if total > most:
            most, stop = total, place + 1
    return stop


def _is_no_accident(line: Timeline, first: int, last: int, calm: Counts, *, is_clean: bool) -> bool:
    found = line.counts(first, last + 1)
    if found.failed < MIN_FAILURES:
        return False
    if g_statistic(found, calm) > MIN_G:
        return True
    if last <= line.good[-1]:
        return False
    # It never succeeded again. How likely is it that, in a random order, so many of its failures come last?
    in_a_row = line.counts(line.good[-1] + 1, last + 1).failed
    ok, failed = calm.ok + found.ok, calm.failed + found.failed
    chance = math.prod((failed - done) / (ok + failed - done) for done in range(min(in_a_row, 1000)))
    is_clean = is_clean and not calm.failed and first >= line.good[-1]
    return in_a_row >= MIN_FAILURES and chance < (_BY_CHANCE_IF_CLEAN if is_clean else BY_CHANCE)


def hanging_periods(line: Timeline, patience_s: float) -> Iterator[tuple[Trouble, bool]]:
    """Yield the periods in which a request waited unusually long, and a whole second passed without a success.

    With each comes whether enough other requests prove it unusual. A wait of `patience_s` needs only a few.
    """
    is_last_proven: bool | None = None
    for wait, has_resumed in _long_waits(line, patience_s):
        earlier = line.histogram(wait.first - _AROUND_S, wait.first + 1)
        is_proven = _is_unusual(wait, earlier, patience_s, has_resumed=has_resumed)
        if not is_proven:
            is_early = earlier.total < _ENOUGH_SAMPLES
            if not is_early and is_last_proven is None:
                continue
            others = merge([earlier, line.histogram(wait.last + 2, wait.last + _AROUND_S)])
            # Several hangs are each other's p99, so the first must not make the next look usual.
            is_rare = wait.took_s >= HANG_FACTOR * others.percentile_us(90) / US_PER_S
            if not is_rare or (has_resumed and others.total < _LEAST_SAMPLES):
                continue
            is_proven = bool(is_last_proven) or _is_unusual(wait, others, patience_s, has_resumed=has_resumed)
            if not is_proven and has_resumed and _is_one_slow_request(line, wait):
                continue
        is_last_proven = is_proven
        yield (
            wait._replace(first=wait.first - (line.at(wait.first - 1).ok > 0 and not line.at(wait.first).ok)),
            is_proven,
        )


def hang_past_end(line: Timeline, patience_s: float, users: float) -> tuple[Trouble, bool] | None:
    """Return the longest hang that went on after the load, as under --stop-timeout, and whether it is proven.

    No new tasks start then, so a second without a success says little if only one of several users was waiting.
    """
    after = int(line.end_s) + 2
    if not (late := {at_s: one.longest_us / US_PER_S for at_s, one in line.seconds.items() if at_s >= after}):
        return None
    successes = sorted(at_s for at_s, one in line.seconds.items() if one.ok)
    hangs: list[tuple[Trouble, bool]] = []
    for ended, took_s in late.items():
        # The slowest request may have hung alone at first, while others still succeeded.
        sent = int(ended + 1 - took_s)
        first = max([sent, *successes[: bisect_left(successes, ended)][-1:]])
        if took_s < _HANGS_S or ended - first < 2:
            continue
        wait = Trouble(first, ended, took_s=min(took_s, ended + 1 - first))
        earlier = line.histogram(first - _AROUND_S, first + 1)
        if not earlier.total or wait.took_s < HANG_FACTOR * earlier.percentile_us(90) / US_PER_S:
            continue
        if not _count_alike(line.histogram(ended, ended + 1), wait):
            continue
        waiting = _count_alike(line.latency.histogram(None, start_s=after), wait)
        hangs.append((wait, waiting >= min(users, 2) and _is_unusual(wait, earlier, patience_s, has_resumed=False)))
    return max(hangs, key=lambda hang: (hang[1], hang[0].took_s), default=None)


def _count_alike(times: Histogram, wait: Trouble) -> int:
    """Count the requests that took about as long as this wait. Longer ones were sent while the name still worked."""
    return times.above(wait.took_s * US_PER_S / 2).total - times.above((wait.took_s + 1) * US_PER_S).total


def _long_waits(line: Timeline, patience_s: float) -> list[tuple[Trouble, bool]]:
    """Return the waits with a whole second without a success, in order, and whether a success followed each."""
    longest: dict[int | None, Trouble] = {}  # by the second of the next success
    is_waiting = any(stall.hangs for stall in line.stalls)
    for (sent, ended, _), took_s in line.stalls.items():
        resumed = line.success_after(sent)
        last = min(resumed or ended, ended)
        # A name's last request may time out like any other: that is one failure.
        least_s = _HANGS_S if resumed or is_waiting else patience_s
        if took_s >= least_s and last - sent >= 2:
            known = longest.get(resumed, Trouble(sent, last, took_s=took_s))
            longest[resumed] = Trouble(min(sent, known.first), max(last, known.last), took_s=max(took_s, known.took_s))
    return sorted((wait, resumed is not None) for resumed, wait in longest.items())


def _is_one_slow_request(line: Timeline, wait: Trouble) -> bool:
    """Whether no second request waited about as long, and other names worked meanwhile."""
    waited = line.histogram(wait.first, wait.last + 2).above(wait.took_s * US_PER_S / 2)
    return waited.total < 2 and line.latency.outcomes(None, wait.first + 1, wait.last)[0] > 0


def _is_unusual(wait: Trouble, others: Histogram, patience_s: float, *, has_resumed: bool) -> bool:
    least_s = HANG_FACTOR * others.percentile_us(99) / US_PER_S
    if others.total < _ENOUGH_SAMPLES:
        least_s = max(least_s, patience_s)
    if not has_resumed:  # it is only known to take longer than this, as an earlier slow request may have
        least_s = max(least_s, min(STALL_FACTOR * others.max_us / US_PER_S, patience_s))
    return others.total >= _LEAST_SAMPLES and wait.took_s >= least_s
