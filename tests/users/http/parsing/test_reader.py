"""Responses are the same however the network cuts them; what is none is told, not read."""

from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.client.connections.call import PendingCall
from swarmproof.users.http.messages.reader import HttpCall
from tests.users.http.parsing.reading import length, read, reader

BODIES = st.binary(max_size=60) | st.sampled_from([b"\r\n\r\n", b"0\r\n\r\n", b"HTTP/1.1 200 OK\r\n\r\n", b"a\r\n\r"])


def chunked(body: bytes) -> bytes:
    pieces = [body[start : start + 7] for start in range(0, len(body), 7)]
    packed = b"".join(b"%x\r\n%b\r\n" % (len(piece), piece) for piece in pieces)
    return b"HTTP/1.1 201 Created\r\nTransfer-Encoding: chunked\r\n\r\n" + packed + b"0\r\n\r\n"


def with_trailer(body: bytes) -> bytes:
    return chunked(body)[:-2] + b"Sum: 7\r\n\r\n"


def after_a_hint(body: bytes) -> bytes:
    return b"HTTP/1.1 103 Early Hints\r\nLink: </a.css>\r\n\r\n" + length(body)


@given(
    st.lists(st.tuples(st.sampled_from([length, chunked, with_trailer, after_a_hint]), BODIES), min_size=1, max_size=4),
    st.lists(st.integers(0, 2_000), max_size=6),
)
@settings(max_examples=100, derandomize=True)
def test_bodies_come_whole_and_in_order_however_they_are_cut(responses: list[Any], cuts: list[int]) -> None:
    made = reader()
    answers = read(made, b"".join(write(body) for write, body in responses), cuts)
    assert made.error is None
    assert [answer.body for answer in answers] == [body for _, body in responses]
    assert made.is_between


@given(st.binary(min_size=1, max_size=200), st.lists(st.integers(0, 400), max_size=4))
@settings(max_examples=100, derandomize=True)
def test_nonsense_never_raises_and_is_told_once_it_cannot_be_a_response(data: bytes, cuts: list[int]) -> None:
    made = reader()
    read(made, data + b"\r\n\r\n", cuts)
    assert made.error is not None or not data.strip(b"\r\n") or b"HTTP/".startswith(data.lstrip(b"\r\n")[:5])


def test_a_response_to_head_has_no_body_whatever_it_says() -> None:
    made = reader(HttpCall(is_head=True))
    (answer,) = made.receive_data(b"HTTP/1.1 200 OK\r\nContent-Length: 5000\r\n\r\n")
    assert (answer.body, answer.head.status, answer.closes) == (b"", 200, False)
    made.pending = {1: HttpCall(is_head=True)}
    (answer,) = made.receive_data(b"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n\r\n")
    assert (answer.body, answer.closes) == (b"", False), "no length is needed where there is no body"
    assert made.is_between


@pytest.mark.further
@given(st.lists(st.tuples(st.booleans(), BODIES), min_size=1, max_size=6), st.lists(st.integers(0, 1_000), max_size=6))
@settings(max_examples=80, derandomize=True)
def test_each_of_several_requests_under_way_has_its_own_response(asked: list[Any], cuts: list[int]) -> None:
    """Some of them HEAD, whose responses tell a length and have no body."""
    calls = [HttpCall(is_head=True) if is_head else PendingCall() for is_head, _ in asked]
    sent = [length(body)[: -len(body) or None] if is_head else length(body) for is_head, body in asked]
    made = reader(*calls)
    answers = read(made, b"".join(sent), cuts)
    assert made.error is None
    assert [answer.body for answer in answers] == [b"" if is_head else body for is_head, body in asked]


def test_a_body_that_ends_with_the_connection_is_whole_then() -> None:
    made = reader(PendingCall())
    assert made.receive_data(b"HTTP/1.0 200 OK\r\n\r\nfirst") == []
    assert made.receive_data(b" second") == []
    answer = made.last_answer()
    assert answer is not None
    assert answer.body == b"first second"
    assert answer.head.closes


def test_a_body_that_was_promised_longer_is_cut_off_by_the_end() -> None:
    made = reader(PendingCall())
    made.receive_data(b"HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nfirst")
    assert made.last_answer() is None
    made.receive_eof()
    assert made.error is not None


@pytest.mark.parametrize(
    "data",
    [
        b"HTTP/1.1 200 OK\r\nContent-Length: 10001\r\n\r\n",
        b"HTTP/1.0 200 OK\r\n\r\n" + b"x" * 10_001,
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2711\r\n" + b"x" * 10_001,
    ],
)
def test_a_body_without_end_is_left(data: bytes) -> None:
    made = reader(PendingCall())
    assert made.receive_data(data) == []
    assert "max_body_bytes" in str(made.failure)


def test_a_head_without_end_is_left() -> None:
    made = reader(PendingCall())
    line = b"A: " + b"x" * 50_000 + b"\r\n"
    made.receive_data(b"HTTP/1.1 200 OK\r\n" + line * 6)
    assert made.error is not None
    assert made.error.reason == "the response headers are too long"


@pytest.mark.parametrize(
    "head",
    [
        b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\nTransfer-Encoding: chunked",
        b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\nContent-Length: 6",
        b"HTTP/1.1 200 OK\r\nContent-Length: many",
        b"HTTP/1.1 OK\r\nContent-Length: 5",
    ],
)
def test_a_head_that_contradicts_itself_is_no_response(head: bytes) -> None:
    made = reader(PendingCall())
    assert made.receive_data(head + b"\r\n\r\nhello") == []
    assert made.error is not None
    assert made.error.reason == "not an HTTP response"
