"""The gRPC benchmark runs against a real etcd, and gives no figure for a run that did not do its work."""

import subprocess
import sys

import pytest

from tests.support.components import require
from tests.support.processes import ROOT

pytestmark = pytest.mark.extended

#: The benchmark with an etcd that seems to have answered twice as many calls.
MISCOUNTING = """
from benchmarks import grpc_calls
handled = grpc_calls.handled
grpc_calls.handled = lambda port: 2 * handled(port)
grpc_calls.main()
"""


@pytest.mark.parametrize(
    ("program", "code"), [(["-m", "benchmarks.grpc_calls"], 0), (["-c", MISCOUNTING], 2)], ids=["right", "wrong"]
)
def test_a_figure_needs_a_count_that_agrees_with_etcd(program, code):
    require("etcd")
    command = [sys.executable, *program, "--tools", "swarmproof", "--rounds", "1", "--seconds", "0.3"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=240, check=False)
    assert (done.returncode, "| swarmproof |" in done.stdout) == (code, not code), done.stderr
