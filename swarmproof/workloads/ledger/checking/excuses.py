"""Keeps what the script itself deleted or changed, outside a ledger's blocks, from being blamed on the application."""

from collections.abc import Iterator

from swarmproof.judge.verdict import plural
from swarmproof.records.histories.ledgers import (
    CHANGE,
    DELETE,
)
from swarmproof.workloads.ledger.checking.audit import Audit
from swarmproof.workloads.ledger.checking.entry_evidence import entries
from swarmproof.workloads.ledger.checking.findings import (
    LOST,
    LOST_EDITS,
    STALE_READS,
    WRONG_CONTENTS,
    Cause,
    Doubt,
)
from swarmproof.workloads.ledger.recording.untracked import untracked


def outside_edits(audit: Audit) -> Iterator[Doubt]:
    """Each untracked deletion excuses one missing write. The untracked changes excuse all other contents, or none."""
    if audit.leader:
        return
    lost, edits, faults = audit.of(LOST), audit.edits, audit.asked.faults
    # A list that never showed a key cannot show that it was deleted.
    is_unproved = edits and edits.unmatched[DELETE] and not audit.how.lookup
    count, what = _untracked(audit, DELETE) if lost or is_unproved else (0, "")
    if count:
        lost.sort(key=lambda found: -min((abs(found.step.call_ns - fault.effect_ns) for fault in faults), default=0))
        text = f"{plural(len(lost[:count]), 'missing write')} may have been deleted: {what}" if lost else what
        yield Doubt(Cause.OUTSIDE_EDIT, text, lost[:count])
    differing = audit.of(LOST_EDITS, WRONG_CONTENTS, STALE_READS)
    keys = {finding.key for finding in differing}
    count, what = (
        _untracked(audit, CHANGE) if edits and (keys or edits.unproved or edits.unmatched[CHANGE]) else (0, "")
    )
    if count and count >= len(keys):
        text = f"{entries(len(keys))} with other contents may have been changed: {what}" if keys else what
        yield Doubt(Cause.OUTSIDE_EDIT, text, differing)


def _untracked(audit: Audit, kind: str) -> tuple[int, str]:
    """Count the changes or deletions that are recorded for no entry, and say what they were."""
    count, name = untracked(kind, audit.how.edit_requests, audit.ledger, audit.everyone)
    unmatched = audit.edits.unmatched[kind] if audit.edits else 0
    if count:
        return count + unmatched, f"{plural(count, 'request')} {name} succeeded outside a {kind}() block"
    blocks = plural(unmatched, f"{kind}() block")
    return unmatched, f"{blocks} named no entry that the reader lists; pass the ref, or assign() the id"
