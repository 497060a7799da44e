"""Servers under agents, as in docker-compose.yml. Addresses on loopback take the place of containers."""

import json
import signal
import socket
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path

import psutil
import pytest
from pydantic import ValidationError

from swarmproof.commands.main_job import MainJob, adjusted_plan
from swarmproof.protocols.f00d import Packet, encode_packet
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.resources import SHORTEST_SAMPLE_S
from swarmproof.records.run_directory import RunDirectory
from swarmproof.servers.raft.options import PEER_PORT_OFFSET
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.supervisor.testbed import Testbed
from swarmproof.targets.runtime.agent.folder import FOLDER_VARIABLE, SECRET_VARIABLE, AgentFolder
from swarmproof.targets.runtime.control import ControlError, ask
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports, is_free
from swarmproof.targets.tables import TABLES
from tests.support.processes import Process, wait_until

HOSTS = ("127.0.0.2", "127.0.0.3", "127.0.0.4")
WITHIN_S = 60
HOLD_LEASE = """
import sys, time
from swarmproof.targets.runtime.agent.node import AgentNode
node = AgentNode("server", sys.argv[1], None)
node.attach()
node.start()
getattr(node, sys.argv[2])()
print("done", file=sys.stderr, flush=True)
time.sleep(600)
"""


class Stack(ExitStack):
    def __init__(self, folder: Path) -> None:
        super().__init__()
        self.folder, self.secret = folder, folder / "secret"
        self.secret.write_text("5" * 64)
        self.env = {FOLDER_VARIABLE: str(folder / "agents"), SECRET_VARIABLE: str(self.secret)}
        self.port = next(port for port in free_ports(20) if port < 65_000 and is_free(port + PEER_PORT_OFFSET, ""))
        self.agents: dict[str, Process] = {}

    def python(self, *arguments: str) -> Process:
        process = Process([sys.executable, *arguments], env=self.env)
        self.callback(process.close)
        return process

    def agent(self, host: str, kind: str, *arguments: str) -> None:
        server = [sys.executable, "-m", f"swarmproof.servers.{kind}", "--host", host, "--port", str(self.port)]
        self.agents[host] = self.python("-m", "swarmproof.targets.runtime.agent", host, *server, *arguments)

    def server(self, host: str = HOSTS[0]) -> psutil.Process | None:
        """According to the process table."""
        for child in psutil.Process(self.agents[host].pid).children(recursive=True):
            with suppress(psutil.Error):
                if child.cmdline()[1:2] == ["-m"]:
                    return child
        return None

    def wait_until_serving(self, host: str = HOSTS[0]) -> psutil.Process:
        def serving() -> psutil.Process | None:
            server = self.server(host)
            return server if server and server.status() != psutil.STATUS_STOPPED and accepts(host, self.port) else None

        return wait_until(serving, "the server", WITHIN_S)

    def supervisor(self, **table: object) -> Testbed:
        tables = [TABLES[str(table["kind"])].model_validate(table)]
        supervisor = self.enter_context(Testbed(RunDirectory.create(self.folder, "up"), tables, seed=1, say=print))
        supervisor.start()
        return supervisor

    def envelope_supervisor(self) -> Testbed:
        return self.supervisor(kind="envelope", attach=f"tcp://{HOSTS[0]}:{self.port}")


@pytest.fixture
def stack(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Stack]:
    with Stack(tmp_path) as stack:
        for name, value in stack.env.items():
            monkeypatch.setenv(name, value)
        yield stack


@pytest.fixture
def envelope(stack: Stack) -> psutil.Process:
    stack.agent(HOSTS[0], "envelope")
    return stack.wait_until_serving()


@pytest.mark.further
def test_a_device_sends_the_plans_acknowledgement_until_the_supervisor_ends(stack: Stack) -> None:
    stack.agent(HOSTS[0], "f00d")
    stack.wait_until_serving()

    def acknowledgement() -> bytes:
        with suppress(OSError), socket.create_connection((HOSTS[0], stack.port), WITHIN_S) as connection:
            connection.sendall(encode_packet(Packet("toggle", "D", "ff", True)))
            return connection.recv(1024)
        return b""

    supervisor = stack.supervisor(kind="f00d", attach=f"tcp://{HOSTS[0]}:{stack.port}", ack="framed")
    assert json.loads(acknowledgement()[7:]) == {"opcode": "ack", "msg_id": "ff", "device_id": "D", "state": True}
    supervisor.close()
    wait_until(lambda: acknowledgement() == b"ACK", "the device's own form", WITHIN_S)


def test_faults_reach_the_server_and_it_outlives_the_supervisor(stack: Stack, envelope: psutil.Process) -> None:
    supervisor = stack.envelope_supervisor()
    (member,) = supervisor.targets[0].members
    member.process.usage()
    time.sleep(SHORTEST_SAMPLE_S)  # a reading covers the time since the previous one
    assert member.process.usage().demand.allowed >= 1
    assert supervisor.engine.inject("pause", "envelope").took_effect
    assert envelope.status() == psutil.STATUS_STOPPED
    supervisor.engine.heal()
    assert stack.wait_until_serving() == envelope

    assert supervisor.engine.inject("kill", "envelope").took_effect
    assert not envelope.is_running()
    supervisor.engine.heal()
    restarted = stack.wait_until_serving()
    supervisor.close()
    assert not supervisor.deaths
    assert stack.wait_until_serving() == restarted
    assert stack.agents[HOSTS[0]].stop(WITHIN_S) == 0
    assert not restarted.is_running()


@pytest.mark.further
@pytest.mark.parametrize("fault", ["pause", "kill"])
def test_the_agent_heals_when_its_supervisor_is_killed(stack: Stack, envelope: psutil.Process, fault: str) -> None:
    supervisor = stack.python("-c", HOLD_LEASE, HOSTS[0], fault)
    wait_until(lambda: "done" in supervisor.log(), "the fault", WITHIN_S)
    assert not envelope.is_running() or envelope.status() == psutil.STATUS_STOPPED
    supervisor.signal(signal.SIGKILL)
    assert (stack.wait_until_serving() == envelope) == (fault == "pause")


def test_a_request_without_the_secret_or_the_lease_is_refused(stack: Stack, envelope: psutil.Process) -> None:
    request = {"command": "start", "arguments": ["--max-clients=1"], "deadline_s": time.monotonic() + WITHIN_S}
    with pytest.raises(ControlError, match="lease"):
        ask(AgentFolder.of(HOSTS[0]), request | {"secret": stack.secret.read_text()})
    stack.secret.write_text("6" * 64)
    with pytest.raises(TargetError, match="secret"):
        stack.envelope_supervisor()
    assert stack.wait_until_serving() == envelope


@pytest.mark.further
def test_a_crash_is_reported_and_is_no_fault(stack: Stack, envelope: psutil.Process) -> None:
    supervisor = stack.envelope_supervisor()
    supervisor.engine.begin([], time.monotonic_ns())
    envelope.kill()
    wait_until(lambda: supervisor.deaths, "the report", WITHIN_S)
    restarted = stack.wait_until_serving()
    assert read_faults(supervisor.run) == []
    supervisor.close()
    time.sleep(1)  # the agent must have seen that the lease is free, or it would take the exit for a fault
    restarted.kill()
    assert stack.agents[HOSTS[0]].wait(WITHIN_S) == 128 + signal.SIGKILL


@pytest.mark.further
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM])
def test_an_agent_that_ends_during_the_load_is_a_fault(stack: Stack, envelope: psutil.Process, number: int) -> None:
    supervisor = stack.envelope_supervisor()
    supervisor.engine.begin([], time.monotonic_ns())
    stack.agents[HOSTS[0]].signal(number)
    wait_until(lambda: not envelope.is_running() and supervisor.engine.active(), "the fault", WITHIN_S)
    stack.agents[HOSTS[0]].wait(WITHIN_S)
    stack.agent(HOSTS[0], "envelope")
    wait_until(lambda: not supervisor.engine.active(), "the heal", WITHIN_S)
    (fault,) = read_faults(supervisor.run)
    assert (fault.kind, fault.took_effect, fault.error, supervisor.deaths) == ("kill", True, "", [])
    assert accepts(HOSTS[0], stack.port)


@pytest.mark.further
def test_a_cluster_is_partitioned_and_then_gets_its_own_peers_back(stack: Stack) -> None:
    def listed(port: int) -> str:
        return ",".join(f"{node}={host}:{port}" for node, host in enumerate(HOSTS, 1))

    peer_port = stack.port + PEER_PORT_OFFSET
    shared = [f"--peers={listed(peer_port)}", f"--clients={listed(stack.port)}", f"--secret-file={stack.secret}"]
    for node, host in enumerate(HOSTS, 1):
        stack.agent(host, "raft", f"--id={node}", f"--data-dir={stack.folder / host}", *shared)
    commands = [stack.wait_until_serving(host).cmdline() for host in HOSTS]
    address = "kv://" + ",".join(f"{host}:{stack.port}" for host in HOSTS)
    supervisor = stack.supervisor(kind="raft", attach=address, links="peers")
    fault = supervisor.engine.inject("partition", "leader")
    wait_until(lambda: fault.after, "an election", WITHIN_S)
    assert fault.after["node"] != fault.before["node"]
    supervisor.close()

    def is_restored() -> bool:
        with suppress(psutil.Error):
            return [(server := stack.server(host)) and server.cmdline() for host in HOSTS] == commands
        return False

    wait_until(is_restored, "the original command lines", WITHIN_S)


@pytest.mark.parametrize(("agents", "kills"), [(["a", "b", "c"], 1), (["a", "b"], 0)])
def test_the_main_job_controls_a_cluster_whose_nodes_all_have_agents(stack: Stack, agents: list, kills: int) -> None:
    for host in agents:
        AgentFolder.of(host).path.mkdir(parents=True)
    plan = parse_plan(adjusted_plan(MainJob({"kv_host": "kv://a:1,b:2,c:3", "f00d_host": "tcp://d:4"})).text, "job")
    assert [table.attach for table in plan.target] == ["kv://a:1,b:2,c:3"] * kills
    assert len(plan.fault) == kills


@pytest.mark.parametrize(
    "table",
    [
        {"kind": "raft", "attach": "kv://a:1,b:2"},
        {"kind": "raft", "attach": "kv://a:1", "nodes": 1, "disk": True},
        {"kind": "envelope", "attach": "tcp://a:1,b:2"},
        {"kind": "envelope", "attach": "tcp://a:1", "port": 1},
        {"kind": "envelope", "attach": "a"},
    ],
)
def test_keys_that_do_not_fit_attach_are_refused(table: dict) -> None:
    with pytest.raises(ValidationError):
        TABLES[table["kind"]].model_validate(table)
