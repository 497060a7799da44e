"""The core works without the optional features. The import contracts cannot see what is imported by name."""

import json
import os
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from tests.running.search.orders import truly_lost, write_plan
from tests.support.processes import ROOT


def copy_core(folder: Path) -> None:
    """The copy keeps the features' entry points, which cannot be loaded."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())
    contracts = project["tool"]["importlinter"]["contracts"]
    features = [contract for contract in contracts if contract["name"].startswith("Optional feature")]
    assert len(features) == 5
    # Other processes write bytecode under temporary names, which vanish.
    shutil.copytree(ROOT / "swarmproof", folder / "swarmproof", ignore=shutil.ignore_patterns("*.pyc.*"))
    shutil.copy(ROOT / "pyproject.toml", folder)
    for module in (module for feature in features for module in feature["protected_modules"]):
        path = folder / module.replace(".", "/")
        # An editable installation would supply a deleted module.
        (path / "__init__.py" if path.is_dir() else path.with_suffix(".py")).write_text("raise ImportError(__name__)")


@pytest.mark.extended
def test_a_plan_with_a_ledger_and_a_fault_needs_only_the_core(tmp_path: Path) -> None:
    copy_core(tmp_path / "core")

    def python(*arguments: str) -> subprocess.CompletedProcess[str]:
        command, env = [sys.executable, *arguments], os.environ | {"PYTHONPATH": str(tmp_path / "core")}
        return subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True, timeout=200, check=False)

    assert "ImportError: swarmproof.running.search" in python("-c", "import swarmproof.running.search").stderr
    # With one user, at most one order is logged but unanswered at the kill, and the stop interrupts none.
    options = "-u", "1", "-t", "6s", "--stop-timeout", "20", "--fault", "kill shop after 10 operations for 0.5s"
    done = python("-m", "swarmproof", "run", write_plan(tmp_path, "lazy"), *options)
    assert done.returncode == 1, done.stdout + done.stderr
    run = (tmp_path / "runs/latest").resolve()
    evidence = {check["name"]: check["evidence"] for check in json.loads((run / "verdict.json").read_text())["checks"]}
    lost = evidence["ledger orders"]["lost_writes"]
    assert lost > 0
    assert truly_lost(tmp_path, {"directory": str(run)}) - lost in (0, 1)
    assert "ledger orders" in (run / "report.html").read_text()
