"""Exit codes of real runs, for tests that are not about the generator's punctuality.

A generator that the machine pauses for a quarter of a second correctly makes a short run UNKNOWN. These helpers
disregard that one reason; every other check must still have its expected result.
"""

import json
import subprocess
from pathlib import Path
from typing import Any

from swarmproof.core.exit_codes import EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_VALID

LATE = "the generator itself was the bottleneck"


def code_without_lag(code: int, verdict: dict[str, Any]) -> int:
    """The exit code that a run with this verdict would have had with a punctual generator."""
    doubts = [
        one for check in verdict["checks"] if check["verdict"] == "unknown" for one in check["reason"].split("; ")
    ]
    if code != EXIT_UNKNOWN or len(doubts) != 1 or not doubts[0].startswith(LATE):
        return code
    return EXIT_THRESHOLD if any(check["verdict"] == "missed" for check in verdict["checks"]) else EXIT_VALID


def code_of_run(code: int, run: Path) -> int:
    """The same for a run directory."""
    path = run / "verdict.json"
    return code_without_lag(code, json.loads(path.read_text())) if path.exists() else code


def assert_exit(done: "subprocess.CompletedProcess[str]", directory: Path, expected: int) -> None:
    """For a command that made or checked `directory/runs/latest`."""
    assert code_of_run(done.returncode, directory / "runs" / "latest") == expected, done.stdout + done.stderr
