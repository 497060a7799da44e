"""HTTP framing at arbitrary read boundaries. The truth is the list of messages from which the streams are made."""

import io
import random
import re
from collections.abc import Callable
from http.client import HTTPResponse
from typing import NamedTuple

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.targets.network.proxy import http_framing as framing
from swarmproof.targets.network.proxy.http_session import HttpSession
from swarmproof.targets.network.proxy.toxics import ToxicMistake
from swarmproof.targets.network.proxy.toxics.http import ActiveRule, split_http
from tests.targets.network.proxy.http_sessions import GET, OK, rule, session

QUICK = settings(max_examples=80, derandomize=True, deadline=None, database=None)
CONTINUE = b"HTTP/1.1 100 Continue\r\n\r\n"
INJECTED = re.compile(rb'HTTP/1\.1 503 Service Unavailable\r\n(?:[^\r]+\r\n)+\r\n(\{"error": "[^"]+"\})?')
#: Bodies that look like the framing around them.
BODIES = st.lists(st.sampled_from([GET, OK, b"\r\n", b"0\r\n\r\n", b"\x00\xff", b"x"]), max_size=3)


class Exchange(NamedTuple):
    request: bytes
    interim: bytes
    response: bytes
    is_selected: bool


def framed(parts: list[bytes], *, chunked: bool) -> bytes:
    if not chunked:
        return b"content-LENGTH:  %d \r\n\r\n%s" % (sum(map(len, parts)), b"".join(parts))
    chunks = b"".join(b"%X;a=b\r\n%s\r\n" % (len(part), part) for part in parts)
    return b"Transfer-Encoding: gzip, chunked\r\n\r\n" + chunks + b"0\r\n" + b"Sum: 1\r\n" * (len(parts) % 2) + b"\r\n"


@st.composite
def exchanges(draw: st.DrawFn) -> Exchange:
    method, path = draw(st.sampled_from([b"GET", b"HEAD", b"POST"])), draw(st.sampled_from([b"/bad/1?x", b"/badge"]))
    request, interim = b"%s %s HTTP/1.1\r\nHost: a\r\n" % (method, path), b""
    if method == b"POST":
        parts = draw(BODIES)
        interim = CONTINUE if parts and draw(st.booleans()) else b""
        request += (b"Expect: 100-continue\r\n" if interim else b"") + framed(parts, chunked=draw(st.booleans()))
    else:
        request += b"\r\n"
    status = draw(st.sampled_from([200, 204, 304, 500]))
    response = b"HTTP/1.1 %d X\r\n" % status + framed(draw(BODIES), chunked=draw(st.booleans()))
    if method == b"HEAD" or status in (204, 304):
        response = response[: response.index(b"\r\n\r\n") + 4]
    return Exchange(request, interim, response, path != b"/badge")


def converse(
    http: HttpSession, sent: list[Exchange], served: list[Exchange], seed: int, events: dict[int, list[ActiveRule]]
) -> tuple[bytes, bytes]:
    """Pipeline all requests, in random pieces. `events` sets the rules at offsets. Returns what each side received."""
    rng, requests, at = random.Random(seed), b"".join(one.request for one in sent), 0
    to_server, to_client, replies, waiting, needed = b"", b"", b"", list(served), 0
    while at < len(requests) or replies:
        size = rng.choice([1, 2, 7, 60, 5000])
        if replies and (at == len(requests) or rng.random() < 0.5):
            http.from_server(replies[:size])
            replies = replies[size:]
        else:
            to_server += http.set_rules(events.pop(at)) if at in events else b""
            end = min(at + size, len(requests), *events) if events else min(at + size, len(requests))
            to_server += http.from_client(requests[at:end])
            at = end
        while waiting and len(to_server) >= needed + len(waiting[0].request):
            one = waiting.pop(0)
            needed, replies = needed + len(one.request), replies + one.interim + one.response
        to_client += http.take_replies()
    return to_server, INJECTED.sub(lambda found: b"<503>" if found[1] else b"<503 head>", to_client)


def expected(sent: list[Exchange], hit: list[bool]) -> bytes:
    injected = [b"<503 head>" if one.request.startswith(b"HEAD") else b"<503>" for one in sent]
    return b"".join(one.interim + (injected[at] if hit[at] else one.response) for at, one in enumerate(sent))


@QUICK
@given(st.lists(exchanges(), min_size=1, max_size=6), st.integers(), st.floats(0, 1), st.floats(0, 1))
def test_status_answers_exactly_the_selected_requests_that_arrive_while_it_is_active(
    sent: list[Exchange], seed: int, one: float, other: float
) -> None:
    starts = [sum(len(one.request) for one in sent[:at]) for at in range(len(sent) + 1)]
    begin, end = sorted(int(share * starts[-1]) for share in (one, other))
    heads = [(start, start + one.request.index(b"\r\n\r\n") + 4) for start, one in zip(starts, sent, strict=False)]
    seen = [begin <= first and last <= end for first, last in heads]
    hit = [is_seen and one.is_selected for is_seen, one in zip(seen, sent, strict=True)]
    served = [one for one, is_hit in zip(sent, hit, strict=True) if not is_hit]
    active = rule("status=503 path=/bad")
    received = converse(session(), sent, served, seed, {begin: [active], end: []})
    assert received == (b"".join(one.request for one in served), expected(sent, hit))
    assert active.counts()[:3] == (sum(hit), 0, sum(seen) - sum(hit))


@pytest.mark.further
@QUICK
@given(st.lists(exchanges(), min_size=1, max_size=6), st.integers())
def test_replace_forwards_every_request_and_exchanges_the_selected_replies(sent: list[Exchange], seed: int) -> None:
    active, hit = rule("replace=503 path=/bad"), [one.is_selected for one in sent]
    received = converse(session(active), sent, sent, seed, {})
    assert received == (b"".join(one.request for one in sent), expected(sent, hit))
    assert active.counts()[:3] == (0, sum(hit), len(hit) - sum(hit))


PIECES = [GET, OK, GET[:9], OK[:12], CONTINUE, b"\r\n", b"\x16\x03", b"HTTP/1.1 101 X\r\n\r\n", b"5\r\n", b"x"]
PIECES += [start + b"Transfer-Encoding: chunked\r\n\r\n" for start in (b"PUT / HTTP/1.1\r\n", b"HTTP/1.1 200\r\n")]


@QUICK
@given(st.lists(st.tuples(st.booleans(), st.sampled_from(PIECES)), max_size=12), st.booleans())
def test_any_traffic_that_no_rule_selects_is_unchanged(pieces: list[tuple[bool, bytes]], has_rule: bool) -> None:
    http = session(*[rule("status=503 path=/other")] * has_rule)
    requests = b""
    for is_request, data in pieces:
        if is_request:
            passed = http.from_client(data)
            assert has_rule or passed == data  # and without delay
            requests += passed
        else:
            http.from_server(data)
            assert http.take_replies() == data
    assert requests + http.set_rules([]) == b"".join(data for is_request, data in pieces if is_request)


class _Socket(NamedTuple):
    data: bytes

    def makefile(self, mode: str) -> io.BytesIO:
        return io.BytesIO(self.data)


def parsed(data: bytes) -> HTTPResponse:
    response = HTTPResponse(_Socket(data))  # type: ignore[arg-type]
    response.begin()
    return response


@pytest.mark.parametrize(
    ("reply", "ending"),
    [
        (b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n6\r\ndata:1\r\n", "timer"),
        (b"HTTP/1.0 200 OK\r\n\r\nuntil the end", "close"),
        (b"HTTP/1.1 101 Switching Protocols\r\n\r\n\x81\x00", ""),
        (b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n", ""),
    ],
)
def test_a_replaced_reply_that_uses_up_its_connection_closes_it(reply: bytes, ending: str) -> None:
    timers: list[Callable[[], None]] = []
    http = session(rule("replace=502 retry_after=2s"), timers=timers)
    http.from_client(GET)
    http.from_server(reply)
    assert http.is_closing == (not ending)
    if ending:
        (timers[0] if ending == "timer" else http.server_ended)()
    response = parsed(http.take_replies())
    assert (response.status, response.getheader("Retry-After"), response.will_close) == (502, "2", True)
    assert http.is_closing


def test_a_reply_that_comes_after_the_heal_is_not_replaced() -> None:
    http = session(active := rule("replace=503"))
    http.from_client(GET)
    active.is_active = False
    http.from_server(OK)
    assert (http.take_replies(), active.counts()[:3]) == (OK, (0, 0, 1))


@pytest.mark.parametrize(
    ("data", "what"),
    [
        (b"\x16\x03\x01\x02\x00", framing.TLS),
        (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", framing.HTTP2),
        (b"*1\r\n$4\r\nPING\r\n", framing.OTHER_PROTOCOL),
        (b"POST / HTTP/1.1\r\nContent-Length: 1, 2\r\n\r\n", framing.MALFORMED),
        (b"GET / HTTP/1.1\r\nA: " + b"a" * framing.MAX_HEAD_BYTES, framing.MALFORMED),
    ],
    ids=["tls", "http2", "redis", "two lengths", "long head"],
)
def test_what_is_not_http_passes_and_is_named(data: bytes, what: str) -> None:
    http = session(active := rule("status=503"))
    assert (http.from_client(data), active.counts().unparsed) == (data, {what: len(data)})


def test_a_client_that_reads_no_replies_is_not_read_any_more() -> None:
    http = session(rule("status=503"))
    http.from_client(GET * 1000)
    assert http.is_full
    http.take_replies()
    assert not http.is_full


def test_the_host_is_replaced_or_added() -> None:
    passed = session(host="b:8").from_client(GET + b"GET / HTTP/1.0\r\n\r\n")
    assert passed == GET.replace(b": a", b": b:8") + b"GET / HTTP/1.0\r\nHost: b:8\r\n\r\n"


def test_a_share_repeats_with_its_seed_and_first_counts_only_matches() -> None:
    draws = [
        [one.selects("GET", "/") for _ in range(400)]
        for one in (rule("status=503 share=25%", seed) for seed in (1, 1, 2))
    ]
    assert draws[0] == draws[1] != draws[2]
    assert 70 < sum(draws[0]) < 130
    active = rule("status=503 method=post path=/a/*/c first=2")
    requests = [("GET", "/a/b/c"), ("POST", "/a/c"), ("POST", "/a/b/c/d"), ("POST", "/v1/a/b/c"), ("POST", "/a/b/c")]
    assert [active.selects(*one, "/v1") for one in requests] == [False, False, True, True, False]


@pytest.mark.parametrize(
    "text",
    [
        *("status", "status=200", "status=404", "replace=429", "up:status=503", "share=5%", "status=503 replace=503"),
        *("status=503 status=500", "status=503 first=0", "status=503 path=a", "status=503 path=/a?b"),
        *("status=503 path=/a*", "status=503 retry_after=0.5s", "status=503 share=20", "status=503 latency=1s"),
    ],
)
def test_a_rule_that_is_not_understood_is_refused(text: str) -> None:
    with pytest.raises(ToxicMistake):
        split_http([text])
