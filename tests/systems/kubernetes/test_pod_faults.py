"""Whole runs with the faults that act inside pods. A client of the test's own says what really happened."""

import json
import signal
import socket
import threading
import time
from contextlib import suppress
from pathlib import Path

import pytest

from swarmproof.systems.kubernetes.agent.inside.lease import LEASE_S
from tests.support.processes import ROOT, wait_until
from tests.support.programs import swarmproof
from tests.support.real_runs import real_run
from tests.systems.kubernetes import peers
from tests.systems.kubernetes.cases.pod_faults import (
    faults_in,
    kill_with_children,
    pods_of,
    running,
    wait_for_effect,
    write_plan,
)
from tests.systems.kubernetes.cluster import CONTEXT, NODE, SLOWLY, apply, kubectl, objects, restricted_kubeconfig
from tests.systems.kubernetes.peers import ask, call

pytestmark = pytest.mark.kubernetes
READER = {
    "apiVersion": "rbac.authorization.k8s.io/v1",
    "kind": "Role",
    "metadata": {"name": "reader"},
    "rules": [
        {
            "apiGroups": ["", "apps"],
            "resources": ["namespaces", "pods/log", "deployments", "statefulsets"],
            "verbs": ["get"],
        },
        {
            "apiGroups": ["", "apps"],
            "resources": ["pods", "events", "services", "deployments", "statefulsets"],
            "verbs": ["list", "watch"],
        },
    ],
}


def deploy(namespace, *workloads):
    apply(peers.listed(*workloads, *(peers.service(one["metadata"]["name"]) for one in workloads)), namespace)
    kubectl("wait", "--for=condition=Available", "deployments", "--all", "--timeout=120s", namespace=namespace)


def address_of(app, namespace):
    return next((pod["status"].get("podIP") for pod in pods_of(app, namespace)), None)


def agents_in(namespace):
    """The state of each."""
    statuses = [
        one for pod in objects("pods", namespace) for one in pod["status"].get("ephemeralContainerStatuses", ())
    ]
    return [next(iter(one["state"])) for one in statuses]


@pytest.mark.usefixtures("on_node")
def test_each_fault_takes_effect_with_only_the_permissions_of_the_role(tmp_path, namespace, python_image):
    app = peers.container(python_image)
    deploy(namespace, peers.deployment("web", 1, app), peers.deployment("db", 2, app))
    config = restricted_kubeconfig(tmp_path / "config", namespace, READER, ROOT / "deploy/kubernetes/agent-role.yaml")
    write_plan(tmp_path, None, namespace=namespace, kubeconfig=str(config))
    faults = ["partition db from=web @2s for 3s", "link db latency=100ms from=web @7s for 3s", "kill db1 @12s"]
    web, seen = address_of("web", namespace), []
    with running(tmp_path, *faults, "pause web @20s for 2s") as run:
        while run.main.running:
            seen.append((time.monotonic_ns(), call(web, "db"), time.monotonic_ns()))
            time.sleep(0.2)
    records = faults_in(tmp_path)
    assert run.main.wait() == 0
    assert [record["took_effect"] and not record["error"] for record in records.values()] == [True] * 4

    def during(kind):
        """For its planned time. A request that waits at the heal is answered before the heal is recorded."""
        begin, end = records[kind]["effect_ns"], records[kind]["effect_ns"] + 3e9
        return [reply for asked, reply, answered in seen if begin < asked and answered < end]

    assert {reply.get("error") for reply in during("partition")} == {"TimeoutError"}
    assert min(reply["seconds"] for reply in during("link")) >= 0.2  # two replies are delayed
    assert max(answered - asked for asked, _, answered in seen) > 1.5e9  # the pause
    restarts = [pod["status"]["containerStatuses"][0]["restartCount"] for pod in pods_of("db", namespace)]
    assert sorted(restarts) == [0, 1]
    # A network agent in each pod, and one for the processes of db1 and web.
    wait_until(lambda: agents_in(namespace) == ["terminated"] * 5, "the agents' exit", **SLOWLY)


def test_a_cut_follows_a_new_pod_and_a_liveness_probe_cuts_a_pause_short(tmp_path, namespace, python_image):
    app = peers.container(python_image)
    probe = {"httpGet": {"path": "/", "port": peers.PORT}, "periodSeconds": 2, "failureThreshold": 2}
    probed = peers.container(python_image, livenessProbe=probe | {"initialDelaySeconds": 8})
    other = peers.deployment("other", 1, probed, terminationGracePeriodSeconds=1)
    deploy(namespace, peers.deployment("web", 1, app), peers.deployment("db", 1, app), other)
    write_plan(tmp_path, 27, namespace=namespace)
    with running(tmp_path, "partition db from=web @2s for 20s", "pause other @2s") as run:
        wait_for_effect(tmp_path, "partition")
        kubectl("delete", "pods", "-lapp in (web,db)", "--timeout=15s", namespace=namespace)
        wait_until(
            lambda: agents_in(namespace).count("running") >= 2 and address_of("db", namespace), "new agents", **SLOWLY
        )
        web, db = address_of("web", namespace), address_of("db", namespace)
        wait_until(lambda: "pod" in ask(db) and call(web, db).get("error") == "TimeoutError", "the cut", 10)
        assert not faults_in(tmp_path)["partition"]["healed_ns"]
        run.main.wait(120)
    records = faults_in(tmp_path)
    assert not records["partition"]["error"]
    assert all(
        pods_of(one, namespace)[0]["metadata"]["name"] in records["partition"]["observed"] for one in ("web", "db")
    )
    assert "cut short" in records["pause"]["observed"]
    assert not records["pause"]["error"]
    assert records["pause"]["healed_ns"] < records["partition"]["healed_ns"]
    assert pods_of("other", namespace)[0]["status"]["containerStatuses"][0]["restartCount"] == 1


class Relay:
    """A way to the API server that can fall silent, as a lost VPN does."""

    def __init__(self):
        self.is_open, self.listener = threading.Event(), socket.create_server(("127.0.0.1", 0))
        self.is_open.set()
        threading.Thread(target=self._accept, daemon=True).start()

    def kubeconfig(self, file):
        config = json.loads(Path("/run/k/config").read_text())
        config["clusters"][0]["cluster"]["server"] = f"https://127.0.0.1:{self.listener.getsockname()[1]}"
        file.write_text(json.dumps(config))
        return str(file)

    def _accept(self):
        with suppress(OSError):
            while True:
                ends = self.listener.accept()[0], socket.create_connection((NODE, 6443))
                for pair in (ends, ends[::-1]):
                    threading.Thread(target=self._copy, args=pair, daemon=True).start()

    def _copy(self, source, destination):
        with source, suppress(OSError):
            while (data := source.recv(65536)) and self.is_open.wait():
                destination.sendall(data)
            self.is_open.wait()
            destination.shutdown(socket.SHUT_RDWR)


@pytest.mark.parametrize("mishap", ["stopped", "cut off"])
def test_faults_expire_without_the_supervisor(mishap, tmp_path, namespace, python_image):
    deploy(namespace, *(peers.deployment(app, 1, peers.container(python_image)) for app in ("web", "db", "other")))
    web, db, other = (address_of(app, namespace) for app in ("web", "db", "other"))
    relay = Relay()
    write_plan(tmp_path, 24, namespace=namespace, kubeconfig=relay.kubeconfig(tmp_path / "config"))
    with relay.listener, running(tmp_path, "partition db from=web @2s for 20s", "pause other @2s for 20s") as run:
        wait_for_effect(tmp_path, "partition", "pause")
        assert "error" in call(web, db)
        assert "error" in ask(other)
        if mishap == "stopped":
            run.main.signal(signal.SIGSTOP)
        else:
            relay.is_open.clear()
        began = time.monotonic()
        wait_until(lambda: "pod" in call(web, db) and "pod" in ask(other), "the expiry", LEASE_S + 2)
        print(f"expired after {time.monotonic() - began:.1f} s")
        wait_until(lambda: agents_in(namespace) == ["terminated"] * 3, "the agents' exit", **SLOWLY)
        relay.is_open.set()
        run.main.signal(signal.SIGCONT)
        assert run.main.wait(120) == 2
    assert all("cut short" in record["error"] for record in faults_in(tmp_path).values())


def test_what_cannot_work_is_refused_before_the_load(tmp_path, namespace, python_image):
    idle = {"name": "app", "image": python_image, "command": ["sleep", "999"]}
    on_node = peers.deployment("node", 1, idle, hostNetwork=True, terminationGracePeriodSeconds=0)
    deploy(namespace, peers.deployment("web", 2, peers.container(python_image)), on_node)

    def refusal(fault, **target):
        write_plan(tmp_path, 5, namespace=namespace, **target)
        done = real_run(tmp_path, "plan.toml", f"--fault={fault}", rate=None)
        print(done.stdout + done.stderr)
        assert done.returncode == 3
        assert not faults_in(tmp_path)
        return done.stdout + done.stderr

    assert "hostNetwork" in refusal("partition web from=node @1s for 1s")
    kubectl("label", "namespace", namespace, "pod-security.kubernetes.io/enforce=baseline")
    assert "PodSecurity" in refusal("pause web1 @1s for 1s")
    assert not agents_in(namespace)
    kubectl("label", "namespace", namespace, "pod-security.kubernetes.io/enforce-")
    assert "fault_image" in refusal("partition web1 @1s for 1s", fault_image="localhost:1/missing:1")
    assert agents_in(namespace) == ["waiting"]


def test_the_faults_of_a_killed_run_end_and_clean_removes_its_namespace_only_then(tmp_path, python_image):
    (tmp_path / "app.json").write_text(
        json.dumps(
            peers.listed(
                *(
                    one
                    for app in ("web", "db")
                    for one in (peers.deployment(app, 1, peers.container(python_image)), peers.service(app))
                )
            )
        )
    )
    write_plan(tmp_path, 200, manifests=["app.json"])

    def clean(*more):
        done = swarmproof("clean", f"--context={CONTEXT}", f"--run={mark}", *more, directory=tmp_path, timeout_s=120)
        print(done.stdout + done.stderr)
        assert done.returncode == 0
        found = objects("namespaces", "", f"-lswarmproof/run={mark}")
        return bool(found) and "deletionTimestamp" not in found[0]["metadata"]

    def note(**fields):
        lease = objects("leases", name)[0]["metadata"]
        before = json.loads(lease["annotations"]["swarmproof/note"].removeprefix("swarmproof run "))
        text = f"swarmproof/note=swarmproof run {json.dumps(before | fields)}"
        kubectl("annotate", "--overwrite", "lease", lease["name"], text, namespace=name)

    with running(tmp_path, "partition db from=web @2s for 150s", "pause db @4s for 150s") as run:
        wait_for_effect(tmp_path, "partition", "pause")
        name = run.stdout().partition("created the namespace ")[2].split()[0]
        mark = name.removeprefix("swarmproof-")
        try:
            assert clean()
            web, db = address_of("web", name), address_of("db", name)
            assert "error" in call(web, db)
            kill_with_children(run.main)
            began = time.monotonic()
            wait_until(lambda: "pod" in call(web, db), "the expiry", LEASE_S + 2)
            print(f"expired after {time.monotonic() - began:.1f} s")
            assert clean("--dry-run")
            note(namespace="another machine", written_at=time.time())
            assert clean()
            note(written_at=time.time() - 3600)
            assert not clean()
        finally:
            kubectl("delete", "namespace", name, "--wait=false", "--ignore-not-found")
