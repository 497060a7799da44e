"""Network faults and CPU limits, checked against what programs inside the containers observe."""

import json
import random
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest

from swarmproof.faults.fault import Injection, NoEffect
from swarmproof.systems.compose.cleanup import labels_for, remove_project
from swarmproof.systems.compose.container import Container, RestartPolicy
from swarmproof.systems.compose.cpu import CpuLimit
from swarmproof.systems.compose.engine import find_engine
from swarmproof.systems.compose.network.control import ContainerNetwork
from swarmproof.systems.compose.network.image import IMAGE_VARIABLE
from swarmproof.targets.network.packets import Impairment, Route, total
from swarmproof.targets.runtime.errors import TargetError
from tests.support.processes import wait_until
from tests.systems.compose import peer
from tests.systems.compose.engine import docker, inventory

pytestmark = pytest.mark.containers
AB, BA, CUT = Route("a", "b"), Route("b", "a"), Impairment(loss=1)
LABELS = labels_for("network-test")
LABEL_OPTIONS = [f"--label={key}={value}" for key, value in LABELS.items()]
PORTS = {"a": 17001, "b": 17002, "c": 17003}


def ask(name, *request):
    """Through the published port, so each call also shows that clients are not affected."""
    with socket.create_connection(("127.0.0.1", PORTS[name]), 60) as connection:
        connection.sendall(json.dumps(request).encode() + b"\n")
        return json.loads(connection.makefile().read())


def hears(listener, sender):
    def count():
        with suppress(OSError, ValueError):  # it may be starting
            return ask(listener, "heard", sender)
        return 0

    before = wait_until(count, "a first datagram", 30)
    wait_until(lambda: count() > before + 10, "more datagrams", 30)


def create(name, folder, *arguments):
    container = Container(name, find_engine(), folder / name, RestartPolicy())
    container.adopt(docker("create", *LABEL_OPTIONS, *arguments))
    return container


@pytest.fixture(scope="module")
def containers(python_image, tmp_path_factory):
    """All three share one network, and a and b a second. Only c has a CPU limit."""
    before, folder, found = (inventory(), sorted(docker("images", "-qa").split())), tmp_path_factory.mktemp("peers"), {}
    for name in "front", "back":
        docker("network", "create", *LABEL_OPTIONS, name)
    for name, port in PORTS.items():
        options = [
            "--network=front",
            f"--network-alias={name}",
            "--cap-drop=ALL",
            f"--publish=127.0.0.1:{port}:{peer.CONTROL}",
        ]
        options += ["--cpus=0.9"] if name == "c" else []
        found[name] = create(
            name, folder, *options, python_image, "python", "-c", Path(peer.__file__).read_text(), name
        )
        if name != "c":
            docker("network", "connect", "back", found[name].id)
        found[name].start()
    for name in PORTS:
        hears(name, "a")
    yield found
    remove_project(find_engine(), "network-test")
    assert (inventory(), sorted(docker("images", "-qa").split())) == before


@pytest.fixture(scope="module")
def prepared(containers):
    network = ContainerNetwork(find_engine(), containers, LABELS)
    network.prepare()
    yield network
    network.close()
    wait_until(lambda: not any(map(sidecars_of, containers.values())), "the removal of the sidecars", 30)


@pytest.fixture
def network(prepared):
    yield prepared
    prepared.withdraw(1)
    prepared.withdraw(2)
    hears("a", "b")
    hears("b", "a")


def sidecars_of(container):
    listed = container.engine.call("GET", "/containers/json", all=True)
    return [one["Id"] for one in listed if one["HostConfig"]["NetworkMode"] == f"container:{container.id}"]


def test_a_one_way_cut_covers_every_network_and_nothing_else(network):
    network.apply(1, {AB: CUT})
    hears("b", "c")
    before = ask("b", "heard", "a")
    hears("a", "b")
    hears("c", "a")
    assert ask("b", "heard", "a") == before
    assert network.counts(1)[AB].dropped > 0


def test_delays_add_up_and_keep_the_data_intact(network):
    network.apply(1, {AB: Impairment(delay_s=0.03)})
    network.apply(2, {AB: Impairment(delay_s=0.02), BA: Impairment(delay_s=0.05)})
    assert 0.1 <= min(ask("a", "echo", "b") for _ in range(8)) < 0.15
    assert ask("a", "echo", "b", 1_000_000) < 20
    ask("a", "send", "b", "fragmented", 20, 5001)
    wait_until(lambda: ask("b", "heard", "fragmented") == 20, "all datagrams", 30)
    counts = total(network.withdraw(2).values())
    assert counts.delayed > 16
    assert counts.dropped == counts.overflowed == 0
    assert 0.03 <= min(ask("a", "echo", "b") for _ in range(8)) < 0.1


def test_loss_drops_its_share(network):
    network.apply(1, {AB: Impairment(loss=0.3)}, seed=1)
    ask("a", "send", "b", "lossy", 500)
    hears("b", "a")
    counts, arrived = network.withdraw(1)[AB], ask("b", "heard", "lossy")
    assert 290 < arrived < 410
    assert counts.dropped >= 500 - arrived
    assert counts.passed >= arrived


def test_reject_resets_and_refuses(network):
    assert ask("a", "echo", "b") > 0
    network.apply(1, dict.fromkeys((AB, BA), Impairment(reject=True)))
    assert [ask("a", "echo", "b") for _ in range(2)] == ["ConnectionResetError", "ConnectionRefusedError"]
    assert network.counts(1)[AB].rejected >= 2


@pytest.mark.parametrize("routes", [(AB, BA), (BA,)])
def test_a_heal_ends_the_backoff_of_tcp(network, routes):
    """Left alone, TCP would retransmit after about 6.5 s and then 13 s."""
    assert ask("a", "echo", "b") > 0
    network.apply(1, dict.fromkeys(routes, CUT))
    with ThreadPoolExecutor() as pool:
        reply = pool.submit(ask, "a", "echo", "b", 20_000)
        time.sleep(7.5)
        assert not reply.done()
        network.withdraw(1)
        assert reply.result(timeout=3) > 0


def test_a_cut_has_no_gap_when_containers_restart_and_swap_addresses(network, containers):
    def address(name):
        return containers[name].inspect()["NetworkSettings"]["Networks"]["front"]["IPAddress"]

    network.apply(1, {AB: CUT, BA: CUT})
    hears("b", "c")
    heard, old, dropped = ask("b", "heard", "a"), address("a"), network.counts(1)[BA].dropped
    for name in "ac":
        containers[name].kill()
    for name in "ca":
        containers[name].start()
    assert address("c") == old
    for pair in "bc", "cb", "ac", "ca":
        hears(*pair)
    assert (ask("b", "heard", "a"), ask("a", "heard", "b")) == (heard, 0)
    wait_until(lambda: network.counts(1)[BA].dropped > dropped, "more drops", 30)

    with ThreadPoolExecutor() as pool:
        for step in Container.kill, Container.start:
            list(pool.map(step, [containers["a"], containers["b"]]))
    hears("a", "c")
    hears("b", "c")
    assert (ask("b", "heard", "a"), ask("a", "heard", "b")) == (0, 0)


def test_a_dead_sidecar_is_an_error_and_the_cut_still_heals(network, containers):
    network.apply(1, {AB: CUT})
    wait_until(lambda: len(sidecars_of(containers["b"])) == 1, "a single sidecar", 30)
    docker("kill", *sidecars_of(containers["b"]))
    with pytest.raises(TargetError):
        network.withdraw(1)


def test_only_a_namespace_of_its_own_gets_a_sidecar(containers, python_image, tmp_path, monkeypatch):
    modes = {"own": "back", "on-host": "host", "joined": f"container:{containers['c'].id}"}
    found = {name: create(name, tmp_path, f"--network={modes[name]}", python_image, "sleep", "99") for name in modes}
    for container in found.values():
        container.start()
    network = ContainerNetwork(find_engine(), found, LABELS)
    monkeypatch.setenv(IMAGE_VARIABLE, "local/missing")
    with pytest.raises(TargetError, match=IMAGE_VARIABLE):
        network.prepare()
    monkeypatch.setenv(IMAGE_VARIABLE, python_image)
    network.prepare()
    assert [len(sidecars_of(container)) for container in found.values()] == [1, 0, 0]
    network.close()
    docker("rm", "--force", *(container.id for container in found.values()))


def limit(container, owner, cpus):
    choice = SimpleNamespace(members=[SimpleNamespace(name=container.name, process=container)])
    injection = Injection(owner, choice, {"cpus": cpus}, (), None, None, random.Random(0), None, ())
    CpuLimit().before_injection(injection)
    return injection


@pytest.mark.parametrize("name", ["a", "c"])
def test_overlapping_cpu_limits_are_seen_and_restored(containers, name):
    def quota():
        return docker(
            "exec", containers[name].id, "sh", "-c", "cd /sys/fs/cgroup; cat cpu.max || cat cpu/cpu.cfs_quota_us"
        ).split()[0]

    fault, own = CpuLimit(), quota()
    low, high = limit(containers[name], 1, "5%"), limit(containers[name], 2, "0.5")
    fault.inject(low)
    fault.inject(high)
    assert ask(name, "burn", 2) < 0.08
    assert all(fault.evidence(low))
    fault.end(low)
    assert quota() == "50000"
    fault.end(high)
    assert quota() == own


def test_a_cpu_limit_that_does_not_bind_has_no_effect(containers):
    fault, idle = CpuLimit(), limit(containers["b"], 1, "1")
    fault.inject(idle)
    hears("a", "b")
    assert fault.evidence(idle) == [None]
    fault.end(idle)
    with pytest.raises(NoEffect):
        fault.inject(limit(containers["c"], 2, "1"))
