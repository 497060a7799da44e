"""Keeps a status that a fault has injected from being taken for the system's own promise.

A ledger may treat that status as a refusal or an acknowledgement. It reaches the users directly or through a proxy, and
the system may send it too, so a finding that rests on it is neither blamed nor dismissed: the check is incomplete.
"""

from collections.abc import Iterator, Sequence

from swarmproof.judge.checker import Asked
from swarmproof.judge.foreign.events import LARGEST
from swarmproof.records.run.faults import InjectedStatus
from swarmproof.workloads.ledger.checking.findings import DUPLICATED, LOST, Finding
from swarmproof.workloads.ledger.history import ACKNOWLEDGED, INDETERMINATE, REFUSED, LedgerHistory, Step


def doubtful_writes(findings: Sequence[Finding], ledger: LedgerHistory, asked: Asked) -> dict[Finding, str]:
    """Return the findings about writes that rest on an injected status, each with the reason."""
    reasons = {}
    for finding in findings:
        step, outcome = finding.step, ACKNOWLEDGED if finding.kind == LOST else REFUSED
        end_ns = ledger.writes.waited_until_ns.get(step.key, LARGEST) if step.return_ns == LARGEST else step.return_ns
        for injected in _deciding(step, end_ns, outcome, asked):
            # A script may repeat what it was told has not been applied.
            if finding.kind != DUPLICATED or injected.status in ledger.refused_statuses:
                reasons[finding] = _why(injected, outcome)
    return reasons


def reopen_steps(steps: list[Step], asked: Asked) -> list[str]:
    """Make the changes and deletions indeterminate whose outcome rests on an injected status. Returns the reasons."""
    reasons = []
    for place, step in enumerate(steps if asked.injected else ()):
        if injected := next(_deciding(step, step.return_ns, step.outcome, asked), None):
            steps[place] = step._replace(outcome=INDETERMINATE, return_ns=LARGEST)
            reasons.append(_why(injected, step.outcome))
    return reasons


def _deciding(step: Step, end_ns: int, outcome: int, asked: Asked) -> Iterator[InjectedStatus]:
    """Yield the injected statuses that may have falsely given a step this outcome."""
    for injected in (injected for injected in asked.injected if injected.overlaps(step.call_ns, end_ns)):
        if outcome == ACKNOWLEDGED and any(attempt.status == injected.status for attempt in step.trace.last_tries):
            yield injected
        if outcome == REFUSED and injected.replaced and injected.status in step.trace.statuses:
            yield injected


def _why(injected: InjectedStatus, outcome: int) -> str:
    if outcome == REFUSED:
        return (
            f"status {injected.status} counts as a refusal, but a fault put it in place of real replies; take it out "
            "of refused= and ref.refuse(), or inject another status"
        )
    return f"status {injected.status} counts as an acknowledgement, but a fault injected it; inject another status"
