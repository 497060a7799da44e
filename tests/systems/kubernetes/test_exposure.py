"""The copy of an application is never more exposed than the original."""

import contextlib
import json
from pathlib import Path
from types import SimpleNamespace

import pytest

from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.systems.kubernetes.copying import exposure
from swarmproof.systems.kubernetes.deploys import migration
from swarmproof.systems.kubernetes.entrances import Entrances
from swarmproof.targets.kubernetes_api import ApiError
from swarmproof.targets.runtime.errors import TargetError
from tests.support.processes import wait_until
from tests.support.programs import Command
from tests.systems.kubernetes.cases.plans import BACKEND, created, in_namespace, plan_with
from tests.systems.kubernetes.cases.pods import created_by
from tests.systems.kubernetes.cluster import SLOWLY, apply, kubectl, objects
from tests.systems.kubernetes.target_manifests import listed, named, service, workload, write_kubeconfig
from tests.systems.kubernetes.target_runs import write_plan

OFFICE = "192.0.2.0/24"
AWS = {
    "service.beta.kubernetes.io/aws-load-balancer-scheme": "internet-facing",
    "service.beta.kubernetes.io/load-balancer-source-ranges": OFFICE,
    "service.beta.kubernetes.io/aws-load-balancer-security-groups": "sg-1",
}
DNS = {"external-dns.alpha.kubernetes.io/hostname": "shop.example.test"}
UNKNOWN = "cloud.example.test/guard"
NGINX = "nginx.ingress.kubernetes.io/"
NAME = "kubernetes.io/metadata.name"


@pytest.fixture
def plan(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    """Reads a plan whose load goes to the Service `front`, unless it has `ingress`."""
    monkeypatch.setenv("KUBECONFIG", str(write_kubeconfig(tmp_path / "kubeconfig", "private")))

    def read(*bodies: dict, **keys):
        target = "\n".join(f"{key} = {json.dumps(value)}" for key, value in keys.items())
        return plan_with(tmp_path, *bodies, target=target, host=None if "ingress" in keys else "http://{front:80}")

    return read


def with_metadata(body: dict, **metadata) -> dict:
    return body | {"metadata": body["metadata"] | metadata}


def front(kind: str = "LoadBalancer", annotations: dict | None = None, **spec) -> dict:
    return with_metadata(service("front", "web", type=kind, **spec), annotations=annotations)


def ingress(name: str, annotations: dict, hosts=("shop.example.test",), **spec) -> dict:
    paths = [{"path": "/", "pathType": "Prefix", "backend": BACKEND}]
    spec["rules"] = [{"host": host, "http": {"paths": paths}} for host in hosts]
    return with_metadata(named("Ingress", name, "networking.k8s.io/v1", spec=spec), annotations=annotations)


@pytest.mark.parametrize(
    ("original", "expected"),
    [
        (front(annotations=AWS), "ClusterIP"),
        (front(annotations={UNKNOWN: "on"}), "ClusterIP"),
        (front(loadBalancerSourceRanges=[OFFICE]), "ClusterIP"),
        (front(loadBalancerClass="example.test/private"), "ClusterIP"),
        (front(allocateLoadBalancerNodePorts=False), "ClusterIP"),
        (front("NodePort", {UNKNOWN: "on"}), "ClusterIP"),
        (front(annotations=DNS), "NodePort"),
        (front("NodePort", {"prometheus.io/scrape": "true"}), "NodePort"),
    ],
)
def test_by_default_there_is_no_balancer_and_no_way_past_a_restriction(plan, original: dict, expected: str) -> None:
    copy = created(plan(original))["Service/front"]
    assert (copy["spec"], copy["metadata"]["annotations"]) == (front(expected)["spec"], {})


@pytest.mark.parametrize(
    ("address", "expected"), [("10.0.0.1", "NodePort"), ("1.2.3.4", "ClusterIP"), ("", "ClusterIP")]
)
def test_a_node_port_needs_nodes_that_are_known_to_be_private(plan, address: str, expected: str) -> None:
    def read(_: str) -> dict:
        if not address:
            raise ApiError("forbidden", 403, "")
        return {"items": [named("Node", "a", status={"addresses": [{"type": "ExternalIP", "address": address}]})]}

    loaded = plan(front("NodePort"))
    loaded.target[0].definition.cluster = SimpleNamespace(read=read, context="private")
    list(exposure.check_nodes(loaded.target[0].definition))
    assert created(loaded)["Service/front"]["spec"]["type"] == expected


def test_an_exposed_service_keeps_its_restrictions_or_is_refused(plan) -> None:
    original = front(annotations=AWS | DNS | {UNKNOWN: "on"}, loadBalancerSourceRanges=[OFFICE])
    with pytest.raises(PlanError, match=UNKNOWN):
        plan(original, expose=True)
    for key, expected in (("safe_to_copy", AWS | {UNKNOWN: "on"}), ("safe_to_omit", AWS)):
        copy = created(plan(original, expose=True, **{key: [UNKNOWN]}))["Service/front"]
        assert (copy["spec"], copy["metadata"]["annotations"]) == (original["spec"], expected)
    with pytest.raises(PlanError, match="loadBalancerIP"):
        plan(front(loadBalancerIP="10.0.0.1"), expose=True)


def test_an_ingress_keeps_its_class_tls_and_authentication(plan) -> None:
    guards = {NGINX + key: "x" for key in ("whitelist-source-range", "auth-tls-secret", "force-ssl-redirect")}
    tls = [{"hosts": ["*.example.test"], "secretName": "key"}]
    original = ingress("shop", guards | DNS | {NGINX + "server-alias": "x"}, tls=tls, ingressClassName="inner")
    loaded = plan(original, ingress="shop")
    copy = created(loaded)["Ingress/shop"]
    assert (copy["metadata"]["annotations"], copy["spec"]["ingressClassName"]) == (guards, "inner")
    assert copy["spec"]["tls"] == [{"hosts": ["*.example.test.fresh.test"], "secretName": "key"}]
    entrances = Entrances(loaded.target[0].definition, SimpleNamespace(name="fresh"), {})
    assert entrances.url == "https://shop.example.test.fresh.test"


@pytest.mark.further
@pytest.mark.parametrize("key", [UNKNOWN, NGINX + "server-snippet", "alb.ingress.kubernetes.io/inbound-cidrs"])
def test_an_ingress_is_refused_if_it_or_its_backend_would_lose_an_annotation(plan, key: str) -> None:
    to_front = ingress("shop", {}, defaultBackend={"service": {"name": "front", "port": {"number": 80}}})
    for bodies in ([ingress("shop", {key: "x"})], [to_front, front("ClusterIP", {key: "x"})]):
        with pytest.raises(PlanError, match=key):
            plan(*bodies, ingress="shop")


def test_the_other_ingresses_of_a_host_are_created_first(plan) -> None:
    shop, guard = ingress("shop", {}), {NGINX + "auth-type": "basic"}
    admin = ingress("admin", guard, ["shop.example.test", "admin.example.test"])
    copies = created(plan(shop, admin, ingress="shop"))
    assert list(copies)[-2:] == ["Ingress/admin", "Ingress/shop"]
    assert copies["Ingress/admin"]["metadata"]["annotations"] == guard
    assert [rule["host"] for rule in copies["Ingress/admin"]["spec"]["rules"]] == ["shop.example.test.fresh.test"]
    with pytest.raises(PlanError, match="Ingress/admin"):
        plan(shop, admin, ingress="shop", exclude=["Ingress/admin"])


@pytest.mark.further
def test_without_a_possible_policy_there_is_no_outside_address(plan) -> None:
    bodies = [front("NodePort"), named("Guard", "x", "example.test/v1"), ingress("shop", {})]
    for cleared, expected in (([], "ClusterIP"), (["Guard"], "NodePort")):
        copies = created(plan(*bodies, exclude=["Guard"], safe_to_omit=cleared))
        assert copies["Service/front"]["spec"]["type"] == expected
    for keys in ({"expose": True}, {"ingress": "shop"}):
        with pytest.raises(PlanError, match="Guard/x"):
            plan(*bodies, exclude=["Guard"], **keys)


def test_unknown_metadata_of_the_namespace_may_be_a_restriction(plan) -> None:
    home = named("Namespace", "shop")
    copies = created(plan(front("NodePort"), with_metadata(home, labels={"zone": "inner"})))
    assert copies["Service/front"]["spec"]["type"] == "ClusterIP"
    with pytest.raises(PlanError, match=UNKNOWN):
        plan(front("ClusterIP"), with_metadata(home, annotations={UNKNOWN: "on"}))


def all_but(*names: str) -> dict:
    return {"matchExpressions": [{"key": NAME, "operator": "NotIn", "values": [name]} for name in names]}


def only(name: str, label: str = NAME) -> dict:
    return {"matchLabels": {label: name}}


@pytest.mark.parametrize(
    ("selector", "expected"),
    [
        (only("shop"), [only("fresh")]),
        (only("sales", "team"), [only("sales", "team") | all_but("shop"), only("fresh")]),
        (all_but("shop"), [all_but("shop", "fresh")]),
        (only("monitoring"), [only("monitoring")]),
    ],
)
def test_a_network_policy_follows_the_copy_into_its_namespace(plan, selector: dict, expected: list[dict]) -> None:
    def spec(*selectors: dict) -> dict:
        peers = [{"namespaceSelector": item, "podSelector": only("web", "app")} for item in selectors]
        return {"podSelector": {}, "ingress": [{"from": peers}], "egress": [{"to": peers}]}

    home = with_metadata(named("Namespace", "shop"), labels={"team": "sales"})
    policy = named("NetworkPolicy", "x", "networking.k8s.io/v1", spec=spec(selector))
    assert created(plan(front(), home, policy))["NetworkPolicy/x"]["spec"] == spec(*expected)


def test_an_account_does_not_get_the_role_of_its_namesake(plan) -> None:
    subjects = [{"kind": "ServiceAccount", "name": "default", "namespace": name} for name in ("shop", "tools")]
    binding = in_namespace("shop", named("RoleBinding", "x", "rbac.authorization.k8s.io/v1", subjects=subjects))
    copy = created(plan(front(), binding))["RoleBinding/x"]
    assert [subject["namespace"] for subject in copy["subjects"]] == ["fresh", "tools"]


def test_a_migration_has_the_labels_that_policies_select() -> None:
    template = workload("web")["spec"]["template"]
    job = migration.job_for(template, template["spec"]["containers"][0], ["true"], "1", 60)
    assert job["spec"]["template"]["metadata"]["labels"]["app"] == "web"
    migration.check_services(template, {"web": service("web"), "db": service("db", publishNotReadyAddresses=True)})
    with pytest.raises(TargetError, match="migrate_locally"):
        migration.check_services(template, {"web": service("web", publishNotReadyAddresses=True)})


@pytest.mark.kubernetes
def test_a_running_migration_is_no_ready_endpoint(namespace: str, python_image: str) -> None:
    template = workload("web")["spec"]["template"]
    job = migration.job_for(template, template["spec"]["containers"][0], ["sleep", "20"], "1", 60)
    apply(listed(service("web"), {"apiVersion": "batch/v1", "kind": "Job", **job}), namespace)

    def endpoints() -> list[dict]:
        return [entry for body in objects("endpointslices", namespace) for entry in body["endpoints"] or ()]

    wait_until(endpoints, "the pod's address", **SLOWLY)
    kubectl("wait", "--for=condition=ContainersReady", "pods", "--all", namespace=namespace)
    assert [entry["conditions"]["serving"] for entry in endpoints()] == [False]


@pytest.mark.kubernetes
@pytest.mark.parametrize(("keys", "expected"), [("", ("ClusterIP", None)), ("expose = true", ("LoadBalancer", AWS))])
@pytest.mark.usefixtures("beside_node")
def test_the_cluster_gets_the_restrictions(keys: str, expected: tuple, tmp_path: Path, python_image: str) -> None:
    security, mesh = {"pod-security.kubernetes.io/enforce": "baseline"}, {"linkerd.io/inject": "enabled"}
    home = with_metadata(named("Namespace", "shop"), labels=security, annotations=mesh)
    write_plan(tmp_path, home, workload("web"), front(annotations=AWS), target=keys, host="http://{front:80}")
    with contextlib.closing(Command("up", "plan.toml", directory=tmp_path)) as up:
        name = created_by(up.read_until("stop with Ctrl-C"))
        (copy,) = objects("services", name)
        metadata = json.loads(kubectl("get", "namespace", name, "--output=json"))["metadata"]
        assert up.stop() == 0
    assert (copy["spec"]["type"], copy["metadata"].get("annotations")) == expected
    assert security.items() <= metadata["labels"].items()
    assert metadata["annotations"] == mesh
