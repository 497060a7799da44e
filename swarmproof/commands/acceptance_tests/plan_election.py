"""`swarmproof election-test PLAN`: a short run of the plan, with one kill of the leader in place of its faults.

The plan's own users write and read, so the cluster may speak any protocol.
"""

import contextlib
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from swarmproof.core.exit_codes import EXIT_INVALID, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.faults.scheduling.schedule import FaultMistake, parse_fault
from swarmproof.records.run.faults import FaultRecord, read_faults
from swarmproof.running.api.execution import open_plan
from swarmproof.running.plan.errors import PlanError
from swarmproof.running.plan.fault_table import FaultTable
from swarmproof.running.plan.networks import choose_network
from swarmproof.running.plan.schema import Plan
from swarmproof.running.run import RunRequest, supervise

ELECTION_WITHIN_S: Final = 5.0
#: The load before the kill, and again after the latest permitted election.
LOAD_S: Final = 3.0
_LABELS: Final = {EXIT_VALID: "PASS", EXIT_INVALID: "FAIL"}


def plan_election_test(name: str, say: Callable[[str], None], *, root: Path, within_s: float | None = None) -> int:
    """The exit code. Errors: PlanError, TargetError."""
    within_s = within_s or ELECTION_WITHIN_S
    short_name, plan, text, folder = open_plan(name)
    request = RunRequest(
        f"{short_name}-election", with_one_kill(plan, within_s), text, root, beside=folder, only_summary=True
    )
    code, contents = supervise(request)
    assert contents is not None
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
    """The exit code and its reason. A VALID run is not enough: it may have had no election, or no checked write."""
    if code not in (EXIT_VALID, EXIT_UNKNOWN):
        return code, "see the verdict above"
    if not faults or not faults[0].took_effect:
        return EXIT_UNKNOWN, "the leader was not killed"
    figures = faults[0].figures
    elected_s, away_s = figures.get("new_leader_s"), figures.get("away_s") or 0
    if elected_s is None or elected_s > min(within_s, away_s):
        if away_s < within_s:
            return EXIT_UNKNOWN, "the load ended before a new leader was due"
        return EXIT_INVALID, f"no new leader within {within_s:g} s (--within)"
    if not verdict.get("losses", {}).get("acknowledged"):
        return EXIT_UNKNOWN, "a new leader was elected, but the plan's users recorded no writes to check"
    if figures.get("first_ack_s") is None and figures.get("recovery_s") is None:
        return EXIT_UNKNOWN, "a new leader was elected, but no write was acknowledged afterwards"
    return code, "all checks passed" if code == EXIT_VALID else "see the verdict above"
