"""A workload's replicas follow its scale. The changes are given as the watches would report them."""

import threading
from pathlib import Path
from types import SimpleNamespace

import pytest

from swarmproof.records.run.service_kinds import SCALED_WORKLOAD
from swarmproof.systems.kubernetes.definition import Definition
from swarmproof.systems.kubernetes.monitoring.events import Events
from swarmproof.systems.kubernetes.monitoring.logs import Logs
from swarmproof.systems.kubernetes.workload import Workload
from tests.systems.kubernetes.state.objects import autoscaler
from tests.systems.kubernetes.target_manifests import workload


class Scaled(Workload):
    def __init__(self, folder: Path, kind: str, *pods: str, others: tuple = ()) -> None:
        spec = Definition(None, "shop", [workload("web", len(pods), kind), *others], ()).workloads["web"]
        namespace, logs = SimpleNamespace(get=lambda *_: self.body), Logs(None, threading.Event())
        super().__init__(spec, namespace, folder, ready_within_s=60, logs=logs, events=Events(), say=print)
        self.scale(len(pods), *pods)
        self.incidents.is_started = True

    def scale(self, replicas: int, *added: str) -> None:
        self.note_change(workload("web", replicas))
        for name in added:
            self.report(name)

    def report(self, name: str, state: str = "running", *, is_gone: bool = False) -> None:
        container = {"name": "app", "state": {state: {"exitCode": 1}}, "restartCount": 0, "ready": True}
        status = {"containerStatuses": [container], "conditions": [{"type": "Ready", "status": "True"}]}
        body = {"metadata": {"name": name, "uid": name}, "spec": {"containers": []}, "status": status}
        self.note_pod(body, is_gone=is_gone)

    def hit(self, name: str | None) -> list[str | None]:
        return [member.pod and member.pod.name for member in self.select(name)]


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
def test_the_name_of_a_workload_selects_the_pods_that_it_has_now(kind: str, tmp_path: Path) -> None:
    web = Scaled(tmp_path, kind, "web-0")
    web.scale(3, "web-1")
    web.report("web-2", "waiting")
    assert web.hit("web") == ["web-0", "web-1"]
    web.report("web-2")
    assert web.hit("web") == ["web-0", "web-1", "web-2"]
    web.scale(2)
    web.report("web-2", is_gone=True)
    assert web.hit("web") == ["web-0", "web-1"]
    assert {incident.kind for incident in web.incidents.observations(0, 2**62)} == {SCALED_WORKLOAD}
    web.report("web-1", is_gone=True)
    assert (web.hit("web"), web.is_available()) == (["web-0", None], False)


def test_a_planned_name_outlasts_a_scale_down_and_a_surge_adds_no_replica(tmp_path: Path) -> None:
    web = Scaled(tmp_path, "Deployment", "a", "b")
    web.scale(3, "c")
    web.scale(2)
    web.report("a", is_gone=True)
    web.report("surge")
    assert (web.hit("web1"), web.hit("web2"), web.hit(None)) == (["c"], ["b"], ["b", "c"])


@pytest.mark.parametrize(
    ("pod", "state", "is_available"), [("b", "waiting", True), ("b", "terminated", False), ("a", "waiting", False)]
)
def test_a_scale_up_excuses_only_new_pods_that_are_starting(pod, state, is_available, tmp_path: Path) -> None:
    web = Scaled(tmp_path, "Deployment", "a")
    web.scale(2)
    web.report("b", "waiting")
    web.report(pod, state)
    assert web.is_available() == is_available


@pytest.mark.parametrize(("replicas", "kinds"), [(3, []), (4, [SCALED_WORKLOAD])])
def test_an_autoscaler_of_the_plan_explains_scaling_within_its_limits(replicas, kinds, tmp_path: Path) -> None:
    web = Scaled(tmp_path, "Deployment", "web-0", others=(autoscaler("web", 1, 3),))
    web.scale(replicas)
    assert [incident.kind for incident in web.incidents.observations(0, 2**62)] == kinds
