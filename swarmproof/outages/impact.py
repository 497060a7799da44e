"""What the users saw of each fault, per request name: the source of liveness, `recovery` and the fault lines.

The period of a fault lasts until the next fault, so no failure counts twice. Every name that has succeeded before is
examined, whatever the target was: only the users' requests show what depends on what.
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import Any, Final

from swarmproof.outages.affected import is_connection_attempt
from swarmproof.outages.downtime import Period, joined, split, without_delays
from swarmproof.outages.exact import Exact
from swarmproof.outages.timeline import Timeline, Trouble
from swarmproof.records.faults import FaultRecord
from swarmproof.records.latency import LatencyStore
from swarmproof.records.steps import tracked

NS_PER_S: Final = 1_000_000_000
#: Requests must work again this long after a heal: twenty election timeouts.
RECOVERY_BOUND_S: Final = 10.0
#: Trouble that begins only after the deadline must last this long, and to the end, to count as a relapse.
RELAPSE_S: Final = 3
#: A name is missing when at its earlier rate so many more requests would have ended.
MISSING_REQUESTS: Final = 20
#: A name with no more requests than this for each user may belong to `on_start`.
ON_START_REQUESTS: Final = 3
#: From this rate on, a second without a success is part of the outage before it.
STEADY_PER_S: Final = 5
#: Successes after intermittent failures show a recovery when they are less likely than this to be luck.
LUCK: Final = 0.01
#: A success this soon after a fault may have been answered before it.
IN_FLIGHT_S: Final = 0.25
#: The kinds of fault that take several nodes down in turn.
ROLLING: Final = "rolling-kill"
IN_TURN: Final = (ROLLING, "rolling-restart")


class State(Enum):
    WORKS = "works"
    FAILS = "failed or hung after the deadline"
    OPEN = "had not recovered when the period ended"
    UNTRIED = "was not requested again"


@dataclass(slots=True)
class Outage:
    """One request name after one fault. `periods`: (begin, end) in seconds of the monotonic clock."""

    state: State
    failed: int
    periods: list[tuple[float, float]]
    is_exact: bool = False
    #: Whether it was seen to end, in time or not.
    has_ended: bool = True
    #: The separate outages within `periods`.
    downtime: list[Period] = field(default_factory=list)

    @property
    def longest_s(self) -> float:
        return max((end - begin for begin, end in self.downtime), default=0.0)

    @property
    def end_s(self) -> float:
        return self.periods[-1][1] if self.periods else 0.0


@dataclass(slots=True)
class Impact:
    """One fault, whose seconds are from `first` to before `stop`. `healed_s`: when no fault so far was active."""

    fault: FaultRecord
    first: int
    stop: int
    healed_s: float
    outages: dict[str, Outage] = field(default_factory=dict)

    @property
    def begin_s(self) -> float:
        return self.fault.requested_ns / NS_PER_S

    @property
    def injected_s(self) -> float:
        """When its last victim was gone."""
        if self.fault.kind in IN_TURN:
            return self.healed_s
        return self.begin_s + (self.fault.figures.get("exit_s") or self.fault.figures.get("cut_s") or 0)

    @property
    def unrecovered(self) -> list[str]:
        return [name for name, outage in self.outages.items() if not outage.has_ended]

    @property
    def is_observed(self) -> bool:
        return any(outage.state is not State.UNTRIED for outage in self.outages.values())

    @property
    def outage_s(self) -> float | None:
        """The longest single outage of any name; 0 without one, None if its end was not seen."""
        if self.unrecovered or not self.is_observed:
            return None
        return round(max(outage.longest_s for outage in self.outages.values()), 4)

    @property
    def downtime(self) -> list[Period]:
        """When any name had an outage, in seconds since the fault."""
        periods = joined(period for outage in self.outages.values() for period in outage.downtime)
        return [(begin - self.begin_s, end - self.begin_s) for begin, end in periods]

    @property
    def recovery_s(self) -> float | None:
        """From the fault until every name worked again; 0 without an outage, None if that was not seen."""
        if self.unrecovered or not self.is_observed:
            return None
        if self.fault.kind in IN_TURN:
            return self.outage_s
        return round(max(0.0, *(outage.end_s - self.begin_s for outage in self.outages.values())), 4)

    @property
    def is_exact(self) -> bool:
        """Otherwise its times are rounded up to the end of a second."""
        return all(outage.is_exact for outage in self.outages.values() if outage.periods)


def impacts_of(
    faults: Iterable[FaultRecord], latency: LatencyStore, facts: Mapping[str, Any], exact: Exact | None = None
) -> list[Impact]:
    """For each fault that took effect, in the order of time. `facts`: run.json."""
    span = latency.span()
    impacts: list[Impact] = []
    healed_s = 0.0
    for fault in sorted((fault for fault in faults if fault.took_effect), key=lambda fault: fault.requested_ns):
        first = math.floor(fault.requested_ns / NS_PER_S - span.blur_s)
        healed_s = max(healed_s, span.end_s if fault.healed_ns is None else fault.healed_ns / NS_PER_S)
        if impacts:
            impacts[-1].stop = first
        impacts.append(Impact(fault, first, int(span.end_s) + 1, healed_s))
    if not impacts:
        return []
    bound_s = _number(facts, "evidence", "recovery_within_s", RECOVERY_BOUND_S)
    on_start = ON_START_REQUESTS * _number(facts, "load", "users", math.inf)
    unanswered = latency.unanswered()
    blocked_s = max((waited_s for _, waited_s in latency.evidence.blocked.values()), default=0.0)
    for name in tracked("analysing outages", _request_names(latency)):
        line = Timeline(latency, name, impacts[0].first, span.end_s, unanswered.get(name, (0, 0))[0])
        own = exact if exact is not None and exact.covers(name) else None
        later = None
        failures: list[Trouble] = []
        for impact in reversed(impacts):
            if not line.good or line.good[0] > impact.begin_s:
                break
            outage = _outage(line, impact, bound_s, span.end_s, own)
            if later is not None:
                _continue(outage, later, impact)
            elif own is None and line.usual.ok > on_start and _is_missing(line, impacts, span.end_s, blocked_s):
                hangs = blocked_s >= RELAPSE_S and span.end_s > impact.healed_s + bound_s
                outage.state = State.FAILS if hangs or outage.state is State.FAILS else State.OPEN
                outage.has_ended = False
                outage.periods = joined([*outage.periods, (max(line.good[-1], impact.begin_s), span.end_s)])
            failures += line.failures(impact.first, impact.stop)
            ended = outage.periods if outage.has_ended else outage.periods[:-1]
            outage.downtime = [part for period in ended for part in split(period, line, failures, own)]
            outage.downtime += outage.periods[len(ended) :]  # occasional successes did not end this one
            impact.outages[name] = later = outage
    for impact in impacts:
        _excuse_untried(impact, span.end_s)
    return impacts


def _request_names(latency: LatencyStore) -> list[str]:
    """Connection attempts are part of other requests, unless the users got no further than connecting."""
    last = {name: max(latency.seconds(name), default=0) for name in latency.operations()}
    last_call = max((at_s for name, at_s in last.items() if not is_connection_attempt(name)), default=0)
    return [name for name, at_s in last.items() if not is_connection_attempt(name) or at_s > last_call + RELAPSE_S]


def _outage(line: Timeline, impact: Impact, bound_s: float, end_s: float, exact: Exact | None) -> Outage:
    first, stop, deadline_s = impact.first, impact.stop, impact.healed_s + bound_s
    failed = line.counts(first, stop).failed
    waits = list(line.waits(first, stop, int(impact.injected_s), int(impact.healed_s), bound_s))
    failures = list(line.failures(first, stop))
    if not failures:
        waits = without_delays(waits, line, impact.fault, min(impact.healed_s, stop))
    # Brief waits occur throughout a rolling fault. Requests succeed between them, so they do not add up to one outage.
    stalls = [one for one in waits if one.is_brief and impact.fault.kind in IN_TURN and _has_ended(line, one, impact)]
    troubles = _merged({*failures, *waits}.difference(stalls))
    # What came and went after a recovery in time is not this fault's.
    troubles = [one for one in troubles if one.first <= deadline_s or _is_lasting(line, one, impact)]
    periods = [_period(line, trouble, impact, end_s, exact) for trouble in troubles]
    # A brief wait at the end of a trouble must not hide the failures before it.
    periods += [_period(line, one, impact, end_s, exact) for one in failures if one.first <= deadline_s]
    if stalls:
        spans = ((*_period(line, one, impact, end_s, exact), one.took_s) for one in stalls)
        length_s, until_s = max((min(until - begin, took_s), until) for begin, until, took_s in spans)
        if all(end - begin < length_s for begin, end in periods):
            periods.append((until_s - length_s, until_s))
        if not troubles:
            return Outage(State.WORKS, failed, periods, exact is not None)
    if not troubles:
        state = State.WORKS if line.counts(math.ceil(impact.begin_s + IN_FLIGHT_S), stop).ok else State.UNTRIED
        if state is State.UNTRIED and line.counts(first + 1, stop).failed:  # too few to tell from its usual failures
            return Outage(State.OPEN, failed, [(impact.begin_s, min(stop, end_s))], has_ended=False)
        return Outage(state, failed, [])
    last = troubles[-1]
    has_ended = _has_ended(line, last, impact)
    if has_ended:
        state = State.FAILS if last.last >= deadline_s and not last.is_brief else State.WORKS
    else:
        never_worked = not line.counts(int(impact.healed_s) + 1, stop).ok
        is_lasting = never_worked or last.first <= deadline_s or last.last - last.first >= RELAPSE_S
        state = State.FAILS if last.last >= deadline_s and is_lasting else State.OPEN
    return Outage(state, failed, joined(periods), exact is not None, has_ended)


def _is_lasting(line: Timeline, trouble: Trouble, impact: Impact) -> bool:
    """Whether there was no recovery before it, or none after it."""
    return not line.counts(impact.first + 1, trouble.first).ok or not _has_ended(line, trouble, impact)


def _has_ended(line: Timeline, trouble: Trouble, impact: Impact) -> bool:
    in_last = line.counts(trouble.last, trouble.last + 1)
    successes = line.counts(trouble.last + 1, impact.stop).ok + (0 if in_last.failed else in_last.ok)
    during = line.counts(trouble.first + 1, trouble.last)
    return successes > 0 and (not during.failed or (1 - during.share) ** successes < LUCK)


def _period(line: Timeline, trouble: Trouble, impact: Impact, end_s: float, exact: Exact | None) -> tuple[float, float]:
    last = trouble.last
    if line.rate >= STEADY_PER_S:  # clients that back off send nothing that could fail
        last = line.success_after(last - 1) or last
    begin_s = max(trouble.first, impact.begin_s)
    until_s = min(last + 1, impact.stop, end_s)
    if exact is not None and line.counts(last, last + 1).ok:
        period_ns = int(begin_s * NS_PER_S), int(until_s * NS_PER_S)
        moment_s = exact.end_of_trouble_ns(*period_ns, failures=not trouble.is_brief) / NS_PER_S
        until_s = moment_s if trouble.is_brief else max(moment_s, min(last, until_s))
    return begin_s, max(begin_s, until_s)


def _continue(outage: Outage, later: Outage, impact: Impact) -> None:
    """What was undecided when the next fault came is decided after that one."""
    boundary_s = impact.stop
    if outage.has_ended and outage.state is not State.UNTRIED:
        return
    if later.state is State.UNTRIED:
        return
    if impact.first == boundary_s:  # two faults in one second cannot be told apart
        outage.periods, outage.is_exact = list(later.periods), later.is_exact
    elif later.periods and later.periods[0][0] <= boundary_s + 1 and outage.end_s >= boundary_s:
        outage.periods[-1] = (outage.periods[-1][0], later.periods[0][1])
    outage.has_ended = later.has_ended
    if outage.state is not State.FAILS:
        outage.state = State.WORKS if later.has_ended else State.OPEN


def _is_missing(line: Timeline, impacts: Sequence[Impact], end_s: float, blocked_s: float) -> bool:
    """A busy name that ceased with a fault, or when users got blocked in a client that reports nothing in flight."""
    last = line.good[-1]
    with_a_fault = any(impact.first - 1 <= last <= impact.first + 1 for impact in impacts)
    with_users = blocked_s >= RELAPSE_S and last >= max(impacts[0].first, end_s - blocked_s - RELAPSE_S)
    return (
        (with_a_fault or with_users) and end_s - last > RELAPSE_S and line.rate * (end_s - last - 1) >= MISSING_REQUESTS
    )


def _excuse_untried(impact: Impact, end_s: float) -> None:
    """A name that failed only while that was to be expected, and was not sent again, says nothing about recovery."""
    working = [outage.end_s for outage in impact.outages.values() if outage.state is State.WORKS]
    if not working:
        return
    expected_s = math.ceil(max(*working, impact.healed_s if impact.healed_s < end_s else 0.0))
    for outage in impact.outages.values():
        if outage.state is State.OPEN and outage.periods and outage.end_s <= min(expected_s, end_s - 1):
            outage.state, outage.has_ended = State.UNTRIED, True


def _merged(troubles: Iterable[Trouble]) -> list[Trouble]:
    merged: list[Trouble] = []
    for trouble in sorted(troubles):
        if not merged or trouble.first > merged[-1].last + 1:
            merged.append(trouble)
        elif (trouble.last, not trouble.is_brief) > (merged[-1].last, not merged[-1].is_brief):
            merged[-1] = trouble._replace(first=merged[-1].first)
    return merged


def _number(facts: Mapping[str, Any], table: str, key: str, default: float) -> float:
    values = facts.get(table)
    value = values.get(key) if isinstance(values, dict) else None
    return value if isinstance(value, int | float) and not isinstance(value, bool) else default
