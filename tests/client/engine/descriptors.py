"""A connection that is served by its descriptor."""

import fcntl
import socket
import struct
import termios
from typing import Any

import gevent

from swarmproof.client.engine.loop import Engine
from tests.client.engine.fake_engine import ECHO_BYTES, Talk

DEADLINE_S = 30.0


class Served(Talk):
    """A talk that the engine itself reads and writes."""

    def __init__(self, depth: int = 1, payload_bytes: int = 64, sockets: tuple[Any, Any] | None = None) -> None:
        super().__init__(depth, Engine(), payload_bytes, sockets)
        self._server.setblocking(False)
        self._unread = bytearray()
        self.batch_bytes = depth * (ECHO_BYTES - 64 + payload_bytes)

    def await_(self, condition: Any) -> None:
        with gevent.Timeout(DEADLINE_S):
            while not condition():
                gevent.sleep(0.0005)

    def requests(self) -> bytes:
        """The next batch, whole."""
        self.await_(self._has_batch)
        batch = bytes(self._unread[: self.batch_bytes])
        del self._unread[: self.batch_bytes]
        return batch

    def _has_batch(self) -> bool:
        try:
            self._unread += self._server.recv(1 << 20)
        except BlockingIOError:
            pass
        return len(self._unread) >= self.batch_bytes

    def answer(self, data: bytes) -> None:
        """Send, and wait until the engine has read all of it."""
        self._server.setblocking(True)
        self._server.sendall(data)
        self._server.setblocking(False)
        self.await_(lambda: not self.connection.is_open or not bytes_to_read(self.connection.sock))
        gevent.sleep(0)

    def enter_fast_path(self) -> bytes:
        """Two good batches; the next one's requests, which the fast path has made."""
        for _ in range(2):
            self.answer(self.requests())
        requests = self.requests()
        assert self.connection.on_fast_path
        return requests

    def hang_up(self) -> None:
        self._server.close()

    def reset(self) -> None:
        self._server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self._server.close()


def bytes_to_read(sock: Any) -> int:
    held = struct.pack("i", 0)
    (number,) = struct.unpack("i", fcntl.ioctl(sock.fileno(), termios.FIONREAD, held))
    return int(number)
