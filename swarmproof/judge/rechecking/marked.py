"""The two cases of a run with later marks. Its checks and its export judge both, and `unexcused` joins the results."""

from collections.abc import Callable, Sequence
from typing import NamedTuple

from swarmproof.judge.case import Case
from swarmproof.judge.claims import AnyClaim
from swarmproof.judge.limit_language.limits import Limit, stored_limits
from swarmproof.judge.outages.costs import MeasuredFaults, measure_outages
from swarmproof.judge.rechecking.unexcused import without_excuses
from swarmproof.judge.verdict import Verdict
from swarmproof.records.integrity.damage import open_salvaged
from swarmproof.records.measurements.latency.loader import LatencyLoader
from swarmproof.records.run.faults import FaultRecord, read_faults
from swarmproof.records.run.run_info import RunInfo, StoredPlan
from swarmproof.records.run_directory import RunDirectory


class MarkedRun(NamedTuple):
    marked: Case
    unmarked: Case
    #: The figures of all faults, including the marks.
    costs: MeasuredFaults

    def judged(self, judge: Callable[[Case], Verdict]) -> Verdict:
        """Return the result with the marks, which excuse nothing but a miss of the default limit."""
        return without_excuses(judge(self.marked), judge(self.unmarked))


def with_marks(
    run: RunDirectory,
    unmarked: Case,
    marks: Sequence[FaultRecord],
    loader: LatencyLoader,
    *,
    claims: AnyClaim | None = None,
    changes: RunInfo | None = None,
) -> MarkedRun:
    """Read the run again, with the options that gave `unmarked`. That loses the limits which only a mark can decide."""
    salvaged, _ = open_salvaged(run)
    faults = sorted([*read_faults(salvaged), *marks], key=lambda fault: fault.requested_ns)
    costs = measure_outages(salvaged, faults, unmarked.facts, loader)
    if unmarked.info.has_default_limit:  # nobody has declared it, and a mark says why requests failed
        unmarked.facts = (unmarked.info | RunInfo(has_default_limit=False)).to_json()
    if not unmarked.faults_and_spikes:
        unmarked.facts = _without_phase_limits(unmarked.info).to_json()
    faults = [fault for fault in costs.faults if not fault.is_scheduled_load]
    return MarkedRun(Case.of_run(run, claim=claims, loader=loader, changes=changes, faults=faults), unmarked, costs)


def _without_phase_limits(info: RunInfo) -> RunInfo:
    """A limit such as `p99 during faults` measures nothing in a run without a fault, so only a mark can decide it."""
    table = info.all_thresholds
    limits = zip(table.items(), stored_limits(table), strict=True)
    kept = dict(entry for entry, limit in limits if not (isinstance(limit, Limit) and limit.phase))
    plan = info.plan and info.stored_plan | StoredPlan(thresholds={})
    return info | RunInfo(thresholds=kept) | (RunInfo(plan=plan) if plan else RunInfo())
