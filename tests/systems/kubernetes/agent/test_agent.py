"""The agents against plain pods. The pods' own answers are the truth."""

import os
import signal
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace

import pytest

from swarmproof.systems.kubernetes.agent.container import PROCESSES, TRAFFIC, Containers
from swarmproof.systems.kubernetes.agent.inside.lease import KILLED_AFTER_S, LEASE_S
from swarmproof.systems.kubernetes.agent.network import PodNetwork
from swarmproof.systems.kubernetes.agent.processes import PodProcesses
from swarmproof.systems.kubernetes.agent.routes import Place
from swarmproof.targets.kubernetes_api import Cluster
from swarmproof.targets.network.packets import Impairment, Route, total
from swarmproof.targets.runtime.errors import TargetError
from tests.support.processes import wait_until
from tests.systems.kubernetes import peers
from tests.systems.kubernetes.cluster import CONTEXT, SLOWLY, apply, kubectl, new_namespace, objects
from tests.systems.kubernetes.peers import ask, call

pytestmark = pytest.mark.kubernetes
CUT = Impairment(loss=1.0)


@pytest.fixture(scope="module")
def site(python_image):
    """web calls db1 and db2, which has two containers in one PID namespace."""
    app, second = peers.container(python_image), peers.container(python_image, "second", 8001)
    with new_namespace() as name:
        pods = [peers.pod("web", "web", app), peers.pod("db1", "db", app)]
        pods.append(peers.pod("db2", "db", app, second, shareProcessNamespace=True))
        apply(peers.listed(*pods, peers.service("db")), name)
        kubectl("wait", "--for=condition=Ready", "pods", "--all", "--timeout=120s", namespace=name)
        containers = Containers(Cluster(CONTEXT).namespace(name), "0123abcd", python_image)
        found = {pod["metadata"]["name"]: pod for pod in objects("pods", name)}
        addresses = {key: pod["status"]["podIP"] for key, pod in found.items()}
        addresses["db"] = objects("services", name)[0]["spec"]["clusterIP"]
        wait_until(
            lambda: len({call(addresses["web"], addresses["db"]).get("pod") for _ in range(8)} - {None}) == 2,
            "the Service",
        )
        places = [Place(frozenset({key}), pod) for key, pod in found.items()]
        network = PodNetwork(containers, found.keys(), lambda: places)
        yield SimpleNamespace(name=name, containers=containers, pods=found, network=network, **addresses)
        containers.closed.set()


def between(caller, callees, up=None, down=None):
    routes = {Route(caller, one): up for one in callees} | {Route(one, caller): down for one in callees}
    return {route: how for route, how in routes.items() if how}


@contextmanager
def impaired(site, routes):
    site.network.apply(1, routes)
    counts = {}
    try:
        yield counts
    finally:
        counts.update(site.network.withdraw(1))


def signal_agents(site, pod, program, number):
    """From the node, as the kernel's OOM killer would."""
    statuses = site.containers.current(site.pods[pod])["status"]["ephemeralContainerStatuses"]
    ids = [one["containerID"].rpartition("/")[2] for one in statuses if program.name in one["name"]]
    pids = []
    for process in Path("/proc").glob("[0-9]*"):
        try:
            pids += [int(process.name) for one in ids if one in (process / "cgroup").read_text()]
        except OSError:
            continue
    assert pids
    for pid in pids:
        try:
            os.kill(pid, number)
        except ProcessLookupError:  # it ended with its parent
            continue


def test_a_cut_holds_for_the_service_and_the_pods_and_spares_probes_and_others(site):
    with impaired(site, between("web", ["db1", "db2"], CUT, CUT)) as counts:
        assert [call(site.web, host).get("error") for host in (site.db, site.db1, site.db2)] == ["TimeoutError"] * 3
        assert call(site.db1, site.db2)["pod"] == "db2"
        assert ask(site.db1)["pod"] == "db1"
        kubectl("wait", "--for=condition=Ready", "pods", "--all", "--timeout=0", namespace=site.name)
    assert all(counts[Route("web", one)].dropped for one in ("db1", "db2"))
    assert "pod" in call(site.web, site.db)


@pytest.mark.parametrize("direction", ["up", "down"])
def test_a_delay_acts_once_on_each_way_to_a_pod(site, direction):
    delay = {direction: Impairment(delay_s=0.2)}
    for callees in (["db1"], ["db1", "db2"]):
        with impaired(site, between("web", callees, **delay)) as counts:
            replies = [call(site.web, site.db1)]
            while {one["pod"] for one in replies[1:]} != {"db1", "db2"}:
                replies.append(call(site.web, site.db))
                assert len(replies) < 40
        # The handshake and the request each cross the route once.
        for name in ("db1", "db2"):
            fastest_s = min(one["seconds"] for one in replies[1:] if one["pod"] == name)
            assert 0.4 <= fastest_s < 0.75 if name in callees else fastest_s < 0.2
        assert 0.4 <= replies[0]["seconds"] < 0.75
        assert total(counts.values()).delayed


def test_a_rejected_connection_fails_at_once(site):
    refuse = Impairment(reject=True)
    with impaired(site, between("web", ["db1", "db2"], refuse, refuse)) as counts:
        assert {call(site.web, host)["error"] for host in (site.db, site.db1)} == {"ConnectionRefusedError"}
    assert total(counts.values()).rejected == 2
    assert all("pod" in call(site.web, site.db) for _ in range(5))


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP])
def test_the_faults_of_a_killed_or_stopped_agent_end_and_are_errors(site, number):
    processes = PodProcesses(site.containers)
    processes.pause(site.containers.current(site.pods["db2"]))
    site.network.apply(1, between("web", ["db1"], CUT, CUT))
    assert processes.is_paused()
    assert all("error" in reply for reply in (ask(site.db2), ask(site.db2, port=8001), call(site.web, site.db1)))
    for pod, program in (("db2", PROCESSES), ("web", TRAFFIC), ("db1", TRAFFIC)):
        signal_agents(site, pod, program, number)
    within_s = 3 if number == signal.SIGKILL else LEASE_S + KILLED_AFTER_S + 3
    wait_until(lambda: "pod" in call(site.web, site.db1) and "pod" in ask(site.db2), "the end", within_s)
    with pytest.raises(TargetError, match="cut short"):
        site.network.withdraw(1)
    processes.resume()
    with pytest.raises(TargetError, match="cut short"):
        processes.interruption()


@pytest.mark.parametrize(("name", "ports"), [("db1", [8000]), ("db2", [8000, 8001])])
def test_a_pause_keeps_the_processes_and_a_kill_ends_them_without_sigterm(site, name, ports):
    processes, pod, address = PodProcesses(site.containers), site.pods[name], getattr(site, name)
    before = [ask(address, port=port)["boot"] for port in ports]
    processes.pause(pod)
    assert processes.is_paused()
    assert all("error" in ask(address, port=port) for port in ports)
    processes.resume()
    assert not processes.interruption()
    assert [ask(address, port=port, timeout_s=5)["boot"] for port in ports] == before

    processes.kill(pod)

    def restarted():
        statuses = site.containers.current(pod)["status"]["containerStatuses"]
        return all(one["restartCount"] == 1 and one["ready"] for one in statuses) and statuses

    for status in wait_until(restarted, "the restart", **SLOWLY):
        assert status["lastState"]["terminated"]["exitCode"] == 128 + signal.SIGKILL
        assert "SIGTERM" not in kubectl("logs", name, "-c", status["name"], "--previous", namespace=site.name)
    assert {ask(address, port=port)["boot"] for port in ports}.isdisjoint(before)
