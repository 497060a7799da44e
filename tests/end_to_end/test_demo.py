"""What `make demo` runs: all protocols at once, the leader killed twice, percentiles and a verdict."""

import csv
import re
from pathlib import Path

import pytest

from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import RunDirectory
from tests.locustfiles.main_job_runs import MAX_CHARS
from tests.support.console import answers_in
from tests.support.processes import ROOT
from tests.support.programs import swarmproof

OPERATIONS = ("envelope echo", "f00d toggle", "kv append", "kv cas", "kv get", "kv put", "rpc echo")
OPERATIONS += ("websocket echo binary", "websocket echo text")


@pytest.mark.extended
@pytest.mark.usefixtures("without_details")
@pytest.mark.timeout(400)
def test_the_demo_kills_two_leaders_under_five_protocols_and_finds_nothing_untrue(tmp_path: Path) -> None:
    assert "swarmproof run demo" in (ROOT / "Makefile").read_text()
    done = swarmproof("run", "demo", directory=tmp_path, timeout_s=300)
    run = RunDirectory.open(tmp_path / "runs" / "latest")
    with run.file("requests.csv").open(encoding="utf-8", newline="") as file:
        counts = {row["operation"]: int(row["count"]) for row in csv.DictReader(file)}
    assert {name for name in OPERATIONS if not counts.get(name)} == set()
    records = read_faults(run)
    assert [(one.kind, one.target, one.took_effect) for one in records] == [("kill", "leader", True)] * 2
    assert "2 faults" in answers_in(done.stdout)["recovery"]
    assert max(map(len, done.stdout.splitlines())) <= MAX_CHARS, done.stdout
    details = swarmproof("report", "--details", "runs/latest", directory=tmp_path).stdout
    lines = re.findall(r"leader n\d killed at .* leads term \d+ after [\d.]+ s; first acknowledged write", details)
    assert len(lines) == 2, details
    assert done.returncode == 0, done.stdout + done.stderr
