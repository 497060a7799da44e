"""The outages on the users' timelines, by fault: the source of liveness, `recovery`, outages.csv and the outage bands.

The window of a fault lasts until the next fault, so no failure counts twice. Every name that has succeeded before is
examined, whatever the target was: only the users' requests show what depends on what.
"""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages import blackouts as blackouts_module
from swarmproof.judge.outages.affected import Clients
from swarmproof.judge.outages.detection import RECOVERY_BOUND_S, RELAPSE_S, Outage, State, Window, find_outages
from swarmproof.judge.outages.history import UserHistory
from swarmproof.judge.outages.incidents import ALL_NAMES, RARE_NAMES, SILENT, Incident, find_incidents, request_names
from swarmproof.judge.outages.periods import Period
from swarmproof.judge.outages.reconnects import Reconnects, ScriptCause
from swarmproof.judge.outages.request_timeline import Timeline
from swarmproof.judge.outages.stalls import Proof, StreamStall, find_stalls
from swarmproof.judge.outages.symptoms import Trouble
from swarmproof.records.measurements.latency import LatencyStore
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
    #: Whether no request succeeded while the fault was in effect.
    _is_blackout: bool = False
    #: When this and earlier faults restarted a server that the users had connected to, at the earliest.
    restarts_s: tuple[float, ...] = ()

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
        """The longest single outage of any name; 0 without one, None if that or its end was not seen."""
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
        """The time from the fault until every name worked again; 0 without an outage, None if that was not seen."""
        if self.unrecovered or not self.is_observed or self.is_untested:
            return None
        if self.fault.kind in IN_TURN:
            return self.outage_s
        return round(max(0.0, *(outage.end_s - self.begin_s for outage in self.outages.values())), 4)

    @property
    def is_exact(self) -> bool:
        """Whether all outages were timed by a history. Otherwise their ends are rounded up to a whole second."""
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

    `facts` is run.json, and `exact` the users' history. While the load is running, `end_s` says until when the
    latencies are complete, and `pause` is called after each request name. `incidents` saves finding them again.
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
    info = RunInfo.from_json(facts)
    bound_s = _bound_s(info)
    if incidents is None:
        incidents = incidents_of(latency, facts, end_s, pause)
    silences = [one for one in incidents if _is_silent_outage(one, impacts)]
    users = math.inf if info.load.users is None else info.load.users
    windows = [_window_of(impact, bound_s) for impact in impacts]
    disturbed = [(impact.begin_s, impact.healed_s) for impact in impacts]
    names = request_names(latency)
    has_history = exact is not None and any(map(exact.covers, names))
    blackouts = _down_periods(impacts, end_s)
    for name in tracked("analysing outages", names):
        history = exact if exact is not None and exact.covers(name) else None
        line = Timeline(latency, name, history=history, end_s=end_s, usual_until=impacts[0].first)
        own = [one for one in silences if one.name == name]
        ended = [Trouble(int(one.begin_s), math.ceil(one.end_s) - 1) for one in own if one.has_ended]
        for index, outage in find_outages(line, windows, users, ended).items():
            impacts[index].outages[name] = outage
        for silence in own:
            if not silence.has_ended:
                _add_final_silence(silence, impacts, bound_s)
        for stall in find_stalls(latency.evidence.streams, name, disturbed):
            _add_stall(name, stall, impacts, bound_s)
        if history is not None or not has_history:
            blackouts = [(one, down) for one, down in blackouts if not blackouts_module.may_have_succeeded(line, down)]
            for impact, down in blackouts:
                if name in impact.outages:
                    blackouts_module.extend(impact.outages[name], line, down, (impact.begin_s, impact.healed_s))
        pause()
    for impact, _ in blackouts:
        impact._is_blackout = True
    for impact in impacts:
        _excuse_untried(impact, end_s, latency.rows_in(Role.PUSH))
    _add_script_causes(impacts, latency, Clients(facts, ()), bound_s)
    return impacts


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
            if not outage.has_ended or outage.end_s > impact.healed_s + RELAPSE_S:
                cause = impact.script_cause(latency, name, bound_s)
                if cause and (not outage.has_ended or outage.end_s > cause.since_s + RELAPSE_S):
                    outage.script_cause = cause
                    outage.state = State.OPEN if outage.state is State.FAILS else outage.state


def _down_periods(impacts: Sequence[Impact], end_s: float) -> list[tuple[Impact, Period]]:
    """Return the faults that can stop all requests, each with its time in effect before the next fault."""
    limits = [*(impact.begin_s for impact in impacts[1:]), end_s]
    return [
        (impact, down)
        for impact, limit_s in zip(impacts, limits, strict=True)
        if not only_slows(impact.fault) and (down := blackouts_module.down_period(impact.fault, limit_s))
    ]


def incidents_of(
    latency: LatencyStore,
    facts: Mapping[str, Any],
    end_s: float | None = None,
    pause: Callable[[], None] = lambda: None,
) -> list[Incident]:
    """Return what the requests show without any fault. The arguments are those of `impacts_of`."""
    info = RunInfo.from_json(facts)
    return find_incidents(latency, info.load, _bound_s(info), latency.span().end_s if end_s is None else end_s, pause)


def unplanned(incidents: Iterable[Incident], impacts: Sequence[Impact], facts: Mapping[str, Any]) -> list[Incident]:
    """Return the outages and remarkable silences among `beside_faults`."""
    return [one for one in beside_faults(incidents, impacts, facts) if not one.is_suspicion]


def beside_faults(incidents: Iterable[Incident], impacts: Sequence[Impact], facts: Mapping[str, Any]) -> list[Incident]:
    """Return the incidents that are no part of a fault's impact, without unremarkable silences and cold starts."""
    info = RunInfo.from_json(facts)
    bound_s, warm_s = _bound_s(info), (info.load.warm_up_end_ns or 0) / NS_PER_S

    def is_covered(incident: Incident, impact: Impact) -> bool:
        if incident.begin_s < impact.first - 1 or incident.begin_s >= impact.stop:
            return False
        is_slowed = only_slows(impact.fault) and incident.end_s <= impact.healed_s + bound_s
        if incident.name in (RARE_NAMES, ALL_NAMES) or (incident.is_suspicion and incident.has_ended):
            periods = joined(period for outage in impact.outages.values() for period in outage.periods)
            return is_slowed or any(incident.lies_within(*period) for period in periods)
        if (outage := impact.outages.get(incident.name)) is None:
            return False
        if not incident.has_ended:
            return not outage.has_ended or outage.state is State.FAILS
        is_listed = any(begin < incident.end_s and incident.begin_s < end for begin, end in outage.periods)
        return is_listed or is_slowed

    return [
        one
        for one in incidents
        if (one.is_remarkable or not one.is_doubtful)
        and not (one.end_s <= warm_s + 1 and _may_be_warming_up(one))
        and not any(is_covered(one, impact) for impact in impacts)
    ]


def _may_be_warming_up(incident: Incident) -> bool:
    """Whether the warm-up of --reset-stats excuses it. It does not excuse a name that worked and then broke."""
    return incident.is_suspicion or (incident.has_ended and (incident.is_cold_start or incident.is_doubtful))


def _bound_s(info: RunInfo) -> float:
    return RECOVERY_BOUND_S if info.evidence.recovery_within_s is None else info.evidence.recovery_within_s


def _is_silent_outage(incident: Incident, impacts: Sequence[Impact]) -> bool:
    """Whether it is a silence that began under a fault: with its injection, or later and with other evidence."""
    if incident.symptom != SILENT:
        return False
    return any(
        impact.first - 1 <= incident.begin_s <= (impact.injected_s if incident.is_doubtful else impact.healed_s) + 1
        and (incident.is_remarkable or not incident.is_doubtful or incident.is_total)
        and not (incident.is_doubtful and only_slows(impact.fault))
        for impact in impacts
    )


def _add_final_silence(silence: Incident, impacts: Sequence[Impact], bound_s: float) -> None:
    """Mark a name that fell silent for good under a fault as not recovered."""
    impact = impacts[-1]
    if (outage := impact.outages.get(silence.name)) is None:
        return
    is_proven = (silence.is_total or not silence.is_doubtful) and silence.end_s > impact.healed_s + bound_s
    outage.state = State.FAILS if is_proven or outage.state is State.FAILS else State.OPEN
    outage.has_ended, outage.has_ceased, outage.reason = False, True, silence.reason
    period = max(silence.begin_s, impact.begin_s), silence.end_s
    outage.periods, outage.downtime = joined([*outage.periods, period]), joined([*outage.downtime, period])


def _add_stall(name: str, stall: StreamStall, impacts: Sequence[Impact], bound_s: float) -> None:
    """Add a stall to the outage of the first fault that it overlaps, up to that fault's deadline."""
    for impact in impacts:
        deadline_s = impact.healed_s + bound_s
        if stall.end_s <= impact.begin_s or stall.begin_s >= min(impact.stop, deadline_s):
            continue
        if stall.proof is Proof.SUSPECT or (stall.has_ended and only_slows(impact.fault)):
            return
        outage = impact.outages.setdefault(name, Outage(State.WORKS, 0, []))
        period = max(stall.begin_s, impact.begin_s), stall.end_s
        outage.periods, outage.downtime = joined([*outage.periods, period]), joined([*outage.downtime, period])
        outage.has_ended &= stall.has_ended
        if stall.end_s > deadline_s and stall.proof is Proof.UNUSUAL:
            outage.state = State.FAILS
        elif not stall.has_ended and outage.state is not State.FAILS:
            outage.state = State.OPEN
        elif outage.state is State.UNTRIED:
            outage.state = State.WORKS
        return


def _window_of(impact: Impact, bound_s: float) -> Window:
    times = impact.first, impact.stop, impact.begin_s, impact.injected_s, impact.healed_s
    return Window(*times, bound_s, is_slowed=only_slows(impact.fault), is_rolling=impact.fault.kind in IN_TURN)


def only_slows(fault: FaultRecord) -> bool:
    """Whether a fault is meant to delay requests, and caused no election."""
    if fault.figures.get("new_leader_s") is not None:
        return False
    toxics = set(fault.toxics)
    return fault.kind in _SLOWING_KINDS or (fault.kind == "link" and bool(toxics) and toxics <= _SLOWING_TOXICS)


def _excuse_untried(impact: Impact, end_s: float, pushes: Sequence[str]) -> None:
    """Mark a name as untried if it failed only while that was to be expected, and was not sent again."""
    working = [
        outage.end_s for name, outage in impact.outages.items() if outage.state is State.WORKS and name not in pushes
    ]
    if not working:
        return
    expected_s = math.ceil(max(*working, impact.healed_s if impact.healed_s < end_s else 0.0))
    for name, outage in impact.outages.items():
        if name in pushes:  # nobody has to ask for one, so the silence after its failure is the server's
            continue
        if outage.state is State.OPEN and outage.periods and outage.end_s <= min(expected_s, end_s - 1):
            outage.state, outage.has_ended = State.UNTRIED, True
