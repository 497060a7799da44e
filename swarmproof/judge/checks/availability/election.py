"""The check of `swarmproof election-test PLAN`: did another node lead in time, and take writes?"""

from collections.abc import Sequence

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.finding import Finding
from swarmproof.judge.traffic.dependence import USE_ALL_NODES, faults_without_failover
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Examined
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.service_kinds import FAILED_HARNESS

NAME = "election"

_RECORD_WRITES = "let the users write through a StoreUser or a Ledger"


def assess(case: Case) -> Assessment | None:
    if (within_s := case.info.election_within_s) is None:
        return None
    if case.damage or case.harness_problems() or any(seen.kind == FAILED_HARNESS for seen in case.observations):
        return Assessment(NAME, [Finding.of(NAME, UNKNOWN, "the election was not fully observed")])
    finding = outcome(case.faults, within_s, has_writes=bool(case.workloads))
    if finding.effect != INVALID and faults_without_failover(case):
        text = f"all users depended on the killed leader {case.faults[0].victims}, so none tried its successor"
        step = USE_ALL_NODES if case.workloads else f"{USE_ALL_NODES}; also {_RECORD_WRITES}"
        finding = Finding.of(NAME, UNKNOWN, text, step)
    return Assessment(NAME, [finding], examined=Examined(len(case.faults), "faults"))


def outcome(faults: Sequence[FaultRecord], within_s: float, *, has_writes: bool) -> Finding:
    """Judge the election. The first fault is the kill of the leader."""
    if not faults or not faults[0].took_effect:
        return Finding.of(NAME, UNKNOWN, "the leader was not killed")
    times = faults[0].times
    elected_s, away_s = times.new_leader_s, times.away_s or 0
    if elected_s is None or elected_s > min(within_s, away_s):
        if away_s < within_s:
            return Finding.of(NAME, UNKNOWN, "the load ended before a new leader was due")
        return Finding.of(NAME, INVALID, f"no new leader within {within_s:g} s (--within)")
    if not has_writes:
        text = "a new leader was elected, but the plan's users recorded no writes to check"
        return Finding.of(NAME, UNKNOWN, text, _RECORD_WRITES)
    if times.first_ack_s is None and times.recovery_s is None:
        text = "a new leader was elected, but no write was acknowledged afterwards"
        step = "see in the requests' errors whether the users reach the new leader, or raise --within"
        return Finding.of(NAME, UNKNOWN, text, step)
    return Finding.of(NAME, VALID, f"a new leader was elected after {elected_s:.2f} s")
