"""WebSocket messages of one's own: answers go to their requests, and what the server says by itself is counted."""

import json
import time
from typing import Any

import gevent
import pytest
from websockets.sync.server import Server

from swarmproof import WebSocketMessagesUser
from swarmproof.client.connections.batched import BatchedConnection
from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.calls.messages import Push
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.roles import Role
from swarmproof.records.measurements.violations import PAYLOAD
from tests.documents import ticker_server
from tests.documents.ticker_server import TRADES
from tests.load.in_process import in_process
from tests.users.websocket_users.ticker import Subscriber, TickerUser, host, server

__all__ = ["server"]  # a fixture


class InOrder(WebSocketMessagesUser):
    """A protocol without ids."""

    abstract = True
    has_ids = False

    def encode(self, request_id: int, message: Any) -> str:
        return json.dumps({"id": 0, "op": "price", "wrong": message})


def test_each_answer_goes_to_its_request(server: Server) -> None:
    with in_process(TickerUser, host(server)) as (user, told):
        answers = [user.client.request({"op": "price"}, name="price") for _ in range(20)]
        assert all(json.loads(answer or "")["price"] == 42 for answer in answers)
        assert told.good["price"] == 20
        assert not told.bad


def test_a_wrong_answer_is_a_failure_and_a_violation(server: Server) -> None:
    with in_process(TickerUser, host(server)) as (user, told):
        assert user.client.request({"op": "price", "wrong": 7}, name="price") is None
        assert told.bad == {("price", PAYLOAD): 1}


def test_without_ids_answers_come_in_order(server: Server) -> None:
    with in_process(InOrder, host(server)) as (user, told):
        clients = [user.client, *(user.client.for_lane(user) for _ in range(7))]
        user.client.connect()
        asked = [gevent.spawn(client.request, number) for number, client in enumerate(clients)]
        gevent.joinall(asked, timeout=10, raise_error=True)
        assert [json.loads(greenlet.value)["price"] for greenlet in asked] == list(range(8))
        assert not told.bad


def test_messages_leave_in_the_order_of_their_encoding(server: Server) -> None:
    encoded, written = [], []

    class Numbering(TickerUser):
        abstract = True

        def encode(self, request_id: int, message: Any) -> str:
            encoded.append(super().encode(request_id, message | {"padding": "x" * 10 * len(encoded)}))
            return encoded[-1]

    with in_process(Numbering, host(server)) as (user, _):
        user.client.connect()
        connection = user.client.connection
        assert isinstance(connection, BatchedConnection)
        connection.sock_send = lambda data: written.append(len(data)) or connection.sock.send(data)
        callers = [gevent.spawn(call, {"op": "price"}) for call in (user.client.request, user.client.send)]
        gevent.joinall(callers, timeout=10, raise_error=True)
        assert written == [len(text) + 6 for text in encoded]  # with the head and the mask


def test_what_the_server_says_by_itself_is_counted_and_timed(server: Server) -> None:
    recorder.latency.reset()
    with in_process(Subscriber, host(server)) as (user, told):
        with gevent.Timeout(10):
            while told.good["trade"] < TRADES:
                user.client.listen(0.01)
        assert user.client.request({"op": "price"}, name="price")
        assert told.good == {"connect": 1, "subscribed": 1, "trade": TRADES, "price": 1}
        assert not told.bad
        assert {recorder.evidence.roles[f"websocket {name}"] for name in ("trade", "subscribed")} == {Role.PUSH}


def test_an_answer_to_a_push_that_crosses_the_goodbye_is_no_failure(server: Server) -> None:
    sent = []

    class Answering(Subscriber):
        abstract = True

        def on_push(self, name: str, payload: Any) -> None:
            sent.append(self.client.send({"op": "price"}, name="pong"))

    with in_process(Answering, host(server)) as (user, told), gevent.Timeout(10):
        user.client.connect()
        user.client.connection.close_later()
        user.client.inbox.deliver(Push("", '{"trade": 1}'), 12, False)
        assert sent[-1] is False
        assert not told.bad


def test_intervals_between_the_servers_messages_are_not_part_of_all(server: Server) -> None:
    class Undated(Subscriber):
        abstract = True

        def sent_at(self, received: str | bytes) -> None:
            return None

    recorder.gather()
    recorder.latency.reset()
    recorder.evidence = Evidence()
    with in_process(Undated, host(server)) as (user, told), gevent.Timeout(10):
        while told.good["trade"] < TRADES:
            user.client.listen(0.01)
        assert user.client.request({"op": "price"}, name="price")
    store = LatencyStore()
    store.add(recorder.flush())
    assert store.histogram("websocket trade").total == TRADES
    assert store.histogram().total == 1, "only price"


def test_a_delivery_time_ends_when_the_push_arrives(server):
    seen_s = []

    class SlowParser(Subscriber):
        abstract = True
        subscriptions = ()

        def sent_at(self, received):
            seen_s.append(time.time())
            time.sleep(0.1)
            return super().sent_at(received)

    recorder.gather()
    recorder.latency.reset()
    recorder.evidence = Evidence()
    with in_process(SlowParser, host(server)) as (user, _), gevent.Timeout(10):
        user.client.connect()
        sent_s = time.time() - 0.05
        user.client.inbox.deliver(Push("", json.dumps({"trade": 1, "at": sent_s})), 40, False)
    store = LatencyStore()
    store.add(recorder.flush())
    assert 0.045 < store.histogram("websocket trade").max_us / 1e6 < seen_s[0] - sent_s + 0.005


def test_other_pushes_do_not_hide_the_interval_between_two_of_one_name(server: Server) -> None:
    class Unsubscribed(Subscriber):
        abstract = True
        subscriptions = ()

    recorder.gather()
    recorder.latency.reset()
    with in_process(Unsubscribed, host(server)) as (user, _):
        user.client.connect()
        for name, pause_s in ("trade", 0.2), ("subscribed", 0), ("trade", 0):
            user.client.inbox.deliver(Push("", json.dumps({name: 1})), 12, False)
            gevent.sleep(pause_s)
    store = LatencyStore()
    store.add(recorder.flush())
    assert store.histogram("websocket trade").max_us >= store.histogram("websocket subscribed").max_us > 100_000


def test_a_connection_that_ends_while_a_user_listens_is_a_failure(server: Server) -> None:
    with in_process(Subscriber, host(server)) as (user, told):
        user.client.send({"op": "leave"})
        user.client.listen(10)
        assert [name for name, _ in told.bad] == ["listen"]


def test_a_message_that_reply_to_cannot_read_is_the_servers_failure(server: Server) -> None:
    with in_process(TickerUser, host(server)) as (user, told):
        assert user.client.request({"op": "babble"}, name="price") is None
        assert told.bad == {("price", "malformed reply: reply_to cannot read it"): 1}


def test_a_wrong_message_of_the_servers_own_is_a_failure(server: Server) -> None:
    class Strict(Subscriber):
        abstract = True

        def check(self, sent: Any, received: str | bytes) -> str:
            assert sent is None
            return "" if json.loads(received).get("trade") != 2 else "the second trade again"

    with in_process(Strict, host(server)) as (user, told):
        with gevent.Timeout(10):
            while told.good["trade"] + told.bad.total() < TRADES:
                user.client.listen(0.01)
        assert told.bad == {("trade", PAYLOAD): 1}


@pytest.mark.parametrize("is_answered", [False, True])
@pytest.mark.parametrize("method", ["request", "send"])
def test_the_wait_after_a_subscription_counts_only_if_the_server_answers_it(
    server: Server, monkeypatch: pytest.MonkeyPatch, method: str, is_answered: bool
) -> None:
    class Greeter(WebSocketMessagesUser):
        abstract = True
        subscriptions = ({"op": "hello"},)
        encode, reply_to = TickerUser.encode, TickerUser.reply_to

    def answer(request: dict[str, Any]) -> dict[str, Any]:
        if request["op"] == "hello":
            if not is_answered:
                return {}
            time.sleep(0.3)  # longer than the client waits
        return {"id": request["id"]}

    monkeypatch.setattr(ticker_server, "answer", answer)
    with in_process(Greeter, host(server)) as (user, _):
        assert user.client.request({"op": "price"})
        user.client.close()
        recorder.gather()
        recorder.latency.reset()
        began_ns = time.monotonic_ns()
        user.client.pace.returned(began_ns)
        assert getattr(user.client, method)({"op": "price"}, name="price")
        took_us = (time.monotonic_ns() - began_ns) / 1000
    store = LatencyStore()
    store.add(recorder.flush())
    for name in "connect", "price":
        recorded_us = store.histogram(f"websocket {name}").max_us
        assert recorded_us > 200_000 if is_answered else 0 < recorded_us < took_us - 200_000
