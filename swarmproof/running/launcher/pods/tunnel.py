"""Several connections and control messages in one byte stream, between the supervisor and a worker's pod.

A frame is a kind, the number of a connection, a length and a payload. Each connection has its own window, so that one
whose reader is slow cannot delay the heartbeats of the others.

The supervisor sends this module to the pod, so it may import only the standard library.
"""

import fcntl
import queue
import socket
import struct
import termios
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from enum import IntEnum
from typing import Final

#: The pod ends its worker and itself after this long without a byte from the supervisor.
SILENCE_S: Final = 10.0
HEARTBEAT_S: Final = 1.0
PIECE_BYTES: Final = 64 * 1024
#: What a connection may send before it is acknowledged. At a round trip of 100 ms, this allows 20 MB/s.
WINDOW_BYTES: Final = 2 << 20
#: Control messages are the largest frames. A longer one means that something else has written into the stream.
MAX_FRAME_BYTES: Final = 4 << 20
#: How long a reset waits for the data before it.
_FLUSH_WITHIN_S: Final = 5.0
_FLUSH_POLL_S: Final = 0.01

_HEAD: Final = struct.Struct("!BII")
_COUNT: Final = struct.Struct("!I")


class Kind(IntEnum):
    # In both directions.
    OPEN = 1  # from the pod: to the master; from the supervisor: to the JSON [host, port]
    DATA = 2
    ACKNOWLEDGE = 3
    END = 4  # the sender has no more data for this connection
    RESET = 5  # it has failed: the sender accepts no data, and its own is incomplete unless END came first
    HEARTBEAT = 6
    # From the supervisor.
    ARCHIVE = 7  # a piece of the files
    START = 8  # JSON: arguments, variables and working directory
    SIGNAL = 9
    # From the pod.
    HELLO = 10  # JSON: what is installed
    OPENED = 11  # empty, or the name of the error
    LOG = 12
    EXIT = 13


class Tunnel:
    """One end. `write` sends bytes to the other one, and raises OSError once it cannot."""

    def __init__(self, write: Callable[[bytes], object]) -> None:
        self._write = write
        self._writing = threading.Lock()
        self._received = bytearray()
        self._connections: dict[int, Connection] = {}

    def send(self, kind: Kind, payload: bytes = b"", number: int = 0) -> None:
        """Send a frame, from any thread. A broken stream is ignored here, because the receiving thread reports it."""
        with self._writing, suppress(OSError):
            self._write(_HEAD.pack(kind, number, len(payload)) + payload)

    def receive(self, data: bytes) -> Iterator[tuple[Kind, int, bytes]]:
        """Pass data on to the connections, and yield all other frames. Never blocks. Errors: ValueError."""
        self._received += data
        while len(self._received) >= _HEAD.size:
            code, number, size = _HEAD.unpack_from(self._received)
            kind, end = Kind(code), _HEAD.size + size
            if size > MAX_FRAME_BYTES:
                raise ValueError(f"a frame of {size} bytes")
            if len(self._received) < end:
                return
            payload = bytes(self._received[_HEAD.size : end])
            del self._received[:end]
            if kind not in (Kind.DATA, Kind.ACKNOWLEDGE, Kind.END, Kind.RESET):
                yield kind, number, payload
            elif connection := self._connections.get(number):
                connection.accept(kind, payload)

    def add(self, number: int) -> "Connection":
        """Register a connection. Its data is queued until `Connection.carry` is called."""
        connection = self._connections[number] = Connection(self, number)
        return connection

    def remove(self, number: int) -> None:
        self._connections.pop(number, None)

    def close(self) -> None:
        """Reset all connections, after the data that has arrived for them."""
        for connection in list(self._connections.values()):
            connection.abandon()


class Connection:
    """One TCP connection in a tunnel."""

    def __init__(self, tunnel: Tunnel, number: int) -> None:
        self._tunnel, self._number = tunnel, number
        #: Data, then b"" for an orderly end or None for a reset. The other end's window bounds it.
        self._incoming: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()
        self._delivering = threading.Lock()
        self._window = threading.Condition()
        self._unacknowledged_bytes = 0
        self._is_abandoned = self._is_broken = False
        self._local: socket.socket | None = None
        #: Set when all that the local socket has sent is in the tunnel.
        self.sent_all = threading.Event()

    def accept(self, kind: Kind, payload: bytes) -> None:
        if kind is Kind.RESET:
            self.abandon()
        elif kind is Kind.ACKNOWLEDGE:
            with self._window:
                self._unacknowledged_bytes -= int.from_bytes(payload, "big")
                self._window.notify()
        else:
            self._incoming.put(payload)

    def abandon(self) -> None:
        with self._window:
            self._is_abandoned = True
            self._window.notify()
        self._incoming.put(None)
        if self._local is not None:
            with suppress(OSError):
                self._local.shutdown(socket.SHUT_RD)  # wakes `_send`

    def refuse(self) -> None:
        """End a connection for which there is no local socket."""
        self._tunnel.send(Kind.RESET, number=self._number)
        self._tunnel.remove(self._number)

    def carry(self, local: socket.socket) -> None:
        """Copy between `local` and the tunnel until both directions have ended, and close `local`.

        Its peer sees an orderly end only if the other side has sent one. Otherwise it gets a reset, even if this
        process is killed: a response that ends with its connection would look complete.
        """
        self._local = local
        with local:
            local.settimeout(None)
            _reset_on_close(local, True)
            with suppress(OSError):
                local.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            delivering = threading.Thread(target=self._deliver, args=(local,), daemon=True)
            delivering.start()
            self._send(local)
            delivering.join()
        self._tunnel.remove(self._number)

    def _send(self, local: socket.socket) -> None:
        is_complete = False
        with suppress(OSError):
            while not self._is_abandoned and (data := local.recv(PIECE_BYTES)):
                with self._window:
                    self._window.wait_for(lambda: self._unacknowledged_bytes < WINDOW_BYTES or self._is_abandoned)
                    self._unacknowledged_bytes += len(data)
                self._tunnel.send(Kind.DATA, data, self._number)
            is_complete = not self._is_abandoned and not self._has_write_failed(local)
        self._tunnel.send(Kind.END if is_complete else Kind.RESET, number=self._number)
        self.sent_all.set()
        if not is_complete:
            self.abandon()

    def _has_write_failed(self, local: socket.socket) -> bool:
        """The kernel reports a reset only once. If a write gets it, reads see an orderly end."""
        with suppress(OSError):
            local.getpeername()
            return False
        with self._delivering:  # no write blocks on a socket that is disconnected
            return self._is_broken

    def _deliver(self, local: socket.socket) -> None:
        delivered_bytes = 0
        while data := self._incoming.get():
            with self._delivering:
                try:
                    local.sendall(data)
                except OSError:
                    self._is_broken = True
            if self._is_broken:
                self.sent_all.wait(_FLUSH_WITHIN_S)
                self._tunnel.send(Kind.RESET, number=self._number)
                self.abandon()
                return
            delivered_bytes += len(data)
            if delivered_bytes >= WINDOW_BYTES // 4:
                self._tunnel.send(Kind.ACKNOWLEDGE, _COUNT.pack(delivered_bytes), self._number)
                delivered_bytes = 0
        if data is None:
            _flush(local)
            return
        _reset_on_close(local, False)
        with suppress(OSError):
            local.shutdown(socket.SHUT_WR)


def _reset_on_close(local: socket.socket, is_on: bool) -> None:
    with suppress(OSError):
        local.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", is_on, 0))


def _flush(local: socket.socket) -> None:
    """Wait until the peer has what was written, such as a worker's last report, which a reset would discard."""
    deadline = time.monotonic() + _FLUSH_WITHIN_S
    with suppress(OSError):
        while any(fcntl.ioctl(local, termios.TIOCOUTQ, bytes(4))) and time.monotonic() < deadline:
            local.getpeername()  # raises once the peer is gone
            time.sleep(_FLUSH_POLL_S)
