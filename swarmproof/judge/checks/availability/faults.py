"""The faults check: each fault took effect, and there was something for it to break.

A fault that silently did not happen, or that hit an idle system, proves nothing: then the answer is ``unknown``.
Slow users are not idle: the time in which load is expected before a fault grows with their pauses.
"""

from collections.abc import Iterator
from typing import Any, NamedTuple, Self

import numpy as np

from swarmproof.core.listing import some_clauses
from swarmproof.core.message import SEE_REQUESTS, Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.availability.liveness import fails_without_faults, recorded_types
from swarmproof.judge.checks.availability.spikes import shortfall_of_spike
from swarmproof.judge.counterexamples.explain import moment_of
from swarmproof.judge.finding import Finding, summarize
from swarmproof.judge.history import Ints
from swarmproof.judge.holding import combined, holding_classes, open_before
from swarmproof.judge.kinds import UNREACHED_FILES
from swarmproof.judge.kinds.table import default_next_step
from swarmproof.judge.outages.affected import Clients
from swarmproof.judge.verdict import UNKNOWN, VALID, Examined, lasting, plural
from swarmproof.records.histories.ledgers import LEDGER
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.faults import (
    ALL_SYNCED,
    FILES_ELSEWHERE,
    HTTP_REPLACED,
    HTTP_UNPARSED_BYTES,
    HTTP_UNSAFE,
    NOTHING_WRITTEN,
    WAITED_S,
    FaultPeriod,
    FaultRecord,
)
from swarmproof.records.run.observations import Observation
from swarmproof.records.run.service_kinds import FAILED_HEAL
lazy from swarmproof.judge.checks.availability.deploys import coverage_of
lazy from swarmproof.judge.checks.availability.queued_messages import queued_at

NAME = "faults"
_QUEUE = "queue"

#: Writes acknowledged this shortly before a kill are the ones that a careless server loses.
AT_RISK_MS = 100
#: As many of them must there be: one is what it takes for a loss to be seen.
MIN_WRITES_AT_RISK = 1
#: Something must have succeeded this shortly before any fault.
LOAD_BEFORE_S = 2
#: Users have stalled when they are silent for this many times their longest pause outside the faults.
_STALL_FACTOR = 3
#: Fewer pauses than this do not show how long one may be, so `LOAD_BEFORE_S` is the least that is allowed.
_MIN_PAUSES = 20
#: The pace of requests is read this far around a fault.
_PACE_WITHIN_S = 120
#: What is missing is told for so many faults; the evidence has all.
GAPS_SHOWN = 3


class _Proof(NamedTuple):
    """What one fault proves."""

    #: Why it proves nothing.
    gap: Finding | None
    detail: dict[str, Any]
    observation: Observation | None
    not_checked: tuple[str, ...]


def assess(case: Case) -> Assessment:
    faults, planned, unreached = _due_faults(case)
    skipped = [f"{plural(unreached, 'planned fault')}: the run was stopped first"] if unreached else []
    if not faults and not planned:
        reason = "the run was stopped before any fault" if unreached else "no faults were planned"
        return Assessment.not_applicable(NAME, reason, not_checked=tuple(skipped))
    proofs = [_proof_of(case, fault) for fault in faults]
    details, gaps = [proof.detail for proof in proofs], list(_gaps(case, proofs))
    observed = [proof.observation for proof in proofs if proof.observation]
    skipped += [limit for proof in proofs for limit in proof.not_checked]
    effects = _Effects.of(case, faults)
    if effects.unverified:
        skipped.append(f"the effect of {plural(effects.unverified, 'command fault')} without a check")
    evidence: dict[str, Any] = {
        "planned": max(planned, len(faults)),
        "recorded": len(faults),
        "took_effect": effects.effective,
        "unexpected_deaths": list(case.info.unexpected_deaths or ()),  # the check `services` decides on them
        "faults": details,
    }
    finding = Finding.of(NAME, VALID, effects.text)
    if gaps:
        finding, evidence["gaps"] = _summary_of(gaps, faults, observed), [gap.full_text for gap in gaps]
    nodes = tuple(sorted({name for fault in faults for name in fault.members}))
    before = sum(detail.get("succeeded_before", 0) for detail in details)
    examined = Examined(before, "requests just before a fault", nodes)
    return Assessment(
        NAME, [finding], evidence, examined=examined, not_checked=tuple(skipped), observations=tuple(observed)
    )


class _Effects(NamedTuple):
    """How many faults were recorded and took effect, and for how many of those nothing has verified that."""

    recorded: int
    effective: int
    #: Commands without a check.
    unverified: int
    marks: int

    @classmethod
    def of(cls, case: Case, faults: list[FaultRecord]) -> Self:
        effective, marks = [fault for fault in faults if fault.took_effect], sum(one.is_mark for one in case.faults)
        return cls(len(faults), len(effective), sum(not fault.was_checked for fault in effective) - marks, marks)

    @property
    def text(self) -> str:
        text = f"{self.effective} of {self.recorded} faults took effect"
        text += f"; {self.unverified} not verified (a command without a check)" if self.unverified else ""
        return text + (f"; {self.marks} not verified (marked)" if self.marks else "")


def _due_faults(case: Case) -> tuple[list[FaultRecord], int, int]:
    """Return the faults to judge, how many there should be, and how many more the run was stopped before."""
    info = case.info
    planned = len(case.faults) if info.planned_faults is None else info.planned_faults
    if not info.interrupted:
        return case.faults, planned, 0
    faults = [fault for fault in case.faults if fault.took_effect or fault.chosen]
    missing = {one.id for one in info.schedule or ()} - {fault.id for fault in faults}
    return faults, len(faults), max(len(missing), max(planned, len(case.faults)) - len(faults))


def _proof_of(case: Case, fault: FaultRecord) -> _Proof:
    gap, detail = _judge(case, fault)
    title = _title(case, fault)
    observation: Observation | None = None
    not_checked = tuple(_not_checked(fault, title, detail))
    if deploy := coverage_of(case, fault):
        gap, observation, not_checked = deploy.gap or gap, deploy.failure, deploy.not_checked + not_checked
        detail["succeeded_after_rollout"] = deploy.succeeded
    if fault.took_effect:
        deadline = case.deadlines[FaultPeriod.of(fault)]
        detail |= {"deadline_s": deadline.within_s, "deadline_reason": deadline.reason}
    if fault.took_effect and fault.error:  # the system that was judged was not whole
        detail |= {"error": fault.error, "ended_early": fault.ended_early}
        if not deploy:
            text = f"{title} was not undone as planned: {fault.error_line}"
            observation = Observation(FAILED_HEAL, fault.chosen or fault.target, text)
    finding = Finding.from_message(NAME, UNKNOWN, gap).with_prefix(f"{title} ") if gap else None
    return _Proof(finding, detail, observation, not_checked)


def _not_checked(fault: FaultRecord, title: str, detail: dict[str, Any]) -> Iterator[str]:
    if fault.took_effect and (unparsed := fault.figures.get(HTTP_UNPARSED_BYTES)):
        yield f"{plural(int(unparsed), 'byte')} that passed {title}: they were not HTTP/1"
    if fault.figures.get(HTTP_REPLACED) and fault.figures.get(HTTP_UNSAFE) == 0:
        yield f"idempotency under {title}: it replaced only replies to GET, HEAD or OPTIONS"
    if age_ms := detail.get("newest_write_age_ms"):
        yield f"the loss of writes younger than {lasting(age_ms * 1_000_000)} in {title}: the users sent none"
    if fault.figures.get(ALL_SYNCED):
        yield f"a write in progress in {title}: all had been synced"
    if detail.get("messages_at_risk") == 0:
        yield f"the loss of messages in {title}: every queue was empty"


def _gaps(case: Case, proofs: list[_Proof]) -> Iterator[Finding]:
    """Yield why single faults, or all together, prove too little."""
    info, of_faults = case.info, [proof.gap for proof in proofs if proof.gap]
    yield from of_faults
    if not of_faults and _only_empty_queues_were_hit(case, [proof.detail for proof in proofs]):
        text = "every queue was empty at each kill, so no message was at risk"
        yield Finding.from_message(NAME, UNKNOWN, Message(text, "send more than is received"))
    injected = sum(not fault.is_mark for fault in case.faults)
    if not info.interrupted and injected < (info.planned_faults or 0):
        step = "raise the run time, or leave it out"
        if info.load.ended_by_schedules:
            step = "inject the faults earlier, or give the load more iterations or longer stages"
        yield Finding.of(NAME, UNKNOWN, f"only {injected} of {info.planned_faults} planned faults were injected", step)


def _summary_of(gaps: list[Finding], faults: list[FaultRecord], observed: list[Observation]) -> Finding:
    """Return one finding for all the reasons why faults prove nothing."""
    kind, subject = NAME, ""
    if len(gaps) == sum(bool(fault.took_effect and fault.figures.get(FILES_ELSEWHERE)) for fault in faults):
        kind = UNREACHED_FILES
    elif unhealed := [observation.subject for observation in observed if observation.kind == FAILED_HEAL]:
        kind, subject = FAILED_HEAL, unhealed[0]
    first, details = summarize(gaps), some_clauses([gap.full_text for gap in gaps], GAPS_SHOWN)
    return Finding.of(kind, UNKNOWN, first.sentence, first.next_step, subject=subject, details=details)


def _only_empty_queues_were_hit(case: Case, details: list[dict[str, Any]]) -> bool:
    held = [detail["messages_at_risk"] for detail in details if "messages_at_risk" in detail]
    is_needed = case.workloads == [_QUEUE] and case.required("writes_before_kill", MIN_WRITES_AT_RISK) > 0
    return is_needed and bool(held) and not any(held)


def is_on_cluster(fault: FaultRecord) -> bool:
    """Whether a fault hit a cluster whose leadership the supervisor follows."""
    return "term" in fault.before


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
    is_timed = is_on_cluster(fault) and not fault.before.get("hides_commits")
    return is_timed and not is_indirect and recorded_types(case) != {LEDGER}


def _title(case: Case, fault: FaultRecord) -> str:
    at_s = case.seconds(moment_of(fault))
    return f"the fault at {at_s:.1f} s ({fault.kind} {fault.victims})"


def _judge(case: Case, fault: FaultRecord) -> tuple[Message | None, dict[str, Any]]:
    """What is missing for this fault to prove anything (None when nothing), and the figures."""
    detail: dict[str, Any] = {
        "id": fault.id,
        "kind": fault.kind,
        "chosen": fault.chosen,
        "took_effect": fault.took_effect,
        "observed": fault.observed,
    }
    if not fault.took_effect:
        text = f"did not take effect{': ' + fault.error_line if fault.error else ''}"
        advice = "change the fault's time, target or options, so that it can take effect during the load"
        return Message(text, advice, details=text), detail
    if fault.figures.get(FILES_ELSEWHERE):
        advice = default_next_step(UNREACHED_FILES, UNKNOWN)
        return Message(f"did not reach all files ({fault.observed})", advice), detail
    if fault.traits.is_spike and (shortfall := shortfall_of_spike(case, fault)):
        return shortfall, detail
    if fault.figures.get(NOTHING_WRITTEN):
        advice = "keep the data in {data} or name its folder with `data`, and add a task that writes"
        return Message("had nothing to discard: no data was being written to that disk", advice), detail
    if case.clients.misses(fault):
        detail["succeeded_before"] = 0
        text = "was injected without load: neither the users nor another target use that cluster"
        return Message(text, "aim the fault at the cluster that the load uses", details=text), detail
    due_ns = _due_ns(fault)
    succeeded = _successes_before(case, due_ns) or _successes_of_slow_users(case, due_ns)
    detail["succeeded_before"] = succeeded
    if not succeeded:
        verb = "marked" if fault.is_mark else "injected"
        text = f"was {verb} without load: nothing succeeded in the {LOAD_BEFORE_S} s before it"
        never_works = case.latency is not None and fails_without_faults(case.latency, due_ns // NS_PER_S)
        return Message(text, SEE_REQUESTS) if never_works else Message(text), detail
    if fault.ends_nodes and _hits_recorded_users(case, fault):
        return _lack_of_writes(case, fault, detail), detail
    return None, detail


def _lack_of_writes(case: Case, fault: FaultRecord, detail: dict[str, Any]) -> Message | None:
    """Return why a kill could not have shown a loss, if so, and add what was at risk to `detail`."""
    within_ms = AT_RISK_MS if _is_timed_by_users_commits(case, fault) else LOAD_BEFORE_S * 1000
    at_risk, read_back = _writes_at_risk(case, fault, within_ms)
    is_pace_allowed = case.required("writes_before_kill", 0) < 1  # a stated number keeps its window
    if not at_risk and is_pace_allowed and (age_ms := _pause_before_ms(case, fault)):
        detail["newest_write_age_ms"] = age_ms
        at_risk, read_back = _writes_at_risk(case, fault, age_ms)
    detail["writes_at_risk"], detail["writes_at_risk_read_back"] = at_risk, read_back
    if messages := case.events.others.get(_QUEUE):
        detail["messages_at_risk"] = queued_at(messages, moment_of(fault))
    needed = case.required("writes_before_kill", MIN_WRITES_AT_RISK)
    if at_risk < needed:
        seen = f"{at_risk} writes were" if at_risk else "no write was"
        why = f"had too little load: {seen} acknowledged in the {within_ms} ms before it ({needed:g} needed)"
        return Message(why)
    if read_back < at_risk:
        text = f"put {at_risk} writes at risk, but the keys of {at_risk - read_back} were not read afterwards"
        return Message(text, "see in the server's log why the final reads failed", details=text)
    return None


def _due_ns(fault: FaultRecord) -> int:
    """The time that a power cut has spent waiting for the next write does not show a lack of load."""
    return fault.requested_ns - int((fault.figures.get(WAITED_S) or 0) * NS_PER_S)


def _successes_before(case: Case, at_ns: int) -> int:
    history = case.outline
    since = at_ns - LOAD_BEFORE_S * NS_PER_S
    kv = int(np.count_nonzero((history.status == 0) & (history.ret >= since) & (history.ret <= at_ns)))
    written = case.events.ledger_acknowledgements
    recorded = kv + int(np.count_nonzero((written >= since) & (written <= at_ns)))
    if case.latency is None:
        return recorded
    first, stop = since // NS_PER_S, at_ns // NS_PER_S + 1
    if answered := case.latency.outcomes(None, first, stop)[0]:
        return max(recorded, answered)
    flowing = _seconds_with_pushes(case, stop).intersection(range(first, stop))
    held = open_before(combined(holding_classes(case.latency).values()), stop - 1)
    return max(recorded, len(flowing) or held)


def _seconds_with_pushes(case: Case, fault_s: int) -> set[int]:
    """When streams or listeners got data. The totals of a run leave that out as soon as it has a login."""
    requests = case.outages.requests
    latency = requests.latency
    names = set(latency.rows_in(Role.PUSH)).intersection(requests.working(fault_s))
    pushed = {at_s for name in names for at_s, _, outcomes in latency.counts_by_second(name) if outcomes[0]}
    return pushed | latency.evidence.streams.flowing_seconds()


def _successes_of_slow_users(case: Case, at_ns: int) -> int:
    """The successes of the last second that had any, if nothing failed since and such pauses are usual."""
    if (latency := case.latency) is None:
        return 0
    now = at_ns // NS_PER_S
    seconds = range(max(now - _PACE_WITHIN_S, case.start_ns // NS_PER_S), now + _PACE_WITHIN_S)
    outcomes = {second: latency.outcomes(None, second, second + 1) for second in seconds}
    flowing = _seconds_with_pushes(case, now)
    active = [second for second in seconds if any(outcomes[second][:3]) or second in flowing]
    last = max((second for second in active if second < now), default=None)
    if last is None or (now - last) * NS_PER_S > _usual_pause_ns(case, np.array(active, np.int64) * NS_PER_S):
        return 0
    return outcomes[last][0] or int(last in flowing and not any(outcomes[last][1:3]))


def _pause_before_ms(case: Case, fault: FaultRecord) -> int:
    """The age of the newest acknowledged write at the fault, if the users pause that long anyway; otherwise 0."""
    history, done = case.outline, case.events.activity
    times = np.sort(np.concatenate([history.ret[history.is_acknowledged_write], done.ret[done.changes & done.is_ok]]))
    earlier = times[times <= fault.requested_ns]
    failures = np.sort(np.concatenate([history.call[history.status != 0], done.call[~done.is_ok]]))
    if not len(earlier) or (age_ns := fault.requested_ns - int(earlier[-1])) > _usual_pause_ns(case, times, failures):
        return 0
    return age_ns // 1_000_000 + 1


def _usual_pause_ns(case: Case, times: Ints, failures: Ints | None = None) -> int:
    """How long users who were served at these sorted times may be silent without having stalled.

    A pause that has a fault or one of the sorted `failures` in it is an outage, and does not count.
    """
    begins, ends = times[:-1], times[1:]
    is_healthy = np.ones(len(begins), bool)
    if failures is not None:
        is_healthy &= np.searchsorted(failures, begins) == np.searchsorted(failures, ends)
    for fault in case.fault_periods:
        is_healthy &= (ends < fault.requested_ns) | (begins > (fault.healed_ns or np.inf))
    pauses = (ends - begins)[is_healthy]
    least_ns = LOAD_BEFORE_S * NS_PER_S if len(pauses) < _MIN_PAUSES else 0
    return max(least_ns, _STALL_FACTOR * int(pauses.max(initial=0)))


def _writes_at_risk(case: Case, fault: FaultRecord, within_ms: int) -> tuple[int, int]:
    """Writes acknowledged just before a kill, and how many of their keys were read afterwards."""
    history = case.outline
    moment = moment_of(fault)
    since = _due_ns(fault) - within_ms * 1_000_000
    rows = np.flatnonzero(history.is_acknowledged_write & (history.ret >= since) & (history.ret <= moment))
    read_back = history.has_key(history.is_read & (history.call > moment))[history.key[rows]]
    done = case.events.activity  # in the other workloads, one read may show everything
    changes = int(np.count_nonzero(done.changes & done.is_ok & (done.ret >= since) & (done.ret <= moment)))
    is_read_back = bool((done.reads & done.is_ok & (done.call > moment)).any())
    return len(rows) + changes, int(np.count_nonzero(read_back)) + changes * is_read_back
