"""Free ports stay clear of the ports that the kernel gives to clients."""

import socket
import subprocess
import sys

import psutil

from swarmproof.targets.runtime.sockets import ports
from swarmproof.targets.runtime.sockets.ports import free_ports, is_free


def test_ports_are_different_free_and_below_the_ephemeral_range() -> None:
    found = free_ports(20)
    assert len(set(found)) == 20
    assert all(ports.LOWEST <= port < ports.ephemeral_start() for port in found)
    assert all(is_free(port) for port in found)


def test_a_port_is_not_given_out_twice() -> None:
    assert not set(free_ports(10)) & set(free_ports(10))


def test_a_port_that_somebody_listens_on_is_not_free() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        assert not is_free(server.getsockname()[1])


def test_a_port_whose_last_connection_is_in_time_wait_is_free() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        with socket.create_connection(("127.0.0.1", port)) as client:
            accepted, _ = server.accept()
            accepted.close()  # closing first leaves TIME_WAIT on this side
            assert client.recv(1) == b""
    assert is_free(port)


def test_a_kernel_with_an_unusual_range_chooses_by_itself(monkeypatch: object, tmp_path: object) -> None:
    import pathlib

    range_file = pathlib.Path(str(tmp_path)) / "range"
    range_file.write_text("1024 65535\n")
    monkeypatch.setattr(ports, "EPHEMERAL_RANGE", range_file)  # type: ignore[attr-defined]
    assert len(set(free_ports(5))) == 5


def test_a_claimed_port_is_refused_to_other_processes_before_anything_listens() -> None:
    (port,) = free_ports(1)
    ask = [sys.executable, "-c", f"from swarmproof.targets.runtime.sockets.ports import claim; print(claim({port}))"]
    assert subprocess.check_output(ask, text=True) == "True\n"
    assert ports.claim(port)  # the claim has ended with that process
    assert ports.claim(port)
    assert is_free(port)
    assert subprocess.check_output(ask, text=True) == "False\n"


def test_a_child_that_inherits_the_probe_does_not_occupy_the_port(monkeypatch) -> None:
    """A process that another thread is starting has copies of all sockets until it executes its program."""
    copies, close = [], socket.socket.close
    with monkeypatch.context() as patch:
        patch.setattr(socket.socket, "close", lambda self: (copies.append(self.dup()), close(self)))
        (port,) = free_ports(1)
    assert copies
    socket.create_server(("127.0.0.1", port)).close()
    for copy in copies:
        copy.close()


def test_another_process_does_not_get_a_port_on_which_nothing_listens_yet() -> None:
    (port,) = free_ports(1)
    script = (
        "import random; from swarmproof.targets.runtime.sockets.ports import free_ports\n"
        f"choices, usual = [{port}], random.SystemRandom.randrange\n"
        "random.SystemRandom.randrange = lambda *bounds: choices.pop() if choices else usual(*bounds)\n"
        "print(*free_ports(1), len(choices))"
    )
    other, untried = map(int, subprocess.check_output([sys.executable, "-c", script]).split())
    assert (other != port, untried) == (True, 0)


def test_reservations_hold_a_bounded_number_of_files() -> None:
    free_ports(ports.MAX_RESERVED)
    before = psutil.Process().num_fds()
    free_ports(ports.MAX_RESERVED)
    assert psutil.Process().num_fds() <= before
