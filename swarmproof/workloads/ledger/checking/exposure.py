"""Whether the faults put any of a ledger's data at risk. A server that keeps nothing has all writes since its start."""

from collections.abc import Iterator

import numpy as np

from swarmproof.judge.checker import Asked
from swarmproof.judge.foreign.events import LARGEST
from swarmproof.judge.run_events import Ints
from swarmproof.records.histories.ledgers import CHANGE, DELETE, NOTHING_AT_RISK
from swarmproof.records.run.faults import FaultPeriod
from swarmproof.records.run.observations import Observation
from swarmproof.workloads.ledger.checking.audit import Audit
from swarmproof.workloads.ledger.checking.evidence import seconds
from swarmproof.workloads.ledger.history import ACKNOWLEDGED


def nothing_at_risk(audit: Audit) -> Iterator[Observation]:
    """If some faults end nodes, only those count: a later delay would not show that a restart keeps the data."""
    asked = audit.asked
    if audit.leader or not asked.faults:
        return
    faults = [fault for fault in asked.faults if fault in asked.down_until_ns] or asked.faults
    call_ns, return_ns = _acknowledged(audit)
    if not len(call_ns) or any(_meets(fault, call_ns, return_ns, asked) for fault in faults):
        return
    last, first_s = max(faults, key=lambda fault: fault.effect_ns), seconds(int(return_ns.min()), asked)
    text = (
        f"{audit.name}: no write was at risk: the first was acknowledged at {first_s:.1f} s, "
        f"after {last.title} at {seconds(last.effect_ns, asked):.1f} s was over"
    )
    next_step = f"inject the fault after {first_s:.1f} s, or make the first writes earlier"
    yield Observation(NOTHING_AT_RISK, audit.name, text, next_step=next_step)


def _acknowledged(audit: Audit) -> tuple[Ints, Ints]:
    """Return the starts and ends of the acknowledged writes, changes and deletions."""
    writes, steps = audit.writes, audit.steps
    rows, edits = audit.outcomes == ACKNOWLEDGED, steps.places_of(CHANGE, DELETE)
    edits = edits[steps.column("outcome")[edits] == ACKNOWLEDGED]
    return (
        np.append(np.asarray(writes.call_ns)[rows], steps.column("call_ns")[edits]),
        np.append(np.asarray(writes.return_ns)[rows], steps.column("return_ns")[edits]),
    )


def _meets(fault: FaultPeriod, call_ns: Ints, return_ns: Ints, asked: Asked) -> bool:
    """A write that began while its server was down, and that the new process acknowledged, was never at risk."""
    if (restart_ns := asked.down_until_ns.get(fault)) is not None:
        return bool((call_ns < fault.requested_ns).any() or (return_ns < restart_ns).any())
    return bool((call_ns < (fault.healed_ns or LARGEST)).any())
