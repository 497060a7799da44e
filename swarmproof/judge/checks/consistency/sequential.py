"""The sequential check: did every session see its own writes, and never go back in time?

Only asked where a plan claims less than linearizability. What is meant exactly stands in
`swarmproof.judge.order.sequential`.
"""

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.consistency.linearizability import SearchResults, assess_search
from swarmproof.judge.claims import LINEARIZABLE
from swarmproof.judge.contradictions import BACK, CROSSED, SPLIT_BRAIN
from swarmproof.judge.counterexamples.explain import BestExample
from swarmproof.judge.history import STATUS_OK
from swarmproof.judge.verdict import plural

NAME = "sequential"
#: What was observed, for kinds whose code names only one of the possible causes.
_OBSERVED = {SPLIT_BRAIN: "two writes were based on the same version"}


def assess(case: Case) -> Assessment | None:
    if case.claim == LINEARIZABLE or not len(case.outline):
        return None
    result, example = SearchResults(), BestExample()
    missed = back = 0
    for part in case.parts():
        result.add(part, part.sequential)
        is_write = part.history.is_write
        after_writes = {later for earlier, later in part.sequential.back if is_write[earlier]}
        missed += len(after_writes)
        back += len({later for _, later in part.sequential.back} - after_writes)
        for finding in part.sequential.findings.values():
            example.offer(part, finding, finding.kind != BACK, not finding.rows)
    promise = "every session (one client at one node) saw its own writes and never went back in time"
    found = assess_search(case, NAME, result, "sequential", promise)
    found.examined = case.examined(case.outline.status == STATUS_OK)
    found.evidence |= {"reads_back_in_time": back, "own_writes_missed": missed}
    if result.invalid:
        reads = {"missed a write of its own session": missed, "went back in time": back}
        clauses = [f"{plural(count, 'read')} {what}" for what, count in reads.items() if count]
        others = [_OBSERVED.get(kind, kind) for kind in found.evidence["kinds"] if kind not in (BACK, CROSSED)]
        found.brief = " and ".join(clauses) or ", ".join(others) or "clients saw writes in different orders"
        found = found.reworded(f"{found.reason}: {found.brief}")
        found.counterexample = example.counterexample(case)
    return found
