"""Awaits and checks runs of the main job."""

from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.progress import ProgressReader
from swarmproof.records.run_directory import RUN_JSON, VERDICT_JSON, RunDirectory
from tests.support.processes import wait_until

WITHIN_S = 120


def assert_valid(run: RunDirectory, *, kills: int, exit_code: int | None = None) -> None:
    """A starved machine may leave a kill without writes before it; nothing else."""
    verdict = run.read_json(VERDICT_JSON)
    checks = {check["name"]: check["verdict"] for check in verdict["checks"]}
    assert {checks[name] for name in ("protocol", "durability", "linearizability")} == {"valid"}, verdict["summary"]
    assert not kills or checks["liveness"] == "valid", verdict["summary"]
    is_starved = "too little load" in verdict["summary"]
    assert verdict["verdict"] == "valid" or is_starved, verdict["summary"]
    assert verdict["harness_problems"] == []
    assert exit_code in (None, verdict["exit_code"])
    assert sum(fault.took_effect for fault in read_faults(run)) == kills
    (reads,) = run.read_json(RUN_JSON)["final_reads"].values()
    assert list(reads["nodes"].values()) == [reads["keys"]] * 3


def wait_for_load(run: RunDirectory) -> None:
    wait_until(lambda: any(line["count"] > 300 for line in ProgressReader(run).read_new()), "load", WITHIN_S)
