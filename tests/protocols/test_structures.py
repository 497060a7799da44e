"""Requests and replies about structures: bytes pinned, limits kept, and every way of cutting them."""

from pathlib import Path
from typing import Any

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.protocols.frames import FRAME_TOO_LARGE, encode_frame
from swarmproof.protocols.structures import (
    MALFORMED_REPLY,
    MALFORMED_REQUEST,
    MAX_LEASE_MS,
    MAX_NAME_CHARACTERS,
    MAX_NUMBER,
    MAX_STEPS,
    MAX_TEXT_CHARACTERS,
    OK,
    OPERATIONS,
    REFUSED,
    MessageDecoder,
    Reply,
    Request,
    decode_reply,
    decode_request,
    encode_reply,
    encode_request,
)
from tests.protocols.streams import assert_decodes_however_it_is_cut, assert_survives, cut, cut_places, feed

PAGE = (Path(__file__).parents[2] / "docs/reference/protocols" / "structures.md").read_text("utf-8")

STEPS = [["append", "x", "3,"], ["r", "x", None]]
PINNED = [
    (Request(7, "add", ("seen", 42)), "0000000c 94 07 a3616464 a47365656e 2a"),
    (
        Request(8, "transaction", (STEPS,)),
        "00000022 93 08 ab7472616e73616374696f6e 92 93a6617070656e64a178a2332c 93a172a178c0",
    ),
]
PINNED_REPLIES = [
    (Reply(7, OK), "00000006 93 07 a26f6b c0"),
    (Reply(8, OK, ["3,"]), "00000009 93 08 a26f6b 91 a2332c"),
]

names = st.text(st.characters(exclude_categories=["Cs"]), min_size=1, max_size=20)
numbers = st.integers(-MAX_NUMBER, MAX_NUMBER)
steps = st.lists(
    st.one_of(
        st.tuples(st.sampled_from(["append", "w"]), names, names).map(list),
        st.tuples(st.just("r"), names, st.none()).map(list),
    ),
    min_size=1,
    max_size=5,
)
requests = st.one_of(
    st.builds(Request, numbers, st.just("transaction"), st.tuples(steps)),
    st.builds(Request, numbers, st.just("send"), st.tuples(names, names)),
    st.builds(Request, numbers, st.sampled_from(["add", "increment", "release"]), st.tuples(names, numbers)),
    st.builds(Request, numbers, st.sampled_from(["receive", "members", "count"]), st.tuples(names)),
    st.builds(Request, numbers, st.just("acquire"), st.tuples(names, st.integers(1, MAX_LEASE_MS))),
)


def new_decoder() -> MessageDecoder[Request]:
    return MessageDecoder(decode_request)


@pytest.mark.parametrize(("request_", "pinned"), PINNED, ids=lambda value: str(value)[:40])
def test_a_request_has_the_pinned_bytes(request_: Request, pinned: str) -> None:
    assert encode_request(request_) == bytes.fromhex(pinned)
    assert new_decoder().receive_data(bytes.fromhex(pinned)) == [request_]


@pytest.mark.parametrize(("reply", "pinned"), PINNED_REPLIES, ids=lambda value: str(value)[:40])
def test_a_reply_has_the_pinned_bytes(reply: Reply, pinned: str) -> None:
    assert encode_reply(reply) == bytes.fromhex(pinned)
    assert MessageDecoder(decode_reply).receive_data(bytes.fromhex(pinned)) == [reply]


def test_the_page_has_every_operation_and_limit() -> None:
    assert [name for name in OPERATIONS if f"| `{name}` |" not in PAGE] == []
    for limit in (MAX_NAME_CHARACTERS, MAX_TEXT_CHARACTERS, MAX_STEPS):
        assert f"{limit:,}" in PAGE


def test_requests_decode_the_same_however_they_are_cut() -> None:
    data = b"".join(encode_request(request) for request, _ in PINNED)
    assert_decodes_however_it_is_cut(new_decoder, data, [request for request, _ in PINNED])


def test_what_came_before_a_malformed_request_is_still_delivered() -> None:
    good = encode_request(PINNED[0][0])
    bad = encode_frame(msgpack.packb([9, "add", "seen"]))
    assert_decodes_however_it_is_cut(new_decoder, good + bad, [PINNED[0][0]], MALFORMED_REQUEST)
    assert_decodes_however_it_is_cut(new_decoder, good + b"\xff\xff\xff\xff", [PINNED[0][0]], FRAME_TOO_LARGE)


@given(st.lists(requests, max_size=5), cut_places)
def test_requests_come_back_as_they_went(sent: list[Request], places: list[int]) -> None:
    assert feed(new_decoder(), cut(b"".join(map(encode_request, sent)), places)) == sent


plain = st.recursive(
    st.none() | st.booleans() | st.integers(-(2**63), 2**64 - 1) | st.text(max_size=5) | st.binary(max_size=5),
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(st.text(max_size=3), inner, max_size=2),
)


@pytest.mark.further
@given(st.lists(st.binary(max_size=30) | plain.map(msgpack.packb).map(encode_frame), max_size=5))
def test_garbage_is_an_error_and_no_exception(chunks: list[bytes]) -> None:
    assert_survives(new_decoder(), chunks, 2**20)
    assert_survives(MessageDecoder(decode_reply), chunks, 2**20)


MISTAKES: list[tuple[tuple[Any, ...], str]] = [
    (("7", "add", "seen", 1), "its number"),
    ((2**63, "add", "seen", 1), "its number"),
    ((7, "ad", "seen", 1), "there is no such operation; there are transaction, send"),
    ((7, ["add"], "seen", 1), "there is no such operation"),
    ((7, "add", "seen"), "add takes 2 arguments, not 1"),
    ((7, "add", "", 1), "argument 1 of add"),
    ((7, "add", "n" * 257, 1), "argument 1 of add"),
    ((7, "add", "seen", True), "argument 2 of add"),
    ((7, "send", "q", b"bytes"), "argument 2 of send"),
    ((7, "send", "q", "m" * (MAX_TEXT_CHARACTERS + 1)), "argument 2 of send"),
    ((7, "acquire", "door", 0), "argument 2 of acquire"),
    ((7, "acquire", "door", MAX_LEASE_MS + 1), "argument 2 of acquire"),
    ((7, "transaction", []), "argument 1 of transaction"),
    ((7, "transaction", [["r", "x", None]] * (MAX_STEPS + 1)), "argument 1 of transaction"),
    ((7, "transaction", [["r", "x", "3"]]), "argument 1 of transaction"),
    ((7, "transaction", [["append", "x", None]]), "argument 1 of transaction"),
    ((7, "transaction", [["w", "x", 1]]), "argument 1 of transaction"),
    ((7, "transaction", [["cas", "x", "1"]]), "argument 1 of transaction"),
]


@pytest.mark.parametrize(("fields", "said"), MISTAKES, ids=lambda value: str(value)[:40])
def test_a_wrong_request_is_refused_by_both_sides_in_the_same_words(fields: tuple[Any, ...], said: str) -> None:
    number, operation, *arguments = fields
    with pytest.raises(LocalProtocolError, match=said):
        encode_request(Request(number, operation, tuple(arguments)))
    decoder = new_decoder()
    assert decoder.receive_data(encode_frame(msgpack.packb(fields))) == []
    assert decoder.error is not None
    assert decoder.error.reason == MALFORMED_REQUEST
    assert decoder.error.detail.startswith(said)


def test_text_that_is_no_unicode_is_not_sent() -> None:
    with pytest.raises(LocalProtocolError, match="cannot be sent"):
        encode_request(Request(1, "send", ("q", "\ud800")))


@pytest.mark.parametrize("fields", [[7, OK], [7, "yes", None], ["7", REFUSED, "why"], {"a": 1}, 7])
def test_a_wrong_reply_is_an_error(fields: object) -> None:
    decoder = MessageDecoder(decode_reply)
    assert decoder.receive_data(encode_frame(msgpack.packb(fields))) == []
    assert decoder.error is not None
    assert decoder.error.reason == MALFORMED_REPLY
