"""The outages on the users' timelines, by fault: the source of liveness, `recovery`, outages.csv and the outage bands.

The window of a fault lasts until the next fault, so no failure counts twice. Every name that it can reach, and that has
succeeded before, is examined: only the users' requests show what depends on what. Classes that share no fault are
examined as if they were separate runs.

The passes here only record facts with `Outage.note`. What follows from them is in `decision`.
"""

import math
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property, lru_cache
from operator import attrgetter
from typing import Final

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S, to_ns
from swarmproof.judge.outages.affected import Clients
from swarmproof.judge.outages.availability import GAP_S, HANGS_S, Availability
from swarmproof.judge.outages.baseline import BY_CHANCE, IN_A_ROW
from swarmproof.judge.outages.closing import (
    Closing,
    lingering_until_s,
    note_lingering_failures,
    note_waves,
    weigh_late_failures,
)
from swarmproof.judge.outages.deadline import deadlines_of
from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.detection import IN_FLIGHT_S, RELAPSE_S, Impact, Outage, examine, only_slows
from swarmproof.judge.outages.history import UserHistory
from swarmproof.judge.outages.incidents import find_incidents, is_witness
from swarmproof.judge.outages.periods import (
    FAILED,
    HUNG,
    LATE_S,
    MIN_FAILURES,
    SILENT,
    STALLED,
    TOO_RARE,
    Incident,
    narrowed,
    outages_around,
)
from swarmproof.judge.outages.reconnects import Omission, ScriptCause, earlier_overload
from swarmproof.judge.outages.slowdowns.normal import median_s
from swarmproof.judge.outages.slowdowns.norms import slow_above_s
from swarmproof.judge.outages.slowdowns.rule import add_slowdowns
from swarmproof.judge.outages.slowdowns.unplanned import aftermaths_in
from swarmproof.judge.outages.stalls import find_stalls
from swarmproof.judge.outages.subjects import ALL_NAMES, RARE_NAMES, Requests
from swarmproof.judge.outages.symptoms import is_hang
from swarmproof.judge.outages.users.totals import add_users
from swarmproof.records.measurements.bursts import Ending
from swarmproof.records.measurements.evidence import BROKEN_CALLS
from swarmproof.records.measurements.histogram import merge
from swarmproof.records.measurements.latency import CANCELLED, OK, LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.fault_traits import UNPLANNED
from swarmproof.records.run.faults import FaultPeriod, FaultRecord
from swarmproof.records.run.reach import FaultReach
from swarmproof.records.steps import tracked

_BEGIN_S: Final = attrgetter("begin_s")
_FIRST_S: Final = attrgetter("first_s")
#: The timelines of so many names with late failures are kept for the next fault. Each covers the whole run.
_KEPT_TIMELINES: Final = 16


def find_outages(requests: Requests, faults: Iterable[FaultRecord], exact: UserHistory | None = None) -> Outages:
    """Return all outages of a run. Only runs of earlier releases need the users' history for `exact` times."""
    parts = [Outages(*part, exact) for part in divided(requests, faults)]
    return _JoinedOutages(requests, parts) if parts[1:] else parts[0]


def divided(requests: Requests, faults: Iterable[FaultRecord]) -> list[tuple[Requests, list[FaultRecord]]]:
    """Divide a run into parts that share no fault, each with its requests and the faults that can reach them."""
    faults = [fault for fault in faults if fault.took_effect]
    groups = FaultReach(requests.info, requests.latency).groups(faults)
    if not any(group.classes for group in groups) or len(groups) == 1:
        return [(requests, faults)]
    return [(requests.of_classes(group.classes), group.faults) for group in groups]


class Outages:
    """The outages of some requests, all of which these faults can reach."""

    def __init__(self, requests: Requests, faults: Iterable[FaultRecord], exact: UserHistory | None = None) -> None:
        self.requests = requests
        #: The impact of each fault that took effect, in the order of time.
        self.impacts = windows_of(faults, requests)
        requests.note_heals(impact.fault.healed_ns or 0 for impact in self.impacts)
        found = find_incidents(requests, [impact.begin_s for impact in self.impacts])
        self.closing = Closing(requests, self.impacts, found)
        #: What the requests show by themselves, whatever caused it.
        self.incidents = [
            *found,
            *(doubt for doubt in self.closing.unrecovered() if not self._has_stray_failures(doubt.name)),
        ]
        if self.impacts:
            add_outages(self.impacts, requests, self.incidents, exact)
            self._note_end_of_stages(self.impacts[-1])
            add_users(self.impacts, requests)
            add_slowdowns(self.impacts, requests)
        #: The incidents that are no part of an impact, and those of them that are more than a suspicion.
        self.beside_faults = list(beside_faults(self.incidents, self.impacts, requests))
        self.unplanned = [incident for incident in self.beside_faults if not incident.is_suspicion]

    @property
    def parts(self) -> Sequence[Outages]:
        """The same for each part of the run that is `divided`."""
        return [self]

    def part_with(self, found: Impact | Incident) -> Outages:
        """Return the part in which an impact or an incident was found."""
        return self

    @cached_property
    def disruptions(self) -> list[Impact]:
        """What users must be served again after: the faults, or in a run without any, the outages that ended."""
        requests = self.requests
        if self.impacts or not all(outage.has_ended for outage in self.unplanned if outage.was_tried):
            return self.impacts
        periods = joined(
            (int(outage.begin_s * NS_PER_S), int(outage.end_s * NS_PER_S))
            for outage in self.unplanned
            if outage.was_tried and not outage.is_cold_start and not requests.expects_overload(outage.name)
        )
        if impacts := windows_of(_as_faults(periods), requests):
            add_users(impacts, requests)
        return impacts

    @cached_property
    def _events(self) -> list[Incident]:
        """The unplanned outages that somebody may have caused."""
        proven = (one for one in self.unplanned if one.was_tried and not (one.is_doubtful or one.is_cold_start))
        return [one for one in proven if not self.requests.expects_overload(one.name)]

    @property
    def unplanned_faults(self) -> list[FaultRecord]:
        """A record for each period of such outages, from its first failure or wait."""
        return _as_faults(joined((to_ns(min(one.first_s, one.last_s)), to_ns(one.end_s)) for one in self._events))

    @cached_property
    def aftermaths(self) -> list[Impact]:
        """An impact for each of `unplanned_faults`, with the slowdowns after it."""
        if not self._events:
            return []
        windows = windows_of([*self.unplanned_faults, *(impact.fault for impact in self.impacts)], self.requests)
        return aftermaths_in(windows, self._events, self.requests)

    def _note_end_of_stages(self, impact: Impact) -> None:
        """After a fault, the load goes on until the recovery is decided. The stages after a spike cannot."""
        if not self._has_only_spikes:
            return
        impact.stray_names = set(filter(self._has_stray_failures, impact.outages))
        for name, outage in impact.outages.items():
            outage.note(was_in_flight=self._was_in_flight(name))
            if name in impact.stray_names:
                outage.note(has_stray_failures=True, has_late_wait=self._has_late_wait(name, impact))

    @property
    def _has_only_spikes(self) -> bool:
        return bool(self.impacts) and all(impact.fault.is_scheduled_load for impact in self.impacts)

    def _has_late_wait(self, name: str, impact: Impact) -> bool:
        line = self.requests.timeline(self.requests.subjects.get(name, [name]), usual_until=self.impacts[0].first)
        has_stalled_stream = any(part.symptom == STALLED for part in impact.outages[name].incidents)
        return has_stalled_stream or any(
            is_hang(line, wait) and wait.last_s >= impact.deadline_s for wait in line.waits
        )

    def _was_in_flight(self, name: str) -> bool:
        """Whether the stages after a spike ended during one of its requests, which was not even slow by then."""
        requests, latency = self.requests, self.requests.latency
        names, since = requests.subjects.get(name, requests.names), math.ceil(self.impacts[-1].healed_s)
        unsuccessful = sum(sum(latency.outcomes(member, since)[OK + 1 :]) for member in names)
        if unsuccessful > 1:
            return False
        abandoned = (burst for member in names for burst in latency.bursts(member) if burst.ending == Ending.ABANDONED)
        waited_s = max((burst.last_ended_s - burst.first_sent_s for burst in abandoned), default=math.inf)
        # A rare name has too few requests before the spike for a median.
        return waited_s < slow_above_s(median_s(merge([latency.histogram(member) for member in names])), requests.info)

    def _has_stray_failures(self, name: str) -> bool:
        """Whether it failed only once or twice after a scheduled spike, while other requests worked."""
        if not self._has_only_spikes:
            return False
        latency, since = self.requests.latency, math.ceil(self.impacts[-1].healed_s)
        names = self.requests.subjects.get(name, self.requests.names)
        _, failed, unanswered, _ = map(sum, zip(*(latency.outcomes(member, since) for member in names), strict=True))
        return 0 < failed < MIN_FAILURES and not unanswered and latency.outcomes(None, since)[OK] >= IN_A_ROW


class _JoinedOutages(Outages):
    """The outages of a run with several parts. Its `closing` is that of the part with the last fault."""

    def __init__(self, requests: Requests, parts: Sequence[Outages]) -> None:
        self.requests, self._parts = requests, parts
        self.impacts = sorted((impact for part in parts for impact in part.impacts), key=_BEGIN_S)
        requests.note_heals(impact.fault.healed_ns or 0 for impact in self.impacts)
        self.incidents = sorted((found for part in parts for found in part.incidents), key=_BEGIN_S)
        self.beside_faults = sorted((found for part in parts for found in part.beside_faults), key=_BEGIN_S)
        self.unplanned = [incident for incident in self.beside_faults if not incident.is_suspicion]
        self._homes = {id(found): part for part in parts for found in (*part.impacts, *part.incidents)}
        self.closing = self.part_with(self.impacts[-1]).closing

    @property
    def parts(self) -> Sequence[Outages]:
        return self._parts

    def part_with(self, found: Impact | Incident) -> Outages:
        return self._homes.get(id(found), self)

    @cached_property
    def disruptions(self) -> list[Impact]:
        return sorted((impact for part in self._parts for impact in part.disruptions), key=_BEGIN_S)

    @cached_property
    def aftermaths(self) -> list[Impact]:
        return sorted((impact for part in self._parts for impact in part.aftermaths), key=_BEGIN_S)


def _as_faults(periods_ns: Iterable[tuple[int, int]]) -> list[FaultRecord]:
    return [
        FaultRecord(0, UNPLANNED, "", requested_ns=begin_ns, took_effect=True, healed_ns=end_ns)
        for begin_ns, end_ns in periods_ns
    ]


def beside_faults(incidents: Iterable[Incident], impacts: Sequence[Impact], requests: Requests) -> Iterator[Incident]:
    """Yield the incidents that neither a fault nor the warm-up accounts for."""
    begins_s, stops = [impact.begin_s for impact in impacts], [impact.stop for impact in impacts]
    for found in incidents:
        near = impacts[bisect_right(stops, found.first_s - 1) : bisect_right(begins_s, found.first_s + HANGS_S)]
        is_push = requests.latency.evidence.role_of(found.name) is Role.PUSH
        if is_push and any(_bounds_recovery(found, impact) for impact in near):
            continue
        if found.is_suspicion and _are_dropped_listeners(found.name, impacts, requests):
            continue
        # The warm-up of --reset-stats does not excuse a name that worked and then broke.
        may_be_cold = found.is_suspicion or (found.has_ended and (found.is_cold_start or found.is_doubtful))
        is_cold = may_be_cold and found.last_s <= requests.warm_s + 1
        if not is_cold and found.symptom != TOO_RARE and not any(_is_covered(found, impact) for impact in near):
            yield found


def _are_dropped_listeners(name: str, impacts: Sequence[Impact], requests: Requests) -> bool:
    """Whether waits for pushes failed only during faults. Their row has no successes, so the users decide."""
    return requests.counts_only_failures(name) and all(
        any(impact.users.has_victims and impact.first <= at_s <= impact.healed_s for impact in impacts)
        for at_s, _, (_, failed, unknown, _) in requests.latency.counts_by_second(name)
        if failed or unknown
    )


def add_outages(impacts: list[Impact], requests: Requests, known: list[Incident], exact: UserHistory | None) -> None:
    """Add to each impact what the timelines and the `known` incidents show."""
    latency, end_s = requests.latency, requests.end_s

    def timeline(names: Sequence[str]) -> Availability:
        history = exact if exact is not None and names and all(map(exact.covers, names)) else None
        return requests.timeline(names, usual_until=impacts[0].first, history=history)

    @lru_cache(_KEPT_TIMELINES)
    def kept_timeline(name: str) -> Availability:
        return timeline(requests.subjects.get(name, [name]))

    together = requests.working(impacts[0].first)
    dials = [name for name in latency.rows_in(Role.CONNECT) if together and name not in together]
    whole, pushes = timeline([*together, *dials]), latency.rows_in(Role.PUSH)
    disturbed = [(impact.begin_s, impact.healed_s) for impact in impacts]
    for impact in impacts:
        impact.lingering_until_s = lingering_until_s(impact, whole)
    for name in tracked("analysing outages", requests.names):
        stalls = find_stalls(latency.evidence.streams, name, disturbed, generator=latency.evidence.stalls)
        stalls = [stall for stall in stalls if not stall.is_suspicion]
        stalls = [replace(stall, has_ended=False) if stall.end_s > requests.cutoff_s else stall for stall in stalls]
        examine(name, timeline(requests.subjects.get(name, [name])), whole, impacts, stalls)
    incidents = sorted(known, key=_FIRST_S)
    for impact in impacts:
        first, stop = (bisect_left(incidents, at_s, key=_FIRST_S) for at_s in (impact.first, impact.next_s))
        during = [incident for incident in incidents[first:stop] if _begins_in(incident, impact)]
        weigh_late_failures(impact, whole, kept_timeline)
        blackout = _blackout(impact, whole)
        # Nobody has to ask for a push, so the time without one is the server's.
        asked = {name: outage for name, outage in impact.outages.items() if name not in pushes}
        has_blackout_ended = 0 < impact.resumed_s < end_s
        if has_blackout_ended and all(outage.state is not State.WORKS for outage in asked.values()):
            # The users went on to other names. Those may never have worked, so their failures convict nobody.
            examine(ALL_NAMES, whole, whole, [impact])
            if outage := impact.outages.get(ALL_NAMES):
                outage.note(is_all_names=True)
                asked[ALL_NAMES] = outage
        _note_planned_silences(asked, impact, requests)
        _note_expected_failures(asked, impact, blackout, whole)
        _share_bounds(impact, [outage for outage in asked.values() if outage.has_ended], blackout, during)
        for incident in (incident for incident in during if incident.is_doubtful):
            _add_doubt(incident, impact, impacts[-1])
        note_waves(impact, kept_timeline)
        note_lingering_failures(impact, kept_timeline)
        for outage in impact.outages.values():
            outage.note(is_cut_short=end_s < impacts[-1].deadline_s)
    _add_raised_calls(impacts, latency)
    _note_script_causes(impacts, requests, Clients(requests.info.to_json(), ()))


def windows_of(faults: Iterable[FaultRecord], requests: Requests) -> list[Impact]:
    """Return an impact without outages for each fault that took effect."""
    impacts: list[Impact] = []
    healed_s, deadline_s, end_s = 0.0, 0.0, requests.end_s
    faults = sorted((fault for fault in faults if fault.took_effect), key=lambda fault: fault.requested_ns)
    deadlines = deadlines_of(requests.info, list(map(FaultPeriod.of, faults)))
    for fault in faults:
        first = math.floor(fault.requested_ns / NS_PER_S - requests.latency.span().blur_s)
        healed_s = max(healed_s, end_s if fault.healed_ns is None else fault.healed_ns / NS_PER_S)
        if impacts:
            impacts[-1].stop, impacts[-1].next_s = first, fault.requested_ns / NS_PER_S
        if (deadline := deadlines[FaultPeriod.of(fault)]).within_s > requests.bound_s:
            deadline_s = max(deadline_s, deadline.at_ns / NS_PER_S)
        bound_s = max(requests.bound_s, round(deadline_s - healed_s, 1))
        impacts.append(Impact(fault, first, int(end_s) + 1, healed_s, bound_s=bound_s))
    return impacts


def _begins_in(incident: Incident, impact: Impact) -> bool:
    """Whether it began under a fault, and is neither the fault's purpose nor an outage past its deadline."""
    if incident.first_s > impact.healed_s + 2 * incident.is_doubtful:
        return incident.is_doubtful and incident.symptom == FAILED  # those of the closing window
    is_in_time = incident.has_ended and incident.last_s < impact.deadline_s
    if only_slows(impact.fault):
        return incident.is_doubtful and not is_in_time
    return incident.is_doubtful or is_in_time


def _blackout(impact: Impact, whole: Availability) -> list[Incident]:
    """Note whether no request of any name succeeded while the fault was in effect, and return that outage."""
    fault = impact.fault
    if fault.healed_ns is None or only_slows(fault) or not impact.outages:
        return []
    # A rolling fault is injected until its heal, so its period is empty.
    begin_s = max(impact.injected_s, (fault.effect_ns or 0) / NS_PER_S) + GAP_S + whole.blur_s
    # A server answers before its heal is recorded, and a restarted one before it is seen to be ready.
    restarted_s = impact.injected_s + (fault.figures.get("away_s") or 0)
    healed_s = min(fault.healed_ns / NS_PER_S - GAP_S, impact.next_s, whole.end_s)
    end_s = (min(restarted_s, healed_s) if restarted_s > begin_s else healed_s) - whole.blur_s
    if (caught_up_s := whole.caught_up_s(impact.injected_s)) < end_s:
        begin_s = max(begin_s, caught_up_s)  # a stalled generator reads earlier replies late
    if not begin_s + whole.blur_s < end_s <= (resumed_s := whole.successes.after(begin_s)):
        return []
    outages = outages_around(ALL_NAMES, whole, [(begin_s, begin_s)], [impact.begin_s, impact.next_s])
    found = [outage for outage in outages if outage.last_s >= impact.first and outage.first_s < impact.healed_s]
    if not found and resumed_s - whole.successes.before(begin_s) + 2 * whole.blur_s < IN_FLIGHT_S:
        return []  # no outage fits between these successes, as when a replacement was ready before its victim exited
    impact.is_blackout = True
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
        spare_s = IN_FLIGHT_S if incident in blackout else HANGS_S
        if not incident.is_doubtful and not _is_listed(incident, impact, spare_s):
            outage = impact.outages.setdefault(incident.name, Outage(is_exact=impact.is_exact))
            outage.set_incidents(outage.incidents or [incident], impact.begin_s)


def _is_listed(incident: Incident, impact: Impact, spare_s: float = HANGS_S) -> bool:
    """Whether it lies within the outages that a fault is known to have caused."""
    periods = ((impact.begin_s + begin, impact.begin_s + end) for begin, end in impact.downtime)
    return any(incident.lies_within(*period, spare_s) for period in periods)


def _add_doubt(incident: Incident, impact: Impact, last: Impact) -> None:
    """A name shows no recovery until a silence that began under a fault, or its unexplained failures, have ended."""
    is_one_name = incident.name not in (ALL_NAMES, RARE_NAMES)
    if incident.has_ended:
        if not _is_listed(incident, impact, RELAPSE_S):
            impact.is_blackout, impact.resumed_s = True, max(impact.resumed_s, incident.end_s)
    elif is_one_name or not last.has_unmet_deadline:  # otherwise that name explains the doubt about several
        if incident.symptom == FAILED:
            last.outages.setdefault(incident.name, Outage(has_resumed=True))
        if outage := last.outages.get(incident.name):
            _note_doubt(outage, incident, last.begin_s, is_new=impact is last)


def _note_doubt(outage: Outage, doubt: Incident, fault_s: float, *, is_new: bool) -> None:
    had_missed_deadline = outage.state is State.FAILS
    if had_missed_deadline and doubt.symptom != FAILED:
        return  # a silence adds nothing to that
    outage.note(doubts=(*outage.facts.doubts, doubt), has_new_doubt=is_new)
    if doubt.chance < BY_CHANCE and not had_missed_deadline:  # these failures are then its outage
        outage.set_incidents([*outage.incidents, doubt], fault_s)


def _add_raised_calls(impacts: Sequence[Impact], latency: LatencyStore) -> None:
    """The users had not recovered while calls raised unreported, although other calls may have succeeded."""
    seconds = latency.evidence.raised_calls(*BROKEN_CALLS)
    for impact in impacts:
        last_s = max((at_s for at_s in seconds if impact.first <= at_s < impact.stop), default=0)
        if not only_slows(impact.fault) and last_s > impact.resumed_s:
            impact.harmed_until_s[ALL_NAMES] = max(last_s + 1, impact.harmed_until_s.get(ALL_NAMES, 0))


def _note_script_causes(impacts: Sequence[Impact], requests: Requests, clients: Clients) -> None:
    latency = requests.latency
    restarts_s: tuple[float, ...] = ()
    for impact in impacts:
        fault = impact.fault
        # After a restart in the last second, the users had no time to connect again.
        is_restart = (fault.ends_nodes or fault.traits.acts_in_turn) and impact.healed_s < impact.stop - 1
        if is_restart and clients.hit_all_behind(fault, latency.evidence.destinations):
            restarts_s += (impact.begin_s + (0 if fault.traits.acts_in_turn else fault.figures.get("away_s") or 0),)
        impact.restarts_s = restarts_s
        for name, outage in impact.outages.items():
            if _missed_the_restart(outage, impact) and clients.ended_all_pods(fault, latency.evidence.destinations):
                outage.note(script_cause=ScriptCause(Omission.TIMEOUT, impact.begin_s))
            # One that ended with the fault, give or take the clients' backoff, was not prolonged.
            elif not outage.has_ended or outage.last_s > impact.healed_s + RELAPSE_S:
                late = max(impact.healed_s, min(outage.last_s, impact.stop) - impact.bound_s), impact.stop
                cause = impact.script_cause(latency, name) or earlier_overload(
                    latency, requests.subjects.get(name, [name]), impacts[0].begin_s, late
                )
                if cause and (not outage.has_ended or outage.last_s > cause.since_s + RELAPSE_S):
                    outage.note(script_cause=cause)


def _missed_the_restart(outage: Outage, impact: Impact) -> bool:
    """Whether all late requests were sent before the victims were restarted, or their replacements were ready."""
    fault = impact.fault
    if outage.state is not State.FAILS or outage.stuck_since_s is None or fault.traits.acts_in_turn:
        return False
    return outage.stuck_since_s < impact.begin_s + (fault.times.away_s or math.inf)


def _bounds_recovery(incident: Incident, impact: Impact) -> bool:
    """Whether it is a silence that ended in time, and that `_add_doubt` has made a part of the recovery time."""
    if incident.symptom != SILENT or not incident.has_ended or impact.fault.traits.acts_in_turn:
        return False
    return impact.first <= incident.first_s and incident.end_s <= min(impact.resumed_s, impact.deadline_s)


def _is_covered(incident: Incident, impact: Impact) -> bool:
    """Whether it is the purpose of this fault, or is already reported among its outages."""
    if only_slows(impact.fault) and incident.has_ended and incident.last_s <= impact.deadline_s:
        return True
    outage = impact.outages.get(incident.name)
    if outage is None or (incident.is_doubtful and incident.has_ended):
        return _is_listed(incident, impact, RELAPSE_S if incident.is_doubtful else HANGS_S)
    if not incident.has_ended:
        is_untried = outage.state is State.UNTRIED and incident.last_s <= outage.last_s + HANGS_S
        return not outage.has_ended or outage.state is State.FAILS or is_untried
    overlaps = any(begin <= incident.last_s + HANGS_S and incident.first_s <= end for begin, end in outage.periods)
    return overlaps or _is_listed(incident, impact)


def _note_planned_silences(outages: dict[str, Outage], impact: Impact, requests: Requests) -> None:
    """A name that was still failing when its classes paused or ended has not shown a recovery by the deadline."""
    deadline_s = min(impact.deadline_s, requests.end_s)
    for name, outage in outages.items():
        is_unseen = outage.state is State.OPEN or (outage.state is State.WORKS and outage.end_s > deadline_s)
        if is_unseen and deadline_s < impact.next_s:
            silences = requests.planned.silences(requests.subjects.get(name, [name]))
            if any(begin_s < deadline_s - LATE_S and deadline_s < end_s for begin_s, end_s in silences):
                outage.note(has_planned_silence=True)


def _note_expected_failures(
    outages: dict[str, Outage], impact: Impact, blackout: list[Incident], whole: Availability
) -> None:
    """Note the names that failed only while that was to be expected, and were not sent again."""
    if not (expected_s := [outage.last_s for outage in outages.values() if outage.state is State.WORKS]):
        return
    if impact.healed_s < whole.end_s:
        expected_s.append(impact.healed_s)
    if impact.deadline_s <= whole.end_s:  # otherwise a load that went on might have asked again
        expected_s += [outage.last_s for outage in blackout]
    # Other names may have gone on failing, too seldom for an outage, and stopped in time.
    troubled_s = whole.failures[-1].first_s - whole.usual_s if whole.failures and not whole.usual.failed else 0.0
    troubled_s *= troubled_s < impact.deadline_s <= whole.end_s
    limit_s = min(max(expected_s) + IN_FLIGHT_S, whole.end_s - LATE_S)
    for name, outage in outages.items():
        if outage.state is not State.OPEN or outage.facts.has_planned_silence:
            continue
        stopped_before_others = outage.has_resumed and outage.last_s + GAP_S < troubled_s
        is_expected = outage.last_s <= limit_s or stopped_before_others
        has_waiting_stream = any(part.symptom not in (FAILED, HUNG) for part in outage.incidents)
        if is_expected and not has_waiting_stream and not whole.latency.outcomes(name, impact.first)[CANCELLED]:
            outage.note(failed_only_when_expected=True)
