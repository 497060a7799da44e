"""The released module `swarmproof.judge.checks.write_liveness`, which is part of `liveness` now."""

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.availability.liveness import FAIR_CHANCE_NS, NAME, recovery_of_writes
from swarmproof.judge.public_check import as_check
from swarmproof.judge.verdict import Check

__all__ = ["FAIR_CHANCE_NS", "check"]


def check(case: Case, bound_s: float) -> Check | None:
    writes = recovery_of_writes(case, bound_s)
    return as_check(Assessment(NAME, [writes.finding], writes.evidence)) if writes else None
