"""The connections in a pod's tunnel, between two ends in this process."""

import queue
import random
import socket
import struct
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial

import pytest
from hypothesis import given, seed, settings
from hypothesis import strategies as st

from swarmproof.targets.kubernetes_api.multiplexer import DATA, LOG, PIECE_BYTES, WINDOW_BYTES, Multiplexer
from swarmproof.targets.kubernetes_api.tunnel_loop import TunnelLoop
from tests.support.processes import wait_until


@pytest.fixture
def ends():
    near = TunnelLoop(lambda data: far.receive(data), lambda *_: None, 1, WINDOW_BYTES)  # noqa: PLW0108
    far = TunnelLoop(near.receive, lambda *_: None, 1, WINDOW_BYTES)

    def run(loop: TunnelLoop) -> None:
        with closing(loop):
            loop.run()

    with ThreadPoolExecutor() as pool:
        running = pool.map(run, (near, far))
        yield near, far
        near.stop()
        far.stop()
        list(running)


def in_loop(loop: TunnelLoop, function):
    answer = queue.SimpleQueue()
    loop.call(lambda: answer.put(function()))
    return answer.get(timeout=20)


@seed(1)
@settings(max_examples=50, deadline=None)
@given(st.lists(st.binary(max_size=40)), st.integers(1, 30))
def test_frames_survive_any_split(payloads, step):
    stream = bytearray()
    source, other = socket.socketpair()
    with source, other, closing(Multiplexer(stream.extend, source.fileno())) as end:
        for payload in payloads:
            end.send(LOG, 0, payload)
        end.step(0)
        frames = [frame for at in range(0, len(stream), step) for frame in end.receive(stream[at : at + step])]
        assert frames == [(LOG, 0, payload) for payload in payloads]
        with pytest.raises(ValueError, match="something else"):
            list(end.receive(b"Welcome to this image\n"))


@pytest.mark.parametrize("is_lost", [False, True])
def test_a_log_waits_for_its_reader_or_the_end_of_the_tunnel(ends, is_lost):
    (near, far), resumed = ends, threading.Event()
    far.call(partial(resumed.wait, 20))
    for _ in range(WINDOW_BYTES // PIECE_BYTES):
        near.send(LOG, 0, bytes(PIECE_BYTES))
    with ThreadPoolExecutor() as pool:
        sending = pool.submit(near.send, LOG, 0, b"more")
        with pytest.raises(TimeoutError):
            sending.result(0.1)
        (near.stop if is_lost else resumed.set)()
        assert sending.result(20) is not is_lost
    resumed.set()


def test_a_connection_that_is_not_read_delays_no_other_and_loses_nothing(ends):
    near, far = ends

    def connect(number: int) -> list[socket.socket]:
        sockets = []
        for loop in (near, far):
            outer, inner = socket.socketpair()
            outer.settimeout(20)
            loop.call(partial(loop.multiplexer.add, number, inner))
            sockets.append(outer)
        return sockets

    (sender, unread), (one, other) = connect(1), connect(2)
    data = random.Random(1).randbytes(16 * WINDOW_BYTES)
    with sender, unread, one, other, ThreadPoolExecutor() as pool, unread.makefile("rb") as reader:
        sending = pool.submit(lambda: (sender.sendall(data), sender.shutdown(socket.SHUT_WR)))
        unread.recv(1, socket.MSG_PEEK)
        one.sendall(b"ping")
        assert other.recv(4) == b"ping"
        assert not sending.done(), "the window must hold the sender back"
        assert reader.read() == data
        near.stop()
        assert one.recv(1) == b""


def tcp_pair() -> tuple[socket.socket, socket.socket]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return socket.create_connection(listener.getsockname(), 20), listener.accept()[0]


@pytest.mark.parametrize("is_queued", [False, True])
@pytest.mark.parametrize("end", ["close", "close, then lost pod", "reset", "reset during a write", "lost pod"])
def test_only_an_orderly_end_arrives_as_one(ends, end, is_queued):
    (near, far), resumed = ends, threading.Event()
    (client, at_gateway), (server, in_pod) = tcp_pair(), tcp_pair()
    near.call(partial(near.multiplexer.add, 2, at_gateway))
    far.call(partial(far.multiplexer.add, 2, in_pod))
    with client, server, client.makefile("rb") as reader:
        if is_queued:
            near.call(partial(resumed.wait, 20))
        if end == "reset during a write":
            far.call(lambda: far.multiplexer.connections[2].accept(DATA, bytes(32 * WINDOW_BYTES)))
            server.recv(1)
        server.sendall(b"body")
        if not is_queued:
            assert reader.peek() == b"body"
        if end.startswith("reset"):
            server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        if end != "lost pod":
            server.close()
            wait_until(lambda: not in_loop(far, partial(far.multiplexer.is_reading, 2)), "the end of the data")
            in_loop(far, lambda: None)  # the frames of the previous step have been sent
        if end.endswith("lost pod"):
            near.stop()
        resumed.set()
        if end.startswith("close"):
            assert reader.read() == b"body"
        else:
            with pytest.raises(ConnectionResetError):
                reader.read()
