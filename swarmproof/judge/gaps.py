"""What is missing from a run's records: the last of a worker that was lost on another machine, or the run's end.

A write that was sent and is in no history may explain a value that nobody is known to have written, and such a delete
a token that is not there. So what would convict the store from the history alone is then only unknown, and says why.
"""

from collections.abc import Sequence
from dataclasses import replace

from swarmproof.judge.case import Case
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, Check

#: Checks that take the history for all that was sent.
_OF_HISTORY = frozenset({"linearizability", "sequential", "values", "durability", "duplicates"})


def softened(check: Check, case: Case) -> Check:
    """The check as it may be said of a history with a gap; unchanged when there is none."""
    if check.name == "generator" and check.verdict == VALID and _has_no_end(case):
        reason = "the process that controlled the load died before it could end the run: the records stop there"
        return replace(check, verdict=UNKNOWN, reason=reason)
    return unproven(check, case.unsalvaged_workers) if check.name in _OF_HISTORY else check


def unproven(check: Check, lost: Sequence[str]) -> Check:
    """The check of a history that lacks the last operations of these workers."""
    if not lost or check.verdict != INVALID:
        return check
    workers = "a worker" if len(lost) == 1 else f"{len(lost)} workers"
    reason = f"{check.reason} - but {workers} on another machine died with unrecorded operations"
    evidence = {**check.evidence, "unsalvaged_workers": len(lost)}
    return replace(check, verdict=UNKNOWN, reason=reason, evidence=evidence)


def _has_no_end(case: Case) -> bool:
    """A load generator writes when it began, and at its end when that was."""
    load = case.info.load
    return bool(load.role) and load.start_ns is not None and load.end_ns is None
