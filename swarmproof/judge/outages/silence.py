"""Seconds in which a busy request name has no sample at all, and what the rest of the run says about the cause.

Some clients report only responses, so a dead server leaves nothing. So does a script that has moved on. A silence is

    dropped     if users ended, a feed was used up, the rate paused, users slept or read streams, or other
                names took over
    an outage   if the users kept connecting, were blocked, or failed under another name
    doubtful    otherwise
"""

import contextlib
import heapq
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from enum import Enum
from functools import cached_property
from itertools import accumulate, pairwise
from typing import Final, NamedTuple

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages.detection import MISSING_REQUESTS, ON_START_REQUESTS, RELAPSE_S
from swarmproof.judge.outages.request_timeline import Timeline
from swarmproof.judge.outages.symptoms import MIN_FAILURES
from swarmproof.records.measurements.evidence import (
    CONNECTS,
    USERS_ASLEEP,
    USERS_ENDED,
    USERS_QUIET,
    USERS_STARTED,
)
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.request_names import NOT_DONE_SUFFIX
from swarmproof.records.measurements.roles import Role, is_http
from swarmproof.records.rates import Stages, parse_stages, rate_at
from swarmproof.records.run.load_info import LoadInfo

#: The rate before a silence is that of so many seconds.
_RECENT_S: Final = 10
#: Even with other evidence, at least so many requests must be missing.
_LEAST_MISSING: Final = 4
#: The longest silences of each name are examined: each reads all other names.
_MAX_GAPS: Final = 100


class Gap(NamedTuple):
    """The whole seconds without a success after second `after` and before second `before`."""

    after: int
    before: int
    is_final: bool
    #: The successes that the earlier rate would have brought.
    missing: float
    #: Whether the name stopped at its full rate and has no habit of such pauses.
    is_sudden: bool
    #: Whether its first failures came as it fell silent.
    follows_failures: bool


class Cause(Enum):
    """What the run shows about a silence. The values of the outages complete a sentence."""

    SCRIPT = "the script moved on"
    UNCLEAR = "nothing shows why"
    CONNECTING = "the users kept trying to connect"
    BLOCKED = "the users were blocked in their client"
    FAILING = "requests began to fail"


def _rate_around(line: Timeline, after: int, before: int) -> float:
    """Return the rate of a name that had only just begun before a gap: the lower of those before and after it."""
    first, stop = line.good[0], min(before + _RECENT_S, int(line.end_s))
    return min(
        line.counts(first, after + 1).ok / (after + 1 - first), line.counts(before, stop).ok / max(stop - before, 1)
    )


class Surroundings:
    """What the users, the schedule and the other names of one run did."""

    def __init__(self, latency: LatencyStore, load: LoadInfo, end_s: float) -> None:
        self._latency, self._load, self._end_s = latency, load, end_s
        self._activity = latency.evidence.activity
        self._users = max(load.users or 0, self._activity[USERS_STARTED].total())
        self._flowing = latency.evidence.streams.flowing_seconds()
        self._first_seconds: dict[str, int] = {}
        self._stages: Stages = ()
        with contextlib.suppress(ValueError):
            self._stages = parse_stages(load.rate)

    def gaps(self, line: Timeline) -> list[Gap]:
        """Return the gaps between a name's successes, and after the last, that its earlier rate does not explain."""
        good, stop = line.good, int(self._end_s)
        pauses = sorted(before - after - 1 for after, before in pairwise(good) if before > after + 1)
        found: list[Gap] = []
        usual = sent = 0
        for after, before in pairwise([*good, stop] if stop > good[-1] else good):
            sent += line.at(after).ok
            length, is_final = before - after - 1, after == good[-1]
            if not length:
                continue
            first = max(good[0], after - _RECENT_S)
            is_early = after - first < 2
            rate = _rate_around(line, after, before) if is_early else line.counts(first, after).ok / (after - first)
            # A few requests per user may be those of `on_start`, unless the name then goes on at their rate.
            is_start = (
                sent <= ON_START_REQUESTS * self._users
                and _rate_around(line, after, before) * length < MISSING_REQUESTS
            )
            if length <= 2 * usual or rate * length < _LEAST_MISSING or is_start:
                usual = max(usual, 0 if line.counts(after + 1, before).failed else length)
                continue
            alike = len(pauses) - bisect_left(pauses, length / 2) - (not is_final)
            is_sudden = alike < 2 and (is_early or line.counts(after - 2, after).ok >= rate)
            onset = line.counts(after, min(before, after + _RECENT_S))  # a rare name may meet a fault much later
            is_first = onset.failed > 0 and not line.counts(first, after).failed
            found.append(Gap(after, before, is_final, rate * length, is_sudden, is_first))
        return heapq.nlargest(_MAX_GAPS, found, key=lambda gap: gap.before - gap.after)

    def cause(self, names: Sequence[str], gap: Gap) -> tuple[Cause, str]:
        """Return why `names` were silent, and the name that failed in their place, if any."""
        load = self._load
        if load.lost_workers or load.returned_workers or self._rate_fell(gap) or self.was_late(gap.after, gap.before):
            return Cause.SCRIPT, ""
        if self._kept_connecting(gap):
            return Cause.CONNECTING, ""
        if self._count(USERS_ENDED, gap.after - 1, gap.after + 4) or (gap.is_final and load.used_up_feeds):
            return Cause.SCRIPT, ""
        if failing := next(self._failing_instead(names, gap), names[0] if gap.follows_failures else ""):
            return Cause.FAILING, failing
        if gap.is_final and self._was_blocked(names, gap):
            return Cause.BLOCKED, ""
        if self._users_slept(names, gap) or self._users_read_streams(names, gap):
            return Cause.SCRIPT, ""
        if (gap.is_final and self._ramp_ended(gap)) or (gap.is_sudden and self._others_took_over(names, gap)):
            return Cause.SCRIPT, ""
        return Cause.UNCLEAR, ""

    def declined_in(self, name: str, gap: Gap) -> str:
        """Return the request of the same type that the server answered as not done in most of the gap, or ""."""
        seconds = range(gap.after + 1, gap.before)
        for other in self._others([name]):
            is_related = other.endswith(f" {NOT_DONE_SUFFIX}") and other.partition(" ")[0] == name.partition(" ")[0]
            if is_related and 2 * sum(at_s in seconds for at_s in self._latency.seconds(other)) > len(seconds):
                return other.removesuffix(f" {NOT_DONE_SUFFIX}")
        return ""

    def is_total(self, gap: Gap) -> bool:
        """Whether no request of any name ended in the gap, and no stream got data."""
        first, stop = gap.after + 2, gap.before - 1
        return not any(self._latency.outcomes(None, first, stop)[:3]) and self._flowing.isdisjoint(range(first, stop))

    def was_late(self, first: int, last: int) -> bool:
        """Whether the load generator itself stood still for much of these seconds."""
        is_long = (self._load.hub_lag_max_s or 0) >= (last - first - 1) / 2
        return is_long and any(first <= second <= last + 1 for second in self._load.lagged_seconds)

    def reports_failures(self, name: str) -> bool:
        """Whether the client of a name is known to report failures and successes under that same name."""
        evidence = self._latency.evidence
        is_ours = (
            name not in evidence.heard and name not in evidence.intervals and not evidence.is_connection_attempt(name)
        )
        return is_ours or is_http(name)

    def users_stopped(self, at_s: int) -> bool:
        """Whether users ended, or the script ended the load, right after this second and before the run time."""
        if self._end_s - at_s > RELAPSE_S:
            return self._count(USERS_ENDED, at_s, at_s + RELAPSE_S) > 0
        stopped_s = (self._latency.end_ns or 0) / NS_PER_S
        return bool(self._load.ended_by_script) or stopped_s - self._latency.span().end_s > 1

    def _users_slept(self, names: Sequence[str], gap: Gap) -> bool:
        """Whether more users slept than before the gap, and no other user may have waited for a response."""
        first, since = gap.after + 2, max(gap.after - _RECENT_S, int(self._latency.span().begin_s))
        asleep = self._count(USERS_ASLEEP, first, gap.before)
        if not asleep or asleep < self._count(USERS_QUIET, first, gap.before):
            return False
        earlier = self._count(USERS_ASLEEP, since, gap.after + 1) / max(gap.after + 1 - since, 1)
        related = [*names, *filter(self._latency.evidence.is_connection_attempt, self._others(names))]
        has_failed = any(any(self._latency.outcomes(name, gap.after + 1, gap.before)[1:3]) for name in related)
        return asleep / (gap.before - first) > earlier and all(map(self.reports_failures, names)) and not has_failed

    def _users_read_streams(self, names: Sequence[str], gap: Gap) -> bool:
        """Whether streams got data until the gap ended, and a failure or hang of `names` would have been recorded."""
        is_flowing = not self._flowing.isdisjoint(range(max(gap.after + 2, gap.before - RELAPSE_S), gap.before + 1))
        return is_flowing and all(map(self.reports_failures, names))

    def _count(self, key: str, first: int, stop: int) -> int:
        return sum(self._activity[key][at_s] for at_s in range(first, stop))

    @cached_property
    def _seconds_without_users(self) -> set[int]:
        """The seconds in which all users that had started had ended, as in the pause of a load shape."""
        started, ended = self._activity[USERS_STARTED], self._activity[USERS_ENDED]
        seconds = range(min(started, default=int(self._end_s) + 1), int(self._end_s) + 1)
        running = accumulate(started[at_s] - ended[at_s] for at_s in seconds)
        return {at_s for at_s, users in zip(seconds, running, strict=True) if users <= 0}

    def begin_of(self, gap: Gap) -> int:
        """Return the second in which a silence began. If it began with a pause, that is when the users came back."""
        at_s = gap.after + 2
        while at_s < gap.before and at_s in self._seconds_without_users:
            at_s += 1
        return at_s - 2  # users are noticed up to a second late

    def _kept_connecting(self, gap: Gap) -> bool:
        with_users = (at_s for at_s in range(gap.after + 2, gap.before) if at_s not in self._seconds_without_users)
        attempts = [self._activity[CONNECTS][at_s] for at_s in with_users]
        seconds = sum(map(bool, attempts))
        return seconds >= max(2, len(attempts) / 3) and sum(attempts) >= MIN_FAILURES and self.is_total(gap)

    def _rate_fell(self, gap: Gap) -> bool:
        """Whether the schedule of an open load asked for less than half as much when the gap began."""
        if not self._stages:
            return False
        at_s = gap.after - self._latency.span().begin_s
        before = max(self._offered(at_s - back_s) for back_s in range(_RECENT_S))
        return min(self._offered(at_s + step / 2) for step in range(-2, 5)) <= before / 2

    def _offered(self, at_s: float) -> float:
        return rate_at(self._stages, max(at_s, 0))

    def _failing_instead(self, names: Sequence[str], gap: Gap) -> Iterator[str]:
        """Yield the names that began to fail with the gap and only failed in it, unless they are other requests."""
        outcomes = self._latency.outcomes
        what = names[0].partition(" ")[2]
        for other in self._others(names):
            if not any(outcomes(other)[1:3]) or any(outcomes(other, gap.after - _RECENT_S, gap.after)[1:3]):
                continue
            ok, failed, unknown, _ = outcomes(other, gap.after + 1, gap.before)
            if ok or failed + unknown < MIN_FAILURES or not any(outcomes(other, gap.after, gap.after + 4)[1:3]):
                continue
            # HTTP clients report a failure under the name of the request, so another page is another step.
            is_alias = other.partition(" ")[2] == what or not is_http(names[0])
            if self._latency.evidence.is_connection_attempt(other) or (is_alias and not outcomes(other)[0]):
                yield other

    def _was_blocked(self, names: Sequence[str], gap: Gap) -> bool:
        evidence = self._latency.evidence
        blocked_s = evidence.longest_blocked_s
        is_since_then = blocked_s >= RELAPSE_S and abs(self._end_s - blocked_s - gap.after) <= RELAPSE_S + 1
        return is_since_then and names[0] in evidence.heard

    def _ramp_ended(self, gap: Gap) -> bool:
        """Whether the last users started as the name ceased: `on_start` may send it many times."""
        return max(self._activity[USERS_STARTED], default=0) >= gap.after - 1

    def _others_took_over(self, names: Sequence[str], gap: Gap) -> bool:
        """Whether names that had been idle succeeded in the gap, and no rare task can account for that."""
        outcomes = self._latency.outcomes
        # Users that started one after another also reach the next phase one after another.
        since = max(gap.after - _RECENT_S, int(self._latency.span().begin_s) + 2)
        fresh = [
            other
            for other in self._others(names)
            if not outcomes(other, gap.after - 4, gap.after - 2)[0] or self._first_second(other) >= since
        ]
        stop = gap.before + 1
        role_of = self._latency.evidence.role_of
        fresh = [other for other in fresh if role_of(other) in (Role.REQUEST, Role.PUSH) and self._ran_in(other, gap)]
        theirs = sum(outcomes(other, gap.after, stop)[0] for other in fresh)
        earlier = sum(outcomes(other, since - (stop - gap.after), since)[0] for other in fresh)
        if theirs - earlier >= max(gap.missing / 10, MISSING_REQUESTS / 4):
            return True
        is_alone = theirs > 0 and theirs >= outcomes(None, gap.after + 1, gap.before)[0] and not earlier
        return is_alone and self._longest_pause(fresh, gap) < max((gap.before - gap.after) / 2, RELAPSE_S)

    def _ran_in(self, name: str, gap: Gap) -> bool:
        """Whether a request succeeded in the gap or took much of it. The seconds at its edges are not silent."""
        outcomes = self._latency.outcomes
        if outcomes(name, gap.after + 1, gap.before)[0]:
            return True
        has_ended = outcomes(name, gap.before, gap.before + 1)[0] > 0
        return has_ended and self._slowest_s(name, gap) >= (gap.before - gap.after - 1) / 2

    def _longest_pause(self, names: Sequence[str], gap: Gap) -> int:
        """Return the longest part of the gap, in seconds, in which there were users but no request of `names`."""
        seconds = range(gap.after, gap.before + 1)
        periods = [(at_s, at_s) for at_s in (*self._seconds_without_users, gap.before) if at_s in seconds]
        for name in names:
            took_s = self._slowest_s(name, gap)
            periods += [(at_s - int(took_s), at_s) for at_s in self._latency.seconds(name) if at_s in seconds]
        longest, reached = 0, gap.after
        for begin, end in sorted(periods):
            longest, reached = max(longest, begin - reached), max(reached, end)
        return longest

    def _slowest_s(self, name: str, gap: Gap) -> float:
        times = self._latency.histogram(name, start_s=gap.after + 1, end_s=gap.before + 1)
        return times.percentile_us(100) / 1e6 if times.total else 0

    def _first_second(self, name: str) -> int:
        if name not in self._first_seconds:
            self._first_seconds[name] = min(self._latency.seconds(name), default=0)
        return self._first_seconds[name]

    def _others(self, names: Sequence[str]) -> list[str]:
        return sorted(set(self._latency.operations()).difference(names))
