"""Latency does not limit throughput, and its memory is bounded.

The delay is an hour, so whatever a link reads during a test is within one delay, on a machine of any speed.
"""

import random
import socket
import threading
from contextlib import ExitStack, suppress

import pytest

from swarmproof.targets.network.proxy import buffers
from swarmproof.targets.network.proxy.toxics import parse_toxics
from swarmproof.targets.network.proxy.toxics.http import ActiveRule, split_http
from swarmproof.targets.network.proxy.toxics.pipeline import Pipeline
from swarmproof.targets.network.proxy.toxics.swap import Exchange
from tests.support.processes import CONDITION_DEADLINE_S, wait_until
from tests.targets.network.proxy.conftest import RunningLink, receive

MIB = 1 << 20
GET = b"GET / HTTP/1.1\r\nHost: a\r\n\r\n"


@pytest.fixture(scope="module")
def reply():
    return b"HTTP/1.1 200 OK\r\nContent-Length: 20000000\r\n\r\n" + random.Random(1).randbytes(20_000_000)


@pytest.fixture
def listener():
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(CONDITION_DEADLINE_S)
        yield server


@pytest.fixture
def link(listener):
    running = RunningLink(listener.getsockname())
    yield running
    running.close()


@pytest.fixture
def download(link, listener, reply):
    """A function that requests the reply on a new connection, and returns the client's and the server's socket."""

    def answer(server):
        with suppress(OSError):
            server.sendall(reply)

    def start():
        client = stack.enter_context(link.connect())
        client.sendall(GET)
        server = stack.enter_context(listener.accept()[0])
        server.settimeout(CONDITION_DEADLINE_S)
        assert receive(server, len(GET)) == GET
        sender = threading.Thread(target=answer, args=(server,))
        sender.start()
        stack.callback(sender.join)
        return client, server

    with ExitStack() as stack:
        yield start
        link.do(link.link.reset_all)


def of_streams(link, read):
    found = []
    link.do(lambda: found.extend(read(connection.down) for connection in link.link.connections))
    return found


def held(link):
    return of_streams(link, lambda stream: stream.held_bytes)


def wait_until_full(link):
    wait_until(lambda: not any(of_streams(link, lambda stream: stream.wants_to_read())), "the link to stop reading")


def arrives(client, reply):
    with client.makefile("rb") as file:
        return file.read(len(reply)) == reply


def pipeline(*toxics):
    return Pipeline(parse_toxics(toxics), random.Random(1), Exchange())


@pytest.mark.parametrize("follows_http", [False, True])
def test_a_large_reply_is_read_within_one_delay(link, download, reply, follows_http):
    link.link.follows_http = follows_http
    if follows_http:
        link.do(lambda: link.link.set_rules([ActiveRule(split_http(["status=503", "path=/other"])[0], seed=1)]))
    link.set("latency=1h")
    client, server = download()
    wait_until(lambda: held(link) == [len(reply)], "the link to read the whole reply")
    client.sendall(GET)
    assert receive(server, len(GET)) == GET, "a delayed reply does not hold up the next request"
    link.set()
    assert arrives(client, reply)
    wait_until(lambda: link.loop.buffers.used_bytes == 0, "the memory to be returned")


def test_what_was_read_within_one_delay_leaves_after_it(reply):
    pipe = pipeline("latency=200ms")
    for start in range(0, len(reply), buffers.READ_BYTES):
        assert pipe.held_bytes < pipe.window_bytes
        pipe.feed(reply[start : start + buffers.READ_BYTES], 0)
    assert not pipe.ready(0.199)
    assert sum(map(len, iter(lambda: pipe.ready(0.2), b""))) == len(reply)


def test_a_slow_reader_slows_the_sender(link, download, reply):
    link.set("latency=1ms")
    client, _ = download()
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, MIB)
    wait_until_full(link)
    assert held(link)[0] < 3 * MIB
    assert arrives(client, reply)


def test_connections_share_a_limit_and_return_their_memory(link, download, monkeypatch):
    monkeypatch.setattr(buffers, "SHARED_BYTES", 2 * MIB)
    link.set("latency=1h")
    for _ in range(12):
        download()
    wait_until_full(link)
    assert min(held(link)) > 0
    assert sum(held(link)) <= 4 * MIB + 12 * 2 * buffers.READ_BYTES
    streams = of_streams(link, lambda stream: stream)
    link.do(link.link.reset_all)
    assert link.loop.buffers.used_bytes == sum(stream.held_bytes for stream in streams) == 0


def test_a_reply_arrives_while_other_links_use_all_memory(link, download, reply):
    link.loop.buffers.used_bytes = 2 * buffers.SHARED_BYTES
    link.set("latency=1ms")
    assert arrives(download()[0], reply[:MIB])


@pytest.mark.parametrize(
    ("toxics", "window"),
    [
        ("bandwidth=1000/s", MIB),
        ("latency=2s bandwidth=1000/s", MIB + 2_000),
        ("latency=2s slicer=100/1s", MIB + 200),
        ("jitter=1s", 64 * MIB),
        ("latency=1h corrupt=1%", 64 * MIB),
    ],
)
def test_the_window_grows_by_the_bandwidth_times_the_delay(toxics, window):
    assert pipeline(*toxics.split()).window_bytes == window
