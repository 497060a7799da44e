"""Keeps what the script itself deleted or changed, outside a ledger's blocks, from being blamed on the application."""

from collections.abc import Collection
from typing import NamedTuple

import numpy as np

from swarmproof.judge.checker import Asked
from swarmproof.judge.verdict import plural
from swarmproof.records.histories.ledgers import CHANGE, DELETE, Reading
from swarmproof.workloads.ledger.checking.entry_audit import EntryAudit
from swarmproof.workloads.ledger.checking.entry_evidence import entries
from swarmproof.workloads.ledger.checking.tally import Tally
from swarmproof.workloads.ledger.checking.value_check import LOST_EDITS, STALE_READS, WRONG_CONTENTS
from swarmproof.workloads.ledger.history import LedgerHistory
from swarmproof.workloads.ledger.recording.untracked import untracked


class Excuses(NamedTuple):
    """Each method removes the findings that are in doubt, and returns why the check is then incomplete."""

    ledger: LedgerHistory
    everyone: Collection[LedgerHistory]
    how: Reading
    edits: EntryAudit | None

    def for_missing_writes(self, counted: Tally, asked: Asked) -> str:
        """Each untracked deletion excuses one, those furthest from a fault first."""
        rows = np.flatnonzero(counted.lost)
        # A list that never showed a key cannot show that it was deleted.
        is_unproved = self.edits and self.edits.unmatched[DELETE] and not self.how.lookup
        count, what = self._untracked(DELETE) if len(rows) or is_unproved else (0, "")
        if not (count and len(rows)):
            return what if count else ""
        call = np.asarray(self.ledger.writes.call_ns)[rows]
        distances = [np.abs(call - fault.effect_ns) for fault in asked.faults] or [-call]
        counted.visible[rows[np.argsort(-np.min(distances, axis=0), kind="stable")[:count]]] = False
        return f"{plural(min(count, len(rows)), 'missing write')} may have been deleted: {what}"

    def for_other_contents(self) -> str:
        """The untracked changes excuse all such entries, or none."""
        if self.edits is None:
            return ""
        kinds = LOST_EDITS, WRONG_CONTENTS, STALE_READS
        keys = {one.entry.key for kind in kinds for one in self.edits.findings[kind]}
        is_in_doubt = keys or self.edits.gap or self.edits.unmatched[CHANGE]
        count, what = self._untracked(CHANGE) if is_in_doubt else (0, "")
        if not count or count < len(keys):
            return ""
        for kind in kinds:
            self.edits.findings[kind].clear()
        return f"{entries(len(keys))} with other contents may have been changed: {what}" if keys else what

    def _untracked(self, kind: str) -> tuple[int, str]:
        """Count the changes or deletions that are recorded for no entry, and say what they were."""
        count, name = untracked(kind, self.how.edit_requests, self.ledger, self.everyone)
        unmatched = self.edits.unmatched[kind] if self.edits else 0
        if count:
            return count + unmatched, f"{plural(count, 'request')} {name} succeeded outside a {kind}() block"
        blocks = plural(unmatched, f"{kind}() block")
        return unmatched, f"{blocks} named no entry that the reader lists; pass the ref, or assign() the id"
