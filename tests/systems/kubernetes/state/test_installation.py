"""Hooks, autoscalers, pull Secrets and missing objects in manifests, without a cluster."""

from pathlib import Path

import pytest

from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.systems.kubernetes.agent import needs
from swarmproof.systems.kubernetes.copying.requirements import Requirement, missing
from swarmproof.targets.base import FaultUse
from swarmproof.targets.runtime.errors import TargetError
from tests.systems.kubernetes.cases.plans import created, kubeconfig, plan_with  # noqa: F401  a fixture
from tests.systems.kubernetes.state.objects import autoscaler, hook
from tests.systems.kubernetes.target_manifests import named, workload

pytestmark = pytest.mark.extended


@pytest.mark.parametrize(("given", "started"), [(None, 3), (1, 3), (4, 4), (9, 6), (0, 0)])
def test_a_workload_starts_within_the_limits_of_its_autoscaler(given, started: int, tmp_path: Path) -> None:
    copies = created(plan_with(tmp_path, workload("api", given), autoscaler("api", 3, 6)))
    assert [copies[f"Deployment/{name}"]["spec"]["replicas"] for name in ("api", "web")] == [started, 2]


def test_only_the_hooks_of_an_installation_are_created(tmp_path: Path) -> None:
    hooks = {"a": "test", "b": "pre-delete,post-rollback", "c": "pre-upgrade", "d": "pre-upgrade, pre-install"}
    plan = plan_with(tmp_path, *(hook(*entry) for entry in hooks.items()), target='exclude = ["Pod/a"]')
    assert [name for name in created(plan) if name.startswith("Pod/")] == ["Pod/d"]


def test_a_pull_secret_does_not_displace_those_of_a_service_account(tmp_path: Path) -> None:
    account = named("ServiceAccount", "api", imagePullSecrets=[{"name": "vendor"}])
    api = workload("api", pod={"serviceAccountName": "api"})
    copies = created(plan_with(tmp_path, account, api, target='pull_with = ["shop/registry"]'))
    pods = [copies[f"Deployment/{name}"]["spec"]["template"]["spec"] for name in ("api", "web")]
    assert [[entry["name"] for entry in pod["imagePullSecrets"]] for pod in pods] == [
        ["vendor", "registry"],
        ["registry"],
    ]


@pytest.mark.parametrize("given", ['"registry"', '"a/registry", "b/registry"', '"shop/login"'])
def test_an_ambiguous_pull_secret_is_refused(given: str, tmp_path: Path) -> None:
    with pytest.raises(PlanError, match="pull_with"):
        plan_with(tmp_path, named("Secret", "login"), target=f"pull_with = [{given}]")


def test_only_what_a_pod_needs_is_reported_as_missing(tmp_path: Path) -> None:
    sources = [{"secret": {"name": "jwt"}}, {"configMap": {"name": "kube-root-ca.crt"}}]
    volumes = [{"name": "keys", "projected": {"sources": sources}}, {"name": "idle", "secret": {"secretName": "idle"}}]
    api = workload(
        "api",
        pod={"volumes": volumes, "imagePullSecrets": [{"name": "registry"}, {"name": "vendor"}]},
        volumeMounts=[{"name": "keys", "mountPath": "/keys"}],
        envFrom=[{"configMapRef": {"name": "flags"}}, {"secretRef": {"name": "extra", "optional": True}}],
        env=[{"name": key, "valueFrom": {"secretKeyRef": {"name": "login", "key": key}}} for key in ("a", "b")],
    )
    login = named("Secret", "login", stringData={"a": "1"})
    plan = plan_with(tmp_path, api, login, target='pull_with = ["shop/registry"]')
    assert missing(plan.target[0].definition).keys() == {
        Requirement("Secret", "jwt"),
        Requirement("Secret", "login", "b"),
        Requirement("Secret", "vendor", is_for_pull=True),
        Requirement("ConfigMap", "flags"),
    }


def test_a_refusal_names_the_faults_that_work(tmp_path: Path) -> None:
    with pytest.raises(PlanError, match="`reject` or `kill`"):
        plan_with(tmp_path, more='[[fault]]\nkind = "link"\ntarget = "web"\nat = "1s"\ntoxics = ["status=503"]')
    home = named("Namespace", "shop")
    home["metadata"]["labels"] = {"pod-security.kubernetes.io/enforce": "baseline"}
    definition = plan_with(tmp_path, home).target[0].definition
    needs.check(definition, FaultUse("term", "term web", ["web"], None, {}))
    with pytest.raises(TargetError, match="`delete`"):
        needs.check(definition, FaultUse("kill", "kill web", ["web"], None, {}))
