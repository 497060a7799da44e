"""Finds the outages of a timeline after faults, and records what they show about the deadline."""

import math
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any, Final, NamedTuple

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages.availability import GAP_S, HANGS_S, Availability, Sign, count_of
from swarmproof.judge.outages.baseline import tolerated_share
from swarmproof.judge.outages.deadline import RECOVERY_BOUND_S
from swarmproof.judge.outages.decision.facts import Facts
from swarmproof.judge.outages.decision.rule import Decision, State, decide
from swarmproof.judge.outages.periods import (
    FAILED,
    HUNG,
    IDLE,
    Incident,
    Period,
    failures_within,
    outages_around,
)
from swarmproof.judge.outages.reconnects import ScriptCause, script_cause
from swarmproof.judge.outages.recovery import RaisedMedian, Slowdown, UserRecovery
from swarmproof.judge.outages.request_timeline import STALL_FACTOR
from swarmproof.judge.outages.symptoms import MIN_UNPLANNED_SHARE, failing_after_fault, is_hang
from swarmproof.records.measurements.bursts import Ending
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.service.interruptions import Activity, Interruption, InterruptionEnd

#: Trouble that begins only after the deadline must last this long, and to the end, to count as a relapse.
RELAPSE_S: Final = 3
#: A name is missing when at its earlier rate so many more requests would have ended.
MISSING_REQUESTS: Final = 20
#: A name with no more requests than this for each user may belong to `on_start`.
ON_START_REQUESTS: Final = 3
#: A success this soon after a fault may have been answered before it.
IN_FLIGHT_S: Final = 0.25

_SLOWING_TOXICS: Final = frozenset({"latency", "jitter", "bandwidth", "slicer"})


@dataclass
class Outage:
    """What happened to one request name in one window. Times are seconds of the monotonic clock."""

    #: Only `note` changes them.
    facts: Facts = field(default_factory=Facts)
    failed: int = 0
    #: The most that each of `incidents` can have lasted.
    periods: list[Period] = field(default_factory=list)
    #: Whether the run recorded exact times. Otherwise they are rounded outwards to whole seconds.
    is_exact: bool = False
    #: The same as `periods`.
    downtime: list[Period] = field(default_factory=list)
    #: Whether it succeeded between the fault and the deadline, whatever happened later.
    has_resumed: bool = False
    #: If it missed the deadline only by requests from before the heal that got no reply: when the last was sent.
    stuck_since_s: float | None = None
    incidents: list[Incident] = field(default_factory=list)
    #: When the last request that hung in an outage was given up. That is the client's timeout, and no recovery time.
    timed_out_s: float = 0.0

    def note(self, **facts: Any) -> None:
        """Record some fields of `Facts`. Raises RuntimeError once the outage has been decided."""
        if "decision" in vars(self):
            raise RuntimeError(f"an outage was decided before {', '.join(facts)} was known")
        self.facts = replace(self.facts, **facts)

    @cached_property
    def decision(self) -> Decision:
        """Whether the name recovered. It is decided once, so no pass that records facts may ask."""
        return decide(self.facts)

    @property
    def state(self) -> State:
        return self.decision.state

    @property
    def has_ended(self) -> bool:
        return self.decision.has_ended

    @property
    def script_cause(self) -> ScriptCause | None:
        return self.facts.script_cause

    def set_incidents(self, incidents: Sequence[Incident], fault_s: float) -> None:
        """Keep the parts of these outages that lie after the fault."""
        self.incidents = [
            replace(part, begin_s=max(part.begin_s, fault_s), first_s=max(part.first_s, fault_s))
            for part in sorted(incidents, key=lambda part: part.end_s)
            if part.end_s > fault_s
        ]
        self.periods = self.downtime = [(part.begin_s, part.end_s) for part in self.incidents]

    @property
    def is_late(self) -> bool:
        """Whether it missed the deadline, and recovered afterwards."""
        return self.state is State.FAILS and self.has_ended

    @property
    def longest_s(self) -> float:
        """The most that a single outage can have lasted; 0 without one."""
        return float(max((end - begin for begin, end in self.downtime), default=0))

    @property
    def at_least_s(self) -> float:
        """The least that the longest outage lasted."""
        return max((part.at_least_s for part in self.incidents), default=0.0)

    @property
    def end_s(self) -> float:
        """By when the last outage had ended; 0 without one."""
        return self.periods[-1][1] if self.periods else 0.0

    @property
    def last_s(self) -> float:
        """When a request last failed or waited in an outage; 0 without one."""
        return max((part.last_s for part in self.incidents), default=0.0)

    @property
    def proven_until_s(self) -> float:
        """The same as `last_s`, without suspicions and the waits for irregular pushes or a stalled generator."""
        return max((part.proven_until_s for part in self.incidents if not part.is_suspicion), default=0.0)


class UnservedUsers(NamedTuple):
    """Users that one route had not served again by the deadline, and one of their interruptions."""

    example: Interruption
    users: int
    #: When the last of them was served after all; 0 if they never were.
    served_s: float = 0.0

    @property
    def have_given_up(self) -> bool:
        """Whether their script no longer tried."""
        row = self.example
        return row.ending is InterruptionEnd.STOPPED or (row.activity is Activity.IDLE and row.resumed_s is None)


@dataclass(slots=True)
class Impact:
    """One fault and the `outages` in its window, by request name. Times are seconds of the monotonic clock.

    The window has the whole seconds from `first` to before `stop`. At `healed_s` this and all earlier faults were over.
    """

    fault: FaultRecord
    first: int
    stop: int
    healed_s: float
    outages: dict[str, Outage] = field(default_factory=dict)
    #: Whether no request succeeded while the fault was in effect, or a busy name fell silent then.
    is_blackout: bool = False
    #: When this and earlier faults restarted a server that the users had connected to, at the earliest.
    restarts_s: tuple[float, ...] = ()
    #: When requests succeeded again after that blackout.
    resumed_s: float = 0.0
    #: By name, until when single requests may have been harmed. This raises only the upper bound of the recovery.
    harmed_until_s: dict[str, float] = field(default_factory=dict)
    #: Until when requests failed after the heal, even if they are too few for an outage of any one name.
    lingering_until_s: float = 0.0
    #: The names with only one or two failures after a scheduled spike, which are merely reported.
    stray_names: set[str] = field(default_factory=set)
    #: When the next fault began.
    next_s: float = math.inf
    bound_s: float = RECOVERY_BOUND_S
    #: Empty unless the run recorded which users were served.
    users: UserRecovery = field(default_factory=UserRecovery)
    unserved: list[UnservedUsers] = field(default_factory=list)
    #: The users that have had none of their regular pushes since the fault, for too short a time to call them lost.
    waiting: list[UnservedUsers] = field(default_factory=list)
    #: By name, the least and the most recovery time of the users that kept failing or waiting.
    user_bounds_s: dict[str, tuple[float, float]] = field(default_factory=dict)
    #: By name, the requests that succeeded after the fault, but were much slower than before.
    slowdowns: dict[str, Slowdown] = field(default_factory=dict)
    #: Only the last impact has these.
    raised_medians: list[RaisedMedian] = field(default_factory=list)

    def script_cause(self, latency: LatencyStore, name: str) -> ScriptCause | None:
        """Return how the script may have prolonged an outage of this name; None if it cannot have."""
        return script_cause(latency, name, (self.begin_s, self.stop), (self.healed_s, self.deadline_s), self.restarts_s)

    @property
    def deadline_s(self) -> float:
        """When requests must work again."""
        return self.healed_s + self.bound_s

    @property
    def begin_s(self) -> float:
        """When the fault was requested."""
        return self.fault.requested_ns / NS_PER_S

    @property
    def injected_s(self) -> float:
        """When the injection was complete, for example when the last node that it killed had exited."""
        if self.fault.traits.acts_in_turn:
            return self.healed_s
        return self.begin_s + self.fault.injection_s

    @property
    def unrecovered(self) -> list[str]:
        """The request names whose outage was not seen to end, or else those that never served some users again."""
        names = [name for name, outage in self.outages.items() if not outage.has_ended]
        return names or sorted({users.example.name for users in self.unserved if not users.served_s})

    @property
    def has_troubled_name(self) -> bool:
        """Whether the facts of some name speak against its recovery, without an excuse."""
        return any(outage.facts.has_trouble and not outage.facts.is_excused for outage in self.outages.values())

    def lists(self, incident: Incident, spare_s: float = HANGS_S) -> bool:
        """Whether an incident lies within the outages that the fault is known to have caused."""
        periods = ((self.begin_s + begin, self.begin_s + end) for begin, end in self.downtime)
        return any(incident.lies_within(*period, spare_s) for period in periods)

    @property
    def still_slow(self) -> list[str]:
        """The request names whose times were not seen to be normal again."""
        return [name for name, slow in self.slowdowns.items() if slow.after_s is None]

    @property
    def slow_bounds_s(self) -> tuple[float, float]:
        """The least and the most recovery time by the slowdowns."""
        least_s, most_s = zip((0.0, 0.0), *map(self.bounds_by, self.slowdowns.values()), strict=True)
        return max(least_s), max(most_s)

    def bounds_by(self, slow: Slowdown) -> tuple[float, float]:
        """Return those by one. For a rolling fault, that is its length together with the outages that it touches."""
        after_s = slow.after_s or math.inf
        if not self.fault.traits.acts_in_turn:
            return slow.at_least_s, after_s
        troubles = joined([(slow.began_after_s, after_s), *self.downtime])
        return slow.at_least_s - slow.began_by_s, next(end - begin for begin, end in troubles if end >= after_s)

    @property
    def is_observed(self) -> bool:
        """Whether any name was requested again after the fault."""
        return any(outage.state is not State.UNTRIED for outage in self.outages.values())

    @property
    def is_untested(self) -> bool:
        """Whether the requests show neither an outage nor that anything worked during the fault."""
        return self.is_blackout and not any(outage.longest_s for outage in self.outages.values())

    @property
    def outage_s(self) -> float | None:
        """The most that an outage of any name lasted; 0 without one, None if that or its end was not seen."""
        if self.unrecovered or not self.is_observed or self.is_untested:
            return None
        return round(max(outage.longest_s for outage in self.outages.values()), 4)

    @property
    def downtime(self) -> list[Period]:
        """The periods in which any name had an outage, in seconds since the fault."""
        periods = joined(period for outage in self.outages.values() for period in outage.downtime)
        return [(begin - self.begin_s, end - self.begin_s) for begin, end in periods]

    @property
    def recovery_s(self) -> float | None:
        """The most time from the fault until every name was normal; 0 if all stayed so, None if it is unknown."""
        if (most_s := self.outage_s) is None:
            return None
        if not self.fault.traits.acts_in_turn:
            ends_s = (outage.end_s for outage in self.outages.values())
            most_s = max(self.begin_s, self.resumed_s, *self.harmed_until_s.values(), *ends_s) - self.begin_s
        most_s = max([most_s, self.slow_bounds_s[1], *(user_s for _, user_s in self.user_bounds_s.values())])
        return round(most_s, 4) if most_s < math.inf else None

    @property
    def outage_at_least_s(self) -> float:
        """The least that the longest outage lasted."""
        return round(max((outage.at_least_s for outage in self.outages.values()), default=0.0), 4)

    @property
    def recovery_at_least_s(self) -> float:
        """The time from the fault until a request last failed, or a user last waited."""
        users_s = max(least_s for least_s, _ in (self.slow_bounds_s, *self.user_bounds_s.values()))
        if self.fault.traits.acts_in_turn:
            return max(self.outage_at_least_s, users_s)
        return round(max([users_s, *(outage.proven_until_s - self.begin_s for outage in self.outages.values())]), 4)

    @property
    def is_exact(self) -> bool:
        """Whether the run recorded exact times. Otherwise they are rounded outwards to whole seconds."""
        return all(outage.is_exact for outage in self.outages.values() if outage.periods)


def only_slows(fault: FaultRecord) -> bool:
    """Whether a fault is meant to delay requests, and caused no election."""
    if fault.figures.get("new_leader_s") is not None:
        return False
    toxics = set(fault.toxics)
    is_slow_link = fault.traits.acts_on_network and bool(toxics) and toxics <= _SLOWING_TOXICS
    return fault.slows or is_slow_link


def examine(
    name: str, line: Availability, whole: Availability, impacts: Sequence[Impact], stalls: Sequence[Incident] = ()
) -> None:
    """Add to each impact what happened to one name. Only a name that had succeeded, or stalled, can have an outage."""
    worked_s = line.successes.after(0)
    troubles = [period for impact in impacts if worked_s < impact.begin_s for period in _troubles(line, impact)]
    incidents = list(outages_around(name, line, troubles, [impact.begin_s for impact in impacts], whole))
    for impact in impacts:
        first = bisect_left(incidents, impact.begin_s - IN_FLIGHT_S - 2 * line.blur_s, key=lambda part: part.last_s)
        until_s = max(impact.next_s, impact.begin_s + IN_FLIGHT_S + 2 * line.blur_s)
        stop = bisect_left(incidents, until_s, key=lambda part: part.first_s) if worked_s < impact.begin_s else 0
        while stop > first and _was_caught_by_next_fault(line, impact, incidents[stop - 1]):
            stop -= 1
        stalled = [
            stall
            for stall in stalls
            if stall.end_s > impact.begin_s and stall.begin_s < min(impact.stop, impact.deadline_s)
            if not (stall.has_ended and only_slows(impact.fault))
        ]
        if worked_s < impact.begin_s or stalled:
            impact.outages[name] = _outage(line, impact, incidents[first:stop] + stalled)
        if worked_s < math.inf and not only_slows(impact.fault):
            harmed_s = [*_harmed(line, impact, had_outage=stop > first), *_trickle(line, impact, name)]
            harmed_s += [wait.last_s for wait in _held_up_in_outage(line, impact, incidents[first:stop])]
            harmed_s += [burst.last_s for burst in line.failures_in(impact.healed_s, impact.lingering_until_s)]
            impact.harmed_until_s[name] = max(harmed_s, default=0.0)


def _was_caught_by_next_fault(line: Availability, impact: Impact, incident: Incident) -> bool:
    """Whether the name had worked again, and only ordinary failures or requests in flight preceded the next fault."""
    if not max(impact.next_s - HANGS_S, _first_until_s(line, impact)) < incident.first_s:
        return False
    failures = line.failures_in(incident.first_s - line.blur_s, impact.next_s)
    were_in_flight = all(burst.ended_s > impact.next_s for burst in failures)
    return incident.last_s > impact.next_s and (were_in_flight or line.usual.failed > 0)


def _troubles(line: Availability, impact: Impact) -> Iterator[Period]:
    if line.failures:
        yield from failures_within(line, failing_after_fault(line, impact.first, impact.stop))
    if not line.usual.failed:  # users that wait for a timeout send too little to make up a share of the requests
        during = line.failures_in(impact.first, min(impact.healed_s, impact.stop))
        limit = tolerated_share(line.usual)
        yield from (burst[:2] for burst in during if burst.has_stalled or line.at(int(burst.first_s)).share > limit)
    yield from (wait[:2] for wait in waits_after_fault(line, impact))


def waits_after_fault(line: Availability, impact: Impact) -> Iterator[Sign]:
    """Yield the waits that are outages. The longer ago the fault, the more likely is a request merely slow."""
    delay_s = 0.0
    if only_slows(impact.fault):
        delay_s = HANGS_S + STALL_FACTOR * line.median_s(
            int(impact.begin_s) + 1, int(min(impact.healed_s, impact.stop))
        )
    first_until_s = _first_until_s(line, impact)
    for wait in line.waits_in(impact.begin_s - line.longest_s, impact.next_s):
        is_delayed = wait.ending == Ending.SUCCEEDED and wait.last_s - wait.first_s < delay_s
        if wait.last_s < impact.begin_s - line.blur_s or is_delayed:
            continue
        # A graceful stop can take minutes, and a brief wait in its middle is far from both the signal and the exit.
        is_midway = impact.begin_s + HANGS_S < wait.sent_s and wait.last_s < impact.injected_s - HANGS_S
        is_brief = wait.ending == Ending.SUCCEEDED and wait.took_s < HANGS_S
        if is_midway and is_brief and not impact.fault.traits.acts_in_turn:
            continue
        is_first = wait.sent_s <= first_until_s
        is_soon = wait.sent_s <= impact.healed_s + HANGS_S and line.successes.after(wait.last_s) < math.inf
        is_endless = wait.ending == Ending.ABANDONED or wait.took_s >= impact.bound_s
        is_before_shutdown = wait.first_s < line.end_s - HANGS_S
        if is_first or (is_hang(line, wait) and (is_soon or is_endless) and is_before_shutdown):
            yield wait


def _first_until_s(line: Availability, impact: Impact) -> float:
    """Return until when requests are among the first after a fault, so that any unusual wait of theirs is an outage."""
    worked_s = line.successes.after(line.caught_up_s(impact.injected_s) + IN_FLIGHT_S)
    return max(impact.begin_s + HANGS_S, min(max(worked_s, impact.injected_s + HANGS_S), impact.healed_s))


def _held_up_in_outage(line: Availability, impact: Impact, incidents: Sequence[Incident]) -> list[Sign]:
    """Return the requests that a stall of the generator held up, and that the fault may have harmed as well."""
    until_s = max([_first_until_s(line, impact), *(part.end_s for part in incidents)])
    return [wait for wait in line.held_up if impact.begin_s < wait.last_s and wait.sent_s < min(until_s, impact.next_s)]


def _stuck_since_s(line: Availability, impact: Impact, until_s: float) -> float | None:
    """Return when the last harmed request was sent, if that was before the heal and none succeeded late."""
    signs = [*line.failures_in(0, until_s + GAP_S), *line.waits_in(0, until_s)]
    late = [sign for sign in signs if sign.ended_s >= impact.deadline_s]
    if not late or any(sign.ending == Ending.SUCCEEDED for sign in late):
        return None
    # After a long timeout, the timeline omits a shorter hang that the end of the load interrupted.
    bursts = (burst for name in line.request_names for burst in line.latency.bursts(name or ""))
    abandoned = (burst for burst in bursts if burst.ending == Ending.ABANDONED)
    retries_s = (burst.last_sent_s for burst in abandoned if burst.last_ended_s - burst.last_sent_s >= impact.bound_s)
    sent_s = max([*(sign.sent_s for sign in signs), *retries_s]) + line.blur_s
    return sent_s if sent_s < impact.healed_s else None


def _outage(line: Availability, impact: Impact, incidents: Sequence[Incident]) -> Outage:
    successes, deadline_s, blur_s = line.successes, impact.deadline_s, line.blur_s
    worked_s = successes.after(impact.begin_s + IN_FLIGHT_S + blur_s)
    # Trouble that came and went after a recovery in time has another cause.
    found = [part for part in incidents if part.series_s <= deadline_s or not part.has_ended or worked_s > part.first_s]
    outage = Outage(_facts_of(line, impact, found, worked_s), _count_failures(line, impact), is_exact=not blur_s)
    outage.has_resumed = successes.between(impact.injected_s + HANGS_S + blur_s, min(impact.next_s, deadline_s)) > 0
    outage.set_incidents(found, impact.begin_s)
    failures = line.failures_in(impact.first, outage.end_s) if outage.is_exact else []
    outage.timed_out_s = max((burst.ended_s for burst in failures if burst.has_stalled), default=0.0)
    if outage.facts.is_late and all(part.symptom in (FAILED, HUNG) for part in found):
        outage.stuck_since_s = _stuck_since_s(line, impact, outage.last_s)
    if not found and not outage.facts.was_seen_to_end:  # its only requests failed, too few for an outage so far
        final = outages_around("", line, [(line.end_s, line.end_s)])
        outage.set_incidents([part for part in final if part.first_s < impact.next_s], impact.begin_s)
    return outage


def _count_failures(line: Availability, impact: Impact) -> int:
    """Count those of a fault's window. The first fault is also charged with the requests that were in flight."""
    earlier = line.failures_in(0, impact.first) if impact.first == line.usual_until < impact.stop else []
    in_flight = (burst for burst in earlier if burst.ended_s >= impact.first)
    held_up = (sign for sign in line.held_up if sign.ending is None and impact.first <= sign.ended_s < impact.stop)
    return line.counts(impact.first, impact.stop).failed + count_of(in_flight) + count_of(held_up)


def _facts_of(line: Availability, impact: Impact, found: Sequence[Incident], worked_s: float) -> Facts:
    """Return what a name's own timeline shows. `worked_s` is its first success after the fault."""
    deadline_s, have_ended = impact.deadline_s, all(part.has_ended for part in found)

    def passes_deadline(part: Incident) -> bool:
        is_brief_relapse = worked_s < part.series_s > deadline_s and part.last_s - part.series_s < RELAPSE_S
        is_late = min(part.last_s, impact.next_s, line.end_s) >= deadline_s
        return is_late and not is_brief_relapse and part.symptom != IDLE

    if late := list(filter(passes_deadline, found)):
        is_proven = any(part.proven_until_s >= deadline_s for part in late)
        may_be_idle = not is_proven and any(part.idle_since_s < deadline_s for part in late)
        has_stall = not is_proven and not may_be_idle  # nothing else leaves a sign unproven
        return Facts(
            was_seen_to_end=have_ended, is_late=is_proven, may_be_idle=may_be_idle, has_stall_at_deadline=has_stall
        )
    if have_ended and _is_deadline_in_stall(line, impact, found):
        return Facts(has_stall_at_deadline=True)
    if not found and worked_s == math.inf:
        # Its failures may be too few to tell from its usual ones.
        has_failed = bool(line.failures_in(impact.begin_s, math.inf))
        return Facts(was_requested=has_failed, was_seen_to_end=not has_failed)
    return Facts(was_seen_to_end=have_ended)


def _is_deadline_in_stall(line: Availability, impact: Impact, incidents: Sequence[Incident]) -> bool:
    """Whether a name may still have been down when a stall began that outlasted the deadline."""
    deadline_s = impact.deadline_s
    if deadline_s >= impact.next_s or not (stalls := line.stalls.long(deadline_s, deadline_s)):
        return False
    if any(part.last_s >= stalls[0].begin_s - HANGS_S and part.first_s < deadline_s < part.end_s for part in incidents):
        return True
    return any(wait.sent_s <= impact.healed_s and deadline_s < wait.last_s for wait in line.held_up)


def _harmed(line: Availability, impact: Impact, *, had_outage: bool) -> Iterator[float]:
    """Yield the ends of requests that the fault may have harmed while others succeeded, as when one replica is down."""
    during = impact.first, min(impact.healed_s, impact.next_s)
    if line.failures and line.failures[0].first_s >= impact.begin_s:  # it had never failed before
        yield from (
            burst.last_s
            for burst in line.failures_in(*during)
            if line.at(int(burst.first_s)).share > MIN_UNPLANNED_SHARE
        )
    for wait in line.waits_in(*during):
        # Others overtook it early on, or the heal released it. A client's short backoff may end then by chance.
        is_held = had_outage and wait.ended_s - wait.last_s > max(HANGS_S + 2 * line.blur_s, wait.took_s / 2)
        is_long = wait.took_s > min(HANGS_S, (impact.healed_s - impact.begin_s) / 2)
        is_released = is_long and abs(wait.ended_s - impact.healed_s) < IN_FLIGHT_S
        if wait.ending == Ending.SUCCEEDED and (is_held or is_released):
            yield wait.ended_s


def _trickle(line: Availability, impact: Impact, name: str) -> Iterator[float]:
    """Yield the ends of the long waits that follow an outage without a break, while few requests succeed.

    Such late replies do not show that the outage is over. A server that works off a backlog answers many.
    """
    if line.blur_s or name not in impact.outages or not (until_s := impact.outages[name].last_s):
        return
    usual_per_s = line.usual.ok / max(line.usual_until - line.begin_s, 1)
    for wait in line.waits_in(until_s, impact.next_s):
        is_long = wait.ending == Ending.SUCCEEDED and wait.took_s >= HANGS_S
        is_starved = STALL_FACTOR * line.successes.between(wait.sent_s, wait.ended_s) < usual_per_s * wait.took_s
        if is_long and is_starved and wait.sent_s <= until_s + HANGS_S and wait.ended_s <= impact.next_s:
            until_s = max(until_s, wait.ended_s)
            yield until_s
