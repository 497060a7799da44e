"""The contract of TCP and WebSocket clients, compared with what a server has logged."""

import time

import gevent
import pytest

from swarmproof import JsonRpcUser, NotDone, ServerError
from swarmproof.client.calls import pushes
from swarmproof.client.recording.failures import CheckFailed, ConnectionLost, ReplyTimeout, SetupFailed, UserCodeRaised
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.violations import DUPLICATE, PAYLOAD, SHAPE
from swarmproof.records.run.load_kinds import SETUP_NOT_REPEATED
from tests.load.in_process import in_process
from tests.users.rpc.guests.tcp import Guest, violations


def test_on_connect_precedes_the_requests_of_all_greenlets_on_every_connection(server):
    with in_process(Guest, server.url) as (user, events):
        for _ in range(2):
            calls = [gevent.spawn(user.client.call, "echo", [number]) for number in range(5)]
            assert [call.get(timeout=10) for call in calls] == list(range(5))
            user.client.call("hang up")
            assert isinstance(user.client.last_failure, ConnectionLost)
    assert server.connections == [["login", *["echo"] * 5, "hang up"]] * 2
    assert (user.session, events.good) == (2, {"connect": 2, "login": 2, "echo": 10})


@pytest.mark.extended
@pytest.mark.parametrize(
    ("on_connect", "cause"),
    [
        (lambda user: user.client.call("login", ["wrong"]), ServerError),
        (lambda user: user.client.call("hang up"), ConnectionLost),
        (lambda user: 1 / 0, UserCodeRaised),
    ],
)
def test_a_failing_on_connect_fails_the_request_without_a_storm(server, on_connect, cause):
    with in_process(type("Failing", (Guest,), {"on_connect": on_connect}), server.url) as (user, events):
        began = time.monotonic()
        for _ in range(6):
            user.client.connect()
        assert time.monotonic() - began > 0.5
        user.client.connector._backoff_s = 0
        assert user.client.call("echo", [1]) is None
        assert isinstance(user.client.last_failure.cause, cause)
    assert not any("echo" in methods for methods in server.connections)
    assert not events.good
    assert not violations()


@pytest.mark.further(keep=1)
def test_a_hanging_on_connect_ends_with_its_connection(server):
    hanging = type("Hanging", (Guest,), {"on_connect": lambda user: gevent.sleep(600)})
    with in_process(hanging, server.url, timeout=0.1, connect_deadline=0.5) as (user, _):
        assert user.client.call("echo", [1]) is None
        assert isinstance(user.client.last_failure, SetupFailed)
        assert not user.client.connection.is_open


def test_an_error_fails_its_request_unless_it_is_allowed(server):
    with in_process(JsonRpcUser, server.url) as (user, events):
        assert user.client.call("fail", [409], expect=True) is None
        assert user.client.call("fail", [500], allow_errors=[409]) is None
        assert user.client.call("fail", [409], allow_errors=[409]) is None
        assert user.client.last_failure.code == 409
        assert (user.client.call("echo", [None]), user.client.last_failure) == (None, None)
    assert (events.good["fail"], events.bad.total(), violations()) == (1, 2, [])
    assert recorder.evidence.unchecked == {"jsonrpc echo"}


@pytest.mark.parametrize(("raised", "is_refusal"), [(ServerError("busy", 7), False), (NotDone("sold out"), True)])
def test_a_check_can_find_an_error_in_a_result(server, raised, is_refusal):
    def check(user, sent, received):
        assert (sent, received) == (("echo", [1]), 1)
        raise raised

    with in_process(type("Checking", (JsonRpcUser,), {"check": check}), server.url) as (user, events):
        assert user.client.call("echo", [1]) is None
        assert user.client.last_failure.is_refusal is is_refusal
    assert (events.bad.total(), violations()) == (1, [])


def test_expect_accepts_the_right_results_and_no_others(server):
    cases = [
        (5, 5, 6),
        (1, 1.0, True),
        (None, None, 0),
        ({}, {}, {"a": 1}),
        ((1, 2), [1, 2], [2, 1]),
        (int, 0, False),
        ({"a.0": 1}, {"a": [1], "b": 2}, {"a": []}),
        (lambda result: result["n"] > 0, {"n": 1}, {}),
    ]
    with in_process(JsonRpcUser, server.url) as (user, events):
        for expect, right, wrong in cases:
            assert user.client.call("echo", [right], expect=expect) == right
            user.client.call("echo", [wrong], expect=expect)
            assert isinstance(user.client.last_failure, CheckFailed)
    assert (events.good["echo"], violations()) == (len(cases), [PAYLOAD] * len(cases))


def test_a_second_reply_is_a_violation_and_an_error_without_an_id_is_none(server):
    with in_process(JsonRpcUser, server.url) as (user, _):
        user.client.call("raw", [{"id": None, "error": {"code": 409, "message": "?"}}, {"result": 1}])
        assert user.client.last_failure.code is None
        user.client.call("raw", [{"result": 1}, {"result": 1}])
        assert user.client.call("echo", [2]) == 2
    assert violations() == [DUPLICATE]


@pytest.mark.further
def test_a_slow_call_times_out_without_a_violation(server):
    with in_process(JsonRpcUser, server.url, timeout=0.3) as (user, _):
        user.client.call("raw", [])
        assert isinstance(user.client.last_failure, ReplyTimeout)
        user.client.call("echo", [2])
    assert "missing reply" not in violations()


@pytest.mark.further
def test_malformed_messages_are_violations_and_slow_the_reconnects(server):
    with in_process(JsonRpcUser, server.url) as (user, _):
        began = time.monotonic()
        for _ in range(6):
            user.client.call("echo", [1])
            assert user.client.call("raw", ["{not json"]) is None
        assert time.monotonic() - began > 0.5
    assert violations() == [SHAPE] * 6


def test_a_message_beyond_our_limit_is_no_violation(server):
    with in_process(JsonRpcUser, server.url, max_message_bytes=1000) as (user, _):
        assert user.client.call("echo", ["x" * 2000]) is None
        assert "--max-message-bytes" in user.client.last_failure.text
    assert not violations()


def test_an_iterator_begins_with_the_pushes_of_the_latest_request(server):
    with in_process(JsonRpcUser, server.url) as (user, events):
        user.client.call("ticks", [1])
        user.client.call("ticks", [50])
        ticks = user.client.pushes("tick", timeout=10)
        assert [next(ticks) for _ in range(50)] == list(range(50))
        assert list(user.client.pushes("other", timeout=0.01)) == []
        user.client.notify("hang up")
        assert list(ticks) == []
    assert (events.good["push tick"], [name for name, _ in events.bad]) == (51, ["listen"])


def test_on_push_can_send_and_answer_but_not_wait(server):
    def on_push(user, name, payload):
        user.client.notify("seen", [payload])
        return user.client.call("echo", [1]) if name == "tick" else payload + 1

    with in_process(type("Answering", (JsonRpcUser,), {"on_push": on_push}), server.url) as (user, events):
        assert user.client.call("raw", [{"id": "q", "method": "ask", "params": 4}, {"result": 1}]) == 1
        assert user.client.call("ticks", [1]) is True
    assert server.connections[0][:3] == ["raw", "seen", "ticks"]
    assert server.answers == [{"jsonrpc": "2.0", "id": "q", "result": 5}]
    assert [name for name, _ in events.bad] == ["push tick"]


def test_a_flood_of_pushes_ends_the_connection(server, monkeypatch):
    monkeypatch.setattr(pushes, "FLOOD_NS", 100_000_000)
    block = gevent.monkey.get_original("time", "sleep")
    slow = type("Slow", (JsonRpcUser,), {"on_push": lambda *_: block(0.001)})
    with in_process(slow, server.url, timeout=15) as (user, _):
        user.client.call("flood")
        assert isinstance(user.client.last_failure, pushes.PushFlood)
    assert not violations()


def test_pushes_that_nobody_takes_are_bounded_and_the_gap_is_reported(server, monkeypatch):
    monkeypatch.setattr(pushes, "MAX_WAITING_BYTES", 3000)
    with in_process(JsonRpcUser, server.url) as (user, _):
        ticks = user.client.pushes()
        user.client.call("ticks", [100])
        user.client.call("echo", [1])
        kept = list(ticks)
        assert isinstance(user.client.last_failure, pushes.PushFlood)
    assert 0 < len(kept) < 15
    assert kept == list(range(len(kept)))


@pytest.mark.parametrize(
    ("user_class", "repeats", "is_noted"),
    [(JsonRpcUser, False, True), (JsonRpcUser, True, False), (Guest, False, False)],
)
def test_a_reconnect_without_the_requests_of_on_start_is_noted(server, user_class, repeats, is_noted):
    with in_process(user_class, server.url) as (user, _):
        user.client.start(lambda: user.client.call("login", ["right"]))
        user.client.call("hang up")
        assert not recorder.evidence.observed
        if repeats:
            user.client.call("login", ["right"])
        assert (user.client.call("private") is None) is is_noted
    assert [kind for kind, _ in recorder.evidence.observed] == [SETUP_NOT_REPEATED] * is_noted


def test_lanes_get_what_on_connect_stores_after_a_reconnect(server):
    with in_process(Guest, server.url, depth=2) as (user, _):
        user.client.connect()
        user._ProtocolUser__fan_out()
        (lane,) = user._lanes
        lane.lane_greenlet.kill()
        lane.client.call("hang up")
        lane.client.connect()
    assert lane.session == user.session == 2
