"""The values check: had everything that was read been written, and not been refused?

Stronger claims include it: this is only asked by itself where a plan claims no more than that no write is lost.
"""

from functools import partial
from typing import Any

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.claims import NO_LOST_WRITES
from swarmproof.judge.counterexamples.explain import counterexample
from swarmproof.judge.data.unwritten_values import unwritten_values
from swarmproof.judge.finding import Finding
from swarmproof.judge.verdict import INVALID, UNKNOWN, VALID, plural

NAME = "values"


def assess(case: Case) -> Assessment | None:
    if case.claim != NO_LOST_WRITES or not len(case.history):
        return None
    answer = partial(Assessment, NAME, examined=case.examined(case.history.is_read | case.history.is_write))
    reads = int(case.history.is_read.sum())
    known = case.linearizability
    by_key = unwritten_values(case.history, known.findings, known.unknown)
    found = [by_key[key] for key in sorted(by_key)]
    evidence: dict[str, Any] = {"reads": reads, "invalid_keys": len(found)}
    if found:
        keys = tuple(case.history.keys[one.key] for one in found)
        evidence["kinds"] = sorted({one.kind for one in found})
        of = f"{len(found)} of {plural(len(case.history.keys), 'key')}"
        reason = f"on {of} a read returned a value that was never written, or whose write was rejected"
        return answer([Finding.of(NAME, INVALID, reason)], evidence, counterexample(case, found[0]), invalid_keys=keys)
    if not reads:
        return answer([Finding.of(NAME, UNKNOWN, "nothing was read")], evidence)
    return answer([Finding.of(NAME, VALID, f"{plural(reads, 'read')} returned only written values")], evidence)
