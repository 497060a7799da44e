"""Servers that tests start do not outlive them, whatever ends the test."""

import signal
import subprocess
import sys

import psutil
import pytest

from tests.support.processes import ROOT, wait_until

PROGRAM = """
import os, signal
from tests.support.processes import ServerProcess
with ServerProcess("envelope") as server:
    print(server.pid, flush=True)
    os.kill(os.getpid(), signal.SIGKILL)
"""


@pytest.mark.further
def test_a_server_ends_with_the_test_that_was_killed() -> None:
    done = subprocess.run([sys.executable, "-c", PROGRAM], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == -signal.SIGKILL, done.stderr
    wait_until(lambda: not psutil.pid_exists(int(done.stdout)), "the server to be gone")
