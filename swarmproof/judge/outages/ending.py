"""When a load with faults may end: after the deadline, once the judge has an answer that is unlikely to change.

It asks the same `Outages` as the liveness check, and wants more evidence for a pass than that does. The margin allows
for asking every second, and for the requests that end while the users stop.
"""

import math
from collections.abc import Iterable, Iterator, Sequence
from enum import Enum
from functools import cached_property
from itertools import starmap
from operator import attrgetter
from typing import Final, NamedTuple

from swarmproof.core.listing import name_some
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages.availability import Availability
from swarmproof.judge.outages.baseline import BY_CHANCE, ENOUGH, IN_A_ROW, support
from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.detection import RELAPSE_S, Impact, Outage
from swarmproof.judge.outages.gathering.closing import Closing, have_stopped
from swarmproof.judge.outages.impact import Outages, divided, windows_of
from swarmproof.judge.outages.periods import FAILED, HUNG
from swarmproof.judge.outages.recovery import Slowdown
from swarmproof.judge.outages.slowdowns.rule import is_tolerated
from swarmproof.judge.outages.subjects import Requests
from swarmproof.judge.outages.users.totals import redirected_senders
from swarmproof.records.measurements.latency import OK
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.faults import FaultRecord

#: The load goes on for at least, and at most, so long after the deadline.
MIN_CLOSING_S: Final = 5.0
MAX_CLOSING_S: Final = 120.0
#: For so long after the deadline, a late recovery is told from none.
LATE_WATCH_S: Final = 30.0
#: For so long after the deadline, the load waits for a name that is only rare.
RARE_WATCH_S: Final = 60.0
#: All names together need the `support` of so many successes: once in 800 times, a loss of a fifth would allow that.
WANTED: Final = 30
#: Failures that are less likely than this still convict after a few more successes.
_CERTAIN: Final = 1e-7
#: A name is no longer in use if it is less likely than this that all its requests came so early.
_RETIRED: Final = 1e-3
#: Beyond so many times the requests of the baseline, more requests add little to the comparison.
_SATURATED: Final = 4


class Wait(Enum):
    """What a load can wait for."""

    DEADLINE = "the recovery deadline"
    REQUESTS = "more requests"
    RECOVERY = "the recovery"
    NORMAL_TIMES = "normal response times"
    PUSH = "the next push"
    RELAPSE = "a possible relapse"


class Awaited(NamedTuple):
    """What the evidence still lacks. Without `names`, it concerns all requests."""

    what: Wait
    names: tuple[str, ...]
    #: The end of this wait, in seconds of the monotonic clock.
    until_s: float
    #: Whether that has passed, so that the load should end without an answer.
    is_capped: bool = False

    @property
    def text(self) -> str:
        """The words after "waiting for"."""
        return f"{self.what.value} of {name_some(self.names)}" if self.names else self.what.value


def awaited(requests: Requests, faults: Sequence[FaultRecord]) -> Awaited | None:
    """Return what a load whose faults are over still waits for; None if the evidence has decided."""
    found = filter(None, starmap(_awaited_by_part, divided(requests, faults)))
    return min(found, key=attrgetter("is_capped"), default=None)


def _awaited_by_part(requests: Requests, faults: Sequence[FaultRecord]) -> Awaited | None:
    if not (impacts := windows_of(faults, requests)):
        return None
    now_s, deadline_s = requests.end_s, max(map(_deadline_s, impacts))
    if now_s < deadline_s:
        return Awaited(Wait.DEADLINE, (), deadline_s)
    if _has_never_worked(requests, impacts[0].first):
        return None
    if now_s < deadline_s + MIN_CLOSING_S:
        return Awaited(Wait.REQUESTS, (), deadline_s + MAX_CLOSING_S)
    return _Watch(Outages(requests, faults), deadline_s).awaited()


class _Watch:
    """The waits after the last deadline. A capped wait is returned only if the result would be in doubt."""

    def __init__(self, found: Outages, deadline_s: float) -> None:
        self._found, self._requests, self._deadline_s = found, found.requests, deadline_s
        self._last, self._closing = found.impacts[-1], found.closing
        late = (slow for impact in found.impacts for slow in impact.slowdowns.values() if not slow.is_in_time)
        self._slowdowns = [slow for slow in late if not is_tolerated(slow.name, self._requests)]

    def awaited(self) -> Awaited | None:
        """Return the first wait that applies."""
        if normal_times := self._normal_times():
            return normal_times
        if (missed := list(_missed(self._found))) or any(slow.misses_deadline for slow in self._slowdowns):
            # The run is invalid, so only the time of a late recovery is left to learn.
            return self._while_useful(Wait.RECOVERY, [name for name, is_back in missed if not is_back], LATE_WATCH_S)
        return (
            self._doubtful_names()
            or self._unserved_users()
            or self._relapses()
            or self._more_requests()
            or self._pushes()
            or self._rare_names()
        )

    def _wait(self, what: Wait, names: Iterable[str], for_s: float) -> Awaited:
        until_s = self._deadline_s + for_s
        return Awaited(what, tuple(sorted(set(names))), until_s, self._requests.end_s >= until_s)

    def _while_useful(self, what: Wait, names: Iterable[str], for_s: float) -> Awaited | None:
        """Return a wait that the result can do without; None if it has no names or is capped."""
        wait = self._wait(what, names, for_s)
        return wait if wait.names and not wait.is_capped else None

    def _must_recover(self, names: Iterable[str]) -> list[str]:
        return [name for name in names if not self._requests.expects_no_recovery(name)]

    @cached_property
    def _cap_s(self) -> float:
        """Under a fault that stays, no amount of failures convicts."""
        is_healed = self._last.healed_s < self._requests.end_s
        return MAX_CLOSING_S if is_healed and not _stands_still(self._closing.whole) else LATE_WATCH_S

    def _normal_times(self) -> Awaited | None:
        unsettled = [slow for slow in self._slowdowns if _is_unsettled(slow, self._last, self._requests)]
        watch_s = MAX_CLOSING_S if any(slow.is_falling for slow in unsettled) else LATE_WATCH_S
        return self._while_useful(Wait.NORMAL_TIMES, [slow.name for slow in unsettled], watch_s)

    def _doubtful_names(self) -> Awaited | None:
        requests, last = self._requests, self._last
        doubts = {name: outage for name, outage in last.outages.items() if outage.state in (State.OPEN, State.FAILS)}
        names = [name for name, outage in doubts.items() if not outage.facts.has_planned_silence]
        names += [incident.name for incident in self._found.unplanned if not incident.has_ended and incident.was_tried]
        if not (names := [name for name in self._must_recover(names) if not requests.is_done(name)]):
            return None
        # A request that hangs is recorded only when the load ends, so until then it looks like a silence.
        is_stuck = any(outage.facts.has_ceased or outage.script_cause for outage in doubts.values())
        is_stuck |= all(redirected_senders(last, name, requests) for name in names)
        return self._wait(Wait.RECOVERY, names, LATE_WATCH_S if is_stuck else self._cap_s)

    def _unserved_users(self) -> Awaited | None:
        trying = (users for impact in self._found.impacts for users in impact.unserved if not users.have_given_up)
        names = (self._requests.subject_of(users.example.name) for users in trying if not users.served_s)
        return self._while_useful(Wait.RECOVERY, self._must_recover(names), LATE_WATCH_S)

    def _relapses(self) -> Awaited | None:
        return self._wait(Wait.RELAPSE, self._closing.relapses, self._cap_s) if self._closing.relapses else None

    def _more_requests(self) -> Awaited | None:
        whole = self._closing.whole
        has_too_few = whole.good and not _has_enough(whole, self._deadline_s, WANTED)
        return self._wait(Wait.REQUESTS, (), self._cap_s) if has_too_few else None

    def _pushes(self) -> Awaited | None:
        rows = (users.example for impact in self._found.impacts for users in impact.waiting)
        names = (self._requests.subject_of(row.name) for row in rows if row.end_s >= self._requests.end_s - RELAPSE_S)
        return self._while_useful(Wait.PUSH, self._must_recover(names), MAX_CLOSING_S)

    def _rare_names(self) -> Awaited | None:
        requests, lacking = self._requests, _lacking(self._closing, self._deadline_s, self._last.bound_s)
        names = (name for name in lacking if not (requests.counts_only_failures(name) or requests.is_done(name)))
        return self._while_useful(Wait.REQUESTS, names, min(RARE_WATCH_S, self._cap_s))


def _is_unsettled(slow: Slowdown, last: Impact, requests: Requests) -> bool:
    """Whether it goes on, or has ended so recently that it may only have paused."""
    return slow.fault == last.fault.id and last.begin_s + (slow.after_s or math.inf) + MIN_CLOSING_S > requests.end_s


def _has_never_worked(requests: Requests, fault_s: int) -> bool:
    """Whether the load failed before the first fault, and ever since. It then has nothing to recover to."""
    latency = requests.latency
    has_worked = latency.count_in(Role.REQUEST, OK) or latency.count_in(Role.PUSH, OK) or latency.evidence.last_writes
    return not has_worked and latency.has_failures_before(fault_s)


def _deadline_s(impact: Impact) -> float:
    """That of a fault which is never healed counts from its effect."""
    fault = impact.fault
    return (fault.healed_ns or fault.effect_ns or fault.requested_ns) / NS_PER_S + impact.bound_s


def _missed(found: Outages) -> Iterator[tuple[str, bool]]:
    """Yield the names that make the run invalid, and whether each has been working again for a while."""
    requests = found.requests
    for impact in found.impacts:
        for name, outage in impact.outages.items():
            if _is_certain(outage, impact) and not requests.expects_no_recovery(name):
                yield name, outage.has_ended and outage.end_s + MIN_CLOSING_S <= requests.end_s
    for incident in found.unplanned:
        is_lasting = not incident.has_ended and incident.at_least_s >= requests.bound_s
        if is_lasting and incident.symptom in (FAILED, HUNG) and not requests.expects_no_recovery(incident.name):
            yield incident.name, False


def _is_certain(outage: Outage, impact: Impact) -> bool:
    """A relapse that has only just begun may end while the users stop, and would then convict nobody."""
    late = (part for part in outage.incidents if part.last_s >= impact.deadline_s)
    is_lasting = any(part.first_s <= impact.deadline_s or part.last_s - part.first_s >= impact.bound_s for part in late)
    return outage.state is State.FAILS and outage.facts.chance < _CERTAIN and (is_lasting or outage.has_ended)


def _stands_still(whole: Availability) -> bool:
    """Whether no request has ended for long, as when all users wait for a server that hangs."""
    last_s = whole.latency.newest_second() or whole.begin_s
    missing = sum(whole.usual) * (whole.end_s - last_s) / max(whole.usual_until - whole.begin_s, 1)
    return whole.end_s - last_s >= LATE_WATCH_S and missing >= ENOUGH


def _lacking(closing: Closing, deadline_s: float, bound_s: float) -> Iterator[str]:
    """Yield the names that are still in use, and have too few requests."""
    for name, line in closing.timelines():
        is_few = line.successes.between(deadline_s - bound_s, math.inf) < ENOUGH
        if (is_few or not _has_enough(line, deadline_s, IN_A_ROW)) and not _is_retired(line, closing.whole):
            yield name


def _has_enough(line: Availability, since_s: float, wanted: int) -> bool:
    """Whether it has so many successes. Beside failures it needs more, unless more could not change the comparison."""
    counts, failures = line.between(since_s, math.inf), line.failures_in(since_s, math.inf)
    if not failures or counts.ok < wanted:
        return counts.ok >= wanted
    is_saturated = sum(counts) >= _SATURATED * max(sum(line.usual), WANTED)
    return support(line.usual, counts) >= wanted or is_saturated or have_stopped(line, failures, WANTED, BY_CHANCE)


def _is_retired(line: Availability, whole: Availability) -> bool:
    """Whether the users have gone on to other names, as after a login or a phase."""
    last_s = max([*line.successes.lasts[-1:], *(burst.last_s for burst in line.failures[-1:])], default=0.0)
    sent, later = sum(line.between(0, math.inf)), whole.successes.between(last_s + line.in_flight_s, math.inf)
    others = sum(whole.between(0, math.inf)) - sent
    return not sent or (others > 0 and max(1 - later / others, 0) ** sent < _RETIRED)
