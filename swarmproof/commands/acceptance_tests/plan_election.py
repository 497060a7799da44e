"""`swarmproof election-test PLAN`: a short run of the plan, with one kill of the leader in place of its faults.

The plan's own users write and read, so the cluster may speak any protocol.
"""

import contextlib
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from swarmproof.core.exit_codes import EXIT_INVALID, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.faults.schedule import FaultMistake, parse_fault
from swarmproof.judge.checks.availability import election
from swarmproof.judge.verdict import INVALID, VALID
from swarmproof.records.run.faults import FaultRecord, read_faults
from swarmproof.records.run.invocation import Invocation, Way
from swarmproof.supervisor.api.execution import open_plan, plan_file
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.fault_table import FaultTable
from swarmproof.supervisor.plan.networks import choose_network
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.supervisor.request import RunRequest
from swarmproof.supervisor.run import supervise

ELECTION_WITHIN_S: Final = 5.0
#: The load before the kill, and again after the latest permitted election.
LOAD_S: Final = 3.0
_LABELS: Final = {EXIT_VALID: "PASS", EXIT_INVALID: "FAIL"}


def plan_election_test(name: str, say: Callable[[str], None], *, root: Path, within_s: float | None = None) -> int:
    """The exit code. Errors: PlanError, TargetError."""
    within_s = within_s or ELECTION_WITHIN_S
    short_name, plan, text, folder = open_plan(name)
    request = RunRequest(
        f"{short_name}-election",
        with_one_kill(plan, within_s),
        text,
        root,
        beside=folder,
        only_summary=True,
        file=plan_file(name),
        election_within_s=within_s,
        invocation=Invocation(way=Way.ELECTION_TEST.value),
    )
    code, contents = supervise(request)
    assert contents is not None
    reason = contents.result.short_reason
    if code == EXIT_VALID:
        code, reason = conclusion(code, contents.verdict, read_faults(contents.run), within_s)
    say(f"{_LABELS.get(code, 'UNKNOWN')}: {reason}")
    return code


def with_one_kill(plan: Plan, within_s: float) -> Plan:
    """The old leader stays down until the load has ended. Errors: PlanError."""
    if sum((table.cluster_size or 0) > 1 for table in plan.target) != 1:
        raise PlanError(
            "election-test needs a plan with exactly one cluster of several `nodes`; "
            "`swarmproof new cluster` writes one"
        )
    changes = {
        "title": f"Election test: the leader is killed, and another must take over within {within_s:g} s",
        "fault": [FaultTable.from_spec(parse_fault(f"kill leader @{LOAD_S:g}s"))],
        "load": plan.load.model_copy(update={"run_time": 2 * LOAD_S + within_s, "stage": []}),
        "thresholds": {},
    }
    with contextlib.suppress(PlanError):  # a kill also works without namespaces
        if choose_network(plan).isolated:  # the nodes may rely on that, and share a fixed port
            changes["network"] = "namespaces"
    changed = plan.model_copy(update=changes)
    try:
        changed.check_fault_targets()
    except FaultMistake as error:
        raise PlanError(f"election-test: {error}") from error
    changed.check_claims()
    return changed


def conclusion(
    code: int, verdict: Mapping[str, Any], faults: Sequence[FaultRecord], within_s: float
) -> tuple[int, str]:
    """The exit code and its reason. A VALID run is not enough: its workload may not count lost writes."""
    if code not in (EXIT_VALID, EXIT_UNKNOWN):
        return code, "see the verdict above"
    finding = election.outcome(faults, within_s, has_writes=bool(verdict.get("losses", {}).get("acknowledged")))
    if finding.effect != VALID:
        return EXIT_INVALID if finding.effect == INVALID else EXIT_UNKNOWN, finding.sentence
    return code, "all checks passed" if code == EXIT_VALID else "see the verdict above"
