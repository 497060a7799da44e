"""The connections in a pod's tunnel, between two ends in this process."""

import random
import socket
import struct
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from hypothesis import given, seed, settings
from hypothesis import strategies as st

from swarmproof.running.launcher.pods.tunnel import WINDOW_BYTES, Kind, Tunnel


@seed(1)
@settings(max_examples=50, deadline=None)
@given(st.lists(st.binary(max_size=40)), st.integers(1, 30))
def test_frames_survive_any_split(payloads, step):
    stream = bytearray()
    for payload in payloads:
        Tunnel(stream.extend).send(Kind.LOG, payload)
    receiver = Tunnel(print)
    frames = [frame for at in range(0, len(stream), step) for frame in receiver.receive(stream[at : at + step])]
    assert frames == [(Kind.LOG, 0, payload) for payload in payloads]


def test_foreign_output_is_an_error():
    with pytest.raises(ValueError, match="Kind"):
        list(Tunnel(print).receive(b"Welcome to this image\n"))


def test_a_connection_that_is_not_read_delays_no_other_and_loses_nothing():
    near = Tunnel(lambda data: list(far.receive(data)))
    far = Tunnel(lambda data: list(near.receive(data)))

    def connect(number: int) -> list[socket.socket]:
        ends = []
        for connection in (near.add(number), far.add(number)):
            outer, inner = socket.socketpair()
            outer.settimeout(20)
            threading.Thread(target=connection.carry, args=(inner,), daemon=True).start()
            ends.append(outer)
        return ends

    (sender, unread), (one, other) = connect(1), connect(2)
    data = random.Random(1).randbytes(4 * WINDOW_BYTES)
    with sender, unread, one, other, ThreadPoolExecutor() as pool, unread.makefile("rb") as reader:
        sending = pool.submit(lambda: (sender.sendall(data), sender.shutdown(socket.SHUT_WR)))
        unread.recv(1, socket.MSG_PEEK)
        one.sendall(b"ping")
        assert other.recv(4) == b"ping"
        assert not sending.done(), "the window must hold the sender back"
        assert reader.read() == data
        near.close()
        assert one.recv(1) == b""


def tcp_pair() -> tuple[socket.socket, socket.socket]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return socket.create_connection(listener.getsockname(), 20), listener.accept()[0]


@pytest.mark.parametrize("is_queued", [False, True])
@pytest.mark.parametrize("end", ["close", "close, then lost pod", "reset", "reset during a write", "lost pod"])
def test_only_an_orderly_end_arrives_as_one(end, is_queued):
    near = Tunnel(lambda data: list(far.receive(data)))
    far = Tunnel(lambda data: list(near.receive(data)))
    (client, at_gateway), (server, in_pod) = tcp_pair(), tcp_pair()
    to_client, to_server = near.add(2), far.add(2)
    delivering = threading.Thread(target=to_client.carry, args=(at_gateway,), daemon=True)
    threading.Thread(target=to_server.carry, args=(in_pod,), daemon=True).start()
    with client, server, client.makefile("rb") as reader:
        if not is_queued:
            delivering.start()
        if end == "reset during a write":
            to_server.accept(Kind.DATA, bytes(8 * WINDOW_BYTES))
            server.recv(1)
        server.sendall(b"body")
        if not is_queued:
            assert reader.peek() == b"body"
        if end.startswith("reset"):
            server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        if end != "lost pod":
            server.close()
            assert to_server.sent_all.wait(20)
        if end.endswith("lost pod"):
            near.close()
        if is_queued:
            delivering.start()
        if end.startswith("close"):
            assert reader.read() == b"body"
        else:
            with pytest.raises(ConnectionResetError):
                reader.read()
