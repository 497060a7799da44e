"""Keeps the server from being blamed for calls on a connection that lacked the requests of `on_start`.

Such a call may have gone to another account, queue or database than the one that the reader looks at.
"""

import numpy as np

from swarmproof.judge.verdict import plural
from swarmproof.records.histories.ledgers import SAW
from swarmproof.records.run.load_kinds import SETUP_REMEDY
from swarmproof.workloads.ledger.checking.entry_audit import EntryAudit
from swarmproof.workloads.ledger.checking.tally import Tally
from swarmproof.workloads.ledger.checking.value_check import REFUSED_EDITS, Finding
from swarmproof.workloads.ledger.history import Writes


def excuse_missing_setup(writes: Writes, counted: Tally, edits: EntryAudit | None, since_ns: int | None) -> str:
    """Remove the findings that are in doubt, and return why. Users had such connections from `since_ns` on."""
    if since_ns is None and not writes.without_setup:
        return ""

    def lacked_setup(key: str, call_ns: int, return_ns: int) -> bool:
        return any(call_ns <= at_ns <= return_ns for at_ns in writes.without_setup.get(key, ()))

    def is_misplaced(row: int | None) -> bool:
        return row is not None and lacked_setup(writes.refs[row], writes.call_ns[row], writes.return_ns[row])

    def is_in_doubt(finding: Finding) -> bool:
        step, read = finding.step, finding.read
        if finding.kind == REFUSED_EDITS:
            return False
        if read.kind == SAW and since_ns is not None and read.return_ns >= since_ns:
            return True
        return is_misplaced(finding.entry.row) or lacked_setup(step.key, step.call_ns, step.return_ns)

    rows = list(filter(is_misplaced, np.flatnonzero(counted.lost).tolist()))
    counted.visible[rows] = False
    others = 0
    for findings in edits.findings.values() if edits else ():
        proven = [finding for finding in findings if not is_in_doubt(finding)]
        others += len(findings) - len(proven)
        findings[:] = proven
    parts = [plural(count, what) for count, what in ((len(rows), "missing write"), (others, "wrong value")) if count]
    return f"{' and '.join(parts)} cannot be judged: {SETUP_REMEDY}" if parts else ""
