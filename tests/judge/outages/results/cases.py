"""Small runs with evenly spaced requests. Times are seconds since the start of the load.

By default the load lasts 30 s, and a kill at 10 s is healed at 12 s, so the deadline is at 22 s. A test of what follows
from an outage may state that outage, instead of making up the requests in which it would be found.
"""

import math
from collections import Counter
from dataclasses import replace
from typing import NamedTuple

from swarmproof.judge.case import Case
from swarmproof.judge.history import read_history
from swarmproof.judge.outages import periods
from swarmproof.judge.outages.decision.rule import State
from swarmproof.judge.outages.detection import UnservedUsers
from swarmproof.judge.outages.recovery import RecoveryTime, Slowdown
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, resolve
from swarmproof.records.measurements.generator_stalls import Stall
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder, LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.service.interruptions import Interruption, InterruptionEnd, InterruptionKind
from tests.judge.outages.simulator.scenario import READ
from tests.judge.outages.simulator.user import CLASS
from tests.judge.outages.simulator.world import checked
from tests.judge.outages.stated import outage_in

#: The start of the load on the monotonic clock.
START_S = 1000
NEVER = math.inf


def ns(at_s):
    return round((START_S + at_s) * 1e9)


class Sent(NamedTuple):
    name: str = READ
    begin_s: float = 0
    end_s: float = NEVER
    fails: tuple[float, float] = (0, 0)
    per_s: float = 5
    #: None for events without a response time.
    takes_s: float | None = 0.01
    role: Role = Role.REQUEST

    def attempts(self, end_s):
        """Yield when each is sent, and whether it fails."""
        for number in range(math.ceil((min(self.end_s, end_s) - self.begin_s) * self.per_s)):
            at_s = self.begin_s + number / self.per_s
            yield at_s, self.fails[0] <= at_s < self.fails[1]


def fault(at_s=10, healed_s=12, kind="kill", target="db", **fields):
    times = {"requested_ns": ns(at_s), "effect_ns": ns(at_s), "healed_ns": healed_s and ns(healed_s)}
    return FaultRecord(int(at_s), kind, target, target, **{"took_effect": True} | times | fields)


def delta_of(requests, end_s=30):
    recorder = LatencyRecorder()
    for sent in requests:
        for at_s, fails in sent.attempts(end_s):
            if sent.takes_s is None:
                recorder.record_untimed(sent.name, ns(at_s), FAILED if fails else OK)
            else:
                recorder.record(sent.name, ns(at_s), ns(at_s), ns(at_s + sent.takes_s), FAILED if fails else OK)
    return recorder.take()


def recorded(*requests, end_s=30, faults=None, stalls=(), load=None, **facts):
    """Return a case with these requests, or with healthy reads. `load` and `facts` are parts of run.json."""
    requests, store = requests or [Sent()], LatencyStore(None, ns(0), ns(end_s))
    store.add(delta_of(requests, end_s))
    for sent in requests:
        store.evidence.note_role(sent.name, sent.role)
        store.evidence.load.classes[CLASS].count_request(sent.name, OK)
    for begin_s, until_s in stalls:
        store.evidence.stalls.record(Stall(START_S + begin_s, START_S + until_s, until_s - begin_s))
    facts["load"] = {"start_ns": ns(0), "end_ns": ns(end_s), "users": 5} | (load or {})
    return Case(read_history(()), faults=[fault()] if faults is None else faults, latency=store, facts=facts)


def scheduled(stages):
    """Return the `load` of a class whose users follow these stages."""
    profile = resolve([DeclaredClass(name=CLASS, load={"users": stages})], LoadOptions())
    (group,) = profile.class_groups
    outcomes = {group.name: {"done_s": group.end_s, "ending": "complete"}} if group.end_s else {}
    return {"profile": profile.to_json(), "outcomes": outcomes}


def observe(case, kind, name, at_s, count=1):
    case.latency.evidence.observed[kind, name] = kind, Counter({START_S + at_s: count})


def incident(begin_s, end_s=NEVER, symptom=periods.FAILED, name=READ, **fields):
    period = START_S + begin_s, START_S + (30 if end_s == NEVER else end_s)
    return replace(periods.Incident(name, symptom, *period, *period, end_s < NEVER), **fields)


BRIEF = outage_in(State.WORKS, incident(10, 12))
LATE = outage_in(State.FAILS, incident(10, 25))
DOWN = outage_in(State.FAILS, incident(10))
UNDECIDED = outage_in(State.OPEN, incident(10))


def undecided(**facts):
    return outage_in(State.OPEN, incident(10), **facts)


def slowdown(name=READ, **fields):
    return {name: Slowdown(name=name, usual_s=0.02, slow_s=2.0, **fields)}


def unserved(name=READ, kind=InterruptionKind.FAILURE, users=2, served_s=0, **fields):
    row = Interruption(CLASS, kind, name, InterruptionEnd.OPEN, *(START_S + at_s for at_s in (10, 10, 30, 30)))
    return UnservedUsers(replace(row, **{"failures": 9} | fields), users, served_s and START_S + served_s)


def with_impact(case, outages=(), **fields):
    """State what the last fault did, or else the last outage."""
    impact = case.outages.disruptions[-1]
    impact.outages.update(outages)
    for name, value in fields.items():
        setattr(impact, name, value)
    return case


def with_incidents(case, *incidents):
    """State the trouble that no fault caused."""
    case.outages.beside_faults = list(incidents)
    case.outages.unplanned = [found for found in incidents if not found.is_suspicion]
    return case


def recovery_time(case):
    return RecoveryTime.of(checked(case).evidence)


def unexplained(check):
    return {(ruling.kind, ruling.subject) for ruling in check.rulings if not ruling.explained_by}
