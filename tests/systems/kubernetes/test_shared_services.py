"""A Service that selects a workload shows that it had load only if it leads to no other pods."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from swarmproof.judge import judge
from swarmproof.records.measurements.latency import OK, LatencyLog
from swarmproof.records.measurements.latency_recorder import LatencyRecorder
from swarmproof.records.run.deploys import ROLLOUT, Deploy, InstanceRun, Phase
from swarmproof.systems.kubernetes.definition import Definition
from swarmproof.systems.kubernetes.entrances import Entrances
from tests.judge.checks.cases.deploys import START, a_fault, at
from tests.judge.synthetic import MS, write_run
from tests.systems.kubernetes.target_manifests import named, service, workload
from tests.systems.kubernetes.target_runs import BROWSING, checks_of, run, write_plan

ADDRESS = "192.0.2.1:80"
HTTP = [{"name": "http", "containerPort": 8000}]


def in_shop(name: str, kind: str = "Deployment", **container) -> dict:
    body = workload(name, kind=kind, **container)
    body["spec"]["template"]["metadata"]["labels"]["part"] = "shop"
    return body


def front(port: int | str = 8000, **spec) -> dict:
    return service("front", selector={"part": "shop"}, ports=[{"port": 80, "targetPort": port}], **spec)


def pod_of(owner: str, phase: str = "Running", part: str = "shop", ports=()) -> dict:
    metadata = {"name": f"{owner}-1-x", "uid": owner, "labels": {"part": part, "pod-template-hash": "1"}}
    metadata["ownerReferences"] = [{"kind": "ReplicaSet", "name": f"{owner}-1"}]
    return {"metadata": metadata, "spec": {"containers": [{"ports": list(ports)}]}, "status": {"phase": phase}}


def entrances_of(*objects: dict, chosen=(), pods=()) -> Entrances:
    definition = Definition(None, "shop", objects, chosen)
    listed = {"services": list(definition.services.values())}
    workloads = {name: SimpleNamespace(pods=[]) for name in definition.workloads}
    entrances = Entrances(definition, SimpleNamespace(list=listed.get), workloads)
    entrances.read()
    for pod in pods:
        entrances.endpoints.note_pod(pod)
    return entrances


@pytest.mark.parametrize(
    ("port", "other", "is_shared"),
    [
        (8000, pod_of("canary"), True),
        (8000, pod_of("stray"), True),
        (8000, pod_of("web"), False),
        (8000, pod_of("canary", part="other"), False),
        (8000, pod_of("canary", "Succeeded"), False),
        ("http", pod_of("canary", ports=HTTP), True),
        ("http", pod_of("canary"), False),
    ],
)
def test_without_slices_any_live_pod_with_the_labels_and_the_port_shares_the_address(port, other, is_shared) -> None:
    objects = in_shop("web", ports=HTTP), in_shop("canary"), front(port, clusterIP="192.0.2.1")
    found = entrances_of(*objects, pods=[other])
    found.endpoints.note_pod(other, is_gone=True)
    assert bool(found.shared_by("web").get(ADDRESS)) == is_shared
    assert found.of("canary") == ([] if port == "http" else [ADDRESS])
    found.endpoints.forget_past()
    assert not found.shared_by("web")


@pytest.mark.parametrize(
    ("endpoint", "port", "backends"),
    [
        ({"targetRef": {"kind": "Pod", "name": "web-1-x"}}, "", ["Deployment/web"]),
        ({"targetRef": {"kind": "Pod", "name": "other"}}, "", ["Pod/other"]),
        ({"targetRef": {"kind": "Pod", "name": "other"}, "conditions": {"ready": False}}, "", []),
        ({"addresses": ["192.0.2.9"]}, "", ["192.0.2.9"]),
        ({"addresses": ["192.0.2.9"]}, "metrics", []),
    ],
)
def test_a_port_leads_to_the_ready_endpoints_of_its_slices(endpoint, port, backends) -> None:
    endpoints = entrances_of(in_shop("web"), front()).endpoints
    endpoints.has_slices = True
    metadata = {"uid": "1", "labels": {"kubernetes.io/service-name": "front"}}
    endpoints.note_slice({"metadata": metadata, "ports": [{"name": port}], "endpoints": [endpoint]})
    endpoints.note_pod(pod_of("web"))
    assert endpoints.behind("front", 80) == backends


@pytest.mark.parametrize(("backends", "shared"), [(["web"], None), (["web", "api"], "")])
def test_an_ingress_with_several_backends_is_shared(backends: list[str], shared: str | None) -> None:
    rules = [{"http": {"paths": [{"backend": {"service": {"name": name}}} for name in backends]}}]
    ingress = named("Ingress", "in", spec={"rules": rules}, status={"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}})
    found = entrances_of(workload("web"), workload("api"), service("web"), service("api"), ingress, chosen=["web"])
    assert (ADDRESS in found.of("web"), found.shared_by("web").get(ADDRESS)) == (True, shared)


@pytest.mark.parametrize(
    ("shared", "reached", "verdict"),
    [({}, ["web"], "valid"), ({ADDRESS: ""}, [], "valid"), ({ADDRESS: "it has a canary"}, [], "unknown")],
)
def test_a_deploy_behind_a_shared_service_proves_nothing(tmp_path: Path, shared, reached, verdict) -> None:
    web = {"name": "web", "kind": "kubernetes", "members": [{"name": "web"}], "uneven_load": ""}
    web |= {"address": f"tcp://{ADDRESS}", "entrances": [ADDRESS], "shared_entrances": shared}
    deploy = Deploy("web", ["env"], [Phase(ROLLOUT, at(4), at(5), True)], [InstanceRun("web-b", True, at(5))])
    facts = {"targets": [web], "load": {"users": 8, "start_ns": START, "end_ns": at(12)}, "end_ns": at(12)}
    fault = a_fault("rolling-restart", "web", 4, 5, 1, deploy=deploy)
    directory, recorder = write_run(tmp_path, [], faults=[fault], start_ns=START, facts=facts), LatencyRecorder()
    for now in range(START, at(12), 100 * MS):
        recorder.record("GET /", now, now, now + MS, OK)
    log = LatencyLog(directory.latency_dir / "worker-2.msgpack", "worker-2")
    log.append(recorder.take() | {"evidence": {"destinations": {ADDRESS: 8}}})
    log.close()
    result = judge(directory)
    targets = result.check("targets")
    assert (targets.evidence["reached"], bool(targets.not_checked)) == (reached, not reached)
    assert (targets.verdict, result.check("faults").verdict) == (verdict, verdict)


@pytest.mark.kubernetes
@pytest.mark.usefixtures("python_image")
def test_the_deploy_of_a_canary_is_unknown(tmp_path: Path) -> None:
    quick = {"terminationGracePeriodSeconds": 1}
    objects = [in_shop("web", pod=quick), in_shop("canary", pod=quick), front()]
    fault = '[[fault]]\nkind = "rolling-restart"\ntarget = "canary"\nat = "1s"\nenv = {V = "2"}'
    write_plan(tmp_path, *objects, host="http://{front:80}", seconds=20, more=fault)
    done = run(tmp_path)
    targets = checks_of(tmp_path)["targets"]
    assert (done.returncode, "Deployment/web" in done.stderr) == (2, True)
    assert (targets["evidence"]["reached"], targets["evidence"]["undecided"]) == ([], ["web", "canary"])


KUBECTL_AT_START = """
import subprocess
from locust import events

events.test_start.add_listener(lambda **_: subprocess.run(["kubectl", *{}], check=True))
"""
CHANGES = {
    "none": ["get", "pods"],
    "label": ["label", "pods", "-l", "app=other", "part=shop"],
    "selector": ["set", "selector", "service", "front", "app=other"],
}


@pytest.mark.kubernetes
@pytest.mark.usefixtures("python_image")
@pytest.mark.parametrize("change", CHANGES)
def test_a_service_that_gains_other_pods_during_the_run_is_shared(tmp_path: Path, change: str) -> None:
    quick = {"terminationGracePeriodSeconds": 1}
    script = BROWSING + KUBECTL_AT_START.format(CHANGES[change])
    objects = [in_shop("web", pod=quick), workload("other", pod=quick), front()]
    write_plan(tmp_path, *objects, host="http://{front:80}", script=script)
    run(tmp_path)
    evidence = checks_of(tmp_path)["targets"]["evidence"]
    assert (evidence["reached"], evidence["undecided"]) == ((["web"], []) if change == "none" else ([], ["web"]))
