"""The core works without the optional features. The import contracts cannot see what is imported by name."""

import json
import shutil
import sys
import tomllib
from contextlib import closing
from pathlib import Path

import pytest

from tests.supervisor.search.orders import truly_lost, write_plan
from tests.support.processes import ROOT, Process
from tests.support.real_runs import RealRun, count_in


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
    env = {"PYTHONPATH": str(tmp_path / "core")}
    with closing(
        Process([sys.executable, "-c", "import swarmproof.supervisor.search"], env=env, cwd=tmp_path)
    ) as probe:
        probe.wait_for_log("ImportError: swarmproof.supervisor.search")
    # With one user, at most one order is logged but unanswered at the kill, and the stop interrupts none.
    options = "--stop-timeout", "20", "--fault", "kill shop after 10 operations for 0.5s"
    with RealRun(tmp_path, env=env) as live:
        live.start(write_plan(tmp_path, "lazy"), *options, users=1, rate=None, until_stopped=True)
        live.wait_for_heals()
        live.after(20, count_in(tmp_path / "app/truth", "acknowledged"))
        done = live.stop()
    assert done.returncode == 1, done.stdout + done.stderr
    run = (tmp_path / "runs/latest").resolve()
    evidence = {check["name"]: check["evidence"] for check in json.loads((run / "verdict.json").read_text())["checks"]}
    lost = evidence["ledger orders"]["lost_writes"]
    assert lost > 0
    assert truly_lost(tmp_path, {"directory": str(run)}) - lost in (0, 1)
    assert "ledger orders" in (run / "report.html").read_text()
