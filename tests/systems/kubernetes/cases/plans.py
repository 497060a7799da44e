"""Plans with manifests that need no cluster."""

from pathlib import Path

import pytest

from swarmproof.supervisor.plan.schema import load_plan
from swarmproof.systems.kubernetes.copying import isolation
from tests.systems.kubernetes.target_manifests import service, workload, write_kubeconfig
from tests.systems.kubernetes.target_runs import write_plan

PASSWORD = "tr0ub4dor-and-3-horses"
BACKEND = {"service": {"name": "web", "port": {"number": 80}}}


@pytest.fixture(autouse=True)
def kubeconfig(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KUBECONFIG", str(write_kubeconfig(tmp_path / "kubeconfig", "private")))


def plan_with(folder: Path, *objects: dict, **options):
    path = write_plan(folder, workload("web", 2, command=["serve"]), service("web"), *objects, **options)
    return load_plan(str(path))[1]


def created(plan) -> dict[str, dict]:
    table = plan.target[0]
    bodies = isolation.to_create(table.definition)
    bodies = [isolation.isolated(one, table.definition, table._names, "fresh", "1") for one in bodies]
    return {f"{one['kind']}/{one['metadata']['name']}": one for one in bodies}


def in_namespace(name: str, body: dict) -> dict:
    return body | {"metadata": body["metadata"] | {"namespace": name}}
