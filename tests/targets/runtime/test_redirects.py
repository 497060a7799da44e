"""Redirected ports, against servers that count what reaches them."""

import errno
import os
import select
import socket
import subprocess
import sys
from contextlib import ExitStack, nullcontext

import psutil
import pytest

from swarmproof.targets.network.redirect_trial import why_unavailable
from swarmproof.targets.runtime.guard import SCRIPT_PYTHON, Guard
from swarmproof.targets.runtime.sockets.redirects import Redirect
from tests.support.processes import wait_until

pytestmark = pytest.mark.skipif(not sys.platform.startswith("linux"), reason="needs seccomp")

TCP, UDP = socket.SOCK_STREAM, socket.SOCK_DGRAM
OWN_ADDRESSES = [one.address for some in psutil.net_if_addrs().values() for one in some if one.family == socket.AF_INET]


class Ports:
    """`real` listens on every address, as a published port does. `run` stands in for it."""

    def __init__(self, held, folder, kind):
        self.real = held.enter_context(socket.socket(socket.AF_INET6, kind))
        self.real.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        if not os.geteuid():
            self.real.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"lo")
        self.real.bind(("::", 0))
        self.run = held.enter_context(socket.socket(type=kind))
        self.run.bind(("127.0.0.1", 0))
        for server in (self.real, self.run) if kind == TCP else ():
            server.listen()
        self.port, self.to = self.real.getsockname()[1], self.run.getsockname()[1]
        self.guard, self.log = held.enter_context(Guard()), folder / "log"

    def spawn(self, command, **more):
        with self.log.open("ab") as log:
            return self.guard.spawn(command, output=log, **more)

    def python(self, code, **more):
        script = f"import os, socket, subprocess, sys\nport = {self.port}\n{code}"
        return self.spawn([*SCRIPT_PYTHON, "-c", script], **more)

    def reached(self):
        ready = select.select([self.real, self.run], [], [], 0)[0]
        return ["real" if server is self.real else "run" for server in ready]


@pytest.fixture
def ports(tmp_path):
    with ExitStack() as held:

        def make(kind=TCP, protocol=None, is_served=True):
            made = Ports(held, tmp_path, kind)
            protocol = protocol or ("tcp" if kind == TCP else "udp")
            made.guard.redirects.append(Redirect(protocol, "", made.port, made.to if is_served else 0))
            return made

        yield make


def test_this_machine_can_redirect():
    assert why_unavailable() is None


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("host", ["localhost", "127.0.0.2", "0.0.0.0", "::1", "::ffff:127.0.0.1", *OWN_ADDRESSES[:3]])
def test_every_address_of_the_machine_leads_to_the_run(ports, host):
    made = ports()
    assert made.python(f"socket.create_connection(({host!r}, port), 5)").wait(30) == 0
    assert made.reached() == ["run"]


@pytest.mark.extended
@pytest.mark.parametrize(
    ("kind", "code"),
    [
        (TCP, "subprocess.run(['bash', '-c', f'echo > /dev/tcp/127.0.0.1/{port}'], check=True)"),
        (
            TCP,
            "import threading; threading.Thread(target=socket.create_connection, args=[('localhost', port)]).start()",
        ),
        (TCP, "socket.socket().sendto(b'x', socket.MSG_FASTOPEN, ('127.0.0.1', port))"),
        (TCP, "socket.socket().sendmsg([b'x'], [], socket.MSG_FASTOPEN, ('127.0.0.1', port))"),
        (UDP, "socket.socket(type=socket.SOCK_DGRAM).sendto(b'x', ('127.0.0.1', port))"),
        (UDP, "socket.socket(type=socket.SOCK_DGRAM).sendmsg([b'x'], [], 0, ('127.0.0.1', port))"),
        (UDP, "s = socket.socket(type=socket.SOCK_DGRAM); s.connect(('127.0.0.1', port)); s.sendmsg([b'x'])"),
    ],
)
def test_every_way_of_sending_leads_to_the_run(ports, kind, code):
    made = ports(kind)
    assert made.python(code).wait(30) == 0, made.log.read_text()
    assert wait_until(made.reached, "the traffic") == ["run"]


def test_a_port_without_a_container_is_closed(ports):
    made = ports(is_served=False)
    assert made.python("sys.exit(socket.socket().connect_ex(('127.0.0.1', port)))").wait(30) == errno.ECONNREFUSED
    assert made.reached() == []


@pytest.mark.extended
@pytest.mark.parametrize("why", ["protocol", "port", "exempt"])
def test_other_traffic_is_left_alone(ports, why):
    made = ports(protocol="udp" if why == "protocol" else "tcp")
    if why == "port":
        made.guard.redirects[0] = made.guard.redirects[0]._replace(port=1)
    within = made.guard.without_redirects if why == "exempt" else nullcontext
    assert made.python("socket.create_connection(('127.0.0.1', port), 5)", within=within).wait(30) == 0
    assert made.reached() == ["real"]


@pytest.mark.extended
def test_the_address_chooses_among_redirects_of_one_port(ports):
    made = ports(is_served=False)
    made.guard.redirects += [Redirect("tcp", "127.0.0.2", made.port, 0), Redirect("tcp", "::1", made.port, made.to)]
    assert made.python("sys.exit(socket.socket().connect_ex(('127.0.0.2', port)))").wait(30) == errno.ECONNREFUSED
    assert made.python("socket.create_connection(('::1', port), 5)").wait(30) == 0
    assert made.reached() == ["run"]


@pytest.mark.extended
def test_a_process_without_privileges_is_redirected(ports):
    made = ports()
    script = f"""
from swarmproof.targets.runtime.guard import Guard
with Guard() as guard:
    guard.redirects.append({tuple(made.guard.redirects[0])!r})
    raise SystemExit(guard.spawn(["bash", "-c", "echo > /dev/tcp/127.0.0.1/{made.port}"], output=2).wait(30))
"""
    drop = [] if os.geteuid() else ["setpriv", "--bounding-set=-all", "--inh-caps=-all"]
    subprocess.run([*drop, sys.executable, "-c", script], check=True, timeout=60)
    assert made.reached() == ["run"]
