"""Whole runs with scaling, a private registry and a busy API server. kubectl and those servers are the truth."""

import base64
import json
import re
import secrets
from pathlib import Path

import pytest

from swarmproof.records.run import service_kinds as kinds
from tests.support.processes import wait_until
from tests.systems.kubernetes import peers
from tests.systems.kubernetes.cases import pod_faults
from tests.systems.kubernetes.cases.pods import PASSWORD, ROLE, created_by, observed
from tests.systems.kubernetes.cluster import SLOWLY, apply, kubectl, objects, restricted_kubeconfig
from tests.systems.kubernetes.state.objects import autoscaler, hook
from tests.systems.kubernetes.state.servers import busy_api, registry
from tests.systems.kubernetes.target_manifests import listed, named, service, workload
from tests.systems.kubernetes.target_runs import BROWSING, checks_of, faults_of, lines_of, run, write_plan

pytestmark = [pytest.mark.kubernetes, pytest.mark.usefixtures("python_image")]


def without_run_time(folder: Path) -> None:
    """The load then lasts until the recovery from the last fault."""
    plan = folder / "plan.toml"
    plan.write_text(re.sub(r"run_time = .*\n", "", plan.read_text()) + "\n[evidence]\nrecovery_within_s = 6\n")


@pytest.mark.usefixtures("on_node")
def test_faults_follow_a_workload_up_and_down(tmp_path: Path, python_image: str) -> None:
    app = peers.container(python_image)
    workloads = peers.deployment("web", None, app), peers.deployment("db", 1, app)
    manifests = listed(*workloads, peers.service("web"), peers.service("db"), autoscaler("web", 2, 3))
    (tmp_path / "app.json").write_text(json.dumps(manifests))
    pod_faults.write_plan(tmp_path, 0, manifests=["app.json"])
    without_run_time(tmp_path)
    (tmp_path / "locustfile.py").write_text(BROWSING.replace('"/"', '"/call/db"').replace("=5", "=2"))

    def pods() -> list[dict]:
        return pod_faults.pods_of("web", name)

    def cut_off() -> int:
        addresses = filter(None, (pod["status"].get("podIP") for pod in pods()))
        return [peers.call(address, "db").get("error") for address in addresses].count("ConnectionRefusedError")

    with pod_faults.running(tmp_path, "reject db from=web @1s for 14s", "kill web @17s", "delete web @28s") as process:
        pod_faults.wait_for_effect(tmp_path, "reject")
        name = created_by(process.stdout())
        assert len(pods()) == 2
        kubectl("scale", "deployment/web", "--replicas=3", namespace=name)
        wait_until(lambda: cut_off() == 3, "the cut of the added pod", 14, poll_s=0.5)
        wait_until(lambda: pod_faults.faults_in(tmp_path).get("kill", {}).get("healed_ns"), "the restarts", **SLOWLY)
        assert [pod["status"]["containerStatuses"][0]["restartCount"] for pod in pods()] == [1, 1, 1]
        kubectl("scale", "deployment/web", "--replicas=2", namespace=name)
        assert process.main.wait(120) == 0
    assert [len(fault["chosen_names"]) for fault in faults_of(tmp_path)] == [1, 3, 2]
    assert not {kind for kind, _ in observed(tmp_path)} & {kinds.RESTART, kinds.REMOVED_POD}
    assert not [line for line in checks_of(tmp_path)["targets"]["not_checked"] if re.search(r"web\d", line)]
    assert "web3" in lines_of(tmp_path, "resources.jsonl")[-1]["services"]


def test_a_chart_with_private_images_a_test_hook_and_a_retained_volume(tmp_path: Path, namespace: str) -> None:
    volume, login = f"volume-{secrets.token_hex(4)}", f"robot:{PASSWORD}"
    storage = {"accessModes": ["ReadWriteOnce"], "storageClassName": volume}
    claim = named("PersistentVolumeClaim", "data", spec=storage | {"resources": {"requests": {"storage": "1Mi"}}})
    storage |= {"capacity": {"storage": "1Mi"}, "hostPath": {"path": str(tmp_path / "data")}}
    with registry(login) as (host, pulled):
        options = f"--docker-server={host}", "--docker-username=robot", f"--docker-password={PASSWORD}"
        kubectl("create", "secret", "docker-registry", "registry", *options, namespace=namespace)
        kubectl("create", "secret", "generic", "other", namespace=namespace)
        web = workload("web", image=f"{host}/web:1", imagePullPolicy="Always")
        chart = web, service("web"), hook("web-test", "test")

        write_plan(tmp_path, *chart, target=f'pull_with = ["{namespace}/other"]')
        refused = run(tmp_path, "--dry-run")
        assert (refused.returncode, "Opaque" in refused.stderr) == (3, True)

        write_plan(tmp_path, *chart, target='ready_within = "8s"')
        failed = run(tmp_path)
        assert (failed.returncode, "pull_with" in failed.stderr, pulled) == (3, True, set())
        assert (failed.stdout + failed.stderr).count("401 Unauthorized") == 1

        apply(named("PersistentVolume", volume, spec=storage), "")
        target = f'pull_with = "{namespace}/registry"\nfault_image = "{host}/agent:1"'
        deploy = '[[fault]]\nkind = "rollout"\ntarget = "web"\nat = "4s"\nenv = {V = "2"}\nmigrate = "true"'
        write_plan(tmp_path, *chart, claim, target=target, more=deploy)
        without_run_time(tmp_path)
        try:
            done = run(tmp_path, "--fault", "pause web @1s for 1s")
            kubectl("wait", "--for=jsonpath={.status.phase}=Released", f"pv/{volume}", "--timeout=60s")
        finally:
            kubectl("delete", "pv", volume, "--wait=false")
    assert (done.returncode, pulled, volume in done.stdout) == (0, {"web", "agent"}, True)
    stored = b"".join(file.read_bytes() for file in tmp_path.glob("runs/**/*") if file.is_file())
    stored += (done.stdout + done.stderr).encode()
    blob = objects("secrets", namespace)[-1]["data"][".dockerconfigjson"]
    assert not any(text in stored for text in (PASSWORD.encode(), base64.b64encode(login.encode()), blob.encode()))
    assert f"{namespace}/registry" in (tmp_path / "runs/latest/run.json").read_text(), "a repetition needs its name"
    assert b"on Pod web-test" not in stored


@pytest.mark.usefixtures("on_node")
def test_throttled_faults_have_their_real_times_and_old_events_stay_away(tmp_path: Path, namespace: str) -> None:
    """The Service selects a label that the template lacks, as one for a database's primary does."""
    quick = {"terminationGracePeriodSeconds": 1}
    workloads = [workload(name, pod=quick) for name in ("web", "evicted", "rolled")]
    about = {"kind": "Deployment", "name": "web", "namespace": namespace}
    old = named("Event", "old", type="Warning", reason="LongAgo", involvedObject=about)
    apply(listed(*workloads, service("web", selector={"role": "primary"}), old), namespace)
    kubectl("wait", "--for=condition=Available", "deployments", "--all", "--timeout=120s", namespace=namespace)
    kubectl("label", "pods", "-lapp=web", "role=primary", namespace=namespace)
    config = restricted_kubeconfig(tmp_path / "config", namespace, ROLE, ROLE.with_name("rollout-role.yaml"))
    write_plan(tmp_path, target=f'namespace = "{namespace}"\nkubeconfig = "config"')
    without_run_time(tmp_path)
    with busy_api(config) as arrivals:
        done = run(tmp_path, "--fault", "evict evicted @1s", "--fault", "rollout rolled @2s")
    assert (done.returncode, checks_of(tmp_path)["targets"]["evidence"]["reached"]) == (0, ["web"])
    for fault, method in zip(faults_of(tmp_path), ("POST", "PATCH"), strict=True):
        assert arrivals[method][1] < fault["requested_ns"] < arrivals[method][2]
    assert "LongAgo" not in json.dumps(lines_of(tmp_path, "observations.jsonl"))
