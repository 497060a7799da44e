"""A cluster without a leader starts, takes faults and gets the right verdict."""

import os
from pathlib import Path

import pytest

from tests.support import programs

PLAN = """
target = [{ kind = "flat", nodes = 2, settings = { shared = %s } }]
load = { locustfile = "store_kv", users = 4, rate = "100/s", run_time = "5s" }
fault = [{ kind = "kill", target = "n1", at = "1s", for = "0.5s" }]
"""


@pytest.mark.extended
@pytest.mark.parametrize(("shared", "exit_code"), [("true", 0), ("false", 1)])
def test_verdict(shared: str, exit_code: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    package = tmp_path / "flat-1.dist-info"
    package.mkdir()
    (package / "METADATA").write_text("Name: flat\nVersion: 1\n")
    (package / "entry_points.txt").write_text("[swarmproof.systems]\nflat = tests.targets.leaderless:SYSTEM\n")
    monkeypatch.setattr(programs, "ROOT", f"{programs.ROOT}{os.pathsep}{tmp_path}")
    (tmp_path / "plan.toml").write_text(PLAN % shared)
    done = programs.swarmproof("run", "plan.toml", directory=tmp_path)
    assert done.returncode == exit_code, done.stdout + done.stderr
