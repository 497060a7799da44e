"""Keeps a status that a fault has injected from being taken for the system's own promise.

A ledger may treat that status as a refusal or an acknowledgement. It reaches the users directly or through a proxy, and
the system may send it too, so a finding that rests on it is neither blamed nor dismissed: the check is incomplete.
"""

from collections.abc import Sequence

import numpy as np

from swarmproof.judge.foreign.events import LARGEST
from swarmproof.judge.verdict import plural
from swarmproof.records.histories.block_traces import BlockTrace
from swarmproof.records.histories.ledgers import SAW
from swarmproof.records.run.faults import InjectedStatus
from swarmproof.workloads.ledger.checking.tally import Tally
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, REFUSED, Step, Writes


def excuse_writes(writes: Writes, counted: Tally, refused: Sequence[int], injected: Sequence[InjectedStatus]) -> str:
    """Remove the findings that are in doubt, and return why. `refused` has the statuses that the ledger lists so."""
    if not injected:
        return ""
    is_lost, is_refused, ends = counted.lost, counted.refused_present, writes.ends()
    doubts: dict[int, str] = {}
    for row in np.flatnonzero(is_lost | is_refused | counted.duplicated).tolist():
        for one in _seen_by(writes.trace(row), writes.call_ns[row], int(ends[row]), injected):
            if is_lost[row] and _ended_with(writes.trace(row), one.status):
                counted.outcomes[row], doubts[row] = INDETERMINATE, _why(one, ACKNOWLEDGED)
            if is_refused[row] and one.replaced:
                counted.outcomes[row], doubts[row] = INDETERMINATE, _why(one, REFUSED)
            # A script may repeat what it was told has not been applied.
            if counted.copies[row] > 1 and one.replaced and one.status in refused:
                counted.copies[row], doubts[row] = 1, _why(one, REFUSED)
    return f"{plural(len(doubts), 'write')} cannot be judged: {next(iter(doubts.values()))}" if doubts else ""


def reopen_steps(steps: list[Step], injected: Sequence[InjectedStatus]) -> str:
    """Make the changes and deletions indeterminate whose outcome rests on an injected status, and return why."""
    doubts = []
    for place, step in enumerate(steps if injected else ()):
        for one in _seen_by(step.trace, step.call_ns, step.return_ns, injected) if step.kind != SAW else ():
            is_acknowledged = step.outcome == ACKNOWLEDGED and _ended_with(step.trace, one.status)
            if is_acknowledged or (step.outcome == REFUSED and one.replaced):
                steps[place] = step._replace(outcome=INDETERMINATE, return_ns=LARGEST)
                doubts.append(_why(one, step.outcome))
                break
    return f"{plural(len(doubts), 'edit')} cannot be judged: {doubts[0]}" if doubts else ""


def _seen_by(trace: BlockTrace, call_ns: int, end_ns: int, injected: Sequence[InjectedStatus]) -> list[InjectedStatus]:
    overlapping = (one for one in injected if one.overlaps(call_ns, end_ns))
    return [one for one in overlapping if one.status in trace.statuses]


def _ended_with(trace: BlockTrace, status: int) -> bool:
    """Whether that was the last result of a step."""
    return any(attempt.status == status for attempt in trace.last_tries)


def _why(injected: InjectedStatus, outcome: int) -> str:
    if outcome == REFUSED:
        return (
            f"status {injected.status} counts as a refusal, but a fault put it in place of real replies; take it out "
            "of refused= and ref.refuse(), or inject another status"
        )
    return f"status {injected.status} counts as an acknowledgement, but a fault injected it; inject another status"
