"""The liveness check: does every request name that worked before a fault work again by the recovery deadline?"""

from collections import defaultdict
from collections.abc import Sequence
from typing import Any

import numpy as np

from swarmproof.judge.case import Case
from swarmproof.judge.checks import write_liveness
from swarmproof.judge.checks.ledger_liveness import unrecovered_ledgers
from swarmproof.judge.history import CAS, STATUS_FAIL, STATUS_OK
from swarmproof.judge.verdict import INVALID, NOT_APPLICABLE, UNKNOWN, VALID, Check, Examined, plural
from swarmproof.outages.affected import WITH_HISTORY
from swarmproof.outages.exact import Exact
from swarmproof.outages.impact import RECOVERY_BOUND_S, Impact, Outage, State, impacts_of
from swarmproof.records.latency import LatencyStore

NAME = "liveness"

#: A sentence lists so many request names; the evidence has all.
NAMES_SHOWN = 3


def check(case: Case) -> Check:
    impacts = impacts_in(case)
    if not impacts:
        return Check(NAME, NOT_APPLICABLE, "no fault took effect in this run")
    bound_s = case.required("recovery_within_s", RECOVERY_BOUND_S)
    by_name: dict[str, list[Outage]] = defaultdict(list)
    for impact in impacts:
        for name, outage in impact.outages.items():
            by_name[name].append(outage)
    names: dict[State, list[str]] = {state: [] for state in State}
    for name, outages in by_name.items():
        names[_state_of(outages)].append(name)
    requests = [_row(name, outages) for name, outages in sorted(by_name.items())]
    latency = case.latency or LatencyStore()
    end_s = latency.span().end_s
    verdict, reason = _answer(names, bound_s, end_s - impacts[-1].healed_s)
    brief = _what_clients_saw(impacts, requests) if requests else reason
    evidence: dict[str, Any] = {"bound_s": bound_s, "requests": requests}
    examined = sum(latency.outcomes(None, impacts[0].first)[:3])
    if writes := write_liveness.check(case, bound_s):
        evidence |= writes.evidence
        examined = examined or writes.evidence["writes_tried_after"]
        is_worse = writes.verdict == INVALID or (writes.verdict == UNKNOWN and verdict != INVALID)
        if is_worse or (writes.verdict == VALID and not by_name):
            verdict, reason = writes.verdict, writes.reason
        if verdict != VALID and not (names[State.FAILS] or names[State.OPEN]):
            brief = reason
    if verdict == VALID and (ledgers := unrecovered_ledgers(case, impacts)):
        verdict, evidence["unrecovered_ledgers"] = UNKNOWN, ledgers
        reason = brief = f"writes to {_listed(ledgers)} had not recovered when the load ended"
    not_checked = []
    if names[State.UNTRIED]:
        not_checked.append(f"recovery of {_listed(names[State.UNTRIED])}: not requested again after the fault")
    if by_name and impacts[-1].healed_s >= end_s:
        not_checked.append("requests after the last heal: the load ended first")
    elif len(written := case.events.ledger_acknowledgements) and written.max() / 1e9 < impacts[-1].healed_s:
        not_checked.append("ledger writes after the last heal: none was acknowledged")
    from_s = round(case.seconds(impacts[0].fault.requested_ns), 3)
    period = Examined(examined, "requests", (), from_s, max(from_s, round(case.seconds(int(end_s * 1e9)), 3)))
    return Check(NAME, verdict, reason, evidence, brief=brief, examined=period, not_checked=tuple(not_checked))


def impacts_in(case: Case) -> list[Impact]:
    """What the users saw of each fault that took effect."""
    if not case.faults:
        return []
    history, events = case.history, case.events.activity
    # A cas that fails may only have found another value.
    own = ~history.final & ~((history.kind == CAS) & (history.status == STATUS_FAIL))
    # Writes to an application must not shorten the outage of a store's own clients.
    direct = ~np.broadcast_to(case.events.in_ledger, events.call.shape)
    exact = Exact(
        recorded_types(case),
        np.concatenate([history.call[own], events.call[direct]]),
        np.concatenate([history.ret[own], events.ret[direct]]),
        np.concatenate([history.status[own] == STATUS_OK, events.is_ok[direct]]),
        np.concatenate([history.is_write[own], events.changes[direct]]),
    )
    return impacts_of(case.faults, case.latency or LatencyStore(), case.facts, exact)


def recorded_types(case: Case) -> set[str]:
    """The request types whose operations are recorded one by one."""
    return {*case.events.workloads, *([] if case.history.final.all() else [WITH_HISTORY])}


def _state_of(outages: Sequence[Outage]) -> State:
    states = [outage.state for outage in outages]
    return next((state for state in (State.FAILS, State.OPEN) if state in states), states[-1])


def _row(name: str, outages: Sequence[Outage]) -> dict[str, Any]:
    return {
        "name": name,
        "outage_s": round(max(outage.longest_s for outage in outages), 3),
        "failed": sum(outage.failed for outage in outages),
        "recovered": {State.WORKS: True, State.FAILS: False}.get(_state_of(outages)),
    }


def _answer(names: dict[State, list[str]], bound_s: float, watched_s: float) -> tuple[str, str]:
    """`watched_s`: how long the load went on after the last heal."""
    if failing := names[State.FAILS]:
        return INVALID, f"{_listed(failing)} did not recover: still failing or unanswered {bound_s:g} s after the heal"
    if undecided := names[State.OPEN]:
        if watched_s >= bound_s:
            late = f"the load ended {watched_s - bound_s:.1f} s after the deadline of {bound_s:g} s"
            return UNKNOWN, f"too few requests show whether {_listed(undecided)} recovered: {late}; run it for longer"
        when = f"{watched_s:.1f} s after the last heal (the deadline is {bound_s:g} s)"
        when = when if watched_s > 0 else "before the fault was healed"
        return UNKNOWN, f"{_listed(undecided)} had not recovered when the load ended, {when}"
    if not names[State.WORKS]:
        return UNKNOWN, "no previously successful request completed after the last fault"
    when = "again after the faults" if watched_s > 0 else "when the load ended, before the last fault was healed"
    return VALID, f"{plural(len(names[State.WORKS]), 'request name')} worked {when}"


def _what_clients_saw(impacts: Sequence[Impact], requests: Sequence[dict[str, Any]]) -> str:
    if unrecovered := impacts[-1].unrecovered:
        return f"{_listed(unrecovered)} had not recovered when the load ended"
    worst = max(requests, key=lambda row: row["outage_s"])
    if not worst["outage_s"]:
        return "no outage" if impacts[-1].is_observed else "no request ended after the last fault"
    bound = "" if all(impact.is_exact for impact in impacts) else "up to "
    return f"longest outage {bound}{worst['outage_s']:.2f} s ({worst['name']})"


def _listed(names: Sequence[str]) -> str:
    more = f" and {len(names) - NAMES_SHOWN} more" if len(names) > NAMES_SHOWN else ""
    return ", ".join(names[:NAMES_SHOWN]) + more
