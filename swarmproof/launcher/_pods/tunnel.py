"""Several connections and control messages in one byte stream, between the supervisor and a worker's pod.

A frame is a kind, the number of a connection, a length and a payload. Each connection has its own window, so that one
whose reader is slow cannot delay the heartbeats of the others.

The supervisor sends this module to the pod, so it may import only the standard library.
"""

import queue
import socket
import struct
import threading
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

_HEAD: Final = struct.Struct("!BII")
_COUNT: Final = struct.Struct("!I")


class Kind(IntEnum):
    # In both directions.
    OPEN = 1  # from the pod: to the master; from the supervisor: to the JSON [host, port]
    DATA = 2
    ACKNOWLEDGE = 3
    END = 4  # the sender has no more data for this connection
    RESET = 5  # nor does it accept any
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
        """End all connections, after the data that has arrived for them."""
        for connection in list(self._connections.values()):
            connection.abandon()


class Connection:
    """One TCP connection in a tunnel."""

    def __init__(self, tunnel: Tunnel, number: int) -> None:
        self._tunnel, self._number = tunnel, number
        self._incoming: queue.SimpleQueue[bytes] = queue.SimpleQueue()  # bounded by the other end's window
        self._window = threading.Condition()
        self._unacknowledged_bytes = 0
        self._is_abandoned = False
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
        self._incoming.put(b"")
        if self._local is not None:
            with suppress(OSError):
                self._local.shutdown(socket.SHUT_RD)  # wakes `_send`

    def refuse(self) -> None:
        """End a connection for which there is no local socket."""
        self._tunnel.send(Kind.RESET, number=self._number)
        self._tunnel.remove(self._number)

    def carry(self, local: socket.socket) -> None:
        """Copy between `local` and the tunnel until both directions have ended, and close `local`."""
        self._local = local
        with local:
            local.settimeout(None)
            with suppress(OSError):
                local.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            delivering = threading.Thread(target=self._deliver, args=(local,), daemon=True)
            delivering.start()
            self._send(local)
            delivering.join()
        self._tunnel.remove(self._number)

    def _send(self, local: socket.socket) -> None:
        with suppress(OSError):
            while not self._is_abandoned and (data := local.recv(PIECE_BYTES)):
                with self._window:
                    self._window.wait_for(lambda: self._unacknowledged_bytes < WINDOW_BYTES or self._is_abandoned)
                    self._unacknowledged_bytes += len(data)
                self._tunnel.send(Kind.DATA, data, self._number)
        self._tunnel.send(Kind.END, number=self._number)
        self.sent_all.set()

    def _deliver(self, local: socket.socket) -> None:
        delivered_bytes = 0
        while data := self._incoming.get():
            try:
                local.sendall(data)
            except OSError:
                self._tunnel.send(Kind.RESET, number=self._number)
                self.abandon()
                break
            delivered_bytes += len(data)
            if delivered_bytes >= WINDOW_BYTES // 4:
                self._tunnel.send(Kind.ACKNOWLEDGE, _COUNT.pack(delivered_bytes), self._number)
                delivered_bytes = 0
        with suppress(OSError):
            local.shutdown(socket.SHUT_WR)
