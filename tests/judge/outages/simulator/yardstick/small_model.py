"""A small model of recovery: the yardstick for the product's rules. Its behaviour is frozen, so never tune it.

It reads records that a run already has: bursts, interruptions and stalls. Every request name, and all names together,
is one series of good and bad outcomes. A failure is bad. So is a request that took unusually long, once for each such
length that it waited. Three tests apply to every series:

    trouble    a stretch with far more bad outcomes than are ordinary for the series
    late       its part after the deadline is too unlikely to be ordinary: INVALID, or UNKNOWN if only suspicious
    open       too few good outcomes follow the last trouble: UNKNOWN

One test applies to the users: an interruption that outlasts the deadline, and is not ordinary, is UNKNOWN.
"""

import math
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from swarmproof.records.measurements.bursts import Burst, Ending
from swarmproof.records.service.interruptions import Interruption

PROVEN, SUSPICIOUS = 1e-4, 1e-2
SLOW_FACTOR, SLOWEST_FACTOR, LEAST_SLOW_S = 5, 3, 1.0
IN_FLIGHT_S, BASELINE_WITHOUT_FAULT_S, LEAST_PAUSE_S = 0.25, 5, 3
VALID, UNKNOWN, INVALID = BY_SEVERITY = "valid", "unknown", "invalid"

#: The numbers of good and of bad outcomes.
Counts = tuple[float, float]


class Records(NamedTuple):
    """Times are seconds. `faults` and `stalls` have the begin and the end of each; `bursts` is by request name."""

    begin_s: float
    end_s: float
    within_s: float
    faults: list[tuple[float, float]]
    bursts: dict[str, list[Burst]]
    pushes: set[str]
    interruptions: Sequence[Interruption]
    stalls: list[tuple[float, float]]

    @property
    def calm_until_s(self) -> float:
        """The end of the time that shows what is ordinary."""
        return self.faults[0][0] - IN_FLIGHT_S if self.faults else self.begin_s + BASELINE_WITHOUT_FAULT_S

    def stalled_s(self, begin_s: float, end_s: float) -> float:
        return sum(max(min(end_s, last_s) - max(begin_s, first_s), 0) for first_s, last_s in self.stalls)


class Point(NamedTuple):
    at_s: float
    good: float
    bad: float


class Ruling(NamedTuple):
    verdict: str
    #: The last time at which the trouble was seen.
    last_s: float = 0.0


def judge(records: Records) -> str:
    """Return the worst verdict of any test."""
    by_name = [sorted(_series(records, name)) for name in records.bursts]
    whole = sorted(point for points in by_name for point in points)
    rulings = [Ruling(VALID), *_rule_on_series(records, whole)]
    settled_s = max(ruling.last_s for ruling in rulings)
    for points in by_name:
        rulings += _rule_on_series(records, points, len(by_name), settled_s)
    rulings += _rule_on_users(records, whole)
    return max((ruling.verdict for ruling in rulings), key=BY_SEVERITY.index)


def is_decided(records: Records) -> bool:
    """Whether a load without a run time may end: 30 requests since the deadline, and 7 for each name."""
    deadline_s = records.faults[-1][1] + records.within_s
    waited_s = records.end_s - deadline_s
    since = [
        sum(burst.requests for burst in bursts if burst.last_ended_s > deadline_s) for bursts in records.bursts.values()
    ]
    is_enough = sum(since) >= 30 and (min(since) >= 7 or waited_s >= 60)
    return waited_s >= {VALID: 5 if is_enough else 120, UNKNOWN: 120, INVALID: 30}[judge(records)]


def _chance(usual: Counts, found: Counts) -> float:
    """Fisher's test: how likely are so many bad outcomes in `found`?"""
    usual_good, usual_bad, good, bad = map(round, (*usual, *found))
    usual_size, size, all_bad = usual_good + usual_bad, good + bad, usual_bad + bad
    terms = (
        _log_ways(size, count) + _log_ways(usual_size, all_bad - count) - _log_ways(usual_size + size, all_bad)
        for count in range(bad, bad + min(usual_bad, good) + 1)
    )
    return min(sum(map(math.exp, terms)), 1.0)


def _log_ways(size: int, chosen: int) -> float:
    return math.lgamma(size + 1) - math.lgamma(chosen + 1) - math.lgamma(size - chosen + 1)


def _total(points: Sequence[Point]) -> Counts:
    return sum(point.good for point in points), sum(point.bad for point in points)


def _slow_above_s(records: Records, name: str) -> float:
    """A name with few requests before the faults is compared with all names."""
    if name in records.pushes:
        return math.inf  # the users' interruptions have the gaps
    for names in [name], records.bursts.keys() - records.pushes:
        calm = (burst for one in names for burst in records.bursts[one] if burst.last_ended_s < records.calm_until_s)
        took_s = sorted(burst.last_ended_s - burst.last_sent_s for burst in calm if burst.ending == Ending.SUCCEEDED)
        if len(took_s) >= 5:
            break
    took_s = took_s or [0]
    least_s = LEAST_SLOW_S if records.faults else records.within_s  # without a fault, thresholds judge slow replies
    return max(least_s, SLOW_FACTOR * took_s[len(took_s) // 2], SLOWEST_FACTOR * took_s[-1])


def _series(records: Records, name: str) -> Iterator[Point]:
    slow_s = _slow_above_s(records, name)
    for burst in records.bursts[name]:
        sent_s, ended_s, half = burst.first_sent_s, min(burst.last_ended_s, records.end_s), burst.requests / 2
        waited_s = ended_s - burst.last_sent_s - records.stalled_s(sent_s, ended_s)
        if burst.ending in (Ending.FAILED, Ending.NO_RESPONSE) and sent_s < records.end_s:
            yield from (Point(at_s, 0, half) for at_s in (sent_s, burst.last_sent_s))
        elif waited_s > slow_s:
            steps = int(waited_s / slow_s)
            yield from (Point(ended_s - step * waited_s / steps, 0, burst.requests) for step in range(steps))
        elif burst.ending in (Ending.SUCCEEDED, Ending.UNTIMED):
            yield from (Point(at_s, half, 0) for at_s in (burst.first_ended_s, burst.last_ended_s))


def _troubles(points: Sequence[Point], limit: float) -> Iterator[Sequence[Point]]:
    """Yield the stretches in which the bad outcomes beyond the share `limit` add up to the most."""
    first = 0
    while first < len(points):
        excess, most, stop = 0.0, 0.0, first
        for place in range(first, len(points)):
            excess = excess + points[place].bad * (1 - limit) - points[place].good * limit
            if excess <= 0:
                break
            most, stop = max((most, stop), (excess, place + 1))
        if stop > first:
            yield points[first:stop]
        first = max(stop, first + 1)


def _rule_on_series(records: Records, points: list[Point], tests: int = 1, settled_s: float = 0.0) -> Iterator[Ruling]:
    """`tests` is the number of series tested alike. Until `settled_s`, all names together were in trouble."""
    good, bad = _total([point for point in points if point.at_s < records.calm_until_s])
    if not good:
        return
    share = bad / max(good + bad, 1)
    limit = min(2 * share + 0.1, (1 + share) / 2) if records.faults else share + (1 - share) / 4
    periods = records.faults or [(records.calm_until_s, None)]
    for (begin_s, healed_s), (next_s, _) in pairwise([*periods, (math.inf, None)]):
        window = [point for point in points if begin_s <= point.at_s + IN_FLIGHT_S < next_s]
        for trouble in _troubles(window, limit):
            first_s, last_s, found = trouble[0].at_s, trouble[-1].at_s, _total(trouble)
            good_after, bad_after = _total([point for point in window if point.at_s > last_s])
            ordinary = good + good_after, bad + bad_after
            is_expected = healed_s and first_s <= healed_s + 1 and not bad
            if not is_expected and _chance(ordinary, found) * tests > SUSPICIOUS:
                continue
            needed = math.log(SUSPICIOUS) / math.log(max(found[0] / sum(found), 0.5))
            is_open = next_s == math.inf and good_after < needed and last_s > settled_s
            late = _total([point for point in trouble if point.at_s > (healed_s or first_s) + records.within_s])
            late_chance = _chance(ordinary, late) * tests
            is_suspicious = late[1] > 1 and healed_s and (is_expected or late_chance < SUSPICIOUS)
            if late_chance < PROVEN and (healed_s or is_open):
                yield Ruling(INVALID, last_s)
            else:
                yield Ruling(UNKNOWN if is_suspicious or is_open else VALID, last_s)


def _rule_on_users(records: Records, points: list[Point]) -> Iterator[Ruling]:
    """An interruption of one user is a series too: failures or redirects in a row, or one long pause."""
    calm_until_s = records.calm_until_s
    good, bad = _total([point for point in points if point.at_s < calm_until_s])
    healed_s = records.faults[-1][1] if records.faults else calm_until_s
    for row in records.interruptions:
        is_open = row.ending != "served" and row.resumed_s is None and row.end_s > records.end_s - LEAST_PAUSE_S
        is_late = records.faults and row.first_s <= healed_s + records.within_s < row.last_s
        outlasts_fault = is_late or (is_open and row.last_s > healed_s)
        if row.noticed_s < calm_until_s or not outlasts_fault or row.kind == "silence":
            continue
        earlier = [one for one in records.interruptions if one.kind == row.kind and one.last_s < calm_until_s]
        if row.kind in ("failure", "connection", "redirect"):
            share = (sum(one.failures for one in earlier) + 0.5) / (good + bad + 1)
            is_unusual = row.failures > row.users and share ** (row.failures / row.users) < PROVEN * 10
        else:
            length_s = row.last_s - row.first_s - records.stalled_s(row.first_s, row.last_s)
            longest_s = max((one.last_s - one.first_s for one in earlier), default=0)
            is_unusual = length_s > max(LEAST_PAUSE_S, SLOWEST_FACTOR * longest_s)
        if is_unusual:
            yield Ruling(UNKNOWN, row.last_s)
