"""Faults on a command whose server is not its own process, and command faults that end a target."""

import shlex
import socket
import sys
import threading
import time
from contextlib import ExitStack
from pathlib import Path

import pytest

from swarmproof.faults.kinds.processes import Kill, Pause
from swarmproof.faults.schedule import build_schedule
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.supervisor.testbed import Testbed
from swarmproof.systems.command.config import CommandTable
from swarmproof.targets.network.linked_hosts import through_links
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import wait_until

SERVER = f"{shlex.quote(sys.executable)} -m http.server --bind 127.0.0.1 {{port}}"


def supervisor_of(folder: Path, command: str, **keys: object) -> Testbed:
    table = CommandTable(kind="command", name="web", command=command, cwd=str(folder), **keys)
    return Testbed(RunDirectory.create(folder, "test"), [table], seed=1, say=lambda text: None)


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("kind", [Kill, Pause])
def test_a_signal_to_a_wrapper_has_no_effect(kind: type[Kill], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(kind, "effect_within_s", 2.0)  # more probes would fill the backlog, since nobody accepts them
    (port,) = free_ports(1)
    with ExitStack() as stack:

        def serve() -> None:
            wait_until((tmp_path / "up").exists, "the wrapper")
            stack.enter_context(socket.create_server(("127.0.0.1", port), backlog=1024))

        supervisor = stack.enter_context(supervisor_of(tmp_path, "sh -c 'touch up; sleep 99'", port=port))
        threading.Thread(target=serve).start()
        supervisor.start()
        assert not supervisor.engine.inject(kind.name, "web").took_effect


@pytest.mark.extended
def test_a_signal_reaches_a_server_below_a_shell(tmp_path: Path) -> None:
    with supervisor_of(tmp_path, shlex.join(["sh", "-c", f"{SERVER}; true"])) as supervisor:
        supervisor.start()
        for kind in ("pause", "kill", "term"):
            record = supervisor.engine.inject(kind, "web")
            assert record.took_effect, record.error
            supervisor.engine.heal()
        assert record.effect_ns == record.requested_ns
        assert record.figures["exit_s"] > 0


@pytest.mark.extended
def test_a_target_that_a_command_kills_is_started_again(tmp_path: Path) -> None:
    with supervisor_of(tmp_path, SERVER) as supervisor:
        supervisor.start()
        (member,) = supervisor.targets[0].members
        fault = f'kind = "command"\ntarget = "web"\nat = "0s"\ncommand = "kill -9 {member.process.pid}"'
        plan = parse_plan(f'[load]\nlocustfile = "envelope"\n[[fault]]\n{fault}', "plan")
        supervisor.engine.begin(build_schedule(plan.faults(), 1, 60.0), time.monotonic_ns())
        wait_until(lambda: member.process.pid is None, "its exit")
        supervisor.engine.end_load()
        assert (supervisor.deaths, member.answers()) == ([], True)
        assert [(one.took_effect, one.error) for one in read_faults(supervisor.run)] == [(True, "")]
        member.process.signal(9)
        wait_until(lambda: supervisor.deaths, "a death without a fault")


@pytest.mark.further
def test_a_host_that_spells_out_the_port_goes_through_the_link(tmp_path: Path) -> None:
    (port,) = free_ports(1)
    with supervisor_of(tmp_path, SERVER, port=port, host=f"http://127.0.0.1:{port}", links="clients") as supervisor:
        (target,) = supervisor.targets
        assert target.address == f"http://127.0.0.1:{target.links[port]}"
        supervisor.start()
    assert through_links("db://127.0.0.1:1,127.0.0.1:2/a,b", {1: 7, 2: 8}) == "db://127.0.0.1:7,127.0.0.1:8/a,b"
