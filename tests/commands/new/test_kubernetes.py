"""`swarmproof new plan` beside Kubernetes manifests."""

import json
import tomllib
from pathlib import Path

import pytest

from swarmproof.commands.new import commands
from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.running.plan.errors import PlanError
from swarmproof.running.plan.schema import load_plan
from tests.systems.kubernetes.target_manifests import listed, service, workload, write_kubeconfig


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("KUBECONFIG", str(write_kubeconfig(tmp_path / "kubeconfig", "private")))
    Path("package.json").write_text("{}")


def write_manifests(folder: str) -> None:
    Path(folder).mkdir(parents=True, exist_ok=True)
    objects = [workload("db"), service("db", ports=[{"port": 5432}]), workload("web", 2), service("front", "web")]
    Path(folder, "app.json").write_text(json.dumps(listed(*objects)))


@pytest.mark.sample(1)
@pytest.mark.parametrize(("folder", "given"), [(".", None), ("deploy/k8s", None), ("k8s", Path("k8s/app.json"))])
def test_the_plan_lacks_only_its_context(folder: str, given: Path | None) -> None:
    write_manifests(folder)
    commands.plan(given)
    with pytest.raises(PlanError, match="context"):
        load_plan("plan.toml")
    Path("plan.toml").write_text(Path("plan.toml").read_text().replace('context = ""', 'context = "private"'))
    plan = load_plan("plan.toml")[1]
    assert (plan.load.host, plan.fault[0].kind, plan.fault[0].target) == ("http://{front:80}", "term", "web1")


def test_several_folders_are_refused_and_a_command_comes_first() -> None:
    write_manifests("staging")
    write_manifests("production")
    Path("locustfile.py").write_text("")
    with pytest.raises(NewFilesError, match="production and staging"):
        commands.plan()
    for given, command, kind in ((Path("staging"), None, "kubernetes"), (None, "serve 8000", "command")):
        commands.plan(given, command, output=Path(kind))
        assert tomllib.loads(Path(kind).read_text())["target"][0]["kind"] == kind
