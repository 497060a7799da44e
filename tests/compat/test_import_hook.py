"""A program with a module named like one of our old packages behaves as it does without swarmproof."""

import subprocess
import sys
import zipfile

import pytest

from tests.support.processes import ROOT

HOOK = f"sys.path.append({str(ROOT)!r}); {(ROOT / 'swarmproof-old-names.pth').read_text().strip()}; sys.path.pop()"
RUNNER = """
for step in sys.argv[1:]:
    try:
        exec(step)
    except ImportError:
        print("failed:", step)
"""
PACKAGE = ["records/__init__.py", "records/models.py"]
LATER = [f"later/{file}" for file in PACKAGE]
EXTEND = "sys.path.append('later')"
SHOW = "import records.models; print(records.__name__, records.models.__name__)"
OLD = "from protocols.errors import RemoteProtocolError; print(RemoteProtocolError.__module__)"


def output(folder, files, steps, hook=HOOK):
    for file in files:
        (folder / file).parent.mkdir(parents=True, exist_ok=True)
        (folder / file).write_text("print('ran', __name__)")
    command = [sys.executable, "-S", "-c", f"import sys\n{hook}{RUNNER}", *steps]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


@pytest.mark.parametrize(
    ("files", "steps"),
    [
        (LATER, ["import records.models", EXTEND]),
        (LATER, ["from records import models", EXTEND]),
        (LATER, ["import records.storage.models", EXTEND]),
        (LATER, ["import records.models", EXTEND, "from records import models"]),
        (PACKAGE, ["import records.operations"]),
        (PACKAGE[1:], ["from records.operations import read_jsonl"]),
        ([], ["sys.path.append('app.zip')"]),
        ([], ["sys.path.append('app.zip')", "import records"]),
        ([], ["sys.path.append('app.zip')", "import records.operations"]),
    ],
)
def test_the_hook_changes_nothing_for_a_package_of_the_program(tmp_path, files, steps):
    with zipfile.ZipFile(tmp_path / "app.zip", "w") as archive:
        archive.mkdir("records")
        archive.writestr("records/models.py", "")
    expected = output(tmp_path, files, [*steps, SHOW], hook="")
    assert expected[-1] == "records records.models"
    assert output(tmp_path, files, [*steps, SHOW]) == expected


@pytest.mark.parametrize("initializer", ["", "from . import models"])
def test_a_package_that_becomes_reachable_takes_its_name_back(tmp_path, initializer):
    (tmp_path / LATER[0]).parent.mkdir(parents=True)
    (tmp_path / LATER[0]).write_text(initializer)
    lines = output(tmp_path, LATER[1:], ["import records", EXTEND, SHOW])
    assert lines == ["ran records.models", "records records.models"]


def test_an_old_submodule_neither_runs_nor_replaces_a_script_of_that_name(tmp_path):
    lines = output(tmp_path, ["protocols.py"], [OLD, OLD, "import protocols"])
    assert lines == ["swarmproof.protocols.errors"] * 2 + ["ran protocols"]


@pytest.mark.parametrize("files", [[], ["protocols/monday.txt"], ["protocols/__pycache__/errors.pyc"]])
def test_old_names_work_beside_data_and_after_a_failed_import(tmp_path, files):
    lines = output(tmp_path, files, [OLD, "import protocols.missing", OLD])
    assert lines[::2] == ["swarmproof.protocols.errors"] * 2
