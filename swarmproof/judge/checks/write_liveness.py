"""Part of the liveness check: did a write of the users succeed within the bound after the last heal?

One request name can stand for reads and writes, as with transactions. Only the history tells them apart.
"""

from typing import Any

import numpy as np

from swarmproof.judge.case import NS_PER_S, Case
from swarmproof.judge.history import NEVER, STATUS_OK
from swarmproof.judge.run_events import Activity
from swarmproof.judge.verdict import INVALID, NOT_APPLICABLE, UNKNOWN, VALID, Check

_NAME = "liveness"

#: A write called later than this before the bound (or its second half) says nothing of whether the store recovered.
FAIR_CHANCE_NS = NS_PER_S


def check(case: Case, bound_s: float) -> Check | None:
    """None without a heal or without recorded writes."""
    healed = [fault.healed_ns for fault in case.faults if fault.took_effect and fault.healed_ns is not None]
    writes = _writes(case)
    if not healed or not len(writes.call):
        return None
    last = max(healed)
    bound_ns = int(bound_s * NS_PER_S)
    # A write that had waited through the outage counts as well as a new one.
    ended_after = (writes.ret >= last) & (writes.ret != NEVER)
    after = (writes.call >= last) | ended_after
    # One that was called just before the bound could not be acknowledged by then, whatever the store did.
    chance_ns = min(FAIR_CHANCE_NS, bound_ns // 2)
    tried = int(np.count_nonzero(after & (writes.call <= last + bound_ns - chance_ns)))
    done = writes.ret[after & writes.is_ok]
    evidence: dict[str, Any] = {
        "last_heal_s": round(case.seconds(last), 3),
        "writes_tried_after": int(np.count_nonzero(after)),
        "writes_tried_within_bound": tried,
        "writes_acknowledged_after": len(done),
        "bound_s": bound_s,
    }
    if len(done):
        took_s = (int(done.min()) - last) / NS_PER_S
        evidence["first_write_after_s"] = round(took_s, 3)
        if took_s <= bound_s:
            return Check(_NAME, VALID, f"writes succeeded again {took_s:.2f} s after the last heal", evidence)
    watched_s = (_watched_until(case, writes) - last) / NS_PER_S
    if watched_s * NS_PER_S < chance_ns:
        return Check(_NAME, NOT_APPLICABLE, "the load ended with the last heal, or before it", evidence)
    if not tried:
        when = "after the last heal" if not after.any() else f"in the {bound_s:g} s after the last heal"
        return Check(_NAME, UNKNOWN, f"no write was tried {when}", evidence)
    if watched_s < bound_s and not len(done):
        reason = f"no write succeeded after the last heal, but the load ended {max(watched_s, 0):.1f} s after it"
        return Check(_NAME, UNKNOWN, reason, evidence)
    told = f"no write succeeded within {bound_s:g} s of the last heal, though {tried} were tried"
    return Check(_NAME, INVALID, f"{told}: the store did not recover", evidence)


def _watched_until(case: Case, writes: Activity) -> int:
    """Until when writes were tried: the end of the load, or the last write."""
    end_ns = case.load.get("end_ns")
    last_ns = int(np.where(writes.ret != NEVER, writes.ret, writes.call).max())
    return max(end_ns, last_ns) if isinstance(end_ns, int) else last_ns


def _writes(case: Case) -> Activity:
    """Whatever was to change something, with keys or with more."""
    history, activity = case.history, case.events.activity
    writes, more = history.is_write, activity.changes
    if case.latency is not None and case.latency.end_ns is not None and case.latency.operations():
        more = more & (activity.call <= case.latency.end_ns)  # draining a queue after the load is no user's write
    if case.latency is not None and case.latency.operations():
        more = more & ~case.events.in_ledger  # a ledger's write spans retries, so its requests are checked instead
    return Activity(
        np.concatenate([history.call[writes], activity.call[more]]),
        np.concatenate([history.ret[writes], activity.ret[more]]),
        np.concatenate([history.status[writes] == STATUS_OK, activity.is_ok[more]]),
        np.ones(int(writes.sum() + more.sum()), np.bool_),
        np.concatenate([np.zeros(int(writes.sum()), np.bool_), activity.reads[more]]),
    )
