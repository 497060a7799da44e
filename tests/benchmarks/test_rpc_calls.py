"""The JSON-RPC benchmark runs against Node's ws, and its counts agree with the server's."""

import subprocess
import sys

import pytest

from tests.support.components import require
from tests.support.processes import ROOT

pytestmark = pytest.mark.extended


def test_both_tables_have_a_figure():
    require("node")
    command = [sys.executable, "-m", "benchmarks.rpc_calls", "--tools", "swarmproof", "--rounds", "1"]
    command += ["--seconds", "0.3", "--subscribers", "50"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=240, check=False)
    assert done.returncode == 0, done.stderr
    assert "| swarmproof" in done.stdout
    assert "| 50 |" in done.stdout
