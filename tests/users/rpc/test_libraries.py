"""Each RPC user against its real server library, in this process."""

import contextlib
from types import SimpleNamespace

import gevent.event
import pytest

from swarmproof.load.tracking.recorder import recorder
from swarmproof.workloads.ledger.readers.listener import Listener
from tests.load.in_process import in_process
from tests.users.rpc.seats import GUESTS, TOKEN, GraphQLGuest, JsonGuest, Service, receive_until


@contextlib.contextmanager
def listening(listen, user, user_class=None):
    listener = Listener(listen, SimpleNamespace(login=None, host=None, user=user_class), user.environment)
    listener._started_ns = 1
    try:
        yield listener
    finally:
        listener.stop()


@pytest.mark.parametrize("library", GUESTS)
def test_calls_errors_and_pushes_equal_the_servers_log_across_a_kill(library, tmp_path):
    service = Service(library, tmp_path)
    with contextlib.ExitStack() as stack:
        for life in range(2):
            with service.running():
                if not life:
                    user, events = stack.enter_context(in_process(GUESTS[library], service.url))
                assert user.call(user.client, "add", 2, 3) == 5
                refs = user.watch(user.client, 0)
                results = [user.call(user.client, "seats.book", f"{life}-{number}") for number in range(5)]
                assert (results, user.client.last_failure.code) == ([True] * 4 + [None], 409)
                assert [next(refs) for _ in service.booked()] == service.booked()
            assert list(refs) == []
    calls = service.calls()
    assert (events.good["login"], events.good["seats.book"]) == (calls["login ok"], calls["seats.book ok"]) == (2, 8)
    assert sorted(name for name, _ in events.bad.elements()) == ["listen"] * 2 + ["seats.book"] * 2
    assert events.good["push booked"] == 4 + 8
    assert not recorder.violations.examples


def test_a_listeners_user_keeps_its_position_across_connections(tmp_path):
    class Resuming(JsonGuest):
        position = 0

        def on_connect(self):
            self.client.call("login", [TOKEN])
            self.client.call("seats.watch", [self.position])

        def on_push(self, name, payload):
            self.position += 1

    with (
        Service("rpc-websockets", tmp_path).running() as service,
        in_process(JsonGuest, service.url) as (user, _),
        listening(lambda client: next(client.pushes()), user, Resuming) as listener,
    ):
        user.client.call("rpc.on", ["news"])
        for count, ref in enumerate("abc", 1):
            user.client.call("seats.book", [ref])
            assert next(user.client.pushes("news", timeout=10)) == [ref]
            receive_until(lambda count=count: listener.reconnections >= count)
        assert listener.received(None) == ["a", "b", "c"]


def test_a_listener_subscribes_again_if_its_connection_ends_between_two_calls(server):
    def listen(client):
        client.call("echo", ["subscribe"])
        if len(server.connections) == 1:
            client.notify("hang up")
            client.protocol.connection.wait_for(gevent.event.Event(), 10)
        return client.pushes()

    anonymous = type("Anonymous", (JsonGuest,), {"on_connect": lambda self: None})
    with in_process(anonymous, server.url) as (user, _), listening(listen, user) as listener:
        receive_until(lambda: server.connections == [["echo", "hang up"], ["echo"]])
        assert not listener.doubt


@pytest.mark.parametrize(("attribute", "code"), [("connection_params", "4403"), ("headers", "401")])
def test_a_listener_whose_handshake_is_refused_proves_no_loss(attribute, code, tmp_path):
    expired = type("Expired", (GraphQLGuest,), {attribute: {"Authorization": "expired"}})
    with (
        Service("graphql-ws", tmp_path).running() as service,
        in_process(expired, service.url) as (user, _),
        listening(lambda client: user.watch(client, 0), user) as listener,
    ):
        receive_until(lambda: listener.reconnections)
        assert code in listener.doubt
