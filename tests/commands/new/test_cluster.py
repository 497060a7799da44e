"""What `swarmproof new cluster` writes runs as it is, with or without network namespaces."""

import shlex
import sys
import tomllib
from pathlib import Path

import pytest

from swarmproof import run_plan
from swarmproof.commands.new.protocol import write_cluster
from tests.commands.new.elsewhere import run
from tests.examples.cluster_runs import assert_survives_all_three_faults


def test_the_path_of_the_interpreter_is_quoted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "executable", '/my "own"/it\'s\\$HOME/python')
    write_cluster("mine", tmp_path)
    (target,) = tomllib.loads((tmp_path / "plan.toml").read_text())["target"]
    assert shlex.split(target["command"])[0] == sys.executable


@pytest.mark.extended
@pytest.mark.parametrize("first_line", ["", 'network = "proxy"\n'], ids=["auto", "proxy"])
def test_the_plan_is_valid(tmp_path: Path, first_line: str) -> None:
    assert run("swarmproof.commands.cli", "new", "cluster", "mine", directory=tmp_path).returncode == 0
    plan = tmp_path / "mine" / "plan.toml"
    plan.write_text(first_line + plan.read_text())
    assert_survives_all_three_faults(run_plan(plan, out=tmp_path, timeout=240), "role=leader term={term}\n")
