"""The passes that record the facts of each request name after each fault.

A pass reads requests and the facts of earlier passes, never a decision: an outage that has been decided takes no more
facts. So a change of `decision.rule` cannot change what is recorded.
"""

import math
from bisect import bisect_left
from collections.abc import Sequence
from dataclasses import replace
from functools import lru_cache
from operator import attrgetter
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages.affected import Clients
from swarmproof.judge.outages.availability import GAP_S, HANGS_S, Availability
from swarmproof.judge.outages.baseline import BY_CHANCE
from swarmproof.judge.outages.detection import IN_FLIGHT_S, RELAPSE_S, Impact, Outage, examine, only_slows
from swarmproof.judge.outages.gathering.closing import (
    lingering_until_s,
    note_lingering_failures,
    note_waves,
    weigh_late_failures,
)
from swarmproof.judge.outages.gathering.spike_stages import note_end_of_stages
from swarmproof.judge.outages.history import UserHistory
from swarmproof.judge.outages.incidents import is_witness
from swarmproof.judge.outages.periods import (
    FAILED,
    HUNG,
    LATE_S,
    Incident,
    narrowed,
    outages_around,
)
from swarmproof.judge.outages.reconnects import Omission, ScriptCause, earlier_overload
from swarmproof.judge.outages.stalls import find_stalls
from swarmproof.judge.outages.subjects import ALL_NAMES, RARE_NAMES, Requests
from swarmproof.records.measurements.evidence import BROKEN_CALLS
from swarmproof.records.measurements.latency import CANCELLED, LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.steps import tracked

_FIRST_S: Final = attrgetter("first_s")
#: The timelines of so many names with late failures are kept for the next fault. Each covers the whole run.
_KEPT_TIMELINES: Final = 16


class _Timelines:
    """The timelines of a run whose baseline ends with second `usual_until`."""

    def __init__(self, requests: Requests, usual_until: int, exact: UserHistory | None) -> None:
        self._requests, self._usual_until, self._exact = requests, usual_until, exact
        working = requests.working(usual_until)
        dials = [name for name in requests.latency.rows_in(Role.CONNECT) if working and name not in working]
        #: All names together.
        self.whole = self._of_all([*working, *dials])

    def of(self, name: str) -> Availability:
        return self._of_all(self._requests.subjects.get(name, [name]))

    def _of_all(self, names: Sequence[str]) -> Availability:
        exact = self._exact
        history = exact if exact is not None and names and all(map(exact.covers, names)) else None
        return self._requests.timeline(names, usual_until=self._usual_until, history=history)


def add_outages(impacts: list[Impact], requests: Requests, known: list[Incident], exact: UserHistory | None) -> None:
    """Add to each impact its outages, with all facts that the timelines and the `known` incidents show."""
    timelines = _Timelines(requests, impacts[0].first, exact)
    whole, kept_timeline, last = timelines.whole, lru_cache(_KEPT_TIMELINES)(timelines.of), impacts[-1]
    for impact in impacts:
        impact.lingering_until_s = lingering_until_s(impact, whole)
    _examine_names(impacts, requests, timelines)
    incidents = sorted(known, key=_FIRST_S)
    for impact in impacts:  # in the order of time, since the last one gets the doubts that began under earlier ones
        first, stop = (bisect_left(incidents, at_s, key=_FIRST_S) for at_s in (impact.first, impact.next_s))
        during = [incident for incident in incidents[first:stop] if _begins_in(incident, impact)]
        weigh_late_failures(impact, whole, kept_timeline)
        _compare_names(impact, requests, whole, during)
        for incident in during:
            if incident.is_doubtful:
                _add_doubt(incident, impact, last)
        note_waves(impact, kept_timeline)
        note_lingering_failures(impact, kept_timeline)
    _add_raised_calls(impacts, requests.latency)
    _note_script_causes(impacts, requests)
    note_end_of_stages(impacts, requests)
    for impact in impacts:
        for outage in impact.outages.values():
            outage.note(is_cut_short=requests.end_s < last.deadline_s)


def _examine_names(impacts: Sequence[Impact], requests: Requests, timelines: _Timelines) -> None:
    """Add what the timeline and the streams of each name show by themselves."""
    evidence, disturbed = requests.latency.evidence, [(impact.begin_s, impact.healed_s) for impact in impacts]
    for name in tracked("analysing outages", requests.names):
        stalls = find_stalls(evidence.streams, name, disturbed, generator=evidence.stalls)
        stalls = [stall for stall in stalls if not stall.is_suspicion]
        stalls = [replace(stall, has_ended=False) if stall.end_s > requests.cutoff_s else stall for stall in stalls]
        examine(name, timelines.of(name), timelines.whole, impacts, stalls)


def _compare_names(impact: Impact, requests: Requests, whole: Availability, during: list[Incident]) -> None:
    """Add what the other names and the schedule show about each name."""
    blackout, pushes = _blackout(impact, whole), requests.latency.rows_in(Role.PUSH)
    # Nobody has to ask for a push, so the time without one is the server's.
    asked = {name: outage for name, outage in impact.outages.items() if name not in pushes}
    has_blackout_ended = 0 < impact.resumed_s < requests.end_s
    if has_blackout_ended and not any(outage.facts.has_worked_in_time for outage in asked.values()):
        # The users went on to other names. Those may never have worked, so their failures convict nobody.
        examine(ALL_NAMES, whole, whole, [impact])
        if outage := impact.outages.get(ALL_NAMES):
            outage.note(is_all_names=True)
            asked[ALL_NAMES] = outage
    _note_planned_silences(asked, impact, requests)
    _note_expected_failures(asked, impact, blackout, whole)
    _share_bounds(impact, [outage for outage in asked.values() if outage.facts.has_ended], blackout, during)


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


def _note_planned_silences(outages: dict[str, Outage], impact: Impact, requests: Requests) -> None:
    """A name that was still failing when its classes paused or ended has not shown a recovery by the deadline."""
    deadline_s = min(impact.deadline_s, requests.end_s)
    for name, outage in outages.items():
        is_unseen = not outage.facts.has_proven_miss and (outage.facts.has_trouble or outage.end_s > deadline_s)
        if is_unseen and deadline_s < impact.next_s:
            silences = requests.planned.silences(requests.subjects.get(name, [name]))
            if any(begin_s < deadline_s - LATE_S and deadline_s < end_s for begin_s, end_s in silences):
                outage.note(has_planned_silence=True)


def _note_expected_failures(
    outages: dict[str, Outage], impact: Impact, blackout: list[Incident], whole: Availability
) -> None:
    """Note the names that failed only while that was to be expected, and were not sent again."""
    if not (recovered := [outage for outage in outages.values() if outage.facts.has_worked_in_time]):
        return
    limit_s = _expected_until_s(impact, recovered, blackout, whole.end_s)
    # Other names may have gone on failing, too seldom for an outage, and stopped in time.
    troubled_s = whole.failures[-1].first_s - whole.usual_s if whole.failures and not whole.usual.failed else 0.0
    troubled_s *= troubled_s < impact.deadline_s <= whole.end_s
    for name, outage in outages.items():
        facts = outage.facts
        if not facts.has_trouble or facts.has_proven_miss or facts.has_planned_silence:
            continue
        stopped_before_others = outage.has_resumed and outage.last_s + GAP_S < troubled_s
        is_expected = outage.last_s <= limit_s or stopped_before_others
        has_waiting_stream = any(part.symptom not in (FAILED, HUNG) for part in outage.incidents)
        if is_expected and not has_waiting_stream and not whole.latency.outcomes(name, impact.first)[CANCELLED]:
            outage.note(failed_only_when_expected=True)


def _expected_until_s(impact: Impact, recovered: list[Outage], blackout: list[Incident], end_s: float) -> float:
    """Return until when failures were to be expected: during the fault, and while names failed that then recovered."""
    expected_s = [outage.last_s for outage in recovered]
    if impact.healed_s < end_s:
        expected_s.append(impact.healed_s)
    if impact.deadline_s <= end_s:  # otherwise a load that went on might have asked again
        expected_s += [outage.last_s for outage in blackout]
    return min(max(expected_s) + IN_FLIGHT_S, end_s - LATE_S)


def _share_bounds(impact: Impact, outages: list[Outage], blackout: list[Incident], during: list[Incident]) -> None:
    """Narrow the outage of each name by those of the others, and add those that only several names together show."""
    parts = [part for outage in outages for part in outage.incidents]
    remaining = iter(narrowed(parts, [*blackout, *filter(is_witness, during)]))
    for outage in outages:
        outage.set_incidents([next(remaining) for _ in outage.incidents], impact.begin_s)
    proven = (incident for incident in during if incident.symptom in (FAILED, HUNG) and not incident.is_suspicion)
    for incident in (*blackout, *proven):
        spare_s = IN_FLIGHT_S if incident in blackout else HANGS_S
        if not incident.is_doubtful and not impact.lists(incident, spare_s):
            outage = impact.outages.setdefault(incident.name, Outage(is_exact=impact.is_exact))
            outage.set_incidents(outage.incidents or [incident], impact.begin_s)


def _add_doubt(incident: Incident, impact: Impact, last: Impact) -> None:
    """A name shows no recovery until a silence that began under a fault, or its unexplained failures, have ended."""
    is_one_name = incident.name not in (ALL_NAMES, RARE_NAMES)
    if incident.has_ended:
        if not impact.lists(incident, RELAPSE_S):
            impact.is_blackout, impact.resumed_s = True, max(impact.resumed_s, incident.end_s)
    elif is_one_name or not last.has_troubled_name:  # otherwise that name explains the doubt about several
        if incident.symptom == FAILED:
            last.outages.setdefault(incident.name, Outage(has_resumed=True))
        if outage := last.outages.get(incident.name):
            _note_doubt(outage, incident, last.begin_s, is_new=impact is last)


def _note_doubt(outage: Outage, doubt: Incident, fault_s: float, *, is_new: bool) -> None:
    had_missed_deadline = outage.facts.has_proven_miss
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


def _note_script_causes(impacts: Sequence[Impact], requests: Requests) -> None:
    latency, clients = requests.latency, Clients(requests.info.to_json(), ())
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
            elif not outage.facts.has_ended or outage.last_s > impact.healed_s + RELAPSE_S:
                late = max(impact.healed_s, min(outage.last_s, impact.stop) - impact.bound_s), impact.stop
                cause = impact.script_cause(latency, name) or earlier_overload(
                    latency, requests.subjects.get(name, [name]), impacts[0].begin_s, late
                )
                if cause and (not outage.facts.has_ended or outage.last_s > cause.since_s + RELAPSE_S):
                    outage.note(script_cause=cause)


def _missed_the_restart(outage: Outage, impact: Impact) -> bool:
    """Whether all late requests were sent before the victims were restarted, or their replacements were ready."""
    fault = impact.fault
    if not outage.facts.has_proven_miss or outage.stuck_since_s is None or fault.traits.acts_in_turn:
        return False
    return outage.stuck_since_s < impact.begin_s + (fault.times.away_s or math.inf)
