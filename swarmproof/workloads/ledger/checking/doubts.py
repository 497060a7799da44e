"""The doubts that follow from the circumstances of a run. `acknowledgements` has those about single blocks."""

from collections import Counter
from collections.abc import Iterator

import numpy as np

from swarmproof.core.message import Message
from swarmproof.judge.checker import Asked
from swarmproof.judge.foreign.events import LARGEST
from swarmproof.judge.lost_workers import NEEDS_ALL_WORKERS
from swarmproof.judge.run_events import Ints
from swarmproof.judge.verdict import plural
from swarmproof.records.histories.entry_values import WHOLE, label_of
from swarmproof.records.histories.ledgers import CHANGE, DELETE, NOTHING_AT_RISK, SAW
from swarmproof.records.run.faults import FaultPeriod
from swarmproof.records.run.load_kinds import SETUP_REMEDY
from swarmproof.records.run.observations import Observation
from swarmproof.workloads.ledger.checking.audit import Audit
from swarmproof.workloads.ledger.checking.discrepancies import (
    CAME_BACK,
    DUPLICATED,
    LOST,
    LOST_EDITS,
    STALE_READS,
    WRITE_KINDS,
    WRONG_CONTENTS,
    Cause,
    Discrepancy,
    Uncertainty,
)
from swarmproof.workloads.ledger.checking.evidence import seconds
from swarmproof.workloads.ledger.checking.indeterminate import injected_statuses
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, REFUSED


def incomplete_records(audit: Audit) -> Iterator[Uncertainty]:
    """The final read cannot be matched with a write that is unrecorded, has no id, or came after it."""
    assert audit.tally is not None
    if workers := audit.asked.lost_workers:
        text = f"the records lack the last writes of {plural(len(workers), 'worker')}"
        yield Uncertainty(Cause.LOST_WORKER, Message(text, NEEDS_ALL_WORKERS))
    if count := int((audit.tally.missing & ~audit.tally.visible).sum()):
        text = f"the reader uses ids, but none was assigned to {plural(count, 'write')} that must exist"
        yield Uncertainty(Cause.WITHOUT_ID, Message(text, "call ref.assign(), or have the reader return refs"))
    if not audit.leader and (late := [lost for lost in audit.of(LOST) if lost.step.return_ns >= lost.read.call_ns]):
        text = f"the final read began before the acknowledgement of {plural(len(late), 'missing write')}"
        yield Uncertainty(Cause.EARLY_READ, Message(text), late)


def backlog(audit: Audit) -> Iterator[Uncertainty]:
    """A follower that was still catching up at the last read has lost only the writes that it had passed."""
    if (since_ns := audit.how.pending_since_ns) is None:
        return
    if pending := [found for found in audit.of(LOST, LOST_EDITS, CAME_BACK) if found.step.return_ns >= since_ns]:
        text = (
            f"still catching up after {audit.how.watched_s:.0f} s, "
            f"so {plural(len(pending), 'write')} may be late or lost"
        )
        yield Uncertainty(Cause.BACKLOG, Message(text, "raise within= to wait longer, or lower the load"), pending)


def of_leader(audit: Audit) -> Iterator[Uncertainty]:
    """A follower's check is no more complete than that of the ledger it follows."""
    if (leader := audit.leader) is None:
        return
    if audit.leader_gap:
        yield Uncertainty(Cause.LEADER, audit.leader_gap)
    # Old rows may have been deleted meanwhile, so a list that has grown too little proves no orphan.
    how, count = leader.how, audit.orphans.without_id
    if how.unmatched is not None and count > (room := how.foreign if how.has_baseline else how.unmatched):
        text = f"it has {plural(count, 'write')} without an id, but {leader.name} has only {plural(room, 'new row')}"
        yield Uncertainty(Cause.LEADER, Message(f"{text} for them", f"have the reader of {leader.name} return refs"))


def injected(audit: Audit) -> Iterator[Uncertainty]:
    """A status that a fault has injected is no promise of the system, although the system may send it too."""
    if not audit.asked.injected:
        return
    # An acknowledged change shows that its entry was stored, whoever answered the write.
    entries, ends_ns = audit.entries, audit.writes.ends()
    changed = set(entries.rows[entries.having(entries.acknowledged(CHANGE))].tolist())
    doubtful: dict[Discrepancy, int] = {}
    for discrepancy in (found for found in audit.of(*WRITE_KINDS) if found.kind != LOST or found.row not in changed):
        step = discrepancy.step._replace(return_ns=int(ends_ns[discrepancy.row]))
        for status in injected_statuses(step, ACKNOWLEDGED if discrepancy.kind == LOST else REFUSED, audit.asked):
            # A script may repeat what it was told has not been applied.
            if discrepancy.kind != DUPLICATED or status in audit.origin.refused_statuses:
                doubtful[discrepancy] = status
    if statuses := [*{discrepancy.row: status for discrepancy, status in doubtful.items()}.values(), *audit.reopened]:
        text = f"{plural(len(statuses), 'write')} cannot be judged: a fault injected status {statuses[0]}"
        remedy = "take it out of refused= and acknowledged=, or inject another status"
        yield Uncertainty(Cause.INJECTED, Message(f"{text}, which the script takes for an outcome", remedy), doubtful)


def missing_setup(audit: Audit) -> Iterator[Uncertainty]:
    """A call on a connection without the requests of `on_start` may have gone to another account or database."""
    writes, since_ns = audit.writes, audit.asked.without_setup_ns
    if since_ns is None and not writes.without_setup:
        return

    def lacked_setup(key: str, call_ns: int, return_ns: int) -> bool:
        return any(call_ns <= at_ns <= return_ns for at_ns in writes.without_setup.get(key, ()))

    def is_in_doubt(discrepancy: Discrepancy) -> bool:
        row, step, read = discrepancy.row, discrepancy.step, discrepancy.read
        return (
            (read.kind == SAW and since_ns is not None and read.return_ns >= since_ns)
            or (row is not None and lacked_setup(discrepancy.key, writes.call_ns[row], writes.return_ns[row]))
            or lacked_setup(step.key, step.call_ns, step.return_ns)
        )

    if doubtful := list(filter(is_in_doubt, audit.of(LOST, LOST_EDITS, CAME_BACK, WRONG_CONTENTS, STALE_READS))):
        counts = Counter("missing write" if discrepancy.kind == LOST else "wrong value" for discrepancy in doubtful)
        what = " and ".join(plural(count, noun) for noun, count in counts.items())
        yield Uncertainty(Cause.MISSING_SETUP, SETUP_REMEDY.with_prefix(f"{what} cannot be judged: "), doubtful)


def unconfirmed_values(audit: Audit) -> Iterator[Uncertainty]:
    """Values are checked only if reads show them as they were written."""
    if (edits := audit.edits) is None:
        return
    if discrepancy := edits.unproved:
        who = "saw() was never given" if discrepancy.read.kind == SAW else "the reader never returned"
        what = "a value" if discrepancy.field == WHOLE else f"a value of {discrepancy.field!r}"
        text = (
            f"{who} {what} that was written; for {discrepancy.key} it had {label_of(discrepancy.seen)} instead of "
            f"{label_of(discrepancy.written)}"
        )
        details = f"{text}; either the application does not keep it, or it is read in another form"
        remedy = "read the value in the form in which it is written, or see why it is not stored"
        yield Uncertainty(Cause.UNPROVED_FIELD, Message(text, remedy, details))
    if edits.values.unseen_edits and not edits.values.seen_edits and not audit.leader:
        remedy = f"keep some, or {'read each object after editing it' if audit.ledger.resource else 'call saw()'}"
        why = Message("every edit was replaced or deleted before a read showed it", remedy)
        yield Uncertainty(Cause.UNSEEN_EDITS, why)


def nothing_at_risk(audit: Audit) -> Iterator[Observation]:
    """A server that keeps nothing still has the writes since its restart. A plan may tolerate this doubt.

    If some faults end nodes, only those count: a later delay would not show that a restart keeps the data.
    """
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
