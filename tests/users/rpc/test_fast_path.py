"""Users without think time take a faster path, which must give the results of the general one."""

import json

import gevent
import pytest
from locust import constant

from swarmproof import JsonRpcUser, WebSocketRpcUser
from swarmproof.client.recording.expectations import ANY
from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.records.measurements.violations import PAYLOAD, SHAPE
from tests.load.in_process import in_process
from tests.users.rpc.guests.websocket import answering

RESULTS = [None, 1, True, {"a": 1}, {"a": True}, {"a": 1.0}, {"b": {"c": 1}}, float("nan"), "x" * 70_000]
REPLIES = [
    *({"result": result} for result in RESULTS),
    *({"result": "x" * size} for size in range(70, 90)),
    {"result": None, "error": {"code": 409, "message": "no"}},
    {"error": {"code": 500, "message": "no"}},
    {"result": 1, "error": None},
    {},
]
EXPECTATIONS = [ANY, 1, {}, {"a": 1}, {"a": None}, {"b.c": 1}, str, lambda result: result is None]


def play(server, think_s):
    user_class = type("Player", (JsonRpcUser,), {"wait_time": constant(think_s)})
    recorder.violations.counts.clear()
    with in_process(user_class, server.url) as (user, events):
        client, seen = user.client, []
        assert client.has_fast_path == (not think_s)
        for reply in REPLIES:
            for expect in EXPECTATIONS:
                result = client.call("raw", [reply], expect=expect, allow_errors=[409])
                seen.append((repr(result), type(client.last_failure)))
        with gevent.Timeout(0.01, False):
            client.call("raw", [], name="given up")
        with pytest.raises(TypeError):
            client.call("echo", [1], expect=lambda _: [])
        assert client.call("echo", [{1: 2}]) == {"1": 2}
        assert client.call("raw", [{"result": 1, "error": {}}]) is None
    return seen, events.good, events.bad, dict(recorder.violations.counts)


@pytest.mark.further
@pytest.mark.parametrize("server", ["ws"], indirect=True)
def test_both_paths_return_and_record_the_same(server):
    assert play(server, 0) == play(server, 1)


def play_strictly(url, dialect, think_s):
    user_class = type("Player", (WebSocketRpcUser,), {"wait_time": constant(think_s)})
    recorder.violations.counts.clear()
    members = [{"error": None}, {"jsonrpc": "2.0"}][:: 1 if dialect == "call" else -1]
    replies = [json.dumps(others | reply) for others in members for reply in [*REPLIES, {"result": 2**64 + 1}]]
    with in_process(user_class, url, dialect=dialect) as (user, events):
        client, seen = user.client, []
        assert client.has_fast_path == (not think_s)
        for reply in replies:
            for expect in EXPECTATIONS:
                result = client.call("raw", [reply], expect=expect, allow_errors=[409])
                failure = client.last_failure
                seen.append((repr(result), failure and (type(failure), str(failure), failure.sent)))
        with pytest.raises(LocalProtocolError):
            client.call("raw", [float("nan")])
    return seen, events.good, events.bad, dict(recorder.violations.counts)


@pytest.mark.further
@pytest.mark.parametrize("dialect", ["call", "jsonrpc"])
def test_both_paths_require_the_exact_format_of_a_dialect(dialect):
    with answering(lambda request: [{"id": request["id"]} | json.loads(request["params"][0])]) as url:
        seen, good, _, violations = fast = play_strictly(url, dialect, 0)
        assert fast == play_strictly(url, dialect, 1)
    assert (repr(2**64 + 1), None) in seen
    assert good["raw"]
    assert {kind for kind, _ in violations} == {PAYLOAD, SHAPE}
