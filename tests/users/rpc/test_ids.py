"""Servers that cut request ids, or send errors without one."""

import gevent
import pytest

from swarmproof import JsonRpcUser, Reply, ServerError, WebSocketRpcUser
from swarmproof.client.connections.request_ids import json_request_ids
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.violations import UNKNOWN_ID
from swarmproof.records.run.load_kinds import CUT_IDS, UNRETURNED_IDS
from tests.load.in_process import in_process
from tests.users.rpc.guests.custom_protocols import Codec, Framed, Messages, on_tcp, on_websocket
from tests.users.rpc.seats import receive_until, time_out

NO_ID = {"id": None, "error": {"code": -32600, "message": "Invalid Request"}}


def failed_names(events):
    return [name for name, _ in events.bad.elements()]


def test_the_error_for_a_notification_fails_no_call(server):
    with in_process(JsonRpcUser, server.url) as (user, events):
        for _ in range(3):
            user.client.notify("log", "text")
            assert user.client.call("raw", [NO_ID, {"result": 3}]) == 3
        receive_until(lambda: events.bad.total() == 3)
    assert failed_names(events) == ["push error"] * 3


@on_websocket
def test_an_error_without_an_id_fails_only_the_unanswered_request(server):
    with in_process(Messages, server.url) as (user, events):
        user.client.connect()
        calls = [gevent.spawn(user.client.request, call, call[0]) for call in (["raw", NO_ID], ["echo", 1])]
        calls[1].get(timeout=20)
        time_out(user.client, calls[0])
        assert isinstance(user.client.last_failure, ServerError)
        assert user.client.last_failure.code is None
    assert (failed_names(events), events.good["echo"], recorder.violations.examples) == (["raw"], 1, [])
    assert recorder.evidence.seconds_observed(UNRETURNED_IDS)


@on_tcp
@pytest.mark.parametrize(
    ("bits", "added", "observed", "violations"),
    [(31, 0, [], []), (53, 0, [CUT_IDS], []), (53, 9, [UNRETURNED_IDS], [UNKNOWN_ID]), (31, 9, [], [UNKNOWN_ID])],
)
def test_a_cut_id_is_no_violation_but_a_wrong_one_is(server, monkeypatch, *, bits, added, observed, violations):
    # A wrong id could otherwise belong to a connection of an earlier test.
    monkeypatch.setattr(json_request_ids, "_lanes", 0)

    class Cutting(Codec):
        def read(self, message):
            return Reply(message["id"] % 2**32 + added, message["result"])

    with in_process(type("Own", (Framed,), {"codec": Cutting, "id_bits": bits}), server.url) as (user, _):
        call = gevent.spawn(user.client.request, ["echo", 1], expect=1)
        receive_until(lambda: call.ready() or recorder.evidence.observed or recorder.violations.examples)
        assert (time_out(user.client, call) is None) == bool(observed or violations)
    assert [kind for kind, _ in recorder.evidence.observed] == observed
    assert [example.kind for example in recorder.violations.examples] == violations


@on_websocket
@pytest.mark.parametrize("user_class", [JsonRpcUser, WebSocketRpcUser])
def test_a_request_of_the_server_is_not_found_without_on_push(server, user_class):
    with in_process(user_class, server.url, dialect="jsonrpc") as (user, _):
        user.client.call("raw", ['{"id": 7, "method": "who"}', {"result": 1}])
        receive_until(lambda: server.answers)
    assert [(answer["id"], answer["error"]["code"]) for answer in server.answers] == [(7, -32601)]
