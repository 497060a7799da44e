"""`swarmproof new workers`. tests/systems/compose/test_worker_image.py builds its Dockerfile."""

import json
import subprocess
import sys
from importlib import metadata
from pathlib import Path

import pytest

from swarmproof.commands.new import commands
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.supervisor.launcher.pods.agent import installation
from tests.commands.new.installation import DESCRIBE
from tests.support.processes import ROOT

pytestmark = pytest.mark.extended


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def test_pip_installs_the_same_code_and_the_roles_are_those_of_the_repository(tmp_path: Path) -> None:
    commands.workers()
    options = ["--no-index", "--no-deps", "--no-compile", "--target=site", "--constraint=workers/constraints.txt"]
    subprocess.run([sys.executable, "-m", "pip", "install", *options, *Path("workers").glob("*.whl")], check=True)
    file, found = json.loads(subprocess.check_output([sys.executable, "-c", DESCRIBE], env={"PYTHONPATH": "site"}))
    assert Path(file).is_relative_to(tmp_path)
    assert found == installation()
    assert f"locust=={metadata.version('locust')}" in Path("workers/constraints.txt").read_text().split()
    for role in (ROOT / "deploy/kubernetes").iterdir():
        assert Path("workers/roles", role.name).read_text() == role.read_text()
    with pytest.raises(NewFilesError, match="already exists"):
        commands.workers()


def test_imported_packages_are_required_unless_they_came_from_no_index(tmp_path: Path, monkeypatch, capsys) -> None:
    info = tmp_path / "site/inhouse-1.dist-info"
    info.mkdir(parents=True)
    texts = {"METADATA": "Name: inhouse\nVersion: 1", "top_level.txt": "inhouse", "INSTALLER": "pip"}
    for name, text in (texts | {"direct_url.json": '{"url": "file:///inhouse"}'}).items():
        (info / name).write_text(text)
    monkeypatch.syspath_prepend(info.parent)
    Path("locustfile.py").write_text("import os, celery, inhouse")
    Path("celery.py").write_text("def later():\n    from yaml import safe_load")
    commands.workers()
    required = set(Path("workers/requirements.txt").read_text().splitlines())
    assert required & {"pyyaml", "celery", "inhouse", "os", "pytest"} == {"pyyaml"}
    assert "inhouse" in capsys.readouterr().err
