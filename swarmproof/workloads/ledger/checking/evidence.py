"""The bounded details of a ledger's check: what each fault put at risk, and which writes went wrong when."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

import numpy as np

from swarmproof.judge.checker import Asked
from swarmproof.judge.foreign.events import LARGEST
from swarmproof.judge.run_events import Ints
from swarmproof.records.histories.ledgers import SAW
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, REFUSED, Step, Writes

#: For each kind of violation. Beyond `MAX_MARKS`, a mark stands for all writes in a short period.
MAX_REFS: Final = 1000
MAX_MARKS: Final = 500
MAX_EXAMPLES: Final = 5
#: Writes acknowledged this shortly before a fault may not be durable yet.
RECENT_NS: Final = 2_000_000_000

OUTCOME_NAMES: Final = {ACKNOWLEDGED: "acknowledged", INDETERMINATE: "indeterminate", REFUSED: "refused"}


def at_risk(writes: Writes, asked: Asked, steps: Sequence[Step] = ()) -> list[dict[str, Any]]:
    """For each fault, the writes that were acknowledged just before it, in flight, or sent while it lasted."""
    if not asked.faults:
        return []
    call, end = np.asarray(writes.call_ns), writes.ends()
    acknowledged = end[np.asarray(writes.outcomes) == ACKNOWLEDGED]
    if edits := [(one.call_ns, one.return_ns, one.outcome) for one in steps if one.kind != SAW]:
        sent, done, outcomes = np.array(edits).T  # the end of an indeterminate edit is not recorded
        call, end = np.append(call, sent), np.append(end, np.where(outcomes == INDETERMINATE, sent, done))
        acknowledged = np.append(acknowledged, done[outcomes == ACKNOWLEDGED])
    return [
        {
            "fault": fault.title,
            "at_s": seconds(fault.effect_ns, asked),
            "acknowledged_before": _between(acknowledged, fault.requested_ns - RECENT_NS, fault.requested_ns - 1),
            "in_flight": int(np.count_nonzero((call <= fault.effect_ns) & (end >= fault.requested_ns))),
            "sent_during": _between(call, fault.effect_ns + 1, fault.healed_ns or LARGEST),
        }
        for fault in asked.faults
    ]


def violations(writes: Writes, copies: Ints, by_kind: Mapping[str, Ints], asked: Asked) -> dict[str, Any]:
    """Refs, timeline marks and examples. `by_kind` holds row numbers."""
    call = np.asarray(writes.call_ns)
    evidence: dict[str, Any] = {"marks": [], "examples": []}
    for kind, unordered in by_kind.items():
        rows = unordered[np.argsort(call[unordered], kind="stable")]
        evidence[f"{kind}_refs"] = [writes.refs[row] for row in rows[:MAX_REFS]]
        evidence["examples"] += [_example(writes, row, kind, int(copies[row]), asked) for row in rows[:MAX_EXAMPLES]]
        evidence["marks"] += marks(kind, call[rows], [writes.refs[row] for row in rows.tolist()], asked)
    return evidence


def marks(kind: str, call: Ints, refs: Sequence[str], asked: Asked) -> list[dict[str, Any]]:
    """`call` is ascending."""
    periods = np.arange(len(call))
    if len(call) > MAX_MARKS:
        periods = (call - call[0]) // (np.ptp(call) // MAX_MARKS + 1)
    _, firsts, counts = np.unique(periods, return_index=True, return_counts=True)
    return [
        {"kind": kind, "at_s": seconds(int(call[first]), asked), "ref": refs[first], "count": count}
        for first, count in zip(firsts.tolist(), counts.tolist(), strict=True)
    ]


def _example(writes: Writes, row: int, kind: str, copies: int, asked: Asked) -> dict[str, Any]:
    return {
        "kind": kind,
        "ref": writes.refs[row],
        "id": writes.ids[row],
        "outcome": OUTCOME_NAMES[writes.outcomes[row]],
        "attempts": writes.attempts.get(writes.refs[row], 1),
        "copies": copies,
        "sent_s": seconds(writes.call_ns[row], asked),
        "fault": relative_to_fault(writes.call_ns[row], asked),
        "request": str(writes.trace(row)),
    }


def relative_to_fault(at_ns: int, asked: Asked) -> str:
    options = []
    for fault in asked.faults:
        before_s, after_s = (fault.effect_ns - at_ns) / 1e9, (at_ns - (fault.healed_ns or LARGEST)) / 1e9
        if before_s > 0:
            options.append((before_s, f"{before_s:.3f} s before {fault.title}"))
        elif after_s > 0:
            options.append((after_s, f"{after_s:.3f} s after {fault.title} was healed"))
        else:
            options.append((0.0, f"during {fault.title}"))
    return min(options)[1] if options else ""


def _between(times: Ints, first_ns: int, last_ns: int) -> int:
    return int(np.count_nonzero((times >= first_ns) & (times <= last_ns)))


def seconds(at_ns: int, asked: Asked) -> float:
    return round((at_ns - (asked.start_ns or 0)) / 1e9, 3)
