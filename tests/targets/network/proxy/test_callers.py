"""Finding the process of a run that has made a connection."""

import socket
import subprocess
import sys
from contextlib import ExitStack

import pytest

from swarmproof.targets.network.proxy import callers
from swarmproof.targets.runtime.sockets.socket_tables import cookie_of, other_end
from tests.support.processes import CONDITION_DEADLINE_S

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")

#: Connects once for each line of its input.
NODE = "import socket, sys; held = [socket.create_connection(('127.0.0.1', sys.argv[1])) for _ in sys.stdin]"


@pytest.fixture
def server():
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(CONDITION_DEADLINE_S)
        yield server


@pytest.fixture
def connect(server, tmp_path):
    """Let the process of this name connect, and return the accepted socket."""
    nodes = {}
    with ExitStack() as stack:

        def connect(name):
            if name not in nodes:
                (tmp_path / name).mkdir()
                log = stack.enter_context((tmp_path / name / "log").open("w"))
                command = [sys.executable, "-IS", "-c", NODE, str(server.getsockname()[1])]
                nodes[name] = stack.enter_context(subprocess.Popen(command, 0, stdin=subprocess.PIPE, stdout=log))
            nodes[name].stdin.write(b"\n")
            return stack.enter_context(server.accept()[0])

        yield connect


@pytest.mark.parametrize("has_sock_diag", [True, False])
def test_each_connection_gets_the_name_of_its_process(server, connect, tmp_path, monkeypatch, has_sock_diag):
    if not has_sock_diag:
        monkeypatch.setattr(callers, "other_end", lambda _: None)
    finder, names = callers.Callers(tmp_path), ["n1", "n2", "n1", "n2"]
    assert [finder.name_of(connect(name)) for name in names] == names
    with socket.create_connection(server.getsockname()), server.accept()[0] as from_outside:
        assert finder.name_of(from_outside) is None


def test_a_known_or_closed_caller_needs_no_list_of_sockets_or_processes(server, connect, tmp_path, monkeypatch):
    finder = callers.Callers(tmp_path)
    assert finder.name_of(connect("n1")) == "n1"
    monkeypatch.delattr(callers, "SOCKETS")
    monkeypatch.delattr(callers, "all_processes")
    assert finder.name_of(connect("n1")) == "n1"
    socket.create_connection(server.getsockname()).close()
    with server.accept()[0] as closed:
        assert finder.name_of(closed) is None


def test_the_other_end_is_the_clients_socket(server):
    with socket.create_connection(server.getsockname()) as client, server.accept()[0] as accepted:
        assert other_end(accepted).cookie == cookie_of(client)
