"""The faults check: each fault took effect, and there was something for it to break.

A fault that silently did not happen, or that hit an idle system, proves nothing: then the answer is ``unknown``. So it
is when there was an effect without a fault: a process that died by itself is a finding, whatever the history says.
"""

from typing import Any

import numpy as np

from swarmproof.judge.case import NS_PER_S, Case
from swarmproof.judge.checks.liveness import recorded_types
from swarmproof.judge.counterexamples.explain import moment_of
from swarmproof.judge.run_events import Activity
from swarmproof.judge.verdict import NOT_APPLICABLE, UNKNOWN, VALID, Check, Examined, plural
from swarmproof.outages.affected import Clients
from swarmproof.records.faults import FaultRecord
from swarmproof.records.ledgers import LEDGER

NAME = "faults"

#: Writes acknowledged this shortly before a kill are the ones that a careless server loses.
AT_RISK_MS = 100
#: As many of them must there be: one is what it takes for a loss to be seen.
MIN_WRITES_AT_RISK = 1
#: Something must have succeeded this shortly before any fault.
LOAD_BEFORE_S = 2
#: What is missing is told for so many faults; the evidence has all.
GAPS_SHOWN = 3

#: The kinds that end a node, for stored runs whose fault records lack `is_deadly`.
DEADLY = frozenset({"kill", "term", "kill-compacting", "rolling-kill", "kill-election", "power"})


def check(case: Case) -> Check:
    info, faults = case.info, case.faults
    planned = len(faults) if info.planned_faults is None else info.planned_faults
    deaths = list(info.unexpected_deaths or ())
    skipped: tuple[str, ...] = ()
    if info.interrupted:  # stopped by hand: it is judged on what happened
        faults = [fault for fault in faults if fault.took_effect or fault.chosen]
        ids = {one.id for one in info.schedule or ()}
        unreached = max(len(ids - {fault.id for fault in faults}), max(planned, len(case.faults)) - len(faults))
        skipped = (f"{plural(unreached, 'planned fault')}: the run was stopped first",) if unreached else ()
        planned = len(faults)
    if not faults and not planned and not deaths:
        reason = "the run was stopped before any fault" if skipped else "no faults were planned"
        return Check(NAME, NOT_APPLICABLE, reason, not_checked=skipped)
    gaps: list[str] = [f"unexpectedly, {_in_one_line(death)}" for death in deaths]
    details: list[dict[str, Any]] = []
    effective = 0
    for fault in faults:
        gap, detail = _judge(case, fault)
        effective += fault.took_effect
        details.append(detail)
        if gap:
            gaps.append(f"{_title(case, fault)} {gap}")
    if planned > len(case.faults):
        gaps.append(f"only {len(case.faults)} of {planned} planned faults were injected")
    evidence: dict[str, Any] = {
        "planned": max(planned, len(faults)),
        "recorded": len(faults),
        "took_effect": effective,
        "unexpected_deaths": deaths,
        "faults": details,
    }
    unseen = sum(fault.took_effect and not fault.was_checked for fault in faults)
    words = f"; {unseen} not verified (a command without a check)" if unseen else ""
    skipped += (f"the effect of {plural(unseen, 'command fault')} without a check",) if unseen else ()
    verdict, reason = VALID, f"{effective} of {len(faults)} faults took effect{words}"
    if gaps:
        more = [f"and {len(gaps) - GAPS_SHOWN} more"] if len(gaps) > GAPS_SHOWN else []
        verdict, reason, evidence["gaps"] = UNKNOWN, "; ".join(gaps[:GAPS_SHOWN] + more), gaps
    nodes = tuple(sorted({name for fault in faults if fault.chosen for name in fault.chosen.split(", ")}))
    before = sum(detail.get("succeeded_before", 0) for detail in details)
    examined = Examined(before, "requests just before a fault", nodes)
    return Check(NAME, verdict, reason, evidence, examined=examined, not_checked=skipped)


def is_on_cluster(fault: FaultRecord) -> bool:
    """Whether a fault hit a cluster whose leadership the supervisor follows."""
    return "term" in fault.before


def _in_one_line(death: str) -> str:
    """Keeps only the last line of its log, which has the error of a traceback."""
    first, *log = death.split("\n")
    return f"{first} {log[-1].strip()}" if log else first


def _hits_recorded_users(case: Case, fault: FaultRecord) -> bool:
    """Whether its target serves users whose writes are recorded; of other requests nobody knows which ones write."""
    types = recorded_types(case)
    if not types or is_on_cluster(fault) or case.latency is None:
        return bool(types)
    names = Clients(case.facts, case.latency.operations()).affected_by(fault).operations
    return any(name.partition(" ")[0] in types for name in names)


def _is_timed_by_users_commits(case: Case, fault: FaultRecord) -> bool:
    """The supervisor waits for a commit before it kills a cluster's node. An application's may be any write."""
    is_indirect = case.clients.is_elsewhere(fault) or case.clients.is_behind_a_service(fault)
    return is_on_cluster(fault) and not is_indirect and recorded_types(case) != {LEDGER}


def _title(case: Case, fault: FaultRecord) -> str:
    at_s = case.seconds(moment_of(fault))
    return f"the fault at {at_s:.1f} s ({fault.kind} {fault.chosen or fault.target})"


def _judge(case: Case, fault: FaultRecord) -> tuple[str, dict[str, Any]]:
    """What is missing for this fault to prove anything ("" when nothing), and the figures."""
    detail: dict[str, Any] = {
        "id": fault.id,
        "kind": fault.kind,
        "chosen": fault.chosen,
        "took_effect": fault.took_effect,
        "observed": fault.observed,
    }
    if not fault.took_effect:
        return f"did not take effect{': ' + fault.error if fault.error else ''}", detail
    if case.clients.misses(fault):
        detail["succeeded_before"] = 0
        return "was injected without load: neither the users nor another target use that cluster", detail
    succeeded = _successes_before(case, fault.requested_ns)
    detail["succeeded_before"] = succeeded
    if not succeeded:
        return f"was injected without load: nothing succeeded in the {LOAD_BEFORE_S} s before it", detail
    if (fault.is_deadly or fault.kind in DEADLY) and _hits_recorded_users(case, fault):
        within_ms = AT_RISK_MS if _is_timed_by_users_commits(case, fault) else LOAD_BEFORE_S * 1000
        at_risk, read_back = _writes_at_risk(case, fault, within_ms)
        detail["writes_at_risk"], detail["writes_at_risk_read_back"] = at_risk, read_back
        needed = case.required("writes_before_kill", MIN_WRITES_AT_RISK)
        if at_risk < needed:
            seen = f"{at_risk} writes were" if at_risk else "no write was"
            why = f"had too little load: {seen} acknowledged in the {within_ms} ms before it ({needed:g} needed)"
            return why, detail
        if read_back < at_risk:
            return (
                f"put {at_risk} writes at risk, but the keys of {at_risk - read_back} were not read afterwards",
                detail,
            )
    if fault.error:  # it took effect, so this is of the healing: the cluster that was judged was not whole
        detail["error"] = fault.error
        return f"was not healed as planned: {fault.error}", detail
    return "", detail


def _successes_before(case: Case, at_ns: int) -> int:
    history = case.history
    since = at_ns - LOAD_BEFORE_S * NS_PER_S
    kv = int(np.count_nonzero((history.status == 0) & (history.ret >= since) & (history.ret <= at_ns)))
    written = case.events.ledger_acknowledgements
    recorded = kv + int(np.count_nonzero((written >= since) & (written <= at_ns)))
    if case.latency is None:
        return recorded
    return max(recorded, case.latency.outcomes(None, since // NS_PER_S, at_ns // NS_PER_S + 1)[0])


def _writes_at_risk(case: Case, fault: FaultRecord, within_ms: int) -> tuple[int, int]:
    """Writes acknowledged just before a kill, and how many of their keys were read afterwards."""
    history = case.history
    moment = moment_of(fault)
    since = fault.requested_ns - within_ms * 1_000_000
    rows = np.flatnonzero(history.is_acknowledged_write & (history.ret >= since) & (history.ret <= moment))
    reads = np.flatnonzero(history.is_read & (history.call > moment))
    read_back = np.isin(history.key[rows], history.key[reads])
    more, more_read_back = _changes_at_risk(case.events.activity, since, moment)
    return len(rows) + more, int(np.count_nonzero(read_back)) + more_read_back


def _changes_at_risk(done: Activity, since: int, moment: int) -> tuple[int, int]:
    """The same of more than keys, where one read may show everything."""
    at_risk = int(np.count_nonzero(done.changes & done.is_ok & (done.ret >= since) & (done.ret <= moment)))
    is_read_back = bool((done.reads & done.is_ok & (done.call > moment)).any())
    return at_risk, at_risk * is_read_back
