"""The part of the liveness check that looks up writes in the history, to see whether they worked again after a fault.

Two kinds of write have no request name of their own: those that share a name with reads, as in transactions, and a
ledger's writes through a client such as psycopg, which reports no requests to Locust.
"""

import math
from collections.abc import Iterator
from dataclasses import replace
from typing import Any, NamedTuple

import numpy as np

from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.availability.fault_words import end_in_words, end_of
from swarmproof.judge.checks.availability.longer_runs import how_to_decide
from swarmproof.judge.checks.availability.outages import late_recovery
from swarmproof.judge.checks.availability.recovery_findings import LIVENESS, observation_of, unproven
from swarmproof.judge.finding import Finding
from swarmproof.judge.history import NEVER, STATUS_OK, Bools, Ints
from swarmproof.judge.kinds import LATE_RECOVERY, NO_RECOVERY, OPEN_OUTAGE, UNPROVEN_RECOVERY
from swarmproof.judge.outages.detection import MISSING_REQUESTS, ON_START_REQUESTS, RELAPSE_S
from swarmproof.judge.questions import FAILING
from swarmproof.judge.stall_discount import REPEAT_WITHOUT_STALLS
from swarmproof.judge.verdict import INVALID, NOT_APPLICABLE, UNKNOWN, VALID
from swarmproof.records.histories.ledgers import LEDGER
from swarmproof.records.run.observations import Observation, tolerate_options

#: A write sent less than this (or half the bound) before the deadline says nothing about whether the store recovered.
FAIR_CHANCE_NS = NS_PER_S
#: The subject of the findings about recorded writes.
_WRITES = "writes"


class WriteRecovery(NamedTuple):
    """What the recorded writes show about the recovery from the last fault."""

    finding: Finding
    evidence: dict[str, Any]
    #: How many were tried after the last heal, and when the first succeeded.
    tried: int
    first_after_s: float


def recovery_of_writes(case: Case, bound_s: float) -> WriteRecovery | None:
    """Check that a write succeeded within `bound_s` of the last heal; None without a heal or recorded writes."""
    healed = {fault.healed_ns: fault for fault in case.faults if fault.took_effect and fault.healed_ns is not None}
    call, ret, is_ok = _writes(case)
    if not healed or not len(call):
        return None
    last, stalls = max(healed), case.outages.requests.latency.evidence.stalls
    bound_ns, end = int(bound_s * NS_PER_S), end_of(healed[last])
    # A write that had waited through the outage counts as well as a new one.
    ended_after = (ret >= last) & (ret != NEVER)
    after = (call >= last) | ended_after
    # One that was called just before the bound could not be acknowledged by then, whatever the store did.
    chance_ns = min(FAIR_CHANCE_NS, bound_ns // 2)
    tried = int(np.count_nonzero(after & (call <= last + bound_ns - chance_ns)))
    done = ret[after & is_ok]
    evidence: dict[str, Any] = {
        "last_heal_s": round(case.seconds(last), 3),
        "writes_tried_after": int(np.count_nonzero(after)),
        "writes_tried_within_bound": tried,
        "writes_acknowledged_after": len(done),
        "bound_s": bound_s,
    }
    is_after_load = last >= (case.info.load.end_ns or math.inf)  # users that are stopping prove no recovery
    took_s = math.inf
    if len(done) and not is_after_load:
        took_s = (int(done.min()) - last) / NS_PER_S
        evidence["first_write_after_s"] = round(took_s, 3)
    watched_s = (max(case.info.load.end_ns or 0, int(np.where(ret != NEVER, ret, call).max())) - last) / NS_PER_S
    if took_s <= bound_s:
        finding = Finding.of(LIVENESS, VALID, f"writes succeeded again {took_s:.2f} s after {end}")
    elif is_after_load or watched_s * NS_PER_S < chance_ns:
        finding = Finding.of(LIVENESS, NOT_APPLICABLE, f"the load did not go on after {end}")
    elif took_s - stalls.lateness_s(last / NS_PER_S + took_s) <= bound_s:
        text = f"no write succeeded in the {bound_s:g} s after {end}, but the load generator stalled then"
        finding = Finding.of(UNPROVEN_RECOVERY, UNKNOWN, text, REPEAT_WITHOUT_STALLS, subject=_WRITES)
    elif tried:
        finding = _failed_writes(case, tried, took_s, watched_s, bound_s, end=end)
    else:
        when = f"after {end}" if not after.any() else f"in the {bound_s:g} s after {end}"
        step = how_to_decide(case) if watched_s < bound_s else "add users, or let them write more often"
        finding = Finding.of(UNPROVEN_RECOVERY, UNKNOWN, f"no write was tried {when}", step, subject=_WRITES)
    return WriteRecovery(finding, evidence, int(np.count_nonzero(after)), round(took_s, 3))


def _failed_writes(case: Case, tried: int, took_s: float, watched_s: float, bound_s: float, *, end: str) -> Finding:
    """Judge writes of which none succeeded within the bound. `took_s` is infinite if none did later."""
    if watched_s < bound_s:
        text = f"no write succeeded after {end}, but the load ended {max(watched_s, 0):.1f} s later"
        return replace(unproven(case, text), subject=_WRITES)
    text = f"no write succeeded in the {bound_s:g} s after {end}, though {tried} were tried"
    uses_script_client = case.workloads == [LEDGER]
    if uses_script_client and (cause := case.impacts[-1].script_cause(case.outages.requests.latency, "")):
        return Finding.of(UNPROVEN_RECOVERY, UNKNOWN, f"{text}, but {cause.omission.value.text}", subject=_WRITES)
    if took_s < math.inf:
        late = late_recovery(took_s, bound_s, end).with_prefix("writes ")
        return Finding.from_message(LATE_RECOVERY, INVALID, late, subject=_WRITES)
    return Finding.of(NO_RECOVERY, INVALID, f"{text}: the store did not recover", subject=_WRITES)


def _writes(case: Case) -> tuple[Ints, Ints, Bools]:
    """Return the call, the return and the success of the users' writes in all workloads."""
    history, activity, latency = case.outline, case.events.activity, case.outages.requests.latency
    writes, others = history.is_write, activity.changes
    if latency.operations():
        others = others & (activity.call <= (latency.end_ns or np.inf))  # draining a queue is no user's write
        others = others & ~case.events.in_ledger  # a ledger's write spans retries, so its requests are checked instead
    return (
        np.concatenate([history.call[writes], activity.call[others]]),
        np.concatenate([history.ret[writes], activity.ret[others]]),
        np.concatenate([history.status[writes] == STATUS_OK, activity.is_ok[others]]),
    )


def unrecovered_ledgers(case: Case) -> Iterator[Finding]:
    for ledger, was_tried in _open_ledgers(case):
        step = how_to_decide(case)
        if was_tried and case.outages.requests.latency.span().end_s >= case.impacts[-1].deadline_s:
            step = (
                "see in the server's log why no write is acknowledged; if refusals are expected, as when stock has "
                f"sold out, add {tolerate_options('unrecovered', [ledger])}"
            )
        yield Finding.of(OPEN_OUTAGE, UNKNOWN, _why_open(case, ledger, was_tried), step, subject=ledger)


def doubts_of_writes(case: Case) -> Iterator[tuple[float, Message]]:
    """Like `outages.doubts_of`, for the writes that no request name times. Their requests may have recovered."""
    if not case.impacts:
        return
    accounting, last = Accounting(case), case.impacts[-1]
    for ledger, was_tried in _open_ledgers(case):
        if not accounting.explanation(Observation(OPEN_OUTAGE, ledger, "")):
            yield math.inf, Message(_why_open(case, ledger, was_tried))
    writes = recovery_of_writes(case, last.bound_s)
    if writes and (found := writes.finding).effect in FAILING and not accounting.explanation(observation_of(found)):
        why = Message(found.sentence, found.next_step, found.full_text)
        yield last.healed_s - last.begin_s + writes.first_after_s, why


def _why_open(case: Case, ledger: str, was_tried: bool) -> str:
    if was_tried:
        return f"writes to {ledger} had not recovered when the load ended"
    return f"no write to {ledger} was sent after {end_in_words(case.impacts[-1])}"


def _open_ledgers(case: Case) -> Iterator[tuple[str, bool]]:
    """Yield each ledger whose writes succeeded once, and failed, hung or ceased after a fault.

    The flag says whether they failed until the last heal or the end of the load.
    """
    for name, ledger in case.ledgers().items():
        sent, acknowledged, failed = ledger.writes.times()
        if _is_unrecovered(case, sent, acknowledged, failed):
            healed_s = case.impacts[-1].healed_s
            yield name, healed_s >= case.outages.requests.end_s or bool(np.any(failed >= healed_s * NS_PER_S))


def _is_unrecovered(case: Case, sent: Ints, acknowledged: Ints, failed: Ints) -> bool:
    """Judge one ledger. `sent` and `acknowledged` time its acknowledged writes, and `failed` the end of the others."""
    impacts = case.impacts
    first_ns, last_fault = impacts[0].fault.requested_ns, impacts[-1].fault
    effect_ns = last_fault.effect_ns or last_fault.requested_ns
    healed_ns = max(impacts[-1].healed_s * NS_PER_S, effect_ns)
    if healed_ns >= (load_end_ns := case.info.load.end_ns or math.inf):  # the heal released the later ones
        is_late = acknowledged > load_end_ns
        failed = np.concatenate([failed, acknowledged[is_late & (sent < load_end_ns)]])
        sent, acknowledged = sent[~is_late], acknowledged[~is_late]
    if not len(sent) or (last_ns := int(acknowledged.max())) >= healed_ns:
        return False
    load = case.info.load
    end_ns = load.end_ns if load.end_ns is not None else int(case.events.activity.call.max())
    is_long_ago = end_ns - last_ns > RELAPSE_S * NS_PER_S
    if np.any(failed > max(last_ns, first_ns)):
        return bool(is_long_ago or sent.max() < effect_ns or end_ns - healed_ns >= FAIR_CHANCE_NS)
    # No write is recorded if the script fails before its block, for example when it connects.
    is_routine = load.all_users is not None and len(sent) > ON_START_REQUESTS * load.all_users
    expected = len(sent) * (end_ns - last_ns) / max(last_ns - int(sent.min()), NS_PER_S)
    worked_until_fault = last_ns >= first_ns - NS_PER_S
    return is_routine and is_long_ago and worked_until_fault and expected >= MISSING_REQUESTS
