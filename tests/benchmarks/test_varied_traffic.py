"""The benchmark of varied traffic runs against its targets without a failed request."""

import subprocess
import sys

import pytest

from benchmarks.parts import ROOT


@pytest.mark.extended
def test_every_cell_is_measured() -> None:
    options = ["--only", "f00d", "--rounds", "1", "--seconds", "0.2"]
    command = [sys.executable, "-m", "benchmarks.varied_traffic", *options]
    output = subprocess.check_output(command, cwd=ROOT, text=True, timeout=120)
    lines = [line for line in output.lower().splitlines() if line.startswith("| f00d ")]
    costs = [float(cell.strip(" *").split()[0]) for line in lines for cell in line.split("|")[3:-1]]
    assert len(costs) == 8
    assert min(costs) > 0
