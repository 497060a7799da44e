"""The outages on the users' timelines, by fault: the source of liveness, `recovery`, outages.csv and the outage bands.

The window of a fault lasts until the next fault, so no failure counts twice. Every name that has succeeded before is
examined, whatever the target was: only the users' requests show what depends on what.
"""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import zip_longest
from typing import Any, Final

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages.affected import Clients
from swarmproof.judge.outages.availability import GAP_S, HANGS_S, Availability
from swarmproof.judge.outages.detection import (
    IN_FLIGHT_S,
    RECOVERY_BOUND_S,
    RELAPSE_S,
    Outage,
    State,
    Window,
    find_outages,
    troubled_until_s,
)
from swarmproof.judge.outages.history import UserHistory
from swarmproof.judge.outages.incidents import (
    ALL_NAMES,
    answered_names,
    find_incidents,
    is_witness,
    request_names,
    subjects_of,
)
from swarmproof.judge.outages.periods import FAILED, HUNG, LATE_S, STALLED, Incident, Period, narrowed, outages_around
from swarmproof.judge.outages.reconnects import Reconnects, ScriptCause
from swarmproof.judge.outages.stalls import Proof, StreamStall, find_stalls
from swarmproof.records.measurements.latency import CANCELLED, OK, LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.steps import tracked

__all__ = ["IN_TURN", "RECOVERY_BOUND_S", "ROLLING", "Impact", "Outage", "State", "impacts_of"]

#: The kinds of fault that take several nodes down in turn.
ROLLING: Final = "rolling-kill"
IN_TURN: Final = (ROLLING, "rolling-restart", "restart")

#: The kinds of fault that end a process, and so all its connections.
_ENDING_KINDS: Final = frozenset({"kill", "term", "power", *IN_TURN})
_SLOWING_KINDS: Final = frozenset({"slow-fsync", "cpu-limit"})
_SLOWING_TOXICS: Final = frozenset({"latency", "jitter", "bandwidth", "slicer"})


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
    _is_blackout: bool = False
    #: When this and earlier faults restarted a server that the users had connected to, at the earliest.
    restarts_s: tuple[float, ...] = ()
    #: When requests succeeded again after that blackout.
    resumed_s: float = 0.0
    #: Until when requests failed or were held whose names had not succeeded before the fault.
    new_names_s: float = 0.0

    def script_cause(self, latency: LatencyStore, name: str, bound_s: float) -> ScriptCause | None:
        """Return how the script may have prolonged an outage of this name; None if it cannot have."""
        reconnects = Reconnects(latency, name, self.stop)
        return reconnects.cause(self.begin_s, self.healed_s, self.healed_s + bound_s, self.restarts_s)

    @property
    def begin_s(self) -> float:
        """When the fault was requested."""
        return self.fault.requested_ns / NS_PER_S

    @property
    def injected_s(self) -> float:
        """When the injection was complete, for example when the last node that it killed had exited."""
        if self.fault.kind in IN_TURN:
            return self.healed_s
        return self.begin_s + (self.fault.figures.get("exit_s") or self.fault.figures.get("cut_s") or 0)

    @property
    def unrecovered(self) -> list[str]:
        """The request names whose outage was not seen to end."""
        return [name for name, outage in self.outages.items() if not outage.has_ended]

    @property
    def is_observed(self) -> bool:
        """Whether any name was requested again after the fault."""
        return any(outage.state is not State.UNTRIED for outage in self.outages.values())

    @property
    def is_untested(self) -> bool:
        """Whether the requests show neither an outage nor that anything worked during the fault."""
        return self._is_blackout and not any(outage.longest_s for outage in self.outages.values())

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
        """The most time from the fault until every name worked again; 0 without an outage, None if it is unknown."""
        if self.unrecovered or not self.is_observed or self.is_untested:
            return None
        if self.fault.kind in IN_TURN:
            return self.outage_s
        ends_s = (max(outage.end_s, outage.held_until_s) for outage in self.outages.values())
        return round(max(self.begin_s, self.resumed_s, self.new_names_s, *ends_s) - self.begin_s, 4)

    @property
    def outage_at_least_s(self) -> float:
        """The least that the longest outage lasted."""
        return round(max((outage.at_least_s for outage in self.outages.values()), default=0.0), 4)

    @property
    def recovery_at_least_s(self) -> float:
        """The time from the fault until a request last failed or waited."""
        if self.fault.kind in IN_TURN:
            return self.outage_at_least_s
        return round(max([0.0, *(outage.last_s - self.begin_s for outage in self.outages.values())]), 4)

    @property
    def is_exact(self) -> bool:
        """Whether the run recorded exact times. Otherwise they are rounded outwards to whole seconds."""
        return all(outage.is_exact for outage in self.outages.values() if outage.periods)


def impacts_of(
    faults: Iterable[FaultRecord],
    latency: LatencyStore,
    facts: Mapping[str, Any],
    exact: UserHistory | None = None,
    *,
    end_s: float | None = None,
    pause: Callable[[], None] = lambda: None,
    incidents: Sequence[Incident] | None = None,
) -> list[Impact]:
    """Return the impact of each fault that took effect, in the order of time.

    `facts` is run.json, and `exact` the users' history, which only runs of earlier releases need. While the load is
    running, `end_s` says until when the latencies are complete, and `pause` is called before each request name.
    `incidents` saves finding them again.
    """
    span = latency.span()
    end_s = span.end_s if end_s is None else end_s
    impacts: list[Impact] = []
    healed_s = 0.0
    for fault in sorted((fault for fault in faults if fault.took_effect), key=lambda fault: fault.requested_ns):
        first = math.floor(fault.requested_ns / NS_PER_S - span.blur_s)
        healed_s = max(healed_s, end_s if fault.healed_ns is None else fault.healed_ns / NS_PER_S)
        if impacts:
            impacts[-1].stop = first
        impacts.append(Impact(fault, first, int(end_s) + 1, healed_s))
    if not impacts:
        return []
    bound_s = _bound_s(RunInfo.from_json(facts))
    if incidents is None:
        incidents = incidents_of(latency, facts, end_s, pause, [impact.fault for impact in impacts])
    windows = [_window_of(impact, later, bound_s) for impact, later in zip_longest(impacts, impacts[1:])]

    def timeline(names: Sequence[str]) -> Availability:
        history = exact if exact is not None and names and all(map(exact.covers, names)) else None
        return Availability(latency, names, end_s, usual_until=impacts[0].first, history=history, pause=pause)

    names, subjects = request_names(latency), subjects_of(latency)
    for name in tracked("analysing outages", names):
        line = timeline(subjects.get(name, [name]))
        outages = find_outages(name, line, windows)
        for index, impact in enumerate(impacts):
            if index in outages:
                impact.outages[name] = outages[index]
            else:
                impact.new_names_s = max(impact.new_names_s, troubled_until_s(line, windows[index]))
    # A page that has only failed, even before the faults, shows nothing about them.
    together = [
        name
        for name in answered_names(latency) or names
        if latency.outcomes(name)[OK] or not any(latency.outcomes(name, None, impacts[0].first))
    ]
    dials = [name for name in latency.rows_in(Role.CONNECT) if together and name not in together]
    whole, pushes = timeline([*together, *dials]), latency.rows_in(Role.PUSH)
    for impact, window in zip(impacts, windows, strict=True):
        during = [incident for incident in incidents if _begins_in(incident, window)]
        blackout = _blackout(impact, window, whole)
        # Nobody has to ask for a push, so the time without one is the server's.
        asked = {name: outage for name, outage in impact.outages.items() if name not in pushes}
        if 0 < impact.resumed_s < end_s and all(outage.state is not State.WORKS for outage in asked.values()):
            # The users went on to other names. Those may never have worked, so their failures convict nobody.
            for outage in find_outages(ALL_NAMES, whole, [window]).values():
                outage.state = State.OPEN if outage.state is State.FAILS else outage.state
                asked[ALL_NAMES] = impact.outages[ALL_NAMES] = outage
        _excuse_untried(asked, window, blackout, whole)
        _share_bounds(impact, [outage for outage in asked.values() if outage.has_ended], blackout, during)
        for silence in (incident for incident in during if incident.is_doubtful):
            _add_silence(silence, impact, impacts[-1])
    disturbed = [(impact.begin_s, impact.healed_s) for impact in impacts]
    for name in names:
        for stall in find_stalls(latency.evidence.streams, name, disturbed):
            _add_stall(name, stall, impacts, bound_s)
    _add_script_causes(impacts, latency, Clients(facts, ()), bound_s)
    return impacts


def _begins_in(incident: Incident, window: Window) -> bool:
    """Whether it began under a fault, and is neither the fault's purpose nor an outage past its deadline."""
    if not window.first <= incident.first_s <= min(window.healed_s + 2 * incident.is_doubtful, window.next_s):
        return False
    is_in_time = incident.has_ended and incident.last_s < window.deadline_s
    return incident.is_doubtful and not is_in_time if window.is_slowed else incident.is_doubtful or is_in_time


def _blackout(impact: Impact, window: Window, whole: Availability) -> list[Incident]:
    """Note whether no request of any name succeeded while the fault was in effect, and return that outage."""
    fault = impact.fault
    if fault.healed_ns is None or window.is_slowed or fault.kind in IN_TURN or not impact.outages:
        return []
    begin_s = max(window.injected_s, (fault.effect_ns or 0) / NS_PER_S) + GAP_S + whole.blur_s
    # A server answers before its heal is recorded, and a restarted one before it is seen to be ready.
    restarted_s = window.injected_s + (fault.figures.get("away_s") or 0)
    healed_s = min(fault.healed_ns / NS_PER_S - GAP_S, window.next_s, whole.end_s)
    end_s = (min(restarted_s, healed_s) if restarted_s > begin_s else healed_s) - whole.blur_s
    if not begin_s + whole.blur_s < end_s <= (resumed_s := whole.successes.after(begin_s)):
        return []
    outages = outages_around(ALL_NAMES, whole, [(begin_s, begin_s)], [window.begin_s, window.next_s])
    found = [outage for outage in outages if outage.last_s >= window.first and outage.first_s < window.healed_s]
    impact._is_blackout = True
    impact.resumed_s = found[-1].end_s if found and found[-1].has_ended else resumed_s + whole.blur_s
    return [outage for outage in found if outage.has_ended]


def _share_bounds(impact: Impact, outages: list[Outage], blackout: list[Incident], during: list[Incident]) -> None:
    """Narrow the outage of each name by those of the others, and add those that only several names together show."""
    parts = [part for outage in outages for part in outage.incidents]
    remaining = iter(narrowed(parts, [*blackout, *filter(is_witness, during)]))
    for outage in outages:
        outage.set_incidents([next(remaining) for _ in outage.incidents], impact.begin_s)
    proven = (incident for incident in during if incident.symptom in (FAILED, HUNG) and not incident.is_suspicion)
    for incident in (*blackout, *proven):
        if not _is_listed(incident, impact, IN_FLIGHT_S if incident in blackout else HANGS_S):
            outage = impact.outages.setdefault(incident.name, Outage(State.WORKS, 0, [], impact.is_exact))
            outage.set_incidents(outage.incidents or [incident], impact.begin_s)


def _is_listed(incident: Incident, impact: Impact, spare_s: float = HANGS_S) -> bool:
    """Whether it lies within the outages that a fault is known to have caused."""
    periods = ((impact.begin_s + begin, impact.begin_s + end) for begin, end in impact.downtime)
    return any(incident.lies_within(*period, spare_s) for period in periods)


def _add_silence(silence: Incident, impact: Impact, last: Impact) -> None:
    """A name that fell silent under a fault shows no recovery until it is heard again."""
    if silence.has_ended:
        if not _is_listed(silence, impact, RELAPSE_S):
            impact._is_blackout, impact.resumed_s = True, max(impact.resumed_s, silence.end_s)
    elif (outage := last.outages.get(silence.name)) and outage.state is not State.FAILS:
        outage.state, outage.has_ended, outage.has_ceased, outage.reason = State.OPEN, False, True, silence.meanwhile


def _add_script_causes(impacts: Sequence[Impact], latency: LatencyStore, clients: Clients, bound_s: float) -> None:
    restarts_s: tuple[float, ...] = ()
    for impact in impacts:
        fault = impact.fault
        is_restart = fault.kind in _ENDING_KINDS and impact.healed_s < impact.stop - 1
        if is_restart and clients.hit_all_behind(fault, latency.evidence.destinations):
            restarts_s += (impact.begin_s + (0 if fault.kind in IN_TURN else fault.figures.get("away_s") or 0),)
        impact.restarts_s = restarts_s
        for name, outage in impact.outages.items():
            # One that ended with the fault, give or take the clients' backoff, was not prolonged.
            if not outage.has_ended or outage.last_s > impact.healed_s + RELAPSE_S:
                cause = impact.script_cause(latency, name, bound_s)
                if cause and (not outage.has_ended or outage.last_s > cause.since_s + RELAPSE_S):
                    outage.script_cause = cause
                    outage.state = State.OPEN if outage.state is State.FAILS else outage.state


def incidents_of(
    latency: LatencyStore,
    facts: Mapping[str, Any],
    end_s: float | None = None,
    pause: Callable[[], None] = lambda: None,
    faults: Iterable[FaultRecord] = (),
) -> list[Incident]:
    """Return what the requests show by themselves. The arguments are those of `impacts_of`."""
    info = RunInfo.from_json(facts)
    end_s = latency.span().end_s if end_s is None else end_s
    faults_s = [fault.requested_ns / NS_PER_S for fault in faults if fault.took_effect]
    return find_incidents(latency, info.load, _bound_s(info), end_s, pause, faults_s=faults_s)


def unplanned(incidents: Iterable[Incident], impacts: Sequence[Impact], facts: Mapping[str, Any]) -> list[Incident]:
    """Return the outages and silences among `beside_faults`."""
    return [one for one in beside_faults(incidents, impacts, facts) if not one.is_suspicion]


def beside_faults(incidents: Iterable[Incident], impacts: Sequence[Impact], facts: Mapping[str, Any]) -> list[Incident]:
    """Return the incidents that are no part of a fault's impact, without cold starts."""
    info = RunInfo.from_json(facts)
    bound_s, warm_s = _bound_s(info), (info.load.warm_up_end_ns or 0) / NS_PER_S

    def is_covered(incident: Incident, impact: Impact) -> bool:
        if not impact.begin_s - HANGS_S <= incident.first_s < impact.stop + 1:
            return False
        if only_slows(impact.fault) and incident.has_ended and incident.last_s <= impact.healed_s + bound_s:
            return True
        outage = impact.outages.get(incident.name)
        if outage is None or (incident.is_doubtful and incident.has_ended):
            return _is_listed(incident, impact, RELAPSE_S if incident.is_doubtful else HANGS_S)
        if not incident.has_ended:
            is_untried = outage.state is State.UNTRIED and incident.last_s <= outage.last_s + HANGS_S
            return not outage.has_ended or outage.state is State.FAILS or is_untried
        overlaps = any(begin <= incident.last_s + HANGS_S and incident.first_s <= end for begin, end in outage.periods)
        return overlaps or _is_listed(incident, impact)

    return [
        incident
        for incident in incidents
        if not (incident.last_s <= warm_s + 1 and _may_be_warming_up(incident))
        and not any(is_covered(incident, impact) for impact in impacts)
    ]


def _may_be_warming_up(incident: Incident) -> bool:
    """Whether the warm-up of --reset-stats excuses it. It does not excuse a name that worked and then broke."""
    return incident.is_suspicion or (incident.has_ended and (incident.is_cold_start or incident.is_doubtful))


def _bound_s(info: RunInfo) -> float:
    return RECOVERY_BOUND_S if info.evidence.recovery_within_s is None else info.evidence.recovery_within_s


def _add_stall(name: str, stall: StreamStall, impacts: Sequence[Impact], bound_s: float) -> None:
    """Add a stall to the outage of the first fault that it overlaps, up to that fault's deadline."""
    for impact in impacts:
        deadline_s = impact.healed_s + bound_s
        if stall.end_s <= impact.begin_s or stall.begin_s >= min(impact.stop, deadline_s):
            continue
        if stall.proof is Proof.SUSPECT or (stall.has_ended and only_slows(impact.fault)):
            return
        outage = impact.outages.setdefault(name, Outage(State.WORKS, 0, []))
        period = stall.begin_s, stall.end_s
        incident = Incident(name, STALLED, *period, *period, stall.has_ended)
        outage.set_incidents([*outage.incidents, incident], impact.begin_s)
        outage.has_ended &= stall.has_ended
        if stall.end_s > deadline_s and stall.proof is Proof.UNUSUAL:
            outage.state = State.FAILS
        elif not stall.has_ended and outage.state is not State.FAILS:
            outage.state = State.OPEN
        elif outage.state is State.UNTRIED:
            outage.state = State.WORKS
        return


def _window_of(impact: Impact, later: Impact | None, bound_s: float) -> Window:
    times = impact.first, impact.stop, impact.begin_s, impact.injected_s, impact.healed_s
    return Window(*times, later.begin_s if later else math.inf, bound_s, is_slowed=only_slows(impact.fault))


def only_slows(fault: FaultRecord) -> bool:
    """Whether a fault is meant to delay requests, and caused no election."""
    if fault.figures.get("new_leader_s") is not None:
        return False
    toxics = set(fault.toxics)
    return fault.kind in _SLOWING_KINDS or (fault.kind == "link" and bool(toxics) and toxics <= _SLOWING_TOXICS)


def _excuse_untried(outages: dict[str, Outage], window: Window, blackout: list[Incident], whole: Availability) -> None:
    """Mark a name as untried if it failed only while that was to be expected, and was not sent again."""
    if not (expected_s := [outage.last_s for outage in outages.values() if outage.state is State.WORKS]):
        return
    if window.healed_s < whole.end_s:
        expected_s.append(window.healed_s)
    if window.deadline_s <= whole.end_s:  # otherwise a load that went on might have asked again
        expected_s += [outage.last_s for outage in blackout]
    limit_s = min(max(expected_s) + IN_FLIGHT_S, whole.end_s - LATE_S)
    for name, outage in outages.items():
        is_expected = outage.state is State.OPEN and outage.last_s <= limit_s
        if is_expected and not whole.latency.outcomes(name, window.first)[CANCELLED]:
            outage.state, outage.has_ended = State.UNTRIED, True
