"""What plain Locust prints at its end with the extension: reasons with counts, and clean JSON where it is asked for."""

import json
import os
import re
import subprocess
from pathlib import Path
from xml.etree import ElementTree

import pytest

from swarmproof.records.measurements.violations import read_violations
from swarmproof.records.run_directory import RunDirectory
from tests.locustfiles.runs import free_port
from tests.support.processes import ROOT
from tests.support.programs import LOCUST

SCENARIO = ROOT / "tests/load/process/clockwork.py"


def run_locust(folder: Path, *options: str) -> subprocess.CompletedProcess[str]:
    arguments = ["-f", str(SCENARIO), "--headless", "-u", "2", "-r", "2", "-t", "1s"]
    environment = {**os.environ, "PYTHONPATH": str(ROOT), "CLOCKWORK_VIOLATES": "1"}
    return LOCUST.run(*arguments, *options, cwd=folder, env=environment, timeout=60)


@pytest.mark.extended
def test_reasons_are_told_with_their_counts(tmp_path: Path) -> None:
    done = run_locust(tmp_path, "--only-summary", "--threshold", "p99<60s")
    assert re.search(r"^failed +[\d ]+ × clock tick: payload mismatch$", done.stdout, re.MULTILINE), done.stdout
    assert "threshold  passed" in done.stdout


@pytest.mark.extended
def test_json_alone_is_on_standard_output(tmp_path: Path) -> None:
    done = run_locust(tmp_path, "--json", "--threshold", "p99<60s")
    (row,) = json.loads(done.stdout)
    assert row["name"] == "tick"
    for told in ("operation ", "payload mismatch", "report    runs/", "threshold  passed"):
        assert told in done.stderr, "nothing is lost for it"


@pytest.mark.extended
def test_the_failures_of_all_workers_are_one_row_in_console_and_junit(tmp_path: Path) -> None:
    port = str(free_port())
    fleet = ("--processes", "2", "--master-bind-port", port, "--master-port", port)
    done = run_locust(tmp_path, "--only-summary", "--junit-xml", "out.xml", "-t", "4s", *fleet)
    counts, _ = read_violations(RunDirectory.open(tmp_path / "runs" / "latest"))
    (told,) = re.findall(r"^failed +([\d ]+) × clock tick: payload mismatch$", done.stdout, re.MULTILINE)
    assert int(told.replace(" ", "")) == sum(counts.values()) > 0, "each failure is recorded as a violation, too"
    failure = ElementTree.parse(tmp_path / "out.xml").find("testsuite/testcase/failure")
    assert failure is not None
    assert f"{told} × clock tick: payload mismatch" in (failure.text or "")
