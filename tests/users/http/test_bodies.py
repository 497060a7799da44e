"""Request bodies that cannot be encoded."""

import subprocess
import sys

import pytest

CYCLE = """
import sys
from swarmproof.users.http.messages.bodies import body_of
sys.setrecursionlimit(1_000_000)
cycle = []
cycle.append(cycle)
try:
    body_of(None, cycle, None)
except ValueError:
    sys.exit(7)
"""


@pytest.mark.extended
def test_a_cycle_in_json_is_an_error_at_any_recursion_limit() -> None:
    assert subprocess.run([sys.executable, "-c", CYCLE], check=False, timeout=60).returncode == 7
