"""The load gets a relay's address only after the Service has accepted a connection from its pod."""

from contextlib import closing
from types import SimpleNamespace

import pytest

from swarmproof.systems.kubernetes import entrances
from swarmproof.systems.kubernetes.addresses import PortState
from swarmproof.systems.kubernetes.definition import Definition
from swarmproof.systems.kubernetes.relay import forwarding
from swarmproof.targets.runtime.errors import TargetNotReady
from tests.systems.kubernetes.target_manifests import service, workload


class SlowNode:
    """Stands in for the clock, and for the relay's Job and session. Its pod has a route `route_s` after its start."""

    def __init__(self, start_s, route_s):
        self.now_s, self._start_s, self._routed_s = 0.0, start_s, start_s + route_s
        self.ended = SimpleNamespace(wait=lambda: False)

    def monotonic(self):
        return self.now_s

    def sleep(self, seconds):
        self.now_s += seconds

    def start(self, *_):
        self.sleep(self._start_s)
        return self

    def remove(self): ...

    def probe(self, *_):
        return PortState.ACCEPTS if self.now_s >= self._routed_s else PortState.SILENT


def find_way(node, monkeypatch):
    monkeypatch.setattr(entrances, "time", node)
    monkeypatch.setattr(forwarding, "time", node)
    monkeypatch.setattr(forwarding, "RelayJob", lambda *_: node)
    monkeypatch.setattr(forwarding, "require", lambda *_: None)
    web = service("web", clusterIP="127.0.0.1")
    definition = Definition(None, "shop", [workload("web"), web], ())
    definition.relay, definition.used_ports = True, {("web", 80)}
    namespace = SimpleNamespace(name="shop", list=lambda _: [web])
    workloads = {"web": SimpleNamespace(pods=[SimpleNamespace(is_ready=True, labels={"app": "web"}, body={})])}
    context = SimpleNamespace(guard=None, say=print)
    with closing(forwarding.Relay(definition, namespace, "run", context, workloads)) as relay:
        found = entrances.Entrances(definition, namespace, workloads, relay)
        found.read()
        list(found.find(0, lambda: None))
    return found.ways["web", 80]


@pytest.mark.parametrize("start_s", [1, 30])
def test_the_route_is_awaited_however_long_the_pod_took_to_start(start_s, monkeypatch):
    node = SlowNode(start_s, route_s=6)
    assert (find_way(node, monkeypatch).kind, node.now_s) == (forwarding.RELAY, start_s + 6)


def test_a_service_that_never_answers_gets_no_load(monkeypatch):
    node = SlowNode(30, route_s=float("inf"))
    with pytest.raises(TargetNotReady):
        find_way(node, monkeypatch)
    assert node.now_s <= 30 + entrances.REACHABLE_WITHIN_S
