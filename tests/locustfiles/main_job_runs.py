"""Awaits and checks runs of the main job."""

import re

from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.progress import ProgressReader
from swarmproof.records.run_directory import RUN_JSON, VERDICT_JSON, RunDirectory
from swarmproof.report.reading import read_contents
from swarmproof.report.summary import summary_of
from tests.support.processes import wait_until
from tests.support.real_runs import Result

WITHIN_S = 120
#: What a healthy run of 10 s may print.
MAX_LINES, MAX_CHARS = 45, 120
#: Lines that only a master, the tests' own variable or a busy machine causes.
_NOT_COUNTED = re.compile("^waiting for|^the master listens|^Locust's own settings|load generator|response times")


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


def assert_brief(result: Result) -> None:
    """A starved machine gives a run something to report, which takes further lines."""
    lines = result.console.replace(str(result.directory.path), "RUN").splitlines()
    assert [line for line in lines if len(line) > MAX_CHARS] == []
    assert sum("kv://" in line for line in lines) == 1
    assert sum("p50" in line.split() and "count" in line.split() for line in lines) == 1
    is_healthy = result.returncode == 0 and not summary_of(read_contents(result.directory)).remarks
    assert sum(not _NOT_COUNTED.search(line) for line in lines) <= MAX_LINES or not is_healthy, result.console


def wait_for_load(run: RunDirectory) -> None:
    wait_until(lambda: any(line["count"] > 300 for line in ProgressReader(run).read_new()), "load", WITHIN_S)
