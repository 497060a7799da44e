"""Runs a plan of the example clusters as its user would, with the virtual environment activated."""

import json
import os
import secrets
import sys
from pathlib import Path
from typing import Any

from swarmproof import RunResult, run_plan
from tests.support.leftovers import MARK, await_nothing_left
from tests.support.processes import ROOT
from tests.support.truth.harness import json_lines

EXAMPLES = ROOT / "examples"


def run_example(plan: Path, out: Path) -> RunResult:
    mark = secrets.token_hex(8)
    path = os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path()])
    result = run_plan(plan, out=out, env={"PATH": path, MARK: mark}, timeout=240)
    await_nothing_left(mark)
    return result


def faults_of(result: RunResult) -> list[dict[str, Any]]:
    return list({fault["id"]: fault for fault in json_lines(result.directory / "faults.jsonl")}.values())


def losses_of(result: RunResult) -> dict[str, Any]:
    return json.loads((result.directory / "verdict.json").read_text())["losses"]


def log_of(result: RunResult, node: str) -> str:
    return (result.directory / "nodes" / node / "log").read_text()


def assert_survives_all_three_faults(result: RunResult, elected: str) -> None:
    """`elected`: what a node logs when it becomes the leader of term `{term}`."""
    assert result.exit_code == 0, result.output
    faults = faults_of(result)
    assert [fault["kind"] for fault in faults if fault["took_effect"]] == ["partition", "pause", "kill"]
    for fault in faults:
        assert elected.format(term=fault["before"]["term"]) in log_of(result, fault["chosen"])
    assert any(outage.new_leader_s for outage in result.outages)
    assert losses_of(result)["acknowledged"] > losses_of(result)["lost"] == 0
