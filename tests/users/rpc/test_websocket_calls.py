"""WebSocketRpcUser and WebSocketToolsUser against servers with other methods than the reference servers'."""

import time

import pytest

from swarmproof import Answer, F00DUser, WebSocketEchoUser, WebSocketRpcUser, WebSocketToolsUser
from swarmproof.load.scheduling.timing.departures import departures_of_this_thread
from swarmproof.locustfiles.websocket_rpc import WebSocketRpc
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.records.measurements.violations import PAYLOAD, SHAPE
from swarmproof.users.websocket_rpc.user import WebSocketRpcClient
from swarmproof.workloads.ledger.readers.read_client import ReadClient
from tests.load.in_process import in_process
from tests.users.rpc.guests.websocket import Guest, answering, run_until, violations
from tests.users.websocket_users.peers import echo, serving

NOT_FOUND = {"code": -32601, "message": "Method not found", "data": None}
on_websocket = pytest.mark.parametrize("server", ["ws"], indirect=True)


@on_websocket
def test_calls_have_results_errors_and_pushes(server):
    with in_process(Guest, server.url, dialect="jsonrpc") as (user, events):
        client = user.client
        assert client.call("add", [5], expect=5, name="sum") == client.perform("add", [5]).reply.result == 5
        client.call("fail", [409], allow_errors=[409])
        assert (client.last_failure.code, events.bad, events.good["sum"]) == (409, {}, 1)
        client.call("raw", ['{"id": 7, "method": "who"}', {"result": 1}])
        client.call("ticks", [1])
        assert list(client.pushes("tick", timeout=0)) == [0]
        assert server.answers == [{"jsonrpc": "2.0", "id": 7, "result": "who"}]
        client.call("fail", [500])
        client.call("raw", [{"id": None, "error": NOT_FOUND}])
        assert (events.bad.total(), violations()) == (2, [])
        assert client.call("add", [5], expect=6) is client.echo([5]) is None
        assert violations() == [PAYLOAD, PAYLOAD]


@on_websocket
def test_reconnects_and_readers_log_in(server):
    server.stored += ["x" * 1000]
    with in_process(Guest, server.url, dialect="jsonrpc", max_message_bytes=500) as (user, _):
        user.client.call("hang up")
        user.client.call("echo", [1])
        with ReadClient(user.environment) as reader:
            assert reader.call("private") == server.stored
    assert server.connections == [["login", "hang up"], ["login", "echo"], ["login", "private"]]


@on_websocket
def test_a_task_may_be_called_check(server):
    class User(WebSocketRpcUser):
        def check(self):
            raise AssertionError("this is a task, not a hook")

    with in_process(User, server.url, dialect="jsonrpc") as (user, _):
        assert user.client.call("number", [2], expect=2) == 2
    assert server.connections == [["number"]]


def test_only_json_rpc_has_notifications():
    received = []

    def replies(call):
        received.append(call)
        return [{"jsonrpc": "2.0", "id": call["id"], "result": 1}] if "id" in call else []

    with answering(replies) as host:
        with in_process(WebSocketRpc, host) as (user, _), pytest.raises(LocalProtocolError):
            user.client.notify("tick", [1])
        with in_process(WebSocketRpc, host, dialect="jsonrpc") as (user, _):
            assert user.client.notify("tick", [2])
            assert user.client.call("flush") == 1
    assert received[:-1] == [{"jsonrpc": "2.0", "method": "tick", "params": [2]}]


@on_websocket
def test_is_right_still_judges_perform(server):
    class Even(WebSocketRpcClient):
        def is_right(self, name, answer, params):
            return answer.reply.result % 2 == 0

    with in_process(type("User", (Guest,), {"client_class": Even}), server.url, dialect="jsonrpc") as (user, _):
        assert user.client.perform("number", [2])
        assert not user.client.perform("number", [3])
    assert violations() == [PAYLOAD]


@pytest.mark.parametrize("engine", [False, True])
def test_the_scenario_needs_no_error_test(engine):
    methods = []

    def replies(call):
        methods.append(method := call["method"])
        params = call["params"]
        result = {"result": sum(params.values())} if method == "add" else params or {"timestamp": time.time()}
        is_known = method != "error_test"
        yield {"id": call["id"], "result": result if is_known else None, "error": None if is_known else NOT_FOUND}

    with answering(replies) as host, in_process(WebSocketRpc, host, engine=engine) as (user, events):
        run_until(user, lambda: methods.count("error_test") > 2)
    assert (events.bad, violations()) == ({}, [])


def test_a_server_without_methods_does_not_pass_error_test():
    server = answering(lambda call: [{"id": call["id"], "result": None, "error": NOT_FOUND}])
    with server as host, in_process(WebSocketRpc, host) as (user, _):
        assert user.client.get_time() is user.client.error_test() is None


@pytest.mark.further(keep=2)
@pytest.mark.parametrize("engine", [False, True])
@pytest.mark.parametrize(
    ("chosen", "spoken", "reply"),
    [
        ("call", "jsonrpc", {"jsonrpc": "2.0", "result": 1}),
        ("call", "jsonrpc", {"jsonrpc": "2.0", "id": None, "error": {"code": -32600, "message": ""}}),
        ("jsonrpc", "call", {"result": 1, "error": None}),
    ],
)
def test_the_other_dialect_names_the_option(chosen, spoken, reply, engine):
    server = answering(lambda call: [{"id": call["id"], **reply}])
    with server as host, in_process(WebSocketRpc, host, dialect=chosen, engine=engine, depth=2) as (user, events):
        run_until(user, lambda: events.bad.total() > 150)
    assert all(f"--dialect {spoken}" in text for _, text in events.bad)
    assert violations() == []


@pytest.mark.parametrize("engine", [False, True])
def test_a_change_of_dialect_is_a_violation(engine):
    class Echo(WebSocketRpcUser):
        engine_mix = {"echo": 1}  # noqa: RUF012
        tasks = [lambda user: user.client.echo({})]  # noqa: RUF012

    members = iter([{"error": None}, {"jsonrpc": "2.0"}])
    server = answering(lambda call: [{"id": call["id"], "result": call["params"], **next(members, {"error": None})}])
    with server as host, in_process(Echo, host, engine=engine) as (user, events):
        run_until(user, lambda: events.bad)
    assert violations() == [SHAPE]


def tool_replies(call):
    """A tool sends the messages that are its arguments."""
    if call["op"] == "hello":
        return [{"op": "hello_ack", "ok": True, "session_id": "abc"}]
    return [{"op": "call_tool_res", "request_id": call["request_id"], **reply} for reply in call["arguments"]["send"]]


def test_tools_have_results_errors_and_pushes():
    outputs = [{"type": "text", "text": "5"}]
    five = {"send": [{"op": "call_tool_ack"}, {"op": "stream_chunk", "chunk": "a"}, {"outputs": outputs}]}
    error = {"code": "SOLD_OUT", "message": "no"}

    class Agent(WebSocketToolsUser):
        def on_connect(self):
            self.client.call_tool("login", five)

    with answering(tool_replies) as host, in_process(Agent, host) as (user, events):
        client = user.client
        for expect in ("5", outputs, {"0.text": "5"}):
            assert client.call_tool("add", five, expect=expect) == outputs
        assert list(client.pushes("stream_chunk", timeout=0)) == ["a"]
        assert client.call_tool("add", five, expect="5", answer=Answer("stream_chunk", "a")) == "a"
        client.reconnect()
        client.call_tool("book", {"send": [{"error": error}]}, allow_errors=["SOLD_OUT"])
        assert (events.good["login"], events.bad) == (2, {})
        client.call_tool("book", {"send": [{"ok": False, "error": error}]})
        assert (client.last_failure.code, events.bad.total(), violations()) == ("SOLD_OUT", 1, [])
        with ReadClient(user.environment) as reader:
            assert reader.call_tool("list", five) == outputs
        client.call_tool("add", five, expect="6")
        client.call_tool("add", {"send": [{"outputs": outputs, "error": error}]})
        client.call_tool("add", {"send": [{"outputs": outputs, "ok": False}]})
    assert violations() == sorted([PAYLOAD, SHAPE, SHAPE])


def test_echo_users_run_on_connect():
    user_class = type("User", (WebSocketEchoUser,), {"on_connect": lambda user: user.client.binary()})
    with serving(echo) as host, in_process(user_class, host) as (user, events):
        user.client.text()
    assert events.good == {"connect": 1, "echo binary": 1, "echo text": 1}


def test_a_hook_that_is_not_called_gets_a_warning(caplog):
    with in_process(type("Lamp", (F00DUser,), {"on_connect": lambda _: None}), "tcp://127.0.0.1:1"):
        assert "Lamp.on_connect" in caplog.text


@on_websocket
def test_a_request_that_timed_out_before_leaving_is_not_sent_on_the_next_connection(server):
    with in_process(WebSocketRpcUser, server.url, dialect="jsonrpc", timeout=0.5) as (user, _):
        client, departures = user.client, departures_of_this_thread()
        departures.is_due = True  # an overloaded event loop runs timers before its remaining callbacks
        try:
            assert client.call("echo", [1]) is None
            client.close()
            client.connect()
        finally:
            departures.go_on()
        client.connection.timeout_ns *= 60
        assert client.call("number", [2]) == 2
    assert (server.connections[-1], violations()) == (["number"], [])
