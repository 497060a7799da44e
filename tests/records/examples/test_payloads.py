"""Requests to stores in examples: their credentials are hidden, and large values are not formatted."""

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
