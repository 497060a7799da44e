"""The examples of docs/guides/plugins.md, installed and run with the page's own commands."""

import ast
import json
import shlex
import subprocess
import sys

import pytest

from tests.documents.commands import all_commands, files_of
from tests.plugins.page import PAGE, register, save
from tests.support.console import assert_exit
from tests.support.real_runs import RealRun, real_run

INSTALL, SYSTEM, FAULT, EXPLORE, WORKLOAD = (one.command for one in all_commands() if one.where.startswith(PAGE))
on_linux = pytest.mark.skipif(sys.platform != "linux", reason="the fault uses prlimit")


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    source, site = save(tmp_path_factory.mktemp("source")), tmp_path_factory.mktemp("site")
    offline = ["--quiet", "--no-index", "--no-build-isolation", "--target", site]
    subprocess.run([sys.executable, "-m", *shlex.split(INSTALL), *offline], cwd=source, check=True)
    return site


@pytest.fixture
def run(site, tmp_path):
    (tmp_path / "notebook.toml").write_text(files_of(PAGE)["notebook.toml"])

    def run(command):
        _, name, *words = shlex.split(command)
        return real_run(tmp_path, *words, command=name, rate=None, env={"PYTHONPATH": str(site)})

    return run


def checks_in(folder):
    return {one["name"]: one for one in json.loads((folder / "runs/latest/verdict.json").read_text())["checks"]}


@pytest.mark.extended
def test_the_system_survives_a_kill(run, tmp_path):
    assert_exit(run(SYSTEM), 0)
    assert checks_in(tmp_path)["linearizability"]["verdict"] == "valid"


@pytest.mark.extended
@on_linux
def test_the_fault_breaks_the_system_until_it_is_healed(run, tmp_path):
    assert_exit(run(FAULT), 0)
    assert checks_in(tmp_path)["faults"]["evidence"]["took_effect"] == 1
    assert "Too many open files" in (tmp_path / "runs/latest/nodes/n1/log").read_text()


@on_linux
@pytest.mark.extended
def test_explore_tries_the_fault_without_all_faults(run, tmp_path):
    rows = json.loads(run(f"{EXPLORE} --json").stdout)["rows"]
    assert [row["fault"] for row in rows] == [None, "file-limit notebook files=3"]
    assert "Too many open files" in (tmp_path / rows[1]["directory"] / "nodes/n1/log").read_text()


@pytest.mark.further
def test_the_workload_finds_every_note(run, tmp_path):
    assert_exit(run(WORKLOAD), 0)
    evidence = checks_in(tmp_path)["durability"]["evidence"]
    assert evidence["acknowledged_writes"] > evidence["lost_writes"] == 0


@pytest.mark.further
@pytest.mark.extended(keep=["0"])
@pytest.mark.parametrize("workers", [0, 2])
def test_the_workload_counts_the_notes_that_the_server_forgets(tmp_path, workers):
    env = register(save(tmp_path, ("nodes = 1", 'nodes = 1\narguments = ["--forget"]')))
    kill = "kill notebook after 20 operations restart 500ms"
    with RealRun(tmp_path, env=env) as live:
        live.start("notebook.toml", "--fault", kill, "-o", "workload=notes", workers=workers, until_stopped=True)
        live.wait_for_heals()
        live.after(40, live.requests)
        result = live.stop().fields
    assert result.exit_code == 1
    assert 0 < result.checks["durability"].evidence["lost_writes"] < result.total.count


def test_the_examples_import_only_from_the_plugins_module():
    trees = [ast.parse(text) for name, text in files_of(PAGE).items() if name.endswith(".py")]
    modules = {node.module for tree in trees for node in ast.walk(tree) if isinstance(node, ast.ImportFrom)}
    assert {module for module in modules if module.startswith("swarmproof")} == {"swarmproof.plugins"}


def test_names_are_imported_on_first_use_and_none_imports_locust():
    program = """
import sys, swarmproof.plugins
assert "swarmproof.core.registry" not in sys.modules
from swarmproof.plugins import *
assert not {"locust", "gevent"} & set(sys.modules)
"""
    subprocess.run([sys.executable, "-c", program], check=True)
