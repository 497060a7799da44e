"""Requests to stores in examples: their credentials are hidden, and large values are not formatted."""

import json
from collections import namedtuple
from types import SimpleNamespace

import pytest

from swarmproof.load.script.exchanges import RawExchange
from swarmproof.protocols.kv import KvReply, KvRequest
from swarmproof.records.examples.payloads import start_of

SECRET = "correcthorse"


@pytest.mark.parametrize(
    "request_with",
    [
        lambda name: KvRequest("put", name, SECRET),
        lambda name: KvRequest("cas", name, "new", SECRET),
        lambda name: KvRequest("put", "k", f'{{"{name}": "{SECRET}"}}'),
        lambda name: ("k", namedtuple("Login", [name])(SECRET)),
        lambda name: ("k", SimpleNamespace(**{name: SECRET})),
        lambda name: ("k", {name: {SECRET}}),
    ],
)
@pytest.mark.parametrize(("name", "expected"), [("password", "hello ***"), ("city", f"hello {SECRET}")])
def test_a_reply_hides_only_the_credentials_of_its_request(request_with, name, expected):
    raw = RawExchange("kv", "put", f"hello {SECRET}", None, request_with(name))
    assert raw.redacted(raw.credentials()).reply == expected


@pytest.mark.parametrize("value", ["x" * 10**6, bytes(10**6), [0] * 10**6], ids=["text", "bytes", "list"])
def test_only_the_start_of_a_large_value_is_formatted(value):
    assert 1000 <= len(repr(start_of(KvReply("ok", value), 1000))) < 5000


def test_a_small_payload_stays_as_it_is():
    reply = KvReply("ok", "value")
    assert start_of(reply, 1000) is reply


def test_a_store_shows_the_fields_that_it_used_by_name():
    raw = RawExchange("kv", "get", KvReply("OK", "Paris"), None, KvRequest("get", "city"))
    shown = raw.redacted(raw.credentials(), is_detailed=True)
    assert json.loads(shown.reply) == {"result": "OK", "value": "Paris"}
    assert json.loads(shown.request_body) == {"op": "get", "key": "city"}


def test_the_request_to_a_store_is_shown_without_its_credential():
    raw = RawExchange("kv", "put", KvReply("OK"), None, KvRequest("put", "password", SECRET))
    assert json.loads(raw.redacted(raw.credentials(), is_detailed=True).request_body)["value"] == "***"
