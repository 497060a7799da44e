"""Options of the WebSocket users: how large messages may be, compression, keepalive."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from pathlib import Path
from typing import Any

import gevent
import pytest
from gevent.server import StreamServer
from hypothesis import given
from hypothesis import strategies as st
from websockets.sync.server import ServerConnection

from swarmproof.client.engine.stream import FIRST_TRIAL_REPLIES
from swarmproof.load.options.checks import interval_text, parse_interval_s
from swarmproof.load.options.handshake import parse_headers
from swarmproof.protocols.websocket import WebSocketServer
from swarmproof.users.websocket.echo import WebSocketEchoUser
from swarmproof.users.websocket.keepalive import Keepalive
from swarmproof.users.websocket.tools import WebSocketToolsUser, read_token
from tests.load.in_process import Told, in_process
from tests.locustfiles.runs import run_locust
from tests.support.processes import ServerProcess
from tests.users.websocket_users.peers import answer_tool_calls, echo, serving

DEADLINE_S = 30.0


# --- sizes


def test_a_tools_user_takes_what_the_dialect_allows() -> None:
    text = "x" * 3_000_000
    with serving(answer_tool_calls, max_size=None) as host:
        with in_process(WebSocketToolsUser, host) as (user, told):
            assert user.client.echo(text) == text
            assert not told.bad
        with in_process(WebSocketToolsUser, host, max_message_bytes=1_000_000) as (user, told):
            assert user.client.echo(text) is None
            assert told.bad == {("echo", "malformed reply: websocket message too big"): 1}


def test_payloads_may_be_as_large_as_messages() -> None:
    with (
        serving(echo, max_size=None) as host,
        in_process(WebSocketEchoUser, host, payload_bytes=3_000_000, max_message_bytes=4_000_000) as (user, told),
    ):
        assert len(user.client.text() or "") == 3_000_000
        assert len(user.client.binary() or b"") == 3_000_000
        assert not told.bad


@pytest.mark.parametrize(
    ("user_class", "given", "sentence"),
    [
        (WebSocketEchoUser, {"payload_bytes": 1_048_577}, "1048577 is more than 1048576, the most that fits"),
        (WebSocketEchoUser, {"payload_bytes": 40_000_000, "max_message_bytes": 2**30}, "between 0 and 33554432"),
        (WebSocketToolsUser, {"payload_bytes": 10_485_760}, "10485760 is more than 10484736"),
        (WebSocketToolsUser, {"keepalive": "often"}, "--keepalive: 'often' is not a time such as 10s or 500ms"),
        (WebSocketEchoUser, {"headers": "Cookie"}, "--headers: 'Cookie' is not 'Name: value'"),
        (WebSocketEchoUser, {"headers": "My Name: x"}, "--headers: 'My Name' is not a valid header name"),
        (WebSocketEchoUser, {"headers": "Upgrade: h2c"}, "--headers: Upgrade is reserved"),
        (WebSocketEchoUser, {"headers": "X: a\r\nY: b"}, "--headers: the value of X has a line break"),
        (WebSocketEchoUser, {"headers": "Host: a | host: b"}, "--headers: only one Host header"),
        (WebSocketEchoUser, {"subprotocols": "v1, v 2"}, "--subprotocols: 'v 2' cannot be the name of a subprotocol"),
    ],
)
def test_values_that_cannot_be_are_told_in_a_sentence(
    user_class: type[Any], given: dict[str, Any], sentence: str
) -> None:
    with pytest.raises(AssertionError, match=sentence), in_process(user_class, "ws://127.0.0.1:9", **given):
        pass


# --- compression


def test_compression_is_agreed_upon_and_used() -> None:
    spoken: list[tuple[bool, int]] = []

    def handler(connection: ServerConnection) -> None:
        spoken.append((bool(connection.protocol.extensions), len(connection.recv())))

    with serving(handler, compression="deflate") as host:
        for compression in (True, False):
            with in_process(WebSocketToolsUser, host, compression=compression) as (user, _):
                user.client.connect_deadline_s = 0  # one attempt, with its full timeout
                user.client.connect()
    assert {extensions for extensions, _ in spoken} == {True, False}
    with (
        serving(echo, compression="deflate") as host,
        in_process(WebSocketEchoUser, host, compression=True, payload_bytes=5_000) as (user, told),
    ):
        for _ in range(5):
            assert user.client.text()
            assert user.client.binary()
        assert user.client.connection.session._ws.compressed
        wire = user.client.connection.session.frame("a" * 100_000)
        assert len(wire) < 1_000
        assert not told.bad


def test_a_server_without_compression_is_spoken_to_without(caplog: pytest.LogCaptureFixture) -> None:
    with serving(echo) as host, in_process(WebSocketEchoUser, host, compression=True) as (user, told):
        assert user.client.text()
        user.client.close()
        assert user.client.text()
        assert not told.bad
    assert caplog.text.count("does not support permessage-deflate") == 1


@pytest.mark.extended
@pytest.mark.parametrize(
    ("name", "options"),
    [
        ("websocket_echo", ("--engine",)),
        ("websocket_rpc", ("--engine", "--dialect", "jsonrpc")),
        ("websocket_tools", ("--payload-bytes", "2000")),
    ],
)
def test_compressed_load_is_clean_end_to_end(tmp_path: Path, name: str, options: tuple[str, ...]) -> None:
    limits = ("--no-limits",) if name == "websocket_tools" else ()
    with ServerProcess(name, "--compression", *limits) as server:
        host = f"ws://127.0.0.1:{server.port}"
        result = run_locust(
            name, tmp_path, "--host", host, "--compression", "--depth", "4", "--keepalive", "100ms", *options, seconds=2
        )
    assert (result.exit_code, result.errors, result.violations) == (0, {}, {})
    assert result.requests("echo" if name != "websocket_echo" else "echo binary") > 100
    pings = sum(row["num_requests"] for row in result.table if (row["method"], row["name"]) == ("websocket", "ping"))
    assert pings > 4, "four users, ten pings a second each"


# --- keepalive


def wait_for_pings(told: Told, count: int) -> None:
    with gevent.Timeout(DEADLINE_S):
        while sum(told.good.values()) + sum(told.bad.values()) < count:
            gevent.sleep(0.01)


def test_intervals() -> None:
    assert [parse_interval_s(text) for text in ("", "10s", "10", "250ms", "1m")] == [0, 10, 10, 0.25, 60]
    assert interval_text(" 10s ") == "10s"


@pytest.mark.parametrize("user_class", [WebSocketEchoUser, WebSocketToolsUser])
def test_pongs_are_measured_apart_from_requests(user_class: type[Any]) -> None:
    handler = answer_tool_calls if user_class is WebSocketToolsUser else echo
    with serving(handler) as host, in_process(user_class, host) as (user, told):
        user.client.connect()
        keepalive = Keepalive(user.client, 0.01)
        keepalive.start()
        wait_for_pings(told, 6)
        keepalive.stop()
        assert told.good["ping"] >= 5
        assert not told.bad
        assert user.client.connection.in_flight == 0


@contextmanager
def pongless(answers: bytes | None) -> Iterator[str]:
    """A server that shakes hands and answers what comes then with these bytes and its end; None: not at all."""

    def handle(sock: Any, _: Any) -> None:
        websocket = WebSocketServer()
        websocket.receive_data(sock.recv(65_536))
        sock.sendall(b"".join(websocket.data_to_send()))
        while sock.recv(65_536) and answers is None:
            pass
        sock.sendall(answers or b"")

    server = StreamServer(("127.0.0.1", 0), handle)
    server.start()
    try:
        yield f"ws://127.0.0.1:{server.server_port}"
    finally:
        server.stop(timeout=0.1)


@pytest.mark.extended
def test_the_engines_stream_goes_on_between_pongs(tmp_path: Path) -> None:
    with ServerProcess("websocket_echo") as server:
        host = f"ws://127.0.0.1:{server.port}"
        result = run_locust(
            "websocket_echo", tmp_path, "--host", host, "--engine", "--depth", "4", "--keepalive", "50ms", seconds=2
        )
    assert (result.exit_code, result.errors, result.violations) == (0, {}, {})
    assert result.requests("ping") > 20


def test_a_trial_after_a_pong_comes_as_early_as_the_first() -> None:
    with in_process(WebSocketEchoUser, "ws://127.0.0.1:9", engine=True) as (user, _):
        connection: Any = user.engine_connection
        connection._is_streaming = True
        connection.move_to_pending()
        assert connection._next_trial == 2 * FIRST_TRIAL_REPLIES
        connection.was_disturbed_by_us()
        assert connection._next_trial == FIRST_TRIAL_REPLIES


def test_a_connection_without_pongs_is_dropped() -> None:
    with pongless(None) as host, in_process(WebSocketEchoUser, host, timeout=0.1) as (user, told):
        user.client.connect()
        keepalive = Keepalive(user.client, 0.01)
        keepalive.start()
        wait_for_pings(told, 2)
        keepalive.stop()
        assert told.bad == {("ping", "missing reply: nothing came within the timeout"): 1}
        assert not user.client.connection.is_open


def test_a_connection_that_ends_under_a_ping_fails_it() -> None:
    with pongless(b"\x88\x02\x03\xf3") as host, in_process(WebSocketEchoUser, host) as (user, told):
        user.client.connect()
        Keepalive(user.client, 1)._ping(user.client.connection)
        assert told.bad == {("ping", "websocket closed by server with code 1011"): 1}


def test_leaving_under_a_ping_is_no_failure() -> None:
    with pongless(None) as host, in_process(WebSocketEchoUser, host) as (user, told):
        user.client.connect()
        pinging = gevent.spawn(Keepalive(user.client, 1)._ping, user.client.connection)
        gevent.sleep(0)
        user.client.close()
        pinging.join(DEADLINE_S)
        assert told.good == {"connect": 1}
        assert not told.bad


# --- headers


def test_headers_are_sent_as_they_are_given_and_once() -> None:
    heard: list[list[tuple[str, str]]] = []

    def listen(connection: ServerConnection) -> None:
        assert connection.request is not None
        heard.append(list(connection.request.headers.raw_items()))

    given = r"Host: shop.example | Cookie: a=1\|2 | X-Via: one | X-Via: two"
    with serving(listen) as host, in_process(WebSocketEchoUser, host, headers=given) as (user, _):
        user.client.connect()
    assert [value for name, value in heard[0] if name.lower() == "host"] == ["shop.example"]
    assert ("Cookie", "a=1|2") in heard[0]
    assert [value for name, value in heard[0] if name == "X-Via"] == ["one", "two"]


@pytest.mark.further
@given(st.lists(st.text("ab |\\:", min_size=1).map(str.strip), max_size=4))
def test_any_value_can_be_written(values: list[str]) -> None:
    def written(value: str) -> str:
        return re.sub(r"(\\*)\|", lambda found: found[1] * 2 + r"\|", value)

    text = " | ".join(f"X-{number}: {written(value)}" for number, value in enumerate(values))
    assert parse_headers(text) == tuple((f"X-{number}", value) for number, value in enumerate(values))


@pytest.mark.extended
def test_a_mistake_in_a_header_ends_the_run_before_it_begins(tmp_path: Path) -> None:
    result = run_locust("websocket_echo", tmp_path, "--host", "ws://127.0.0.1:9", "--headers", "no colon")
    assert result.exit_code == 2
    assert "argument --headers: 'no colon' is not 'Name: value'" in result.log


def test_a_refused_handshake_is_told_with_its_status() -> None:
    def refuse(connection: ServerConnection, _: Any) -> Any:
        response = connection.respond(HTTPStatus.MOVED_PERMANENTLY, "moved")
        response.headers["Location"] = "wss://shop.example/v2?ticket=17"
        return response

    with (
        serving(echo, process_request=refuse) as host,
        in_process(WebSocketEchoUser, host) as (user, told),
    ):
        user.client.connect_deadline_s = 0  # one attempt, with its full timeout
        user.client.connect()
    ((name, text),) = told.bad
    assert name == "connect"
    assert text.endswith("websocket handshake refused: HTTP 301 Moved Permanently to wss://shop.example/v2")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_token_is_the_same_however_its_file_was_saved(tmp_path, encoding: str) -> None:
    (tmp_path / "token").write_text("maple-4471\r\n", encoding)
    assert read_token(str(tmp_path / "token")) == "maple-4471"
