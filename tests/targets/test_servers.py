"""Reference servers and commands of the user as targets."""

import re
import socket
import sys
from typing import Any
from urllib.parse import urlsplit

import pytest

from swarmproof.protocols.host import parse_host
from swarmproof.supervisor.services import start_all, stop_all
from swarmproof.systems.command.readiness import HttpReady, LogReady, TcpReady, parse_ready
from swarmproof.systems.command.target import CommandTarget
from swarmproof.systems.reference.target import SCHEMES, ServerTarget
from swarmproof.targets.base import Context, Target, accepts
from swarmproof.targets.runtime.errors import TargetError, TargetNotReady, TargetNotStarted
from swarmproof.targets.runtime.process import State
from swarmproof.targets.runtime.sockets.ports import free_ports, is_free

LISTENER = """import socket, time
server = socket.create_server(("127.0.0.1", {port}))
print("serving", flush=True)
time.sleep(300)
"""


def listener(around: Context, **options: object) -> CommandTarget:
    return CommandTarget([sys.executable, "-c", LISTENER], around, name="mine", **options)  # type: ignore[arg-type]


@pytest.mark.extended
@pytest.mark.parametrize("kind", SCHEMES)
def test_each_reference_server_answers_at_its_address_when_started(kind: str, around: Context) -> None:
    target = ServerTarget(kind, around)
    target.start()
    address = urlsplit(target.address)
    assert address.scheme == SCHEMES[kind]
    assert address.hostname is not None
    assert address.port is not None
    assert accepts(address.hostname, address.port)
    target.stop()
    assert is_free(address.port)


@pytest.mark.extended
def test_a_server_that_was_killed_comes_back_on_the_same_port(around: Context) -> None:
    target = ServerTarget("envelope", around)
    target.start()
    (member,) = target.members
    member.process.kill()
    assert not member.answers()
    member.start()
    assert member.answers()
    target.stop()


def test_a_port_in_use_is_one_sentence_and_nothing_runs(around: Context) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        target = ServerTarget("envelope", around, port=port)
        with pytest.raises(TargetNotStarted, match=rf"cannot start envelope: port {port} is in use; stop the program"):
            target.start()
    assert target.members[0].process.state is State.NOT_STARTED


@pytest.mark.extended
def test_a_free_port_that_somebody_takes_meanwhile_is_replaced(around: Context) -> None:
    target = ServerTarget("envelope", around)
    first = target.members[0].port
    with socket.create_server(("127.0.0.1", first)):
        target.start()
    assert target.members[0].port != first
    assert target.address.endswith(f":{target.members[0].port}")
    target.stop()


def test_a_wrong_option_of_a_server_is_reported_with_what_the_server_says(around: Context) -> None:
    with pytest.raises(TargetNotStarted, match=r"--no-such-option"):
        ServerTarget("envelope", around, arguments=["--no-such-option"]).start()


@pytest.mark.parametrize("host", ["a..b", "a" * 64])
def test_nothing_accepts_at_a_host_that_can_be_no_name(host: str) -> None:
    assert not accepts(host, 9000)


@pytest.mark.extended
def test_a_command_is_ready_when_its_port_accepts(around: Context) -> None:
    target = listener(around)
    target.start()
    assert accepts(*parse_host(target.address).addresses[0])
    target.stop()


def test_a_command_is_ready_when_its_log_says_so(around: Context) -> None:
    target = listener(around, ready="log:^serving$", host="ws://127.0.0.1:{port}/path")
    target.start()
    assert re.fullmatch(r"ws://127.0.0.1:\d+/path", target.address)
    assert target.members[0].answers()
    target.stop()
    assert not target.members[0].answers()


def test_a_command_that_never_listens_is_stopped_again(around: Context) -> None:
    target = CommandTarget("sleep 300", around, name="mine", ready_within_s=0.2)
    expected = r"mine did not accept connections on port .*ready_within.* Connection refused"
    with pytest.raises(TargetNotReady, match=expected):
        target.start()
    assert target.members[0].process.state is State.EXITED


def test_a_command_with_its_port_in_use_does_not_start(around: Context) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken, pytest.raises(TargetNotStarted, match="is in use"):
        listener(around, port=taken.getsockname()[1]).start()


@pytest.mark.parametrize(
    ("text", "expected"),
    [("tcp", TcpReady("127.0.0.1", 9)), ("tcp:80", TcpReady("127.0.0.1", 80)), ("tcp:a.b:80", TcpReady("a.b", 80))],
)
def test_ready_names_a_place(text: str, expected: TcpReady) -> None:
    assert parse_ready(text, 9) == expected


def test_ready_can_be_a_line_of_the_log() -> None:
    ready = parse_ready("log:up on .*", 9)
    assert isinstance(ready, LogReady)
    assert ready.pattern.search("up on 1")


def test_ready_can_be_a_page() -> None:
    assert parse_ready("http://127.0.0.1:8000/health?deep=1", 9) == HttpReady("127.0.0.1", 8000, "/health?deep=1")
    assert parse_ready("http://localhost", 9) == HttpReady("localhost", 80, "/")
    assert parse_ready("tcp://127.0.0.1:8000", 9) == TcpReady("127.0.0.1", 8000)


def page_server(around: Context, page: str, **options: Any) -> CommandTarget:
    """Python's own, in an empty folder: / is a page, all others are missing."""
    command = [sys.executable, "-m", "http.server", "--bind", "127.0.0.1", "{port}"]
    ready = f"http://127.0.0.1:{{port}}{page}"
    return CommandTarget(command, around, name="mine", ready=ready, cwd=around.nodes_dir, **options)


@pytest.mark.extended
def test_a_command_is_ready_when_its_page_is_there(around: Context) -> None:
    target = page_server(around, "/")
    target.start()
    assert re.fullmatch(r"http://127.0.0.1:\d+", target.address)
    target.stop()
    with pytest.raises(
        TargetNotReady,
        match=r"did not answer GET http://127.0.0.1:\d+/missing with .* status 404 .*DOCTYPE.* on 127.0.0.1:",
    ):
        page_server(around, "/missing", ready_within_s=5).start()


def test_a_command_that_is_given_no_port_is_where_its_ready_says(around: Context) -> None:
    (port,) = free_ports(1)
    own = CommandTarget("./server", around, name="mine", ready=f"http://127.0.0.1:{port}/health")
    assert own.address == f"http://127.0.0.1:{port}"
    told = CommandTarget("./server {port}", around, name="mine", ready=f"tcp:{port}")
    assert told.address != f"tcp://127.0.0.1:{port}"


@pytest.mark.parametrize(
    "text",
    [
        "http://",
        "http://a:99999/",
        "http://a b/",
        "http://127.0.0.1:x/",
        "https://a",
        "",
        "udp",
        "tcp:",
        "tcp:x",
        "tcp:70000",
        "log:",
        "log:(",
    ],
)
def test_ready_that_cannot_be_understood_is_a_sentence(text: str) -> None:
    if text == "tcp:":
        assert parse_ready(text, 9) == TcpReady("127.0.0.1", 9)
        return
    with pytest.raises(TargetError, match="ready = "):
        parse_ready(text, 9)


@pytest.mark.parametrize(("command", "words"), [("", "is empty"), ("a 'b", "is not a command line")])
def test_a_command_that_is_none_is_a_sentence(command: str, words: str, around: Context) -> None:
    with pytest.raises(TargetError, match=words):
        CommandTarget(command, around, name="mine")


def test_when_one_target_fails_those_before_it_are_stopped(around: Context) -> None:
    good, bad = listener(around), CommandTarget("false", around, name="bad")
    targets: list[Target] = [good, bad]
    said: list[str] = []
    with pytest.raises(TargetNotStarted, match="bad did not start: it exited with code 1"):
        start_all(targets, said.append)
    assert good.members[0].process.state is State.EXITED
    assert len(said) == 1


def test_stopping_is_idempotent(around: Context) -> None:
    target = listener(around, port=free_ports(1)[0])
    target.start()
    assert stop_all([target]) == []
    assert stop_all([target]) == []


def test_a_command_that_is_given_no_port_has_no_address(around: Context) -> None:
    assert CommandTarget("sleep 300", around, name="init", ready="log:^").address == ""
    assert CommandTarget("sleep 300", around, name="app", ready="log:^", env={"PORT": "{port}"}).address
