"""Targets of kind kubernetes, against a real cluster. kubectl and the pods' own logs are the truth."""

import base64
import contextlib
import json
import os
import re
import signal
import socket
import threading
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit
from urllib.request import urlopen

import pytest

from swarmproof.records.run import service_kinds as kinds
from swarmproof.records.run.faults import read_faults
from tests.support.console import assert_exit
from tests.support.processes import wait_until
from tests.support.programs import Command
from tests.support.real_runs import RealRun, count_in
from tests.systems.kubernetes.cases.pods import ORDERING, PASSWORD, ROLE, cluster_ip, created_by, observed, pods_of
from tests.systems.kubernetes.cluster import SLOWLY, apply, kubectl, new_namespace, objects, restricted_kubeconfig
from tests.systems.kubernetes.target_manifests import listed, named, service, workload
from tests.systems.kubernetes.target_runs import BROWSING, checks_of, faults_of, run, write_plan

pytestmark = [pytest.mark.kubernetes, pytest.mark.usefixtures("python_image")]

PATH = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": "web", "port": {"number": 80}}}}
RULE = {"host": "shop.example.test", "http": {"paths": [PATH]}}
INGRESS = named("Ingress", "shop", "networking.k8s.io/v1", spec={"rules": [RULE]})


def await_removal(name: str) -> None:
    wait_until(lambda: not kubectl("get", "namespace", name, "--ignore-not-found"), f"the end of {name}", **SLOWLY)


@pytest.fixture(scope="module")
def shop() -> Iterator[str]:
    """An existing namespace, without the label."""
    budget = {"minAvailable": 1, "selector": {"matchLabels": {"app": "db"}}}
    with new_namespace() as name:
        manifests = listed(
            workload("web", 2),
            service("web"),
            workload("db", kind="StatefulSet", resources={"limits": {"memory": "64Mi"}}),
            service("db"),
            named("PodDisruptionBudget", "db", "policy/v1", spec=budget),
            INGRESS,
        )
        apply(manifests, name)
        publish_ingress(name)
        for one in ("deployment/web", "statefulset/db"):
            kubectl("rollout", "status", one, "--timeout=120s", namespace=name)
        yield name


def publish_ingress(namespace: str) -> None:
    """The Service `web` stands in for a controller."""
    status = json.dumps({"status": {"loadBalancer": {"ingress": [{"ip": cluster_ip(namespace, "web")}]}}})
    kubectl("patch", "ingress/shop", "--subresource=status", "--type=merge", "-p", status, namespace=namespace)


@pytest.fixture(scope="module")
def in_shop(shop: str, tmp_path_factory: pytest.TempPathFactory) -> str:
    """The keys of a target for `shop`, whose user has exactly the shipped Role."""
    config = restricted_kubeconfig(tmp_path_factory.mktemp("login") / "config", shop, ROLE)
    return f'namespace = "{shop}"\nkubeconfig = "{config}"'


@pytest.mark.usefixtures("beside_node")
def test_a_graceful_deletion_in_a_fresh_namespace_is_valid_and_leaves_no_secret(tmp_path: Path) -> None:
    env = [{"name": "GREETING", "valueFrom": {"secretKeyRef": {"name": "login", "key": "word"}}}]
    job = {
        "restartPolicy": "Never",
        "containers": [{"name": "job", "image": "local/python:1", "command": ["echo", "migrated"]}],
    }
    write_plan(
        tmp_path,
        named("Secret", "login", stringData={"word": PASSWORD}),
        workload("web", 2, env=[*env, {"name": "DRAIN", "value": "4"}]),
        service("web", type="NodePort"),
        named("Job", "migrate", "batch/v1", spec={"template": {"spec": job}}),
        seconds=18,
        more='[[fault]]\nkind = "command"\nat = "1s"\nfor = "0.1s"\ncommand = "kubectl get pods -o name > pods.txt"',
    )
    done = run(tmp_path, "--fault", "delete web1 @2s")
    assert_exit(done, 0)
    latest = tmp_path / "runs/latest"
    logs = {name: (latest / "nodes" / name / "log").read_text() for name in ("web1", "web2", "kubernetes")}
    old, new = re.findall(r"web1 is pod (\S+)", logs["web1"])
    assert f"[{old}/app] draining" in logs["web1"]
    assert f"[{new}/app] started with ***" in logs["web1"]
    assert f"Killing on Pod {old}" in logs["web1"]
    assert "migrated" in logs["kubernetes"]
    assert f"pod/{old}" in (tmp_path / "pods.txt").read_text()
    assert 4 <= faults_of(tmp_path)[1]["figures"]["exit_s"] < 14
    targets = checks_of(tmp_path)["targets"]
    assert (targets["verdict"], targets["evidence"]["reached"]) == ("valid", ["web"])
    assert "the NodePort of the Service web" in done.stdout
    assert "whether web1 had any of the load" in done.stdout
    assert abs("".join(logs.values()).count("] GET / ") - targets["examined"]["operations"]) <= 2
    stored = b"".join(file.read_bytes() for file in latest.rglob("*") if file.is_file()) + done.stdout.encode()
    assert PASSWORD.encode() not in stored
    assert base64.b64encode(PASSWORD.encode()) not in stored
    await_removal(created_by(done.stdout))


def test_writes_that_die_with_their_pod_are_lost_and_a_replacement_must_become_ready(tmp_path: Path) -> None:
    # The command below makes the next pod of `worker` slow to become ready.
    env = [
        {"name": "READY_AFTER", "valueFrom": {"configMapKeyRef": {"name": "slow", "key": "after", "optional": True}}}
    ]
    write_plan(
        tmp_path,
        workload("web", kind="StatefulSet"),
        service("web"),
        workload("worker", env=env, pod={"terminationGracePeriodSeconds": 1}),
        target='ready_within = "20s"',
        script=ORDERING,
        more='[[fault]]\nkind = "command"\nat = "1s"\nfor = "0.1s"\n'
        'command = "kubectl create configmap slow --from-literal=after=1000"',
    )
    log = tmp_path / "runs/latest/nodes/web-0/log"
    with RealRun(tmp_path) as live:
        faults = "--fault=evict web after 20 operations", "--fault=term worker @5s"  # the ConfigMap exists by then
        live.start("plan.toml", *faults, rate=None, until_stopped=True)
        live.wait_for(lambda: sum(bool(fault.effect_ns) for fault in read_faults(live.directory)) == 3, "the faults")
        live.wait_for(lambda: log.read_text().count("started with") > 1, "the new pod")
        live.after(40, count_in(log, "POST /notes"))
        done = live.stop()
    assert done.returncode == 1
    checks = checks_of(tmp_path)
    before = (tmp_path / "runs/latest/nodes/web-0/log").read_text().rpartition("started with")[0].count("POST /notes")
    (ledger,) = (one for one in checks.values() if one["verdict"] == "invalid" and "notes" in one["name"])
    # The pod logs a request before it replies, and can end in between.
    assert 0 < ledger["evidence"]["lost"] <= before <= ledger["evidence"]["lost"] + ledger["evidence"]["indeterminate"]
    assert "not ready" in faults_of(tmp_path)[2]["error"]
    assert (kinds.UNHEALTHY_AT_END, "worker") in observed(tmp_path)


@pytest.mark.usefixtures("on_node")
def test_a_load_through_an_ingress_that_ends_within_the_grace_period_proves_nothing(tmp_path: Path) -> None:
    stubborn = workload("web", 2, env=[{"name": "DRAIN", "value": "100"}], pod={"terminationGracePeriodSeconds": 8})
    write_plan(tmp_path, stubborn, service("web"), INGRESS, target='ingress = "shop"', host=None, seconds=4)
    with contextlib.closing(Command("run", "plan.toml", "--fault", "term web1 @2s", directory=tmp_path)) as command:
        name = created_by(command.read_until("created the namespace"))
        kubectl("wait", "--for=create", "ingress/shop", "--timeout=60s", namespace=name)
        publish_ingress(name)
        assert command.wait(120) == 2, command.log()
    logs = "".join(file.read_text() for file in tmp_path.glob("runs/latest/nodes/web?/log"))
    assert f"GET / shop.example.test.{name}.test" in logs
    assert checks_of(tmp_path)["targets"]["verdict"] == "valid"
    assert checks_of(tmp_path)["faults"]["verdict"] == "unknown"
    assert faults_of(tmp_path)[0]["figures"]["exit_s"] >= 8


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"image": "local/absent:1", "imagePullPolicy": "Never"}, ["ErrImageNeverPull"]),
        ({"resources": {"requests": {"cpu": "999"}}}, ["FailedScheduling", "Insufficient cpu"]),
    ],
)
def test_a_pod_that_cannot_start_is_reported_with_its_events(change: dict, words: list[str], tmp_path: Path) -> None:
    write_plan(tmp_path, workload("web", **change), service("web"), target='ready_within = "6s"')
    done = run(tmp_path)
    assert done.returncode == 3
    assert all(word in done.stderr for word in words)
    await_removal(created_by(done.stdout))


def test_the_namespace_is_removed_after_a_sigkill(tmp_path: Path) -> None:
    write_plan(tmp_path, workload("web"), service("web"))
    with contextlib.closing(Command("up", "plan.toml", directory=tmp_path)) as up:
        name = created_by(up.read_until("stop with Ctrl-C"))
        (old,) = pods_of(name, "web")
        assert run(tmp_path, command="fault", plan=("term", "web")).returncode == 0
        assert old["metadata"]["uid"] not in [
            one["metadata"]["uid"] for one in pods_of(name, "web") if "deletionTimestamp" not in one["metadata"]
        ]
        os.kill(up.pid, signal.SIGKILL)
        await_removal(name)


@pytest.mark.usefixtures("on_node")
def test_without_the_label_no_kind_of_fault_changes_anything(shop: str, in_shop: str, tmp_path: Path) -> None:
    kubectl("label", "namespace", shop, "swarmproof/faults-")
    before = [one["metadata"]["uid"] for one in objects("pods", shop)]
    write_plan(tmp_path, target=in_shop)
    refusals = [run(tmp_path, "--fault", "term web1 @1s"), run(tmp_path, "--kind", "term", command="explore")]
    with contextlib.closing(Command("up", "plan.toml", directory=tmp_path)) as up:
        up.read_until("stop with Ctrl-C")
        live = run(tmp_path, command="fault", plan=("term", "web1"))
        assert up.stop() == 0
    write_plan(tmp_path, target=in_shop, more='[[fault]]\nkind = "command"\nat = "1s"\ncommand = "touch done"')
    refusals.append(run(tmp_path))
    assert [done.returncode for done in refusals] == [3, 3, 3]
    assert live.returncode != 0
    assert all("swarmproof/faults=allowed" in done.stderr for done in [*refusals, live])
    assert not (tmp_path / "done").exists()
    assert [
        one["metadata"]["uid"] for one in objects("pods", shop) if "deletionTimestamp" not in one["metadata"]
    ] == before


def test_a_missing_permission_is_named_before_the_run(shop: str, tmp_path: Path) -> None:
    kubectl("label", "--overwrite", "namespace", shop, "swarmproof/faults=allowed")
    role = ROLE.read_text().replace("verbs: [delete]", "verbs: [get]").replace("swarmproof-target", "reader")
    config = restricted_kubeconfig(tmp_path / "config", shop, role)
    write_plan(tmp_path, target=f'namespace = "{shop}"\nkubeconfig = "{config}"')
    assert run(tmp_path, "--dry-run", "--fault", "evict web1 @1s").returncode == 0
    done = run(tmp_path, "--fault", "term web1 @1s")
    assert (done.returncode, "delete pods" in done.stderr) == (3, True)


@pytest.mark.usefixtures("on_node")
def test_the_role_suffices_and_incidents_are_observed(shop: str, in_shop: str, tmp_path: Path) -> None:
    kubectl("label", "--overwrite", "namespace", shop, "swarmproof/faults=allowed")
    stable, flapping = sorted(pods_of(shop, "web"), key=lambda pod: pod["metadata"]["name"])
    mischief = f"""
import gevent, requests
from locust import events

@events.test_start.add_listener
def misbehave(**_):
    gevent.spawn_later(1, requests.get, "http://{flapping["status"]["podIP"]}:8000/unready?3")
    gevent.spawn_later(1, requests.get, "http://{cluster_ip(shop, "db")}/oom")
"""
    write_plan(tmp_path, target=f'{in_shop}\ningress = "shop"', host=None, seconds=18, script=BROWSING + mischief)
    done = run(tmp_path, "--fault", "term web1 @8s", "--fault", "evict db @9s")
    assert done.returncode == 2
    assert {(kinds.RESTART, "db-0"), (kinds.UNHEALTHY, "web2")} <= observed(tmp_path)
    assert not {subject for kind, subject in observed(tmp_path) if kind == kinds.RESTART} - {"db-0"}
    (status,) = pods_of(shop, "db")[0]["status"]["containerStatuses"]
    assert status["restartCount"] >= 1
    if exit_ := status["lastState"].get("terminated"):  # the kubelet does not always keep it
        assert exit_["reason"] == "OOMKilled"
    deletion, eviction = faults_of(tmp_path)
    assert (deletion["took_effect"], eviction["took_effect"]) == (True, False)
    assert "PodDisruptionBudget" in eviction["error"]
    assert stable["metadata"]["name"] not in [pod["metadata"]["name"] for pod in pods_of(shop, "web")]
    assert "GET / shop.example.test" in kubectl("logs", flapping["metadata"]["name"], namespace=shop)
    token = json.loads(Path(re.search(r'kubeconfig = "(.*)"', in_shop)[1]).read_text())["users"][0]["user"]["token"]
    assert not any(token.encode() in file.read_bytes() for file in (tmp_path / "runs").rglob("*") if file.is_file())


@contextlib.contextmanager
def relay(to: tuple[str, int], cut: threading.Event) -> Iterator[int]:
    """A TCP relay on loopback, which drops all its connections while `cut` is set."""

    def pump(source: socket.socket, sink: socket.socket) -> None:
        source.settimeout(0.2)
        with contextlib.suppress(OSError), source:
            while not cut.is_set():
                with contextlib.suppress(TimeoutError):
                    if not (data := source.recv(65536)):
                        break
                    sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)

    def serve() -> None:
        with contextlib.suppress(OSError):
            while client := listener.accept()[0]:
                server = socket.create_connection(to)
                for ends in ((client, server), (server, client)):
                    threading.Thread(target=pump, args=ends, daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        yield listener.getsockname()[1]
        listener.shutdown(socket.SHUT_RDWR)


@pytest.mark.usefixtures("on_node")
def test_a_lost_api_and_load_that_goes_elsewhere_are_missing_evidence(shop: str, tmp_path: Path) -> None:
    config, cut = json.loads(Path("/run/k/config").read_text()), threading.Event()
    entry = config["clusters"][0]["cluster"]
    server = urlsplit(entry["server"])
    with (
        relay((server.hostname, server.port), cut) as port,
        relay((cluster_ip(shop, "db"), 80), threading.Event()) as other,
    ):
        entry |= {"server": f"https://127.0.0.1:{port}", "tls-server-name": server.hostname}
        (tmp_path / "config").write_text(json.dumps(config))
        target = f'namespace = "{shop}"\nkubeconfig = "config"\nworkloads = ["web"]'
        write_plan(tmp_path, target=target, host=f"http://127.0.0.1:{other}")
        done = run(tmp_path)
        assert (done.returncode, "public_hosts" in done.stderr) == (3, True)
        script = BROWSING.replace('"/"', f'"http://127.0.0.1:{other}/"')
        write_plan(tmp_path, target=target, seconds=6, script=script)
        with contextlib.closing(Command("run", "plan.toml", directory=tmp_path)) as command:
            command.read_until(" of 6 s")
            cut.set()
            threading.Timer(3, cut.clear).start()
            assert command.wait(90) == 2
    assert (kinds.FAILED_HARNESS, "kubernetes") in observed(tmp_path)
    targets = checks_of(tmp_path)["targets"]
    assert (targets["verdict"], targets["evidence"]["other_destinations"]) == ("unknown", [f"127.0.0.1:{other}"])


@pytest.mark.usefixtures("on_node")
def test_a_foreign_host_old_log_lines_and_a_fault_on_an_idle_pod(shop: str, in_shop: str, tmp_path: Path) -> None:
    kubectl("label", "--overwrite", "namespace", shop, "swarmproof/faults=allowed")
    kubectl("rollout", "status", "deployment/web", "--timeout=60s", namespace=shop)
    apply(service("sticky", "web", sessionAffinity="ClientIP"), shop)
    write_plan(tmp_path, target=f'{in_shop}\nworkloads = ["web"]', host="http://{sticky:80}", seconds=7)
    done = run(tmp_path, "--host", f"http://{cluster_ip(shop, 'db')}")
    assert (done.returncode, "public_hosts" in done.stderr) == (3, True)

    pods = [one for one in pods_of(shop, "web") if "deletionTimestamp" not in one["metadata"]]
    names = sorted(one["metadata"]["name"] for one in pods)
    urlopen(f"http://{cluster_ip(shop, 'sticky')}/earlier", timeout=5).close()
    (idle,) = (place for place, name in enumerate(names, 1) if "/earlier" not in kubectl("logs", name, namespace=shop))
    done = run(tmp_path, "--fault", f"term web{idle} @1s")
    logs = {number: (tmp_path / f"runs/latest/nodes/web{number}/log").read_text() for number in (1, 2)}
    assert ("GET / " in logs[idle], "GET / " in logs[3 - idle]) == (False, True)
    assert not any(word in logs[3 - idle] for word in ("/earlier", "started with"))
    assert (done.returncode, checks_of(tmp_path)["targets"]["verdict"]) == (2, "unknown")
    assert "ClientIP" in done.stderr
