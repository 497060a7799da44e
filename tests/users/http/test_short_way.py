"""The common case, which `request` handles itself, gives the same results as a `Trip`."""

import gzip
import random
from argparse import Namespace
from contextlib import suppress
from typing import Any

import pytest
from locust.env import Environment
from locust.exception import ResponseError

from swarmproof.users.http import FastHttpUser
from tests.load.in_process import in_process
from tests.users.http.servers import Scripted, ok

FINE = ok(b"fine")
ANSWERS = {
    "other bytes": ok(b"FINE"),
    "longer": ok(b"x" * 5_000),
    "a new second": ok(b"fine", "Date: Fri, 18 Dec 2026 00:00:01 GMT"),
    "chunks": b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nfine\r\n0\r\n\r\n",
    "absent": b"HTTP/1.1 404 Not Found\r\nContent-Length: 4\r\n\r\nfine",
    "cookie": ok(b"fine", "Set-Cookie: a=b"),
    "gzip": ok(gzip.compress(b"packed"), "Content-Encoding: gzip"),
    "broken gzip": ok(b"fine", "Content-Encoding: gzip"),
    "redirect": b"HTTP/1.1 302 Found\r\nLocation: /next\r\nContent-Length: 0\r\n\r\n",
    "the server's own id": ok(b"fine", "X-Request-Id: 17"),
    "last": ok(b"fine", "Connection: close"),
    "hint": b"HTTP/1.1 103 Early Hints\r\nLink: </a.css>\r\n\r\n" + FINE,
    "nothing": b"HTTP/1.1 204 No Content\r\n\r\n",
    "nonsense": b"what?\r\n\r\n",
    "half, and the end": None,
}


def outcome(response: Any) -> tuple[int, str | None, str]:
    return response.status_code, response.text, str(response.error or "").partition("code=")[2]


def test_both_ways_give_the_same_whatever_comes_in_between() -> None:
    draw = random.Random(7)
    answers = [ANSWERS[draw.choice(list(ANSWERS))] if draw.random() < 0.3 else FINE for _ in range(400)]
    found = []
    for depth in (1, 2):  # with pipelining every request is a trip
        with Scripted(*answers, FINE) as server, in_process(FastHttpUser, server.url, depth=depth) as (user, heard):
            assert user.client._pool.depth == depth
            found.append([outcome(user.client.get("/")) for _ in range(300)])
            found.append([sum(heard.good.values()), sum(heard.bad.values())])
    assert found[:2] == found[2:]
    assert len(set(found[0])) >= 6


@pytest.mark.parametrize(
    ("answer", "failure"),
    [
        (b"nonsense\r\n\r\n", "malformed reply: not an HTTP response"),
        (FINE[:-2], "missing reply: nothing came within the timeout"),
        (b"", "missing reply: nothing came within the timeout"),
        (FINE + FINE, None),
    ],
)
def test_what_is_wrong_after_many_that_were_right_is_told(answer: bytes, failure: str | None) -> None:
    class Hasty(FastHttpUser):
        abstract = True
        network_timeout = 0.2

    with Scripted(*[FINE] * 5, answer, FINE) as server, in_process(Hasty, server.url) as (user, heard):
        for _ in range(8):
            user.client.get("/")
    assert heard.bad == ({} if failure is None else {("/", failure): 1})


@pytest.mark.parametrize("header", ["X-Request-Id", "traceparent"])
def test_an_id_that_comes_back_is_looked_at_each_time(header: str) -> None:
    class Named(FastHttpUser):
        abstract = True
        request_id_header = header

    ids: list[bytes] = []

    def echo(head: bytes) -> bytes:
        ids.append(next(line for line in head.split(b"\r\n") if line.startswith(header.encode())))
        return ok(b"fine", ids[-1 if len(ids) != 7 else -2].decode(), "Cache-Control: no-store")

    server = Scripted(b"")
    server.on_head = echo
    with server, in_process(Named, server.url) as (user, heard):
        for _ in range(10):
            response = user.client.get("/")
            assert response.headers[header].encode() in ids[-1] or len(ids) == 7
    assert heard.good == {"/": 9}
    assert heard.bad == {("/", "duplicate reply"): 1}


def throw(error: Exception) -> None:
    raise error


@pytest.mark.parametrize("listens", [False, True])
@pytest.mark.parametrize(
    ("block", "row"),
    [
        (lambda _: None, ("item", 3, 0, 12)),
        (lambda response: response.success(), ("item", 3, 0, 12)),
        (lambda response: response.failure("wrong"), ("item", 3, 3, 12)),
        (lambda response: response.request_meta.update(name="other"), ("other", 3, 0, 12)),
        (lambda response: response.request_meta.update(exception=ValueError()), ("item", 3, 3, 12)),
        (lambda _: throw(ResponseError("wrong")), ("item", 3, 3, 12)),
        (lambda _: throw(KeyError("id")), ("item", 3, 0, 12)),
    ],
)
def test_a_block_records_its_request_once(block: Any, row: tuple[Any, ...], listens: bool) -> None:
    with Scripted(FINE) as server:
        visitor = type("Visitor", (FastHttpUser,), {"tasks": [id], "host": server.url})
        environment = Environment(user_classes=[visitor], parsed_options=Namespace())
        environment.create_local_runner().greenlet.kill()  # only its statistics are needed
        events = []
        if listens:
            environment.events.request.add_listener(lambda **event: events.append(event))
        client = visitor(environment).client
        for number in range(3):
            with suppress(KeyError), client.get(f"/{number}", name="item", catch_response=True) as response:
                block(response)
            with response:
                pass
            with response:
                response.failure("too late")
        client.recording.statistics.flush()
        client.close()
    (entry,) = environment.stats.entries.values()
    assert (entry.name, entry.num_requests, entry.num_failures, entry.total_content_length) == row
    assert len(events) == (3 if listens else 0)


@pytest.mark.parametrize(("method", "retries", "sent"), [("GET", 0, 1), ("GET", 2, 3), ("POST", 2, 1)])
def test_an_attempt_on_an_open_connection_counts_towards_the_retries(method: str, retries: int, sent: int) -> None:
    with Scripted(FINE) as server, in_process(FastHttpUser, server.url) as (user, heard):
        user.client.get("/")
        server.answers, server.then_close = [FINE[:-2]], True
        assert user.client.request(method, "/", max_retries=retries).status_code == 0
    assert len(server.heads) == 1 + sent
    assert heard.bad.total() == 1


def test_a_repeated_url_is_sent_with_the_current_headers() -> None:
    several = ["a"]
    headers: dict[str, Any] = {}
    with Scripted(FINE) as server, in_process(FastHttpUser, server.url) as (user, _):
        for value in ("x", "x", "x", "y", 1, True, several, several, "y"):
            headers["X-Value"] = value
            several[0] += "a" * (value is several)
            user.client.get("/", headers=headers)
    sent = [head.partition(b"X-Value: ")[2].split()[0] for head in server.heads]
    assert sent == [b"x", b"x", b"x", b"y", b"1", b"True", b"aa", b"aaa", b"y"]
