"""The doubt about a history that lacks the last operations of lost workers."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import LOST_WORKER
from swarmproof.judge.verdict import INVALID, UNKNOWN, plural
from swarmproof.judge.weighing import doubt_violation

NEEDS_ALL_WORKERS: Final = "check the data with a finished run in which no worker is lost"


def with_lost_workers(check: Assessment, lost: Sequence[str]) -> Assessment:
    """The last operations of these workers, which the history lacks, may explain a violation."""
    if lost and check.verdict == UNKNOWN and not check.headline.next_step:
        return check.with_headline(replace(check.headline, next_step=NEEDS_ALL_WORKERS))
    if not lost or check.verdict != INVALID:
        return check
    doubt = missing_operations(lost)
    check = replace(check, evidence=check.evidence | {"unsalvaged_workers": len(lost)})
    return doubt_violation(check, doubt, keeps_proof=True)


def missing_operations(workers: Sequence[str]) -> Finding:
    return Finding.of(
        LOST_WORKER,
        UNKNOWN,
        f"the records lack the last operations of {plural(len(workers), 'worker')}",
        NEEDS_ALL_WORKERS,
    )
