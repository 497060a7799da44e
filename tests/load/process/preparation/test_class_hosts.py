"""A class's host keeps its form when it is pointed at the plan's target, and the load then reaches that target."""

import json
import socket
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from locust import HttpUser, User
from locust.user.users import PytestUser

from swarmproof import GrpcUser, WebSocketEchoUser
from swarmproof.load.fleet.distributed.loopback_targets import hosts_of, loopback_ports
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.load.process.preparation.hosts import UnknownPort, separate_ports
from swarmproof.protocols.host_forms import HostForm
from tests.load.process.preparation.user_classes import TARGET, pointed, user
from tests.support.programs import swarmproof


@pytest.mark.parametrize(
    ("base", "own", "target", "expected"),
    [
        (User, "localhost:7000", TARGET, "localhost:7000"),
        (User, "[::1]:7000", TARGET, "[::1]:7000"),
        (User, "localhost:50051", TARGET, "127.0.0.1:7000"),
        (User, "grpc.example.com:7000", "http://127.0.0.1:7000", "127.0.0.1:7000"),
        (User, "localhost:7000", "tcp://10.77.0.1:7000", "10.77.0.1:7000"),
        (User, "dns:///localhost:50051", TARGET, "dns:///127.0.0.1:7000"),
        (User, "a:1,b:2", "tcp://127.0.0.1:7000,127.0.0.1:7001", "127.0.0.1:7000,127.0.0.1:7001"),
        (User, "localhost:2181/app", TARGET, "127.0.0.1:7000/app"),
        (User, "wss://example.org/chat?room=1", "http://127.0.0.1:7000", "ws://127.0.0.1:7000/chat?room=1"),
        (User, "ws://example.org/chat", "https://127.0.0.1:7000", "wss://127.0.0.1:7000/chat"),
        (User, "amqp://guest@broker/shop", TARGET, "amqp://guest@127.0.0.1:7000/shop"),
        (User, "postgres://me@db/shop", "postgres://run@127.0.0.1:7000/run", "postgres://run@127.0.0.1:7000/run"),
        (User, "host=db port=5432", TARGET, TARGET),
        (HttpUser, "https://shop.example.com/api/v1", TARGET, "http://127.0.0.1:7000/api/v1"),
        (HttpUser, "https://shop.example.com/api", "http://127.0.0.1:7000/v2", "http://127.0.0.1:7000/v2"),
        (HttpUser, "localhost", TARGET, "http://127.0.0.1:7000"),
        (GrpcUser, "grpcs://example.org:443", TARGET, "grpc://127.0.0.1:7000"),
        (GrpcUser, "grpc://localhost:50051", "https://127.0.0.1:7000", "grpcs://127.0.0.1:7000"),
        (GrpcUser, "grpc://localhost:50051", "grpcs://127.0.0.1:7000", "grpcs://127.0.0.1:7000"),
        (GrpcUser, "localhost:50051", "http://127.0.0.1:7000", "grpc://127.0.0.1:7000"),
        (WebSocketEchoUser, "ws://example.org/echo", TARGET, "ws://127.0.0.1:7000/echo"),
    ],
)
def test_a_host_keeps_its_form_and_a_change_is_printed(base: type, own: str, target: str, expected: str) -> None:
    client = user(base, host=own)
    environment, lines = pointed(client, addresses=(target,))
    assert client.host == environment.host == expected
    assert [own in line and expected in line for line in lines] == ([] if own == expected else [True])


@pytest.mark.parametrize(
    ("own", "target", "links", "expected"),
    [
        (("localhost", 7000), TARGET, {}, ("localhost", 7000)),
        (("localhost", 1883), TARGET, {}, ("127.0.0.1", 7000)),
        (("localhost", "1883"), TARGET, {}, ("127.0.0.1", "7000")),
        (("::1", 1883), TARGET, {}, ("127.0.0.1", 7000)),
        (("broker.example.com", 7000), TARGET, {}, ("127.0.0.1", 7000)),
        (("localhost", 1883), TARGET, {1883: 7000}, ("localhost", 7000)),
        (("localhost", 7000), "tcp://10.77.0.1:7000", {}, ("10.77.0.1", 7000)),
    ],
)
def test_a_name_alone_goes_with_the_port_of_its_class(
    own: tuple[str, object], target: str, links: dict[int, int], expected: tuple[str, object]
) -> None:
    base = user(host=own[0], port=own[1])
    derived = user(base)
    environment, lines = pointed(base, derived, addresses=(target,), links=links)
    assert (base.host, base.port) == (derived.host, derived.port) == expected
    assert len(lines) == (0 if own == expected else 2)
    assert separate_ports(environment) == {"Client": expected[1]}


def test_a_host_from_the_plan_stays_and_the_port_goes_through_the_link() -> None:
    client = user(host="broker.example.com", port=1883)
    environment, _ = pointed(client, addresses=(), links={1883: 7000}, host="localhost")
    assert (environment.host, client.port) == ("localhost", 7000)


def test_without_targets_nothing_changes() -> None:
    client = user(host="broker.example.com", port=1883)
    assert pointed(client, addresses=())[1] == []
    assert (client.host, client.port) == ("broker.example.com", 1883)


def test_a_name_without_a_port_is_refused_unless_the_script_can_know_the_targets(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    port = str(2**15 - 1)  # not written in this file
    client = user(host="localhost", __module__=__name__)
    with pytest.raises(UnknownPort, match=port):
        pointed(client, addresses=(f"tcp://127.0.0.1:{port}",))
    monkeypatch.setenv("BROKER_PORT", port)
    _, lines = pointed(client, addresses=(f"tcp://127.0.0.1:{port}",))
    assert (client.host, len(lines)) == ("localhost", 1)


def test_a_remote_worker_knows_the_loopback_ports_of_every_form() -> None:
    classes = [user(host="localhost"), type("Other", (User,), {"host": "127.0.0.1:7001"})]
    options = SimpleNamespace(**RunSettings(ports={"Client": 7000}).as_options())
    environment = SimpleNamespace(host=None, user_classes=classes, parsed_options=options)
    assert loopback_ports(hosts_of(environment)) == [7000, 7001]


@pytest.mark.further
@settings(derandomize=True, max_examples=300)
@given(
    st.lists(st.sampled_from(["a", "ws", "://", ":", "80", "/", "@", ",", "[::1]", "?", " ", "\n", "é"])).map("".join)
)
def test_a_host_is_written_as_it_was_read(text: str) -> None:
    form = HostForm.parse(text)
    assert form is None or str(form) == text


SERVER = """
import socket, sys
with socket.create_server(("127.0.0.1", int(sys.argv[1]))) as server, open("received", "ab", 0) as log:
    while True:
        with server.accept()[0] as client:
            log.write(client.recv(1))
"""
LOCUSTFILE = """
import socket
from locust import User, constant, task

class Sender(User):
    abstract = True
    wait_time = constant(0.1)

    @task
    def send(self):
        with self.environment.events.request.measure("TCP", "send"), socket.create_connection(self.address()) as out:
            out.sendall(type(self).__name__[0].encode())

class Mqtt(Sender):
    host, port = "localhost", {port}

    def address(self):
        return self.host, self.port

class Grpc(Sender):
    host = "localhost:{port}"

    def address(self):
        name, port = self.host.split(":")
        return name, int(port)
"""


@pytest.mark.extended
@pytest.mark.slow
@pytest.mark.parametrize("workers", [0, 2])
def test_the_load_reaches_the_target_and_not_the_server_that_the_classes_name(workers: int, tmp_path: Path) -> None:
    (tmp_path / "server.py").write_text(SERVER)
    (tmp_path / "plan.toml").write_text(
        f'[[target]]\nkind = "command"\ncommand = {json.dumps([sys.executable, "server.py", "{port}"])}\n'
        f'ready = "tcp"\n[load]\nlocustfile = "senders.py"\nusers = 2\nrun_time = "2s"\nworkers = {workers}\n'
    )
    with socket.create_server(("127.0.0.1", 0)) as real:
        (tmp_path / "senders.py").write_text(LOCUSTFILE.format(port=real.getsockname()[1]))
        done = swarmproof("run", "plan.toml", directory=tmp_path)
        real.setblocking(False)
        with pytest.raises(BlockingIOError):
            real.accept()
    assert done.returncode == 0, done.stdout + done.stderr
    assert set((tmp_path / "received").read_text()) == {"M", "G"}
    *changes, destination = (line for line in done.stdout.splitlines() if line.startswith("host  "))
    assert sorted(line.split()[1] for line in changes) == ["Grpc:", "Mqtt:"]
    assert "127.0.0.1" in destination


@pytest.mark.parametrize(("fixture", "scheme"), [("session", "http"), ("fastsession", "http"), ("redis", "tcp")])
def test_a_pytest_function_gets_the_scheme_of_its_fixture(fixture: str, scheme: str) -> None:
    environment, _ = pointed(user(PytestUser, functions=[SimpleNamespace(fixturenames=[fixture])]))
    assert environment.host == f"{scheme}://127.0.0.1:7000"
