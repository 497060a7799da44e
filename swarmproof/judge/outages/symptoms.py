"""The two symptoms of an outage on a timeline, in whole seconds: unusually many failures, and requests that hang."""

import math
from bisect import bisect_right
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from swarmproof.judge.outages.request_timeline import STALL_FACTOR, Counts, Timeline

#: Failures that do not follow a disturbance directly must be at least so many, and no accident. Every second of every
#: name is a chance for one, so the limits are strict: a G statistic of 20 is about one in 100,000.
MIN_FAILURES: Final = 3
MIN_G: Final = 20.0
BY_CHANCE: Final = 1e-4


class Trouble(NamedTuple):
    """Seconds `first` to `last`, inclusive, in which requests failed or hung."""

    first: int
    last: int
    #: Whether this is a wait that left no whole second without a success.
    is_brief: bool = False
    #: For a wait, how long the request took.
    took_s: float = math.inf


def waits(
    line: Timeline, first: int, stop: int, *, injected_s: int, healed_s: int, patience_s: float
) -> Iterator[Trouble]:
    """Yield the periods from `first` to before `stop` in which a request was stalled and none succeeded.

    A request that is sent after `healed_s` and ends within `patience_s` is merely slow, or one failure. A brief wait
    counts only up to `injected_s`, when the disturbance was complete: later ones have other causes too.
    """
    for (sent, ended, hangs), took_s in line.stalls.items():
        last = min(line.success_after(sent) or ended, ended)
        if last < first or sent >= stop:
            continue
        # Without a later success, a single timeout is no more than a single failure.
        is_late = sent > (healed_s if line.success_after(sent) else first) + 1
        if is_late and not hangs and ended - sent < patience_s and not _is_down(line, first, sent):
            continue
        is_brief = last - sent < 2 and line.at(sent).ok + line.at(last).ok > 0
        if not is_brief or sent <= injected_s + 1:
            yield Trouble(max(sent - 1, first), min(last, stop - 1), is_brief, took_s)


def beyond_delay(line: Timeline, found: list[Trouble], first: int, healed_s: float) -> list[Trouble]:
    """Return the waits that are long even for requests that were slowed on purpose, from `first` until `healed_s`."""
    if not found:
        return found
    limit_s = STALL_FACTOR * line.median_s(first, int(healed_s))

    def is_delay(wait: Trouble) -> bool:
        silent_s = sum(not line.at(at_s).ok for at_s in range(wait.first + 1, wait.last))
        return line.at(wait.last).ok > 0 and silent_s <= limit_s and wait.last <= healed_s + limit_s + 1

    return [wait for wait in found if not is_delay(wait)]


def failures(line: Timeline, first: int, stop: int) -> Iterator[Trouble]:
    """Yield the periods from `first` to before `stop` with more failures than usual.

    Failures are expected in the first two seconds, so there a single one counts for a name that never failed before.
    """
    seconds = line.active(first, stop)
    place = 0
    while place < len(seconds) and seconds[place] <= first + 1 and not line.is_failing(seconds[place]):
        place += 1
    begin = place
    while place < len(seconds) and line.is_failing(seconds[place]):
        place += 1
    if place > begin and (not line.usual.failed or _is_unusual(line, seconds[begin:place], line.usual)):
        yield _trouble(line, seconds[begin:place])
    else:
        place = 0
    yield from _unexpected_failures(line, seconds[place:])


def _unexpected_failures(line: Timeline, seconds: Sequence[int]) -> Iterator[Trouble]:
    calm, place = line.usual, 0
    while place < len(seconds):
        stop = _end_of_excess(line, seconds, place)
        if stop > place and _is_unusual(line, seconds[place:stop], calm):
            yield _trouble(line, seconds[place:stop])
            place = stop
            continue
        # Suspect seconds of a name that never failed must not become the standard for the next ones.
        if stop == place or line.usual.failed:
            ok, failed = line.at(seconds[place])
            calm = Counts(calm.ok + ok, calm.failed + failed)
        place += 1


def _end_of_excess(line: Timeline, seconds: Sequence[int], begin: int) -> int:
    """Return the index at which the failures beyond the tolerated share, summed from `begin`, reach their maximum."""
    total, most, stop = 0.0, 0.0, begin
    for place in range(begin, len(seconds)):
        total += line.excess(seconds[place])
        if total <= 0:
            break
        if total > most:
            most, stop = total, place + 1
    return stop


def _trouble(line: Timeline, seconds: Sequence[int]) -> Trouble:
    """Make a period of failing seconds. Add the second in which a complete outage ended, if anything failed in it."""
    last = seconds[-1]
    return Trouble(seconds[0], last + 1 if not line.at(last).ok and line.at(last + 1).failed else last)


def _is_unusual(line: Timeline, seconds: Sequence[int], calm: Counts) -> bool:
    """Whether these seconds have too many failures to come from the same service as the `calm` counts."""
    found = line.counts(seconds[0], seconds[-1] + 1)
    if found.failed < MIN_FAILURES or found.share <= calm.share:
        return False
    if seconds[-1] > line.good[-1]:  # it never succeeded again
        in_a_row = line.counts(line.good[-1] + 1, seconds[-1] + 1).failed
        if in_a_row >= MIN_FAILURES and calm.share**in_a_row < BY_CHANCE:
            return True
    return g_statistic(found, calm) > MIN_G


def g_statistic(found: Counts, calm: Counts) -> float:
    """Return the G statistic of two shares of failures: the higher, the less likely that they differ by chance."""
    together = Counts(found.ok + calm.ok, found.failed + calm.failed)
    return 2 * (_log_likelihood(found) + _log_likelihood(calm) - _log_likelihood(together))


def _is_down(line: Timeline, first: int, at_s: int) -> bool:
    """Whether requests have kept failing from the last success up to this second."""
    place = bisect_right(line.good, at_s)
    since = line.good[place - 1] if place else first
    return line.counts(since + 1, at_s + 1).failed >= (1 if since <= first else MIN_FAILURES)


def _log_likelihood(counts: Counts) -> float:
    return sum(count * math.log(count / sum(counts)) for count in counts if count)
