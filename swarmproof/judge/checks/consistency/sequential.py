"""The sequential check: did every session see its own writes, and never go back in time?

Only asked where a plan claims less than linearizability. What is meant exactly stands in
`swarmproof.judge.order.sequential`.
"""

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.consistency.linearizability import assess_search
from swarmproof.judge.claims import LINEARIZABLE
from swarmproof.judge.contradictions import BACK, CROSSED, SPLIT_BRAIN
from swarmproof.judge.counterexamples.explain import counterexample
from swarmproof.judge.history import STATUS_OK
from swarmproof.judge.verdict import plural

NAME = "sequential"
#: What was observed, for kinds whose code names only one of the possible causes.
_OBSERVED = {SPLIT_BRAIN: "two writes were based on the same version"}


def assess(case: Case) -> Assessment | None:
    if case.claim == LINEARIZABLE or not len(case.history):
        return None
    result, history = case.sequential, case.history
    promise = "every session (one client at one node) saw its own writes and never went back in time"
    found = assess_search(case, NAME, result, "sequential", promise)
    found.examined = case.examined(history.status == STATUS_OK)
    own = {later for earlier, later in result.back if history.is_write[earlier]}
    back = {later for _, later in result.back} - own
    found.evidence |= {"reads_back_in_time": len(back), "own_writes_missed": len(own)}
    if result.findings:
        reads = {"missed a write of its own session": own, "went back in time": back}
        clauses = [f"{plural(len(rows), 'read')} {what}" for what, rows in reads.items() if rows]
        others = [_OBSERVED.get(kind, kind) for kind in found.evidence["kinds"] if kind not in (BACK, CROSSED)]
        found.brief = " and ".join(clauses) or ", ".join(others) or "clients saw writes in different orders"
        found = found.reworded(f"{found.reason}: {found.brief}")
        first = min(result.findings.values(), key=lambda finding: (finding.kind != BACK, not finding.rows, finding.key))
        found.counterexample = counterexample(case, first)
    return found
