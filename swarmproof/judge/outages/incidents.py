"""The outages that the requests alone show: where a name that had worked failed, hung, stalled or fell silent.

Each name is examined alone, and then together with others, because rare names show nothing alone. A sign of an outage
that too few requests prove is a suspicion: it is not reported, but the `recovery` threshold cannot pass over it.

No fault is known here, and times are rounded outwards to whole seconds. `impact` sorts out those that a fault caused.
"""

import heapq
import math
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from swarmproof.judge.outages.detection import LUCK, MISSING_REQUESTS, RELAPSE_S, has_ended, merged
from swarmproof.judge.outages.onsets import failing_periods, hang_past_end, hanging_periods
from swarmproof.judge.outages.periods import STEADY_PER_S
from swarmproof.judge.outages.request_timeline import BASELINE_S, HANGS_US, STALL_FACTOR, Timeline
from swarmproof.judge.outages.silence import Cause, Gap, Surroundings
from swarmproof.judge.outages.stalls import Proof, find_stalls
from swarmproof.judge.outages.symptoms import Trouble
from swarmproof.judge.outages.witnesses import Finding, finding_of
from swarmproof.records.measurements.latency import OK, LatencyStore
from swarmproof.records.measurements.request_names import VARIABLE, is_folded
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.steps import tracked

FAILED: Final = "failed"
HUNG: Final = "hung"
SILENT: Final = "silent"
STALLED: Final = "stalled"
#: A stream got no data until the end, and nothing shows how often it should.
IDLE: Final = "idle"

#: The subjects of incidents that only several names together show.
RARE_NAMES: Final = "(rare names)"
ALL_NAMES: Final = "(all names)"
#: A name must have failed this often before it counts as never working.
LEAST_FAILURES: Final = 5

#: So many names that differ only in ids are examined together, unless each has `_BUSY` requests. So are names with
#: no more than `_ONE_OFF` requests, if they are more than the steps of a script can be.
_FAMILY: Final = 10
_BUSY: Final = 50
_ONE_OFF: Final = 3
_MAX_STEPS: Final = 100
#: The hostile users wait on purpose, until the server gives up. The users beside them show an outage.
_ATTACKS: Final = "hostile "
#: Trouble that begins less than this before the end may come from the shutdown.
_END_S: Final = 1.0
#: The longest troubles of several names together are examined: each reads all those names.
_MAX_TOGETHER: Final = 20
#: Two timelines can differ by so much about the begin and the end of one outage; by twice that for a suspicion.
_ROUNDING_S: Final = 1


@dataclass(frozen=True, slots=True)
class Incident:
    """One outage of one request name, in seconds of the monotonic clock."""

    name: str
    symptom: str
    begin_s: float
    #: When it worked again, or else when it was last seen not to.
    end_s: float
    has_ended: bool
    #: For a silence: why it is taken for an outage. Without a reason, the script may have moved on.
    reason: str = ""
    #: For a silence: whether all names were silent, and whether it is remarkable without any other evidence.
    is_total: bool = False
    is_remarkable: bool = True
    #: For failures and hangs: whether too little shows that they were unusual, or how long they lasted.
    is_suspicion: bool = False
    #: For failures and hangs: whether they began before the name had worked for a second.
    is_cold_start: bool = False
    #: For a period without successes: the request that the server answered as not done meanwhile, if any.
    declined: str = ""

    @property
    def is_doubtful(self) -> bool:
        """Whether it is a silence that may be no outage."""
        return self.symptom == SILENT and not self.reason

    @property
    def length_s(self) -> float:
        """How long it lasted at most."""
        return self.end_s - self.begin_s

    def lies_within(self, begin_s: float, end_s: float) -> bool:
        """Whether an outage of another name in this period accounts for it."""
        spare_s = _ROUNDING_S * (2 if self.is_suspicion else 1)
        return begin_s - spare_s <= self.begin_s < end_s and begin_s < self.end_s <= end_s + spare_s


def request_names(latency: LatencyStore) -> list[str]:
    """Return the names to examine. Connection attempts count only if the users got no further than connecting."""
    last = {
        name: max(latency.seconds(name), default=0) for name in latency.operations() if not _is_setup(latency, name)
    }
    last_call = max(
        (at_s for name, at_s in last.items() if not latency.evidence.is_connection_attempt(name)), default=0
    )
    return [
        name
        for name, at_s in last.items()
        if not latency.evidence.is_connection_attempt(name) or at_s > last_call + RELAPSE_S
    ]


def _is_setup(latency: LatencyStore, name: str) -> bool:
    """Whether a row occurs only when a connection opens: a request of `on_connect`, a greeting or a snapshot."""
    if (role := latency.evidence.role_of(name)) is not Role.PUSH:
        return role is Role.SETUP
    attempts = (second for row in latency.rows_in(Role.CONNECT) for second in latency.counts_by_second(row))
    opening = {at_s + late_s for at_s, _, outcomes in attempts if outcomes[OK] for late_s in (-1, 0, 1)}
    seconds = latency.seconds(name)
    if not seconds or not opening.issuperset(seconds) or any(latency.outcomes(name)[1:]):
        return False
    # It must have paused while connections stayed open, and come again with the latest ones. A feed does neither.
    has_paused = any(
        at_s not in opening and latency.outcomes(None, at_s, at_s + 1)[OK] for at_s in range(seconds[0], seconds[-1])
    )
    return has_paused and seconds[-1] >= max(opening) - 2


def find_incidents(
    latency: LatencyStore, load: LoadInfo, bound_s: float, end_s: float, pause: Callable[[], None] = lambda: None
) -> list[Incident]:
    """Return the incidents of all request names until `end_s`, in order of time. `pause` is called after each name."""
    around = Surroundings(latency, load, end_s)
    found: list[Incident] = []
    gaps: list[tuple[str, Sequence[str], Gap]] = []
    suspicions: list[Incident] = []
    past_end: list[Incident] = []
    subjects = _subjects(latency)
    for name, members in tracked("looking for outages", list(subjects.items())):
        line = _timeline(latency, members, end_s, pause)
        if line.good:
            patience_s = None if name in latency.evidence.intervals else bound_s
            for _, one in _troubles(name, line, around, patience_s):
                (suspicions if one.is_suspicion else found).append(one)
            for one in _hung_past_end(name, line, around, patience_s, load.users or math.inf):
                (suspicions if one.is_suspicion else past_end).append(one)
            if not latency.evidence.is_connection_attempt(name):
                gaps += [(name, members, gap) for gap in around.gaps(line)]
        suspicions += _never_worked(name, line, around)
        if len(subjects) <= _FAMILY or sum(line.outcomes()) >= _BUSY:  # of many rare names, some end with a failure
            suspicions += _given_up(name, line, around)
    for one in _stalled_streams(latency, around):
        (suspicions if one.is_suspicion else found).append(one)
    for name, members in _pools(latency, subjects).items():
        line = _timeline(latency, members, end_s, pause)
        troubles = _troubles(name, line, around, bound_s) if line.good else ()
        new = [pair for pair in troubles if not _is_accounted_for(pair[1], found)]
        explained = {member for one in found for member in subjects.get(one.name, ())}
        for one in _witnessed(latency, new, [member for member in members if member not in explained]):
            (suspicions if one.is_suspicion else found).append(one)
        suspicions += _given_up(name, line, around)
    found = [_ended_with_others(one, found) for one in found]
    unended = {one.name for one in found if not one.has_ended}
    for hang in (one for one in past_end if one.name not in unended):
        # The timeline counts a reply after the load in its last second, where it looks like a recovery.
        found = [*(one for one in found if one.name != hang.name or one.end_s < end_s), hang]
    silences: list[Incident] = []
    for name, silent, gap in gaps:
        # Users that fail or wait at one step do not send the next.
        if not any(_accounts_for(one, name, gap) for one in found):
            silences += _silence(name, silent, gap, around, end_s)
            pause()
    found += silences
    proven = [one for one in found if not one.is_doubtful]
    found += [one for one in suspicions if not _is_accounted_for(one, proven)]
    return sorted(found, key=lambda one: (one.begin_s, one.name))


def _timeline(latency: LatencyStore, names: Sequence[str], end_s: float, pause: Callable[[], None]) -> Timeline:
    line = Timeline(latency, names, end_s=end_s, pause=pause)
    line.usual_until = min((at_s for at_s, second in line.seconds.items() if second.ok), default=int(line.begin_s)) + 2
    # The first responses may be those that hung.
    typical_us = line.histogram(None, None).percentile_us(50)
    line.stalled_us = min(line.stalled_us, max(HANGS_US, STALL_FACTOR * typical_us))
    return line


def _subjects(latency: LatencyStore) -> dict[str, list[str]]:
    """Return the names of each timeline. A name with an id in it has too few requests to show an outage by itself."""
    examined = (name for name in request_names(latency) if not name.startswith(_ATTACKS))
    counts = {name: sum(latency.outcomes(name)[:3]) for name in examined}
    shapes = {name: VARIABLE.sub("*", name) for name, count in counts.items() if count < _BUSY}
    alike = Counter(shapes.values())
    one_offs = sum(count <= _ONE_OFF for count in counts.values())
    families: dict[str, list[str]] = defaultdict(list)
    for name, count in counts.items():
        is_one_off = count <= _ONE_OFF and one_offs > _MAX_STEPS
        if is_one_off or (name in shapes and alike[shapes[name]] >= _FAMILY):
            families[name.partition(" ")[0]].append(name)
    for name in filter(is_folded, counts):  # it takes the family's requests from the limit on
        if (family := families.get(name.partition(" ")[0])) and name not in family:
            family.append(name)
    families = {request_type: names for request_type, names in families.items() if len(names) >= _FAMILY}
    grouped = {name for names in families.values() for name in names}
    subjects = {name: [name] for name in counts if name not in grouped}
    return subjects | {f"{request_type} {RARE_NAMES}": names for request_type, names in families.items()}


def _pools(latency: LatencyStore, subjects: dict[str, list[str]]) -> dict[str, list[str]]:
    """Return the names to examine together: the rare ones, which busy names would drown out, and all."""
    names = [name for members in subjects.values() for name in members if name not in latency.evidence.intervals]
    span = latency.span()
    rare = [name for name in names if sum(latency.outcomes(name)) < STEADY_PER_S * (span.end_s - span.begin_s)]
    pools = {RARE_NAMES: rare, ALL_NAMES: names} if len(rare) < len(names) else {ALL_NAMES: names}
    return {name: members for name, members in pools.items() if len(members) > 1 and len(subjects) > 1}


def _troubles(
    name: str, line: Timeline, around: Surroundings, patience_s: float | None
) -> Iterator[tuple[Trouble, Incident]]:
    """Yield the failures and hangs of one timeline. `patience_s` is None if its times are no response times."""
    failures = list(failing_periods(line))
    hangs = hanging_periods(line, patience_s) if patience_s is not None else ()
    waits = {one: is_proven for one, is_proven in hangs if not around.was_late(one.first, one.last)}
    stop = int(line.end_s) + 1
    for trouble in merged([*failures, *waits]):
        first, last = trouble.first, trouble.last
        symptom = FAILED if any(first <= one.first <= last for one in failures) else HUNG
        is_proven = symptom == FAILED or any(waits[one] for one in waits if first <= one.first <= last)
        if first < line.good[0]:  # a cache may be cold, or the script may wait for something to be created
            is_proven &= last - first >= RELAPSE_S and not line.latency.outcomes(None, first + 1, line.good[0] - 1)[0]
        is_over = has_ended(line, trouble, stop)
        if not is_over and line.end_s - (first + 1) < _END_S:
            continue
        if not is_over and symptom == HUNG and last < stop - 1 - RELAPSE_S:
            is_over = True  # one timeout of a name that was not sent again
        if is_over and line.counts(first - BASELINE_S, first).ok >= STEADY_PER_S * BASELINE_S:
            last = line.success_after(last - 1) or last  # clients that back off send nothing that could fail
        period = max(first, line.begin_s), min(last + 1, line.end_s)
        is_cold = first <= line.good[0]
        yield trouble, Incident(name, symptom, *period, is_over, is_suspicion=not is_proven, is_cold_start=is_cold)


def _hung_past_end(
    name: str, line: Timeline, around: Surroundings, patience_s: float | None, users: float
) -> Iterator[Incident]:
    """Yield a hang that outlasted the load. No task tried the server after that, so the deadline counts until then."""
    is_running = line.end_s < line.latency.span().end_s
    if is_running or patience_s is None or not (hang := hang_past_end(line, patience_s, users)):
        return
    wait, is_proven = hang
    if around.was_late(wait.first, wait.last):
        return
    begin_s = max(min(wait.first, int(line.end_s)), line.begin_s)
    end_s = line.end_s if is_proven else begin_s + wait.took_s
    yield Incident(name, HUNG, begin_s, end_s, has_ended=False, is_suspicion=not is_proven)


def _stalled_streams(latency: LatencyStore, around: Surroundings) -> Iterator[Incident]:
    for name in latency.evidence.streams.by_name:
        for begin_s, end_s, has_resumed, proof in find_stalls(latency.evidence.streams, name):
            if not around.was_late(int(begin_s), int(end_s)):
                symptom = IDLE if proof is Proof.IDLE else STALLED
                yield Incident(name, symptom, begin_s, end_s, has_resumed, is_suspicion=proof is Proof.SUSPECT)


def _witnessed(
    latency: LatencyStore, troubles: Sequence[tuple[Trouble, Incident]], names: Sequence[str]
) -> Iterator[Incident]:
    """Yield those incidents of a pool that are not usual for `names`, its members without an incident of their own."""
    for trouble, incident in heapq.nlargest(_MAX_TOGETHER, troubles, key=lambda pair: pair[1].length_s):
        finding = finding_of(latency, names, trouble, has_failed=incident.symptom == FAILED)
        if finding is Finding.OUTAGE:
            yield incident
        # Among rare names, a second without a success is common, so one slow step would look like a hang.
        elif finding is Finding.UNCLEAR and (incident.symptom == FAILED or incident.name == ALL_NAMES):
            yield replace(incident, is_suspicion=True)


def _never_worked(name: str, line: Timeline, around: Surroundings) -> Iterator[Incident]:
    """Suspect a name that only failed or waited: its server may have been down throughout."""
    if line.good:
        return
    waits = [one for one in line.latency.abandoned(line.end_s, [name]) if one.waited_s >= RELAPSE_S]
    if waits:
        # The wait after the end of the load counts for the `recovery` threshold too.
        begin_s, end_s = min(one.begin_s for one in waits), max(one.begin_s + one.waited_s for one in waits)
        yield Incident(name, HUNG, begin_s, end_s, has_ended=False, is_suspicion=True)
    elif line.outcomes()[1] >= LEAST_FAILURES and around.reports_failures(name):
        yield Incident(name, FAILED, min(line.seconds), max(line.seconds) + 1, has_ended=False, is_suspicion=True)


def _given_up(name: str, line: Timeline, around: Surroundings) -> Iterator[Incident]:
    """Suspect a name whose last requests failed as users stopped, so that nobody saw how long the trouble lasted."""
    if not (active := line.active(int(line.begin_s) - 1, int(line.end_s) + 1)) or not line.at(active[-1]).failed:
        return
    last = active[-1]
    found = line.counts(last - 1, last + 1)
    expected = line.counts(active[0], last - 1).share * sum(found)
    # The logarithm of an upper bound of the Poisson probability of so many failures.
    chance = found.failed * math.log(expected) - math.lgamma(found.failed + 1) if expected else -math.inf
    if chance < math.log(LUCK) and around.reports_failures(name) and around.users_stopped(last):
        yield Incident(name, FAILED, last, last + 1, has_ended=False, is_suspicion=True)


def _is_accounted_for(incident: Incident, found: Sequence[Incident]) -> bool:
    # One that ended shows more than one that did not.
    return any(incident.lies_within(one.begin_s, one.end_s) for one in found if one.has_ended >= incident.has_ended)


def _ended_with_others(incident: Incident, found: Sequence[Incident]) -> Incident:
    """A name that failed only while others did, and was not sent after they recovered, is not known to be down."""
    if incident.has_ended:
        return incident
    is_over = any(
        one.has_ended and one.begin_s - 1 <= incident.begin_s and incident.end_s <= one.end_s for one in found
    )
    return replace(incident, has_ended=is_over)


def _accounts_for(incident: Incident, name: str, gap: Gap) -> bool:
    if incident.name == name:
        return incident.begin_s < gap.before and (incident.end_s > gap.after + 1 or not incident.has_ended)
    return incident.begin_s <= gap.after + RELAPSE_S and incident.end_s >= gap.before - RELAPSE_S


def _silence(name: str, members: Sequence[str], gap: Gap, around: Surroundings, end_s: float) -> Iterator[Incident]:
    cause, failing = around.cause(members, gap)
    length = gap.before - gap.after - 1
    if cause is Cause.SCRIPT or (gap.is_final and length < 2):
        return
    if cause is Cause.UNCLEAR and gap.missing < MISSING_REQUESTS / 2:
        return
    reason = "" if cause is Cause.UNCLEAR else f"{failing} began to fail" if failing else cause.value
    yield Incident(
        name,
        SILENT,
        around.begin_of(gap),
        end_s if gap.is_final else min(gap.before + 1, end_s),
        not gap.is_final,
        reason,
        is_total=around.is_total(gap),
        is_remarkable=gap.is_sudden and length >= 2 and gap.missing >= MISSING_REQUESTS,
        declined=around.declined_in(name, gap),
    )
