"""Requests that fail before they are sent: other greenlets have their turn, and whoever lost a server comes back.

Each loop here asks without a pause, as a scenario without think time does. A loop that never yields is ended by a
signal.
"""

import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import SimpleNamespace
from typing import Any

import gevent
import pytest
from gevent.server import StreamServer

from swarmproof.client.recording.breaker import FAILURES_TO_OPEN
from swarmproof.protocols.websocket import Binary, Closed, Text, WebSocketServer
from swarmproof.users.envelope.user import EnvelopeUser
from swarmproof.users.f00d.user import F00DUser
from swarmproof.users.kv.raft import RaftKvUser
from swarmproof.users.websocket.echo import WebSocketEchoUser
from swarmproof.users.websocket.performance import WebSocketPerformanceUser
from tests.load.in_process import in_process

HANGS_AFTER_S = 20
TURNS = 5


@contextmanager
def no_hang() -> Iterator[None]:
    """Ends a loop that keeps the event loop from everybody, gevent's own timeouts included."""

    def end(*_: Any) -> None:
        raise AssertionError("nobody else had a turn")

    before = signal.signal(signal.SIGALRM, end)
    signal.alarm(HANGS_AFTER_S)
    try:
        yield
    finally:
        signal.alarm(0)
        signal.signal(signal.SIGALRM, before)


def others_have_turns(ask: Callable[[], Any]) -> int:
    """Ask again and again until another greenlet has been woken `TURNS` times; how often that was."""
    turns = gevent.spawn(lambda: [gevent.sleep(0.01) for _ in range(TURNS)])
    asked = 0
    with no_hang():
        while not turns.ready():
            ask()
            asked += 1
    return asked


@contextmanager
def nobody() -> Iterator[int]:
    """A port at which nothing listens."""
    with gevent.socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield reserved.getsockname()[1]


def test_when_nobody_listens() -> None:
    with nobody() as port:
        with in_process(EnvelopeUser, f"tcp://127.0.0.1:{port}", connect_deadline=0.001) as (user, told):
            others_have_turns(lambda: user.client.echo(b"x"))
            assert told.bad
        patient = {"attempts": 1, "f00d_retry_delay": 0, "f00d_retry_jitter": 0}
        with in_process(F00DUser, f"tcp://127.0.0.1:{port}", **patient) as (device, told):
            others_have_turns(device.toggle)
            assert told.bad


def test_when_the_circuit_breaker_refuses() -> None:
    with nobody() as port:
        options = {"connect_deadline": 0.001, "breaker": True, "breaker_reset": 60.0}
        with in_process(EnvelopeUser, f"tcp://127.0.0.1:{port}", **options) as (user, told):
            for _ in range(FAILURES_TO_OPEN):
                user.client.echo(b"x")
            failed = sum(told.bad.values())
            others_have_turns(lambda: user.client.echo(b"x"))
            assert sum(told.bad.values()) == failed, "refused calls are no requests"


def test_when_the_request_cannot_be_put_into_bytes() -> None:
    with in_process(RaftKvUser, "kv://127.0.0.1:1") as (user, told):
        user.client.cluster.open = lambda *_: None
        user.client.cluster.nodes[0].connection.session = SimpleNamespace(codec=user.client._session().codec)
        others_have_turns(lambda: user.client.get("k" * 10_000))
        assert [text for _, text in told.bad] == ["key longer than 256 bytes"]


class PoliteServer:
    """Echoes; the fifth answer on each connection and the Close frame leave in one write, as of a server that stops."""

    ANSWERS = 5

    def __init__(self) -> None:
        self.connections = 0
        self.closed_with: list[int] = []

    def talk(self, sock: Any, _: Any) -> None:
        self.connections += 1
        websocket, answers = WebSocketServer(), 0
        while data := sock.recv(65_536):
            for event in websocket.receive_data(data):
                if isinstance(event, Closed):
                    self.closed_with.append(event.code)
                elif isinstance(event, (Text, Binary)) and answers < self.ANSWERS:
                    answers += 1
                    (websocket.send_text if isinstance(event, Text) else websocket.send_binary)(event.data)  # type: ignore[operator]
                    if answers == self.ANSWERS:
                        websocket.send_close(1001, "restart")
            sock.sendall(b"".join(websocket.data_to_send()))


@contextmanager
def polite_server() -> Iterator[tuple[int, PoliteServer]]:
    polite = PoliteServer()
    server = StreamServer(("127.0.0.1", 0), polite.talk)
    server.start()
    try:
        yield server.server_port, polite
    finally:
        server.stop(timeout=0.1)


def test_a_server_that_says_goodbye_with_its_last_answer_is_left_politely_and_met_again() -> None:
    with polite_server() as (port, polite), in_process(WebSocketEchoUser, f"ws://127.0.0.1:{port}") as (user, told):
        with no_hang():
            for _ in range(4 * polite.ANSWERS):
                user.echo()
            while len(polite.closed_with) < 4:
                gevent.sleep(0.01)
        assert not told.bad, "no request was sent on a connection that was over"
        assert told.good["connect"] == polite.connections == 4
        assert polite.closed_with == [1001] * 4, "the Close frame was answered"


@pytest.mark.extended(keep=["WebSocketEchoUser"])
@pytest.mark.parametrize("user_class", [WebSocketEchoUser, WebSocketPerformanceUser])
def test_while_the_connection_is_being_closed(user_class: Any) -> None:
    """One greenlet says goodbye and listens on; another goes on asking."""
    with polite_server() as (port, _), in_process(user_class, f"ws://127.0.0.1:{port}") as (user, told):
        lane = user.client.for_lane(user)
        user.client.connect()
        user.client.connection._say_goodbye()
        # Once reconnected, a one-way send succeeds without waiting. The task loop yields after that.
        others_have_turns(lambda: lane.text() and gevent.sleep(0))
        assert told.bad
