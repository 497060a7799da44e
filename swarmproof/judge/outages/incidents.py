"""The outages that the requests alone show: where a name that had worked failed, hung, stalled or fell silent.

Each name is examined alone, and then together with others, because rare names show nothing alone. A sign of an outage
that too few requests prove is a suspicion: it is not reported, but the `recovery` threshold cannot pass over it.

`impact` sorts out those that a fault caused.
"""

import heapq
import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from swarmproof.core.units import US_PER_S
from swarmproof.core.yielding import give_way, interruptible
from swarmproof.judge.outages.availability import GAP_S, HANGS_S, Availability, count_of
from swarmproof.judge.outages.baseline import LUCK
from swarmproof.judge.outages.detection import MISSING_REQUESTS, RELAPSE_S
from swarmproof.judge.outages.periods import (
    FAILED,
    HUNG,
    LATE_S,
    MIN_FAILURES,
    Incident,
    Period,
    narrowed,
    outages_around,
)
from swarmproof.judge.outages.request_timeline import STALL_FACTOR
from swarmproof.judge.outages.silence import Demand, Gap
from swarmproof.judge.outages.stalls import find_stalls
from swarmproof.judge.outages.subjects import ALL_NAMES, BUSY, FAMILY, RARE_NAMES, Requests
from swarmproof.judge.outages.symptoms import (
    HANG_FACTOR,
    failing_unexpectedly,
    hanging_unexpectedly,
    held_together,
)
from swarmproof.records.measurements.histogram import merge
from swarmproof.records.measurements.latency import OK, RESPONSE, LatencyStore
from swarmproof.records.steps import tracked

#: A name must have failed this often before it counts as never working.
LEAST_FAILURES: Final = 5

#: Trouble that begins less than this before the end may come from the shutdown.
_END_S: Final = 1.0
#: The longest troubles of several names together are examined: each reads all those names.
_MAX_TOGETHER: Final = 20
#: So many of those names must do better at other times to prove an outage.
_ENOUGH_NAMES: Final = 3


def find_incidents(requests: Requests, faults_s: Sequence[float] = ()) -> list[Incident]:
    """Return the incidents of all request names, in order of time. Faults began at `faults_s`."""
    search = _Search(requests, faults_s)
    search.examine_timelines()
    search.examine_streams()
    search.confirm_pooled()
    silences = search.examine_gaps()
    found = search.proven
    found += [suspicion for suspicion in search.suspicions if not merge_into(found, suspicion)] + silences
    found = [_beside_shortage(incident, requests.latency) for incident in found]
    return sorted(found, key=lambda incident: (incident.begin_s, incident.name))


class _Search:
    """The steps of `find_incidents`. Each leaves out what the earlier ones explain."""

    def __init__(self, requests: Requests, faults_s: Sequence[float]) -> None:
        self._requests, self._faults_s = requests, faults_s
        self._pools, self._demand = requests.pools(), Demand(requests)
        self.proven: list[Incident] = []
        self.suspicions: list[Incident] = []
        #: The outages of several names together.
        self._pooled: list[Incident] = []
        #: The gaps in the requests of each name, with the hang that fills them.
        self._gaps: list[tuple[str, Gap, Incident | None]] = []

    def _add(self, incidents: Iterable[Incident]) -> None:
        for incident in incidents:
            (self.suspicions if incident.is_suspicion else self.proven).append(incident)

    def examine_timelines(self) -> None:
        requests, pools, subjects = self._requests, self._pools, self._requests.subjects
        whole = requests.timeline(pools[ALL_NAMES], faults_s=self._faults_s) if ALL_NAMES in pools else None
        for name, members in tracked("looking for outages", [*pools.items(), *subjects.items()]):
            line = whole if whole and name == ALL_NAMES else requests.timeline(members, faults_s=self._faults_s)
            if line.good:
                self._examine_working(name, members, line, whole or line)
            elif name in subjects:
                self._add(_never_worked(name, line, self._demand))
            # Of many rare names, some end with a failure.
            if name in pools or len(subjects) <= FAMILY or sum(line.outcomes()) >= BUSY:
                self._add(_given_up(name, line, self._demand))
        proven = [_not_before(incident, self._faults_s) for incident in self.proven]
        self.proven = narrowed(proven, filter(is_witness, self._pooled))

    def _examine_working(self, name: str, members: list[str], line: Availability, whole: Availability) -> None:
        requests = self._requests
        starts_s = [end_s for _, end_s in requests.planned.silences(members)]
        cuts_s = [*self._faults_s, *starts_s, *(outage.first_s for outage in self._pooled)]
        found = _outages(name, line, whole, requests, self._demand, cuts_s=cuts_s)
        outages = [_not_before(outage, starts_s) for outage in found]
        if name in self._pools:
            self._pooled += outages
        else:
            self._add(outages)
        if name in requests.subjects and not requests.latency.evidence.is_connection_attempt(name):
            self._gaps += [(name, gap, _hang_during(name, line, gap)) for gap in self._demand.gaps(line, members)]

    def examine_streams(self) -> None:
        evidence, demand = self._requests.latency.evidence, self._demand
        for name in interruptible(list(filter(self._requests.has_name, evidence.streams.by_name))):
            stalls = find_stalls(evidence.streams, name, generator=evidence.stalls)
            self._add(stall for stall in stalls if not demand.may_have_stalled(int(stall.begin_s), int(stall.end_s)))

    def confirm_pooled(self) -> None:
        """Add the outages that only several names together show."""
        requests = self._requests
        explained = {member for outage in self.proven for member in requests.subjects.get(outage.name, ())}
        for outage in heapq.nlargest(_MAX_TOGETHER, self._pooled, key=lambda outage: (outage.name, outage.length_s)):
            if not merge_into(self.proven, outage):
                self._add(confirmed_together(requests.latency, outage, set(self._pools[outage.name]) - explained))

    def examine_gaps(self) -> list[Incident]:
        """Add the hangs that fill unusual gaps, and return the other such gaps as silences."""
        silences = []
        # Users that fail or wait at one step do not send the next, so the hangs come first.
        for name, gap, hang in interruptible(sorted(self._gaps, key=lambda entry: entry[2] is None)):
            if any(accounts_for(outage, gap) for outage in self.proven):
                continue
            if not (silence := self._demand.silence(name, self._requests.subjects[name], gap, self._faults_s)):
                continue
            if hang:
                self.proven.append(hang)
            else:
                silences.append(silence)
        return silences


def _hang_during(name: str, line: Availability, gap: Gap) -> Incident | None:
    """Return the hang that fills most of a gap: a name is not silent while its requests wait for their replies."""
    if name in line.latency.evidence.intervals:  # nobody has asked for a push
        return None
    half_s = (gap.before - gap.after) / 2
    waits = [wait[:2] for wait in line.waits_in(gap.after, gap.before) if wait.last_s - wait.first_s >= half_s]
    return next((hang for hang in outages_around(name, line, waits) if not _is_isolated_timeout(hang, line)), None)


def _is_isolated_timeout(outage: Incident, line: Availability) -> bool:
    """Whether it is one or two timeouts, after which the name was not requested again."""
    is_given_up = not outage.has_ended and outage.symptom == HUNG and outage.last_s < line.end_s - RELAPSE_S
    return is_given_up and line.counts(int(outage.series_s), int(line.end_s)).failed < MIN_FAILURES


def _beside_shortage(incident: Incident, latency: LatencyStore) -> Incident:
    """Requests that lacked a local port or a file never reached the server. A wait still shows that it hung."""
    is_unproven = incident.symptom != HUNG and latency.evidence.had_shortage(incident.first_s, incident.last_s)
    return replace(incident, is_suspicion=True) if is_unproven else incident


def is_witness(incident: Incident) -> bool:
    """Whether it is an outage that can bound others. A brief one of many names may be that of one alone."""
    is_vague = incident.is_partial and incident.is_suspicion
    return incident.symptom in (FAILED, HUNG) and incident.at_least_s >= HANGS_S and not is_vague


def _not_before(outage: Incident, moments_s: Sequence[float]) -> Incident:
    """A name that was first sent after a fault, or after the start time of its class, was not down before that."""
    earlier_s = [at_s for at_s in moments_s if outage.is_cold_start and at_s <= outage.first_s]
    return replace(outage, begin_s=max([outage.begin_s, *earlier_s]))


def _outages(
    name: str, line: Availability, whole: Availability, requests: Requests, demand: Demand, *, cuts_s: Sequence[float]
) -> Iterator[Incident]:
    """Yield the unexpected outages of one timeline."""
    latency, worked = line.latency, line.good[0]
    troubles = failing_unexpectedly(line, is_whole_load=name == ALL_NAMES or latency.operations() == [name])
    if name not in latency.evidence.intervals:  # those are no response times
        troubles.update(_hangs_of_server(line, requests.bound_s, demand))
        for held in held_together(line):
            if not demand.may_have_stalled(*held):
                yield Incident(name, HUNG, *held, *held, True, held[0], is_partial=True, is_suspicion=True)
    proven = [period for period, is_proven in troubles.items() if is_proven]
    for outage in outages_around(name, line, troubles, cuts_s, whole):
        is_proven = any(first_s <= outage.end_s and outage.begin_s <= last_s for first_s, last_s in proven)
        first = int(outage.series_s)
        if first < worked:
            is_proven &= _was_down_at_start(outage, line, cuts_s)
        if not outage.has_ended and outage.series_s > line.end_s - _END_S:
            is_after_load = outage.last_s >= line.end_s + LATE_S and line.end_s >= latency.span().end_s
            if not is_after_load or name in (RARE_NAMES, ALL_NAMES):
                continue
            is_proven &= _have_several_waited(outage, line, requests)
        waited_s = outage.last_s - outage.series_s
        if not outage.has_ended and outage.symptom == HUNG and waited_s < RELAPSE_S:
            # The end of the load may have cut off requests that were only as slow as earlier ones.
            is_proven &= waited_s >= STALL_FACTOR * line.histogram(worked, first).max_us / US_PER_S
        found = replace(outage, is_suspicion=not is_proven, is_cold_start=first <= worked)
        yield replace(found, has_ended=True, end_s=outage.last_s) if _is_isolated_timeout(outage, line) else found


def _hangs_of_server(line: Availability, bound_s: float, demand: Demand) -> Iterator[tuple[Period, bool]]:
    """Yield the unexpected hangs, and whether each is proven even without the stalls of the generator."""
    for hang, is_proven in hanging_unexpectedly(line, bound_s):
        if not demand.may_have_stalled(*hang):
            stalled_s = line.stalls.delay_s(*hang) if line.stalls.long(*hang) else 0.0
            yield hang, is_proven and hang[1] - hang[0] - stalled_s >= HANGS_S


def _was_down_at_start(outage: Incident, line: Availability, cuts_s: Sequence[float]) -> bool:
    """Whether trouble before the first success is more than a cold cache, or a wait for something to be created."""
    first, worked = int(outage.series_s), line.good[0]
    if worked - first < RELAPSE_S or line.latency.outcomes(None, first + 1, worked - 1)[OK]:
        return False
    # The first requests may only have been slow when a fault broke them off.
    inside = (int(at_s) for at_s in cuts_s if outage.first_s + RELAPSE_S < at_s < outage.last_s)
    return all(any(line.outcomes(None, second)) for second in inside)


def _have_several_waited(outage: Incident, line: Availability, requests: Requests) -> bool:
    """No tasks start after the load, so a wait then says little if only one of several users had it."""
    late, took_us = line.latency.histogram(None, start_s=int(line.end_s + LATE_S)), outage.length_s * US_PER_S
    waiting = late.above(took_us / 2).total - late.above(took_us + US_PER_S).total
    return waiting >= min(requests.load.all_users or 2, 2)


def confirmed_together(latency: LatencyStore, outage: Incident, names: set[str]) -> Iterator[Incident]:
    """Yield an outage of several `names`, unless it consists of steps of the script that always fail or are slow."""
    first, stop = int(outage.series_s), int(outage.last_s) + 2
    better = usual = unknown = 0
    involved = []
    for name in names:
        if outage.symptom == FAILED:
            ok, *failed, _ = latency.outcomes(name)
            failed_within = sum(latency.outcomes(name, first, stop)[1:3])
            took_part = failed_within > 0 or latency.without_response[name] > 0
            ok -= latency.without_response[name]
            others, is_better = ok + sum(failed) - failed_within, ok > sum(failed) - failed_within
        else:
            longest_us = latency.histogram(name, RESPONSE, first + 1, stop).max_us
            took_part = longest_us >= HANGS_S * US_PER_S
            times = merge([latency.histogram(name, RESPONSE, None, first + 1), latency.histogram(name, RESPONSE, stop)])
            others, is_better = times.total, longest_us >= HANG_FACTOR * times.percentile_us(50)
        if took_part:
            involved.append(name)
            unknown += not others
            better += bool(others) and is_better
            usual += bool(others) and not is_better
    if usual >= better + unknown:
        return
    if better >= _ENOUGH_NAMES or (better > 1 and not usual):
        yield outage
    # Among rare names, a second without a success is common, so one slow step would look like a hang.
    elif outage.symptom == FAILED or outage.name == ALL_NAMES:
        yield replace(outage, name=involved[0] if len(involved) == 1 else outage.name, is_suspicion=True)


def _never_worked(name: str, line: Availability, demand: Demand) -> Iterator[Incident]:
    """Suspect a name that only failed or waited: its server may have been down throughout."""
    if waits := [wait for wait in line.latency.abandoned(line.end_s, [name]) if wait.waited_s >= RELAPSE_S]:
        # The wait after the end of the load counts for the `recovery` threshold too.
        period = min(wait.begin_s for wait in waits), max(wait.begin_s + wait.waited_s for wait in waits)
        yield Incident(name, HUNG, *period, *period, has_ended=False, is_suspicion=True)
    elif count_of(line.failures) >= LEAST_FAILURES and demand.reports_failures(name):
        period = line.failures[0].first_s, line.failures[-1].last_s
        yield Incident(name, FAILED, *period, *period, has_ended=False, is_suspicion=True)


def _given_up(name: str, line: Availability, demand: Demand) -> Iterator[Incident]:
    """Suspect a name whose last requests failed as users stopped, so that nobody saw how long the trouble lasted."""
    if not (active := line.active(int(line.begin_s) - 1, int(line.end_s) + 1)) or not line.at(active[-1]).failed:
        return
    last = active[-1]
    found = line.counts(last - 1, last + 1)
    expected = line.counts(active[0], last - 1).share * sum(found)
    # The logarithm of an upper bound of the Poisson probability of so many failures.
    chance = found.failed * math.log(expected) - math.lgamma(found.failed + 1) if expected else -math.inf
    if chance < math.log(LUCK) and demand.reports_failures(name) and demand.users_stopped(last):
        yield Incident(name, FAILED, last, last + 1, last, last + 1, has_ended=False, is_suspicion=True)


def merge_into(found: list[Incident], incident: Incident) -> bool:
    """Widen an outage that nearly contains this incident, and return whether there is one."""
    give_way()
    for place, other in enumerate(found):
        # One that ended shows more than one that did not.
        if other.has_ended >= incident.has_ended and incident.lies_within(other.begin_s, other.end_s, HANGS_S):
            begin_s, end_s = min(other.begin_s, incident.first_s), max(other.end_s, incident.last_s)
            is_inside = any(incident.lies_within(wider.begin_s, wider.end_s, 0) for wider in found[place:])
            # Hangs that ended together were one, which began with the first wait of any name.
            is_same = incident.symptom == other.symptom == HUNG and abs(incident.last_s - other.last_s) < GAP_S
            first_s = min(other.first_s, incident.first_s) if is_same and not incident.is_suspicion else other.first_s
            if incident.has_ended and (is_same or not is_inside):
                found[place] = replace(other, begin_s=begin_s, end_s=end_s, first_s=first_s)
            return True
    return False


def accounts_for(outage: Incident, gap: Gap) -> bool:
    """Whether an outage covers a gap, or so much of it that the rest is an ordinary pause of the name."""
    covered = (min(outage.end_s, gap.before) - max(outage.begin_s, gap.after + 1)) / (gap.before - gap.after - 1)
    if not gap.is_final and gap.missing * (1 - covered) < MISSING_REQUESTS <= gap.missing:
        return True
    return outage.begin_s <= gap.after + RELAPSE_S and outage.end_s >= gap.before - RELAPSE_S
