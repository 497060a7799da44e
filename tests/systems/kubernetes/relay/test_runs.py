"""Runs from a network that reaches only the API server. kubectl and the pods' logs are the truth."""

import json
import re
import socket
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from urllib.request import urlopen

import pytest

from swarmproof.records.run.service_kinds import FAILED_RELAY
from swarmproof.systems.kubernetes import addresses
from swarmproof.systems.kubernetes.definition import Definition
from swarmproof.systems.kubernetes.relay import manifest
from tests.support.console import assert_exit
from tests.support.processes import wait_until
from tests.support.programs import Command
from tests.systems.kubernetes.cases.pod_faults import kill_with_children
from tests.systems.kubernetes.cases.pods import ORDERING, ROLE, cluster_ip, created_by, observed, pods_of
from tests.systems.kubernetes.cluster import SLOWLY, apply, kubectl, new_namespace, objects, restricted_kubeconfig
from tests.systems.kubernetes.images import BUSYBOX
from tests.systems.kubernetes.target_manifests import listed, named, service, workload
from tests.systems.kubernetes.target_runs import BROWSING, checks_of, run, write_plan

MISSING_IMAGE = 'fault_image = "localhost:1/missing:1"'
RELAYS = "--selector=swarmproof/role=relay"


def policy(app: str, *directions: str) -> dict:
    spec = {"podSelector": {"matchLabels": {"app": app}}, "policyTypes": directions}
    return named("NetworkPolicy", app, "networking.k8s.io/v1", spec=spec)


def requests_by_pod(namespace: str, path: str) -> list[int]:
    logs = (kubectl("logs", pod["metadata"]["name"], namespace=namespace) for pod in pods_of(namespace, "web"))
    return [log.count(f"GET {path} ") for log in logs]


def leftovers(namespace: str) -> list[dict]:
    return objects("jobs,pods,leases", namespace, "--selector=swarmproof/run")


def test_the_policies_for_the_relay_isolate_no_further_pod() -> None:
    def admitting(*policies: dict) -> list[dict]:
        definition = Definition(None, None, [workload("web"), service("web"), *policies], ())
        definition.use_port("web", 80)
        return [spec for spec in manifest.policies_for(definition, "1") if "ingress" in spec]

    assert admitting() == admitting(policy("web", "Egress")) == []
    (spec,) = admitting(policy("db", "Ingress"))
    behind = {"key": "app", "operator": "In", "values": ["web"]}
    assert spec["podSelector"] == {"matchLabels": {"app": "db"}, "matchExpressions": [behind]}
    relay = {"podSelector": {"matchLabels": {"swarmproof/run": "1", "swarmproof/role": "relay"}}}
    assert spec["ingress"] == [{"from": [relay], "ports": [{"port": 8000}]}]


def test_a_balancer_keeps_all_the_addresses_that_it_has_had(monkeypatch: pytest.MonkeyPatch) -> None:
    answers, balancers = iter([[], ["192.0.2.1"], ["192.0.2.2"]]), addresses.Balancers()
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: [(0, 0, 0, "", (ip, 0)) for ip in next(answers)])
    assert not balancers.addresses_of("balancer.test")
    balancers.refresh()
    balancers.refresh()
    assert balancers.addresses_of("balancer.test") == {"192.0.2.1", "192.0.2.2"}


@pytest.fixture(scope="module")
def shop(python_image: str) -> Iterator[str]:
    """Its LimitRange refuses the relay's first size."""
    limits = named("LimitRange", "small", spec={"limits": [{"type": "Container", "max": {"memory": "128Mi"}}]})
    web = workload("web", 3, ports=[{"name": "http", "containerPort": 8000}])
    headless = service("headless", "web", clusterIP="None", ports=[{"port": 80, "targetPort": "http"}])
    with new_namespace() as name:
        apply(listed(limits, web, service("web"), headless, workload("db"), service("db")), name)
        kubectl("wait", "--for=condition=Available", "deployments", "--all", "--timeout=120s", namespace=name)
        kubectl("label", "namespace", name, "pod-security.kubernetes.io/enforce=restricted")
        yield name


@pytest.mark.kubernetes
def test_the_load_is_balanced_and_counted_with_only_the_roles(shop: str, tmp_path: Path) -> None:
    with pytest.raises(OSError, match="unreachable"):
        socket.create_connection((cluster_ip(shop, "web"), 80), 1)
    config = restricted_kubeconfig(tmp_path / "config", shop, ROLE, ROLE.with_name("relay-role.yaml"))
    script = BROWSING.replace("0.2", "0.03")
    write_plan(tmp_path, target=f'namespace = "{shop}"\nkubeconfig = "{config}"', script=script)
    done = run(tmp_path, "--workers=2")
    assert_exit(done, 0)
    counts, targets = requests_by_pod(shop, "/"), checks_of(tmp_path)["targets"]
    assert min(counts) > sum(counts) / 10
    assert abs(sum(counts) - targets["examined"]["operations"]) <= 2  # in flight at the end
    assert targets["evidence"]["reached"] == ["web"]
    assert "the relay's tunnel" in done.stdout
    wait_until(lambda: not leftovers(shop), "the relay's removal", **SLOWLY)


@pytest.mark.kubernetes
def test_a_headless_service_is_balanced_and_nothing_survives_a_sigkill(shop: str, tmp_path: Path) -> None:
    write_plan(tmp_path, target=f'namespace = "{shop}"', host="http://{headless:80}")
    with closing(Command("up", "plan.toml", directory=tmp_path)) as up:
        address = re.search(r"\{headless:80\} is (\S+),", up.read_until("stop with Ctrl-C"))[1]
        for _ in range(60):
            urlopen(f"http://{address}/headless", timeout=10).close()
        counts = requests_by_pod(shop, "/headless")
        assert (sum(counts), min(counts) > 0) == (60, True)
        assert not kubectl("logs", RELAYS, namespace=shop), "no traffic is written to the node"
        kill_with_children(up.popen)
    wait_until(lambda: not leftovers(shop), "the relay's removal", **SLOWLY)


@pytest.mark.kubernetes
def test_a_lost_relay_is_replaced_and_the_application_is_not_blamed(shop: str, tmp_path: Path) -> None:
    script = ORDERING + '\n    @task\n    def look(self):\n        assert self.client.get("/").status_code == 200\n'
    write_plan(tmp_path, target=f'namespace = "{shop}"', host="http://{db:80}", seconds=20, script=script)
    with closing(Command("run", "plan.toml", "--threshold=fail_ratio < 1%", directory=tmp_path)) as command:
        command.read_until(" of 20 s")
        kubectl("delete", "pods", RELAYS, "--wait=false", namespace=shop)
        assert command.wait(120) == 2
    assert (FAILED_RELAY, "kubernetes") in observed(tmp_path)
    assert json.loads((tmp_path / "runs/latest/verdict.json").read_text())["findings"][0]["kind"] == FAILED_RELAY
    checks = checks_of(tmp_path)
    assert checks["thresholds"]["verdict"] == "unknown"
    assert [check["evidence"]["lost"] for name, check in checks.items() if "notes" in name] == [0]


@pytest.mark.kubernetes
def test_a_full_copy_makes_room_for_a_relay_from_its_own_image(python_image: str, tmp_path: Path) -> None:
    quota = named("ResourceQuota", "full", spec={"hard": {"pods": 1, "limits.memory": "64Mi"}})
    web = workload("web", resources={"limits": {"memory": "64Mi"}})
    write_plan(tmp_path, quota, policy("web", "Ingress"), web, service("web"), target=MISSING_IMAGE)
    with closing(Command("up", "plan.toml", directory=tmp_path)) as up:
        name = created_by(up.read_until("stop with Ctrl-C"))
        (relay,) = objects("pods", name, RELAYS)
        assert relay["spec"]["containers"][0]["image"] == python_image
        assert objects("resourcequotas", name)[0]["spec"]["hard"] == {"pods": "2", "limits.memory": str(576 << 20)}
        assert len(objects("networkpolicies", name, RELAYS)) == 2
        assert objects("services", name)[0]["spec"]["type"] == "ClusterIP"
        assert up.stop() == 0


@pytest.mark.kubernetes
@pytest.mark.parametrize(
    ("keys", "arguments", "word"),
    [
        (MISSING_IMAGE, [], "fault_image"),
        ('relay_labels = {app = "web"}', [], "relay_labels"),
        ("", ["--expect-workers=1"], "remote workers"),
    ],
)
def test_a_relay_that_cannot_work_is_refused(keys, arguments, word, namespace: str, tmp_path: Path) -> None:
    web = workload("web", image=BUSYBOX, command=["httpd", "-fp8000"], readinessProbe=None)
    apply(listed(web, service("web")), namespace)
    write_plan(tmp_path, target=f'namespace = "{namespace}"\n{keys}')
    done = run(tmp_path, *arguments)
    assert (done.returncode, word in done.stderr) == (3, True)
    assert not objects("jobs,leases", namespace)
