"""Heads and chunked bodies are read exactly as llhttp reads them."""

from itertools import product
from types import SimpleNamespace
from typing import Any

import pytest
from httptools import HttpParserError, HttpResponseParser
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.protocols.http_parsing.heads import Head, head_at, parse_with_llhttp
from tests.users.http.parsing.reading import MOST, length, read, reader

NAMES = (
    b"Content-Length Transfer-Encoding Connection Proxy-Connection Upgrade Content-Type Content-Encoding Set-Cookie "
    b"X-Request-Id traceparent Location Server Date X-Content-Length Content-Lengths Pragma Trailer X"
).split()
VALUES = [b"", b"0", b"07", b"+7", b"7, 7", b"9" * 20, b"chunked", b"gzip, chunked", b"CLOSE", b"keep-alive"]
VALUES += [b"upgrade", b"close, x", b"GZip", b"identity", b"a: b", b"\xe9\x85", b"a\r\n b", b"a\nConnection: close"]
FRAMINGS = [b"Content-Length: 5\r\n", b"Transfer-Encoding: chunked\r\n", b""]
LINES = st.builds(
    lambda name, case, before, value, after: case(name) + b":" + before + value + after + b"\r\n",
    st.sampled_from(NAMES),
    st.sampled_from([bytes, bytes.lower, bytes.upper]),
    st.sampled_from([b" ", b"", b"\t", b"  "]),
    st.sampled_from(VALUES),
    st.sampled_from([b"", b"", b" ", b"\t"]),
)
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"


def described(head: Head) -> dict[str, Any]:
    found = {name: getattr(head, name) for name in (*Head.__slots__, "reason", "fields") if name != "_parsed"}
    return found | {"cookies": head.values("set-cookie")}


def compare(data: bytes) -> bool:
    """Whether the head is ordinary. If so, llhttp must accept it and agree on everything."""
    head = head_at(data)
    if head is not None:
        assert described(head) == described(parse_with_llhttp(data[: data.index(b"\r\n\r\n") + 4]))
    return head is not None


@pytest.mark.extended
@given(
    st.sampled_from([b"200 OK", b"200", b"200 ", b"200  a b ", b"204 x", b"205 x", b"304 x", b"302 x", b"503 \xe9"]),
    st.lists(LINES, max_size=3),
    st.sampled_from(FRAMINGS),
    st.lists(LINES, max_size=3),
)
@settings(max_examples=400, derandomize=True, deadline=None)
def test_generated_heads_agree_with_llhttp(status: bytes, before: Any, framing: bytes, after: Any) -> None:
    compare(b"".join([b"HTTP/1.1 ", status, b"\r\n", *before, framing, *after, b"\r\nbody\r\n\r\n"]))


def test_all_pairs_of_significant_fields_agree_with_llhttp() -> None:
    lines = [b"%b: %b\r\n" % pair for pair in product(NAMES[:11], [b"", b"7", b"chunked", b"close", b"keep-alive"])]
    heads = product([200, 204, 302], lines, FRAMINGS, lines)
    assert {compare(b"HTTP/1.1 %d x\r\n%b%b%b\r\n" % parts) for parts in heads} == {True, False}


@pytest.mark.further
@pytest.mark.parametrize("framing", FRAMINGS[:2])
def test_every_changed_or_inserted_byte_of_a_head_agrees_with_llhttp(framing: bytes) -> None:
    raw = b"HTTP/1.1 200 OK\r\nA: b\r\n%bConnection: close\r\nSet-Cookie: a\r\n\r\n" % framing
    assert compare(raw)
    for at, byte, removed in product(range(len(raw)), range(256), (0, 1)):
        compare(raw[:at] + bytes([byte]) + raw[at + removed :])


def by_llhttp(data: bytes) -> tuple[bytes | None, bool]:
    """The first body if it is complete, and whether it is malformed."""
    pieces: list[bytes] = []
    bodies: list[bytes] = []
    calls: Any = SimpleNamespace(on_body=pieces.append, on_message_complete=lambda: bodies.append(b"".join(pieces)))
    try:
        HttpResponseParser(calls).feed_data(data)
    except HttpParserError:
        if not bodies:
            return None, True
    return next(iter(bodies), None), False


def compare_chunks(data: bytes, cuts: list[int]) -> None:
    made = reader()
    answers = read(made, data, cuts)
    assert ((answers[0].body, False) if answers else (None, made.error is not None)) == by_llhttp(data)
    if whole := reader().whole(data, 1):
        assert ([answer.body for answer in answers], made.error, made.is_between) == ([whole.body], None, True)


@pytest.mark.further
@given(
    st.lists(
        st.tuples(
            st.sampled_from([b"%x", b"%x", b"%X", b"%08x", b"%020x", b"%x;a=b"]),
            st.sampled_from([b"a", b"\r\n0\r\n\r\n", b"0123456789" * 3]),
        ),
        max_size=14,
    ),
    st.integers(0, 3),
    st.sampled_from([b"0\r\n\r\n", b"00\r\n\r\n", b"0\r\nA: b\r\n\r\n", b"0;a\r\n\r\n"]),
    st.lists(st.integers(-400, 6_000), max_size=6),
)
@settings(max_examples=200, derandomize=True, deadline=None)
def test_generated_chunks_agree_with_llhttp(chunks: Any, large: int, last: bytes, cuts: list[int]) -> None:
    chunks = [(b"%x", bytes(range(256)) * 7)] * large + chunks
    data = CHUNKED + b"".join(form % len(piece) + b"\r\n" + piece + b"\r\n" for form, piece in chunks) + last
    compare_chunks(data, cuts)
    bodies = [answer.body for answer in read(reader(), data + length(b"next"), cuts)]
    assert bodies == [b"".join(piece for _, piece in chunks), b"next"]


@pytest.mark.extended
@pytest.mark.parametrize("body", [b"2\r\nab\r\n0\r\n\r\n", b"1\r\na\r\n2\r\nbc\r\n0\r\n\r\n"])
def test_damaged_chunks_agree_with_llhttp_wherever_they_are_split(body: bytes) -> None:
    places = range(len(body))
    for at, byte, removed, cut in product(places, b"\r\n\0 \t;+-_x01f", (0, 1), places):
        compare_chunks(CHUNKED + body[:at] + bytes([byte]) + body[at + removed :], [len(CHUNKED) + cut])


def one_chunk(body: bytes) -> bytes:
    return CHUNKED + b"%x\r\n%b\r\n0\r\n\r\n" % (len(body), body)


@pytest.mark.parametrize("write", [length, one_chunk])
def test_whole_takes_exactly_one_response_within_the_limit(write: Any) -> None:
    made, data = reader(), write(b"hello")
    assert not any(made.whole(data[:end], 1) for end in range(len(data)))
    assert made.whole(data + data, 1) is None
    for body in b"hello", b"other", b"x" * MOST:
        answer = made.whole(write(body), 1)
        assert answer is not None
        assert answer.body == body
    assert made.whole(write(b"x" * (MOST + 1)), 1) is None
    assert not made.receive_data(write(b"x" * (MOST + 1)))
    assert made.failure is not None


def test_a_repeated_head_echoes_only_the_request_that_it_names() -> None:
    made: Any = reader()
    data = b"HTTP/1.1 204 x\r\nX-Request-Id: %016x\r\n\r\n" % 7
    assert [bool(made.whole(data, request_id).echoed) for request_id in (7, 8)] == [True, False]
