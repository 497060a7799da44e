"""The outages on the users' timelines, by fault: the source of liveness, `recovery`, outages.csv and the outage bands.

The window of a fault lasts until the next fault, so no failure counts twice. Every name that it can reach, and that has
succeeded before, is examined: only the users' requests show what depends on what. Classes that share no fault are
examined as if they were separate runs.

First `gathering.passes` completes the facts of all names. Only then is anything decided, or a decision read.
"""

import math
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from operator import attrgetter
from typing import Final

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S, to_ns
from swarmproof.judge.outages.availability import HANGS_S
from swarmproof.judge.outages.deadline import deadlines_of
from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.detection import RELAPSE_S, Impact, only_slows
from swarmproof.judge.outages.gathering.closing import (
    Closing,
)
from swarmproof.judge.outages.gathering.passes import add_outages
from swarmproof.judge.outages.gathering.spike_stages import has_stray_failures
from swarmproof.judge.outages.history import UserHistory
from swarmproof.judge.outages.incidents import find_incidents
from swarmproof.judge.outages.periods import (
    SILENT,
    TOO_RARE,
    Incident,
)
from swarmproof.judge.outages.slowdowns.rule import add_slowdowns
from swarmproof.judge.outages.slowdowns.steps import Step, steps_in, suggested_moments
from swarmproof.judge.outages.slowdowns.unplanned import aftermaths_in
from swarmproof.judge.outages.subjects import Requests
from swarmproof.judge.outages.users.totals import add_users
from swarmproof.records.derived.reach import FaultReach
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.fault_traits import UNPLANNED
from swarmproof.records.run.faults import FaultPeriod, FaultRecord

_BEGIN_S: Final = attrgetter("begin_s")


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
        doubts = (one for one in self.closing.unrecovered() if not has_stray_failures(one.name, self.impacts, requests))
        #: What the requests show by themselves, whatever caused it.
        self.incidents = [*found, *doubts]
        if self.impacts:
            add_outages(self.impacts, requests, self.incidents, exact)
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

    @cached_property
    def steps(self) -> list[Step]:
        """The lasting steps in the response times that no fault answers for: the first of each name, in order."""
        found: dict[str, Step] = {}
        for step in self._steps(is_lasting=True):
            found.setdefault(step.slow.name, step)
        return list(found.values())

    @cached_property
    def ended_steps(self) -> list[Step]:
        """All such steps after which the times became normal again. Only a `recovery` limit judges them."""
        return list(self._steps(is_lasting=False))

    def _steps(self, *, is_lasting: bool) -> Iterator[Step]:
        for at_s, suggested in suggested_moments(self.requests, is_lasting=is_lasting).items():
            (window,) = windows_of(_as_faults([(at_s * NS_PER_S, at_s * NS_PER_S)]), self.requests)
            steps = steps_in(window, suggested, self.impacts, self.requests)
            yield from (step for step in steps if (step.slow.after_s is None) == is_lasting)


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

    @cached_property
    def steps(self) -> list[Step]:
        return sorted((step for part in self._parts for step in part.steps), key=attrgetter("at_s"))

    @cached_property
    def ended_steps(self) -> list[Step]:
        return sorted((step for part in self._parts for step in part.ended_steps), key=attrgetter("at_s"))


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


def _bounds_recovery(incident: Incident, impact: Impact) -> bool:
    """Whether it is a silence that ended in time, and that the passes have made a part of the recovery time."""
    if incident.symptom != SILENT or not incident.has_ended or impact.fault.traits.acts_in_turn:
        return False
    return impact.first <= incident.first_s and incident.end_s <= min(impact.resumed_s, impact.deadline_s)


def _is_covered(incident: Incident, impact: Impact) -> bool:
    """Whether it is the purpose of this fault, or is already reported among its outages."""
    if only_slows(impact.fault) and incident.has_ended and incident.last_s <= impact.deadline_s:
        return True
    outage = impact.outages.get(incident.name)
    if outage is None or (incident.is_doubtful and incident.has_ended):
        return impact.lists(incident, RELAPSE_S if incident.is_doubtful else HANGS_S)
    if not incident.has_ended:
        is_untried = outage.state is State.UNTRIED and incident.last_s <= outage.last_s + HANGS_S
        return not outage.has_ended or outage.state is State.FAILS or is_untried
    overlaps = any(begin <= incident.last_s + HANGS_S and incident.first_s <= end for begin, end in outage.periods)
    return overlaps or impact.lists(incident)
