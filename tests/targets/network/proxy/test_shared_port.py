"""Links that share a port are told apart by the process that connects, also when that is a child of the node."""

import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from swarmproof.targets.base import LOOPBACK
from swarmproof.targets.network.link_names import OTHERS, link_name
from swarmproof.targets.network.links import LinkControl, LinkPlan
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.process import ChildProcess
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import wait_until
from tests.targets.network.proxy.conftest import EchoServer

pytestmark = pytest.mark.skipif(not sys.platform.startswith("linux"), reason="it reads /proc")

# Says its name, in a session of its own with another log when it is told so, and stays.
CALLER = """
import os, socket, sys, time
if sys.argv[3] == "child":
    if os.fork():
        time.sleep(300)
    os.setsid()
    os.dup2(os.open("/dev/null", os.O_WRONLY), 1)
sock = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
sock.sendall(sys.argv[2].encode())
time.sleep(300)
"""


@pytest.fixture
def echo() -> Iterator[EchoServer]:
    server = EchoServer()
    yield server
    server.close()


def test_each_node_takes_its_own_link_and_strangers_another(tmp_path: Path, echo: EchoServer) -> None:
    (port,) = free_ports(1)
    names = {source: link_name(source, "n1") for source in ("n2", "n3", OTHERS)}
    with Guard() as guard:
        links = LinkControl(guard, tmp_path / "nodes")
        links.open(LOOPBACK, [LinkPlan(name, port, echo.address[1]) for name in names.values()])
        # "stranger" is started by the run, but is no node; "elsewhere" belongs to another run.
        callers = {"n2": "itself", "n3": "child", "stranger": "itself", "elsewhere/n2": "itself"}
        for name, how in callers.items():
            command = [sys.executable, "-c", CALLER, str(port), name, how]
            folder = tmp_path / ("" if "/" in name else "nodes") / name
            ChildProcess(name, command, directory=folder, guard=guard).start()
        wait_until(lambda: len(echo.received) == sum(map(len, callers)), "all of them to be heard")
        counted = {source: links.counters()[name]["up_bytes"] for source, name in names.items()}
        assert counted == {"n2": len("n2"), "n3": len("n3"), OTHERS: len("stranger") + len("elsewhere/n2")}
        links.stop()
