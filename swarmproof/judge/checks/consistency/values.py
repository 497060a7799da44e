"""The values check: had everything that was read been written, and not been refused?

Stronger claims include it: this is only asked by itself where a plan claims no more than that no write is lost.
"""

from functools import partial
from typing import Any

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.claims import NO_LOST_WRITES
from swarmproof.judge.counterexamples.explain import BestExample
from swarmproof.judge.data.unwritten_values import unwritten_values
from swarmproof.judge.finding import Finding
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, plural

NAME = "values"


def assess(case: Case) -> Assessment | None:
    if case.claim != NO_LOST_WRITES or not len(case.outline):
        return None
    answer = partial(Assessment, NAME, examined=case.examined(case.outline.is_read | case.outline.is_write))
    reads = int(case.outline.is_read.sum())
    found: dict[int, str] = {}  # the kind of finding, by key
    example = BestExample()
    for part in case.parts():
        known = part.linearizability
        for key, finding in unwritten_values(part.history, known.findings, known.unknown).items():
            found[int(part.keys[key])] = finding.kind
            example.offer(part, finding)
    evidence: dict[str, Any] = {"reads": reads, "invalid_keys": len(found)}
    if found:
        keys = tuple(case.outline.keys[key] for key in sorted(found))
        evidence["kinds"] = sorted(set(found.values()))
        of = f"{len(found)} of {plural(len(case.outline.keys), 'key')}"
        reason = f"on {of} a read returned a value that was never written, or whose write was rejected"
        return answer([Finding.of(NAME, INVALID, reason)], evidence, example.counterexample(case), invalid_keys=keys)
    if not reads:
        return answer([Finding.of(NAME, UNKNOWN, "nothing was read")], evidence)
    return answer([Finding.of(NAME, VALID, f"{plural(reads, 'read')} returned only written values")], evidence)
