"""Requests that a push answers, calls with several replies, and pushes that come before the script asks."""

import contextlib
import json

import gevent
import pytest
from gevent.server import StreamServer
from websockets.server import ServerProtocol

from swarmproof import Answer, FramedUser, JsonRpcUser, Push, Reply, WebSocketMessagesUser, WebSocketRpcUser
from swarmproof.client.calls import pushes
from swarmproof.client.connections import streams
from swarmproof.client.recording.failures import CheckFailed, ConnectionLost, ReplyTimeout, ServerError
from swarmproof.judge import INVALID, VALID, judge
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.histories.operations import FAIL, INFO, OK
from swarmproof.records.measurements.violations import DUPLICATE, PAYLOAD
from swarmproof.workloads.ledger.recording.attempts import outcome, writing_attempts
from swarmproof.workloads.ledger.recording.blocks import Block
from tests.judge.synthetic import write_run
from tests.load.in_process import in_process
from tests.users.rpc.guests.ledgers import REF, STATUSES
from tests.users.rpc.guests.tcp import Guest, violations
from tests.users.rpc.scripted_server import ScriptedServer
from tests.users.rpc.seats import GUESTS, Service, receive_until

on_websocket = pytest.mark.parametrize("server", ["ws"], indirect=True)
on_tcp = pytest.mark.parametrize("server", ["tcp"], indirect=True)


def push(payload, name="done"):
    return json.dumps({"method": name, "params": payload})


def results(*values):
    return [{"result": value} for value in values]


def test_a_send_is_timed_until_its_push(server):
    times = {}
    with in_process(Guest, server.url) as (user, events):
        user.environment.events.request.add_listener(
            lambda name, response_time, **_: times.update({name: response_time})
        )
        steps = [push({"ref": 2}), push({"ref": 1}, "other"), 0.1, push({"ref": 1, "n": 5})]
        assert user.client.notify("play", steps, answer=Answer("done", {"ref": 1})) == {"ref": 1, "n": 5}
    assert times["play"] >= 100
    assert (events.good["play"], events.bad.total(), len(recorder.evidence.sends)) == (1, 0, 0)


def test_an_answer_can_depend_on_the_reply_that_it_overtakes(server):
    answer = Answer("done", match_for=lambda job: {"job": job}, expect={"job": int})
    with in_process(JsonRpcUser, server.url) as (user, _):
        for job in (7, 8):
            steps = [push({"job": 7}), push({"job": 8}), *results(job)]
            assert user.client.call("raw", steps, answer=answer) == {"job": job}
    assert not recorder.evidence.unchecked


@on_tcp
@pytest.mark.parametrize(
    ("method", "steps", "failure", "written"),
    [
        ("raw", [*results(1), push({"ref": REF, "ok": True})], type(None), OK),
        ("raw", [*results(1), push({"ref": REF, "ok": False})], CheckFailed, INFO),
        ("raw", [*results(REF), push({"ref": "other", "ok": True})], ReplyTimeout, INFO),
        ("fail", [409, REF], ServerError, FAIL),
        ("hang up", [REF], ConnectionLost, INFO),
    ],
)
def test_only_the_answer_acknowledges_a_write(server, method, steps, failure, written):
    answer = Answer("done", {"ref": REF}, expect={"ok": True}, timeout=0.1 if failure is ReplyTimeout else 20)
    with in_process(Guest, server.url) as (user, events), contextlib.closing(Block(REF)) as block:
        (user.client.notify if failure is ConnectionLost else user.client.call)(method, steps, answer=answer)
        assert isinstance(user.client.last_failure, failure)
    assert outcome(writing_attempts(block.attempts, REF), STATUSES) == written
    assert (events.bad.total(), violations()) == (written != OK, [PAYLOAD] * (failure is CheckFailed))


@on_tcp
def test_a_push_answers_one_request_that_was_sent_before_it(server):
    with in_process(JsonRpcUser, server.url) as (user, _):
        user.client.call("raw", [push(0), *results(1)])
        answer = Answer("done", int)
        sends = [gevent.spawn(user.client.notify, "play", steps, answer=answer) for steps in ([], [push(1), push(2)])]
        assert {send.get(timeout=10) for send in sends} == {1, 2}


@on_tcp
def test_a_missing_answer_leaves_the_node_and_a_switch_waits_for_answers(server):
    with contextlib.closing(ScriptedServer("tcp")) as other:
        host = f"{server.url},{other.url.removeprefix('tcp://')}"
        with in_process(JsonRpcUser, host) as (user, _):
            client = user.client
            assert client.notify("play", [], answer=Answer("done", 1, timeout=0.05)) is None
            waiting = gevent.spawn(client.notify, "play", [0.2, push(1)], answer=Answer("done", 1))
            receive_until(lambda: other.connections == [["play"]])
            client.switch_node()
            assert (client.call("echo", [2]), waiting.get(timeout=10)) == (2, 1)
    assert server.connections == [["play"], ["echo"]]


@pytest.mark.parametrize("named", [{}, {"match": 1, "match_for": str}, {"match_for": 1}, {"match": 1, "timeout": 0}])
def test_an_unclear_answer_is_refused(named):
    with pytest.raises((TypeError, ValueError)):
        Answer("done", **named)


@on_websocket
@pytest.mark.parametrize("user_class", [JsonRpcUser, WebSocketRpcUser])
def test_a_stream_has_several_replies_and_other_calls_have_one(server, user_class):
    with in_process(user_class, server.url, dialect="jsonrpc") as (user, _):
        client = user.client
        assert client.call("raw", results(1, 2, 3), stream=True) == 1
        assert client.call("raw", results(4, 5, 6), stream=True) == 4
        assert [next(client.replies(timeout=10)) for _ in range(2)] == [5, 6]
        for last in (1, 3):
            assert client.call("raw", results(1, 2, 3), stream=True, answer=Answer(match=last)) == last
        client.call("raw", [*results(1), {"error": {"code": 7, "message": "no"}}], stream=True, answer=Answer(match=3))
        assert (client.last_failure.code, violations()) == (7, [])
        client.call("raw", results(1, 1))
        client.call("echo", [1])
        with pytest.raises(RuntimeError):
            client.replies()
    assert violations() == [DUPLICATE]


@on_tcp
def test_a_forgotten_stream_is_not_accused(server, monkeypatch):
    monkeypatch.setattr(streams, "MAX_STREAMS", 1)
    with in_process(JsonRpcUser, server.url) as (user, events):
        user.client.call("echo", [1], stream=True)
        user.client.call("raw", [{"id": user.client.connection.last_id, "result": 2}, *results(1)], stream=True)
    assert (events.good[f"push {streams.FORGOTTEN}"], violations()) == (1, [])


@on_tcp
@pytest.mark.parametrize("stream", [False, True])
def test_the_next_step_after_duplicates_is_the_declaration(server, tmp_path, stream):
    run = write_run(tmp_path, [])
    recorder.start(run.path, "local")
    try:
        with in_process(JsonRpcUser, server.url) as (user, _):
            user.client.call("raw", results(1, 2), stream=stream)
            user.client.call("echo", [1])
    finally:
        recorder.stop()
    check = judge(run).check("protocol")
    assert (check.verdict, "stream=True" in check.next_step) == ((VALID, False) if stream else (INVALID, True))


class LineCodec:
    rest = b""

    def encode(self, request_id, payload):
        return json.dumps({"id": request_id, **payload}).encode() + b"\n"

    def receive_data(self, data):
        *lines, self.rest = (self.rest + data).split(b"\n")
        ids = [json.loads(line).get("id") for line in lines]
        return [Reply(id_, line) if id_ else Push("message", line) for id_, line in zip(ids, lines, strict=True)]


class Lines(FramedUser):
    abstract = True
    codec = LineCodec


class Messages(WebSocketMessagesUser):
    abstract = True

    def encode(self, request_id, message):
        return json.dumps({"id": request_id, **message})

    def reply_to(self, received):
        return json.loads(received).get("id")


def test_custom_protocols_have_answers_and_streams(server):
    with in_process(Messages if server.url.startswith("ws") else Lines, server.url) as (user, events):
        answer = Answer(match=lambda text: json.loads(text)["params"] == 2)
        found = user.client.send({"method": "play", "params": [push(1), push(2)]}, answer=answer)
        assert json.loads(found)["params"] == 2
        user.client.request({"method": "raw", "params": results(1, 2)}, stream=True)
        assert json.loads(next(user.client.replies(timeout=10)))["result"] == 2
    assert (events.good["request"], events.good["push request"], violations()) == (2, 1, [])


@pytest.mark.further
@pytest.mark.parametrize("library", GUESTS)
def test_real_libraries_answer_with_a_push(library, tmp_path):
    with Service(library, tmp_path).running() as service, in_process(GUESTS[library], service.url) as (user, _):
        _subscription = user.watch(user.client, 0)
        user.call(user.client, "add", 1, 2)
        arguments = {"socket.io": ("seats.book", REF), "graphql-ws": (f'mutation {{ book(ref: "{REF}") }}',)}
        answer = Answer("booked", lambda payload: REF in str(payload))
        found = user.client.call(*arguments.get(library, ("seats.book", [REF])), answer=answer)
    assert found in ([REF], {"booked": REF})


def test_pushes_outlast_a_pause_other_lanes_sends_of_on_push_and_a_reconnect(server):
    confirming = type("Confirming", (Guest,), {"on_push": lambda user, *_: user.client.notify("seen", [1])})
    with in_process(confirming, server.url) as (user, events):
        client, lane = user.client, user.client.for_lane(user)
        client.notify("play", [push(1), push(2), push(3)])
        receive_until(lambda: events.good["push done"] == 3)
        lane.call("raw", [push(4), *results(1)])
        assert list(lane.pushes("done", timeout=0)) == [4]
        assert 1 in client.pushes("done", timeout=0)
        lane.call("hang up")
        assert list(client.pushes("done", timeout=0)) == [2, 3]


@on_tcp
@pytest.mark.parametrize("limit", ["MAX_WAITING_BYTES", "MAX_UNWANTED_BYTES"])
def test_an_overflow_fails_the_next_iterator_that_it_concerns(server, monkeypatch, limit):
    monkeypatch.setattr(pushes, limit, 3000)
    with in_process(type("Idle", (JsonRpcUser,), {}), server.url) as (user, events):
        user.client.notify("play", [*(push(number, "tick") for number in range(100)), push(1)])
        receive_until(lambda: events.good["push done"])
        assert len(user.client.inbox.unread.arrivals) < 15
        assert (list(user.client.pushes("done", timeout=0)), events.bad.total()) == ([1], 0)
        assert list(user.client.pushes("tick", timeout=0)) == []
        assert isinstance(user.client.last_failure, pushes.PushFlood)
        list(user.client.pushes("tick", timeout=0))
    assert events.bad.total() == 1


@pytest.mark.parametrize("waits", [False, True])
def test_a_greeting_in_the_handshake_waits_for_on_connect(waits):
    responses = []

    def greet(sock, _):
        protocol = ServerProtocol()
        protocol.receive_data(sock.recv(65536))
        protocol.send_response(protocol.accept(protocol.events_received()[0]))
        protocol.send_text(b'{"id": "q", "method": "hello", "params": 4}')
        sock.sendall(b"".join(protocol.data_to_send()))
        protocol.receive_data(sock.recv(65536))
        responses.append(json.loads(protocol.events_received()[0].data)["result"])
        sock.recv(65536)

    class Greeted(JsonRpcUser):
        def on_connect(self):
            self.summand = 1
            receive_until(lambda: responses or not waits)

        def on_push(self, name, payload):
            return payload + self.summand

    with StreamServer(("127.0.0.1", 0), greet) as server:
        server.start()
        with in_process(Greeted, f"ws://127.0.0.1:{server.server_port}") as (user, events):
            assert next(user.client.pushes("hello", timeout=10)) == 4
            receive_until(lambda: responses)
    assert (responses, events.bad.total()) == ([5], 0)
