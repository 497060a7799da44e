"""A close that waits behind delayed data."""

import socket
import time
from contextlib import closing

from swarmproof.targets.network.proxy.link import Link
from swarmproof.targets.network.proxy.loop import Loop
from swarmproof.targets.network.proxy.toxics import parse_toxic


def test_the_close_is_delivered_when_the_latency_is_removed() -> None:
    def step() -> None:
        if any(not one.up.wants_to_read() and one.connected for one in link.connections):  # it has read the close
            link.set_toxics([])
            loop.stop()
        else:
            loop.call_at(time.monotonic() + 0.01, step)

    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        closing(Loop()) as loop,
        closing(Link(loop, "test", ("127.0.0.1", 0), server.getsockname())) as link,
        socket.create_connection(link.address) as client,
    ):
        link.set_toxics(parse_toxic("up:latency=60s"))
        client.sendall(b"last")
        client.shutdown(socket.SHUT_WR)
        step()
        loop.call_at(time.monotonic() + 30, loop.stop)
        loop.run()
        with server.accept()[0] as accepted:
            accepted.settimeout(5)
            assert (accepted.recv(9), accepted.recv(9)) == (b"last", b"")
