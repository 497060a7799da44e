"""Every module name of the releases up to 0.2.0 leads to the module that has its functions and classes today."""

import subprocess
import sys
from pathlib import Path

import pytest

from swarmproof.compat.import_hook import PUBLIC_PATHS
from swarmproof.compat.moved_modules import MOVED
from tests.support.processes import ROOT

RELEASED = (ROOT / "swarmproof/compat/released_names.txt").read_text("utf-8")


def python(*arguments: str, text: str = "") -> str:
    command = [sys.executable, "-P", *arguments]
    done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=240, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.further
def test_only_a_name_that_never_existed_is_missing() -> None:
    names = RELEASED + "swarmproof.plan never_existed\n"
    missing = python(str(Path(__file__).with_name("released_names.py")), text=names)
    assert missing.splitlines() == ["swarmproof.plan.never_existed"]


def test_no_module_takes_the_old_name_of_another() -> None:
    """The hook would hide it."""
    places = [ROOT / name.replace(".", "/") for name in MOVED.keys() - PUBLIC_PATHS if name.startswith("swarmproof.")]
    assert [place for place in places if place.with_suffix(".py").exists() or (place / "__init__.py").exists()] == []


@pytest.mark.sample(1)
@pytest.mark.parametrize("name", ["swarmproof.network.proxy", "swarmproof.faults.proxy", "servers.raft.inspect"])
def test_an_old_name_runs_as_a_program(name: str) -> None:
    assert "--help" in python("-m", name, "--help")


def test_an_installation_of_an_earlier_release_still_starts() -> None:
    """After `git pull`, an editable installation keeps its .pth file and its entry points."""
    program = """
import swarmproof.old_names; swarmproof.old_names.install()
from pkgutil import resolve_name
print(resolve_name("swarmproof.locust_adapter.locust_help:prepare").__name__)
"""
    assert python("-c", program).split() == ["prepare"]


def test_the_start_of_python_loads_only_the_hook() -> None:
    line = (ROOT / "swarmproof-old-names.pth").read_text("utf-8")
    program = f"import sys; sys.path.insert(0, {str(ROOT)!r})\n{line}\nimport json; print(*sys.modules)"
    loaded = {name for name in python("-S", "-c", program).split() if name.startswith(("swarmproof", "typing"))}
    assert loaded == {"swarmproof", "swarmproof.compat", "swarmproof.compat.import_hook"}
