"""GraphQLWebSocketUser against the graphql-ws package."""

import contextlib

import gevent
import pytest

from swarmproof.client.recording.failures import ConnectionLost, ServerError, SessionRefused
from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.calls.graphql_ws import WRONG_SUBPROTOCOL
from swarmproof.records.measurements.violations import PAYLOAD
from swarmproof.workloads.ledger.recording.blocks import Block
from tests.load.in_process import in_process
from tests.users.rpc.scripted_server import ScriptedServer
from tests.users.rpc.seats import GraphQLGuest, Service, receive_until

LONG = "subscription { count(to: 100000) }"


@pytest.fixture(scope="module")
def service(tmp_path_factory):
    with Service("graphql-ws", tmp_path_factory.mktemp("seats")).running() as running:
        yield running


def test_a_call_returns_its_data_and_is_named_after_its_operation(service):
    with in_process(GraphQLGuest, service.url) as (user, events):
        assert user.client.query("{ sum: add(a: 2, b: 3) }", expect={"sum": 5}) == {"sum": 5}
        assert user.client.call("query A { fail } query B { list }", operation_name="B") == {"list": []}
        assert user.client.call("{ add(a: 2, b: 3) }", expect={"add": 6}) is None
        with pytest.raises(ValueError, match="subscribe"):
            user.client.call(LONG)
    assert events.good == {"connect": 1, "login": 1, "add": 1, "B": 1}
    assert [example.kind for example in recorder.violations.examples] == [PAYLOAD]


def test_errors_fail_a_call_even_beside_data(service):
    with in_process(GraphQLGuest, service.url) as (user, events):
        client = user.client
        assert client.call('{ list fail(code: "GONE") }') is None
        assert (client.last_failure.code, client.last_failure.data["data"]) == ("GONE", {"list": [], "fail": None})
        client.call('query Allowed { fail(code: "GONE") }', allow_errors=["GONE"])
        client.call('query Mixed { a: fail(code: "GONE") b: fail(code: "BUG") }', allow_errors=["GONE"])
        client.call("{ unknown }")
        assert isinstance(client.last_failure, ServerError)
        client.call("{ unclosed")
        assert isinstance(client.last_failure, ConnectionLost)
        assert "4500: Syntax Error" in str(client.last_failure)
    assert [name for name, _ in events.bad] == ["list", "Mixed", "unknown", "unclosed"]
    assert not recorder.violations.examples


def test_subscriptions_of_one_name_are_kept_apart_and_end_with_their_source(service):
    with in_process(GraphQLGuest, service.url) as (user, events):
        complete = user.client.subscribe("subscription { count(to: 3) }")
        broken = user.client.subscribe("subscription { count(to: 1, fails: true) }")
        assert ([data["count"] for data in complete], user.client.last_failure) == ([0, 1, 2], None)
        assert list(broken) == [{"count": 0}]
        assert isinstance(user.client.last_failure, ServerError)
    assert (events.good["subscribe count"], events.good["push count"], events.bad.total()) == (2, 4, 1)


@pytest.mark.parametrize(
    "use",
    [
        lambda client: next(client.subscribe(LONG)),
        lambda client: [gevent.sleep(0.02) for _ in client.subscribe(LONG, timeout=0.1)],
        lambda client: client.subscribe(LONG, timeout=0.1),
    ],
    ids=["dropped", "read slowly until its timeout", "never read"],
)
def test_the_server_learns_that_a_subscription_has_ended(service, use):
    with in_process(GraphQLGuest, service.url) as (user, events), gevent.Timeout(20):
        user.client.connect()
        before = service.calls()["count ended"]
        use(user.client)
        receive_until(lambda: service.calls()["count ended"] > before)
    assert not events.bad
    assert not recorder.violations.examples


def test_a_subscription_of_on_connect_lasts_and_is_made_on_every_connection(service):
    subscriber = type("Subscriber", (GraphQLGuest,), {"on_connect": lambda self: self.client.subscribe(LONG)})
    with in_process(subscriber, service.url) as (user, _):
        for _ in range(2):
            pushes = user.client.pushes("count", timeout=10)
            assert [next(pushes)["count"] for _ in range(4)] == [0, 1, 2, 3]
            user.client.close()


def test_a_failed_subscription_of_on_connect_fails_the_listener_and_is_made_again(service):
    def on_connect(user):
        user.client.subscribe("subscription { count(to: 0, fails: true) }")

    with in_process(type("Subscriber", (GraphQLGuest,), {"on_connect": on_connect}), service.url) as (user, events):
        failures_ms = []
        user.environment.events.request.add_listener(
            lambda name, response_time, **_: name == "listen" and failures_ms.append(response_time)
        )
        for _ in range(2):
            user.client.listen(10)
            assert isinstance(user.client.last_failure.cause, ServerError)
    assert (events.good["subscribe count"], failures_ms) == (2, [0, 0])


def test_only_a_mutation_counts_as_a_ledgers_write(service):
    with in_process(GraphQLGuest, service.url) as (user, _), contextlib.closing(Block("r0123456789")) as block:
        user.client.query("{ list }")
        user.client.mutate('mutation { login(token: "wrong") }')
    assert [attempt.writes for attempt in block.attempts] == [False, True]


def test_a_wrong_token_is_named(service):
    anonymous = type("Anonymous", (GraphQLGuest,), {"connection_params": None})
    with in_process(anonymous, service.url) as (user, events):
        user.client.connect_deadline_s = 0
        assert list(user.client.subscribe(LONG)) == []
    assert isinstance(user.client.last_failure, SessionRefused)
    assert "4403: Forbidden" in str(user.client.last_failure)
    assert not events.good


def test_a_server_without_the_subprotocol_is_named():
    with (
        contextlib.closing(ScriptedServer("ws")) as server,
        in_process(GraphQLGuest, server.url) as (user, _),
    ):
        user.client.connect_deadline_s = 0
        user.client.call("{ list }")
    assert WRONG_SUBPROTOCOL in str(user.client.last_failure)
