"""Compares what a status could be declared to mean with what became of the steps that got it.

A wrong `refused=` or `within=` gets a correct application accused, so neither is proposed against the reads.
"""

from collections.abc import Iterator, Sequence
from typing import Final

import numpy as np

from swarmproof.core.message import SEE_EXAMPLES, SEE_REQUESTS, Message
from swarmproof.judge.verdict import plural
from swarmproof.records.histories.block_traces import GRPC_OK, NOT_FOUND, BlockTrace, StoredAttempt
from swarmproof.records.histories.entry_values import Values, digest_of, fields_of
from swarmproof.records.histories.ledgers import CHANGE, DELETE
from swarmproof.workloads.ledger.checking.audit import Audit
from swarmproof.workloads.ledger.checking.discrepancies import (
    CAME_BACK,
    LOST,
    LOST_EDITS,
    STALE_READS,
    Cause,
    Discrepancy,
    Uncertainty,
)
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, REFUSED, Step

#: The client errors of RFC 9110 that concern the login or the choice of server, and not the write.
_MISDIRECTED: Final = (401, 403, 407, 421)


def advice_for_indeterminate(audit: Audit, example: BlockTrace) -> str:
    """Return the next step for many blocks that ended like `example`, or "" for the remedy of the kind.

    Only HTTP defines a class of statuses that reject a request. The error code of another protocol can mean anything.
    """
    if example.has_only_reads and not (example.has_failure or example.exception):
        return example.advice().next_step
    status = example.attempts[-1].status if example.attempts else None
    is_rejection = status is not None and 400 <= status < 500 and status not in _MISDIRECTED
    if is_rejection or (status == 202 and not (example.has_failure or audit.ledger.within_s)):
        effects = [(step.call_ns, is_seen) for step, is_seen in _effects(audit) if status in step.trace.statuses]
        applied_ns = [call_ns for call_ns, is_seen in effects if is_seen]
        if is_rejection and not applied_ns:
            return f"{SEE_EXAMPLES}; if {status} means that nothing was changed, add {status} to refused="
        last_ns = max(applied_ns, default=None)  # later ones may still be queued
        if not is_rejection and last_ns and all(is_seen or call_ns > last_ns for call_ns, is_seen in effects):
            return 'they took effect; to count 202 as an acknowledgement, add a deadline such as within="30s"'
    return "" if example.has_failure else SEE_REQUESTS


def _effects(audit: Audit) -> Iterator[tuple[Step, bool]]:
    """Yield each indeterminate step that the reads reveal anything about, and whether it may have been applied."""
    counted, entries = audit.tally, audit.entries
    assert counted is not None
    released = set(counted.released)
    for row in np.flatnonzero((audit.outcomes == INDETERMINATE) & counted.visible).tolist():
        yield audit.writes.as_step(row), bool(counted.copies[row]) or row in released
    if audit.edits is None or audit.ledger.read is None:
        return
    for number in np.flatnonzero(entries.having(entries.outcomes == INDETERMINATE)).tolist():
        entry = entries[number]
        exists = audit.ledger.read.counts[entry.key] if entry.row is None else counted.copies[entry.row]
        shown = {pair for _, values in audit.edits.values.reads_of(entry, number) for pair in _digests(values)}
        edits = [step for step in entry.steps if step.kind in (CHANGE, DELETE)]
        is_deleted = any(step.kind == DELETE and step.outcome == ACKNOWLEDGED for step in edits)
        for step in (step for step in edits if step.outcome == INDETERMINATE):
            if step.kind == DELETE and not is_deleted:
                yield step, not exists
            elif step.kind == CHANGE and not shown.isdisjoint(_digests(step.values)):
                yield step, True
            elif step.kind == CHANGE and shown and step is edits[-1]:
                yield step, False


def _digests(values: Values | None) -> Iterator[tuple[str, str]]:
    return ((name, digest_of(token)) for name, token in fields_of(values))


def late_edits(audit: Audit) -> Iterator[Uncertainty]:
    """A 202 without a deadline is trusted because the proof's took effect at once. A late edit refutes that."""
    if audit.ledger.within_s is not None:
        return
    promised = [found for found in audit.of(STALE_READS, LOST_EDITS, CAME_BACK) if 202 in found.step.trace.statuses]
    numbers = {key: number for number, key in enumerate(audit.entries.keys)} if promised else {}
    undeleted = {found.key for found in audit.of(CAME_BACK)}

    def took_effect_later(found: Discrepancy) -> bool:
        assert audit.edits is not None
        if found.step.kind == DELETE:
            return found.key not in undeleted
        entry, written = audit.entries[numbers[found.key]], (found.field, digest_of(found.written))
        reads = audit.edits.values.reads_of(entry, numbers[found.key])
        is_unique = sum(written in _digests(edit.values) for edit in entry.edits()) == 1
        return is_unique and any(
            read.call_ns > found.read.call_ns and written in _digests(shown) for read, shown in reads
        )

    if any(took_effect_later(found) for found in promised if found.kind == STALE_READS):
        message = Message("an edit that got 202 took effect only later", 'add a deadline such as within="30s"')
        yield Uncertainty(Cause.LATE_EDIT, message, promised)


def refused_deletions(audit: Audit) -> Iterator[Uncertainty]:
    """Doubt the loss of entries that a deletion may have removed, although `refused=` lists its status."""
    entries = audit.entries
    missing = [found for found in audit.of(LOST, LOST_EDITS) if not found.written]
    if audit.leader or not missing:
        return
    refusals = {
        entries.keys[number]: attempt
        for number in np.flatnonzero(entries.having(entries.of_kind(DELETE) & (entries.outcomes == REFUSED))).tolist()
        for step in entries[number].steps
        if step.kind == DELETE and step.outcome == REFUSED
        for attempt in step.trace.attempts
        if _is_declared(attempt, audit.ledger.refused_statuses)
    }
    doubtful = [found for found in missing if found.key in refusals]
    # An application may answer the deletion of a lost entry with an error other than 404. That is the likelier
    # explanation if other entries are missing too, or if deletions worked in a run with faults.
    if len(doubtful) < len(missing) or (audit.asked.faults and entries.acknowledged(DELETE).any()):
        doubtful = [found for found in doubtful if not _may_mean_absent(refusals[found.key])]
    if doubtful:
        attempt, count = refusals[doubtful[0].key], len({found.key for found in doubtful})
        text = f"{plural(count, 'missing write')} may have been deleted: {attempt.name} -> {attempt.result()}"
        step = "take that status out of refused="
        if not attempt.is_success:
            step = f"see in the application's log whether it deleted them; if so, {step}"
        yield Uncertainty(Cause.REFUSED_DELETION, Message(f"{text}, which is declared as a refusal", step), doubtful)


def _is_declared(attempt: StoredAttempt, refused: Sequence[int]) -> bool:
    """The declared error codes of other protocols are not recorded."""
    return attempt.code is not None or (attempt.status in refused and attempt.status not in NOT_FOUND)


def _may_mean_absent(attempt: StoredAttempt) -> bool:
    return attempt.status is None or 400 <= attempt.status < 500 or attempt.status > GRPC_OK
