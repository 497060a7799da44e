"""The graphql-transport-ws codec, and the names of operations."""

import contextlib
import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.protocols.calls import graphql_ws
from swarmproof.protocols.calls.graphql_documents import operation_of
from swarmproof.protocols.calls.graphql_ws import WRONG_SUBPROTOCOL, GraphQLCodec, Request
from swarmproof.protocols.calls.messages import ErrorReply, Push, Reply, StreamEnd
from swarmproof.protocols.errors import RemoteProtocolError
from tests.protocols.calls.values import VALUES, dump

NEXT = {"type": "next", "payload": {"data": {"a": 1}}}
ERROR = {"type": "error", "payload": [{"message": "no"}]}
COMPLETE = {"type": "complete"}
SUBSCRIPTION = Request("subscription {a}", None, None, "a", is_stream=True)


def new_codec():
    codec = GraphQLCodec({})
    codec.encode(1, Request("{a}", None, None, "a"))
    codec.encode(2, SUBSCRIPTION)
    return codec


@pytest.mark.parametrize(
    ("document", "expected"),
    [
        ("{ x: seats { id } }", ("query", "seats")),
        ("# query No {\nmutation Book($a: In = {b: 1}) { book }", ("mutation", "Book")),
        ("fragment F on T { a { b } } subscription @live(a: 1) { booked { ...F } }", ("subscription", "booked")),
        ('query($a: S = """ ") \\""" { """) { ... on Query { subscription } }', ("query", "subscription")),
        ("", ("query", "query")),
    ],
)
def test_an_operation_is_named(document, expected):
    assert operation_of(document) == expected


@given(st.text('{}()"#\\:@. \na', max_size=20))
def test_no_string_changes_the_name_and_any_document_has_one(text):
    assert operation_of(f"mutation($a: S = {json.dumps(text)}) {{ book }}") == ("mutation", "book")
    assert operation_of(text).name


@pytest.mark.parametrize(
    ("wire_id", "messages", "kinds"),
    [
        ("1", [NEXT, NEXT, COMPLETE], [Reply, Push, None]),
        ("1", [NEXT, COMPLETE, NEXT], [Reply, None, Reply]),  # which the connection reports as a duplicate
        ("1", [ERROR, COMPLETE], [ErrorReply, None]),
        ("1", [COMPLETE], [ErrorReply]),
        ("1", [NEXT | {"payload": {}}], [ErrorReply]),
        ("s2", [NEXT, ERROR, COMPLETE], [Push, StreamEnd, None]),
    ],
)
def test_the_messages_of_an_operation(wire_id, messages, kinds):
    codec = new_codec()
    decoded = [codec.decode(dump(message | {"id": wire_id}), True) for message in messages]
    assert [message and type(message) for message in decoded] == kinds


def test_subscriptions_are_bounded_and_results_after_unsubscribing_are_dropped(monkeypatch):
    monkeypatch.setattr(graphql_ws, "MAX_SUBSCRIPTIONS", 1)
    codec = new_codec()
    with pytest.raises(ValueError, match="on_connect"):
        codec.encode(3, SUBSCRIPTION)
    assert [codec.unsubscribe("s2") for _ in range(2)] == [b'{"id":"s2","type":"complete"}', None]
    assert codec.decode(dump(NEXT | {"id": "s2"}), True) is None


def test_a_ping_is_answered_and_a_legacy_keepalive_is_named():
    codec = new_codec()
    for kind in ("ping", "connection_ack", "ka"):
        codec.decode(dump({"type": kind}), True)
    assert codec.outbox == [b'{"type":"connection_init","payload":{}}', b'{"type":"pong"}']
    assert (codec.ready, codec.finished) == (False, WRONG_SUBPROTOCOL)


@pytest.mark.further
@given(
    kind=st.sampled_from(["next", "error", "complete", None]),
    wire_id=st.sampled_from(["1", "s2", "9" * 5000, "²", 1, []]),
    payload=VALUES | st.dictionaries(st.sampled_from(["data", "errors"]), VALUES),
)
def test_garbage_raises_nothing_but_protocol_errors(kind, wire_id, payload):
    with contextlib.suppress(RemoteProtocolError):
        message = new_codec().decode(dump({"type": kind, "id": wire_id, "payload": payload}), True)
        assert not isinstance(message, Reply) or not payload.get("errors")


@pytest.mark.parametrize(
    "payload", [{"message": "Forbidden"}, "Forbidden", [{"message": "Forbidden"}], {"why": "Forbidden"}]
)
def test_a_refused_login_has_the_reason_of_the_server(payload):
    codec = new_codec()
    codec.decode(dump({"type": "connection_error", "payload": payload}), True)
    assert (codec.ready, "Forbidden" in codec.finished) == (False, True)
