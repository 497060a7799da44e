"""Marks that were taken back. The other checks judge the run without them.

Whoever takes a mark back may have seen what followed it. So the checks that a fault makes stricter are repeated with
these marks, and what fails only then leaves the run undecided. What is merely undecided with them does not: to remove
that is the purpose of taking a mark back.
"""

from collections.abc import Callable, Iterator, Sequence
from copy import deepcopy
from dataclasses import replace
from typing import Final

from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.availability import liveness, services
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import WITHDRAWN_FAILURE, WITHDRAWN_MARK
from swarmproof.judge.outages.costs import measure_outages
from swarmproof.judge.questions import INVALID, MISSED
from swarmproof.judge.weighing import apply_rulings
from swarmproof.records.marks import marks_ever_made
from swarmproof.records.measurements.latency.loader import LatencyLoader
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.observations import Observation
from swarmproof.records.run_directory import RunDirectory

type _Check = Callable[[Case], Assessment | None]

_STRICTER_WITH_FAULTS: Final[tuple[_Check, ...]] = (liveness.assess, services.assess, thresholds.assess)


def of_withdrawn_marks(case: Case) -> Iterator[Observation]:
    """Name each mark that was taken back, and each check that fails only with them."""
    if case.run is None or not (marks := [mark for mark in marks_ever_made(case.run) if mark.is_withdrawn]):
        return
    for mark in marks:
        text = f'the mark "{mark.target}" at {mark.elapsed_s:.1f} s was taken back'
        yield Observation(WITHDRAWN_MARK, mark.target, text)
    marked = _with_marks(case, case.run, marks)
    for check in _STRICTER_WITH_FAULTS:
        if (failure := _failure_of(check, marked)) and not _failure_of(check, case):
            text = f"with the {'marks that were' if marks[1:] else 'mark that was'} taken back, {failure.sentence}"
            yield Observation(WITHDRAWN_FAILURE, failure.check, text)


def _with_marks(case: Case, run: RunDirectory, marks: Sequence[FaultRecord]) -> Case:
    """Measuring adds figures to the records, so it gets copies."""
    loader, restored = LatencyLoader(), (replace(mark, is_withdrawn=False) for mark in marks)
    faults = sorted([*deepcopy(case.faults), *restored], key=lambda fault: fault.requested_ns)
    faults = [fault for fault in measure_outages(run, faults, case.facts, loader).faults if not fault.is_scheduled_load]
    return Case.of_run(run, loader=loader, changes=case.info, faults=faults)


def _failure_of(check: _Check, case: Case) -> Finding | None:
    if (assessment := check(case)) is None:
        return None
    findings = apply_rulings(assessment, Accounting(case).rule_on(assessment.observations)).all_findings()
    return next((finding for finding in findings if finding.effect in (INVALID, MISSED)), None)
