"""Many TCP connections in one byte stream. It is also sent to pods, so it needs only Python 3.11's library.

In the relay, it carries the load itself. So one thread serves all sockets, and sends their frames together: each
message costs time in the API server, the kubelet and the container runtime.

A socket's peer sees an orderly end only if the other side has sent one. Otherwise it gets a reset, even if this process
is killed, because a response that ends with its connection would look complete.
"""

import errno
import selectors
import socket
import struct
import time
from collections.abc import Callable, Iterator
from contextlib import suppress

# OPEN has the JSON [host, port], and OPENED the name of an error or nothing. The relay sends a HEARTBEAT back.
DATA, ACKNOWLEDGE, END, RESET, OPEN, OPENED, HEARTBEAT, HELLO = range(8)
# Only for workers. ARCHIVE and LOG have a piece of the files or the output, and RECEIVED its size as the number.
# START has the worker's settings as JSON, SIGNAL a signal as the number, and EXIT the exit code as text.
# From a pod, SIGNAL means that Kubernetes is terminating it.
RECEIVED, ARCHIVE, START, SIGNAL, LOG, EXIT = range(8, 14)
#: A pod gives up after this long without a sign of the supervisor.
SILENCE_S = 10
PIECE_BYTES = 64 * 1024
#: macOS grants about 10,000 descriptors.
MAX_CONNECTIONS, _MAX_DESCRIPTORS = 8000, 10_000
#: What a connection may send before it is delivered. At a round trip of 100 ms, this allows 5 MB/s.
WINDOW_BYTES = 512 * 1024
#: START is the largest frame. A longer one means that something else has written into the stream.
_MAX_FRAME_BYTES = 4 << 20
#: Long enough for several repeated SYNs, which a server with a full backlog needs.
_CONNECT_WITHIN_S = 35.0
#: How long a reset waits for the data before it.
_FLUSH_WITHIN_S = 5.0
_TICK_S = 0.02
#: The kind, the number of the connection and the size of the payload.
_HEAD = struct.Struct("!BQI")


def allow_connections() -> None:
    """Raise this process's limit of open files as far as the connections need."""
    import resource

    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    with suppress(OSError, ValueError):
        if 0 < soft < _MAX_DESCRIPTORS:
            resource.setrlimit(
                resource.RLIMIT_NOFILE, (hard if 0 < hard < _MAX_DESCRIPTORS else _MAX_DESCRIPTORS, hard)
            )


def reset_on_close(sock: socket.socket, is_on: bool = True) -> None:
    with suppress(OSError):
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", is_on, 0))


class Multiplexer:
    """One end, for one thread. `write` sends bytes to the other end, and `source` is readable when some have come."""

    def __init__(self, write: Callable[[bytes], object], source: int, window_bytes: int = WINDOW_BYTES) -> None:
        """Both ends need the same `window_bytes`."""
        self._source, self.window_bytes = source, window_bytes
        self._write, self.selector = write, selectors.DefaultSelector()
        self.selector.register(source, selectors.EVENT_READ)
        self.connections: dict[int, _Connection] = {}
        #: Of the connections that are being opened or reset.
        self.deadlines: dict[_Connection, float] = {}
        self._received, self._outgoing = bytearray(), bytearray()
        self._next_tick = 0.0

    def send(self, kind: int, number: int = 0, payload: bytes = b"") -> None:
        self._outgoing += _HEAD.pack(kind, number, len(payload)) + payload
        if len(self._outgoing) >= PIECE_BYTES:
            self._flush()

    def receive(self, data: bytes) -> Iterator[tuple[int, int, bytes]]:
        """Pass data on to the connections, and yield all other frames. Errors: ValueError."""
        self._received += data
        while len(self._received) >= _HEAD.size:
            kind, number, size = _HEAD.unpack_from(self._received)
            if kind > EXIT or size > _MAX_FRAME_BYTES:
                raise ValueError("something else has written into its tunnel")
            if len(self._received) < _HEAD.size + size:
                return
            payload = bytes(self._received[_HEAD.size : _HEAD.size + size])
            del self._received[: _HEAD.size + size]
            if kind > RESET:
                yield kind, number, payload
            elif connection := self.connections.get(number):
                connection.accept(kind, payload)

    def add(self, number: int, connected: socket.socket, greeting: bytes = b"") -> None:
        """Take over a socket, whose peer gets `greeting` before the other end's data."""
        _Connection(self, number, connected).accept(DATA, greeting)

    def connect(self, number: int, host: str, port: int) -> None:
        """`host` is numeric. Errors: OSError if there is no socket."""
        sock = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
        _Connection(self, number, sock).connect(host, port)

    def is_reading(self, number: int) -> bool:
        """Whether a connection's socket may have more data for the other end."""
        return number in self.connections and self.connections[number].is_reading

    def step(self, timeout_s: float) -> bool:
        """Send the waiting frames, serve the sockets once, and return whether `source` is readable."""
        self._flush()
        is_readable = False
        for key, events in self.selector.select(min(timeout_s, _TICK_S) if self.deadlines else timeout_s):
            if key.data:
                key.data.serve(events)
            else:
                is_readable = True
        if (now := time.monotonic()) > self._next_tick:
            self._next_tick = now + _TICK_S
            for connection, deadline in list(self.deadlines.items()):
                connection.tick(is_late=now > deadline)
        return is_readable

    def close(self) -> None:
        """Reset all connections, after the data that has arrived for them, such as a worker's last report."""
        self._write = lambda data: None
        self.selector.unregister(self._source)
        for connection in list(self.connections.values()):
            connection.accept(RESET, b"")
        while self.connections:
            self.step(_TICK_S)
        self.selector.close()

    def _flush(self) -> None:
        if self._outgoing:
            self._write(bytes(self._outgoing))
            self._outgoing.clear()


class _Connection:
    """Each has a window, which bounds its buffer, so that a slow reader holds up only its own writer."""

    def __init__(self, multiplexer: Multiplexer, number: int, sock: socket.socket) -> None:
        self._multiplexer, self._number, self._socket = multiplexer, number, sock
        self._undelivered = bytearray()
        self._events = self._unacknowledged_bytes = self._delivered_bytes = 0
        self.is_reading = self._is_writing = True
        self._is_connecting = self._got_end = self._got_reset = False
        #: The kernel reports a reset only once. If a write gets it, reads see the remaining data and an orderly end.
        self._has_failed = False
        sock.setblocking(False)
        reset_on_close(sock)
        with suppress(OSError):
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        multiplexer.connections[number] = self

    def connect(self, host: str, port: int) -> None:
        self._is_connecting = True
        self._multiplexer.deadlines[self] = time.monotonic() + _CONNECT_WITHIN_S
        if (error := self._socket.connect_ex((host, port))) != errno.EINPROGRESS:
            self._end_connecting(error)
        self.advance()

    def accept(self, kind: int, payload: bytes) -> None:
        if kind == DATA and self._is_writing:
            self._undelivered += payload
        elif kind == ACKNOWLEDGE:
            self._unacknowledged_bytes -= int(payload)
        elif kind == END:
            self._got_end = True
        elif kind == RESET:
            self._got_reset, self.is_reading = True, False
            self._multiplexer.deadlines[self] = time.monotonic() + _FLUSH_WITHIN_S
        self.advance()

    def serve(self, events: int) -> None:
        if self._is_connecting:
            self._end_connecting(self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR))
        elif events & selectors.EVENT_READ:
            self._read()
        self.advance()

    def tick(self, *, is_late: bool) -> None:
        if is_late and self._is_connecting:
            self._end_connecting(errno.ETIMEDOUT)
        elif is_late:
            self._fail()
        self.advance()

    def advance(self) -> None:
        """Deliver what the socket takes, and then close it or choose what to wait for."""
        if self._is_writing and not self._is_connecting:
            self._deliver()
        if not (self.is_reading or self._is_writing) or (self._got_reset and self._is_flushed()):
            if self._has_failed:
                self._multiplexer.send(RESET, self._number)
            self.close()
        elif self._is_connecting:
            self._wait_for(selectors.EVENT_WRITE)
        else:
            may_read = self.is_reading and self._unacknowledged_bytes < self._multiplexer.window_bytes
            self._wait_for(selectors.EVENT_READ * may_read | selectors.EVENT_WRITE * bool(self._undelivered))

    def close(self) -> None:
        self._wait_for(0)
        self._socket.close()
        self._multiplexer.deadlines.pop(self, None)
        del self._multiplexer.connections[self._number]

    def _end_connecting(self, error: int) -> None:
        self._is_connecting = False
        del self._multiplexer.deadlines[self]
        self._multiplexer.send(OPENED, self._number, errno.errorcode[error].encode() if error else b"")
        if error:
            self._fail()

    def _read(self) -> None:
        try:
            data = self._socket.recv(PIECE_BYTES)
        except BlockingIOError:
            return
        except OSError:
            self._fail()
            return
        self.is_reading = bool(data)
        self._unacknowledged_bytes += len(data)
        if data or not self._has_failed:
            self._multiplexer.send(DATA if data else END, self._number, data)

    def _deliver(self) -> None:
        try:
            if self._undelivered:
                sent_bytes = self._socket.send(self._undelivered)
                del self._undelivered[:sent_bytes]
                self._delivered_bytes += sent_bytes
            if self._got_end and not self._undelivered:
                self._socket.shutdown(socket.SHUT_WR)
                reset_on_close(self._socket, False)
                self._is_writing = False
        except BlockingIOError:
            pass
        except OSError:
            self._has_failed, self._is_writing = True, False
            self._undelivered.clear()
        if self._delivered_bytes >= self._multiplexer.window_bytes // 4:
            self._multiplexer.send(ACKNOWLEDGE, self._number, b"%d" % self._delivered_bytes)
            self._delivered_bytes = 0

    def _fail(self) -> None:
        self._has_failed, self.is_reading, self._is_writing = True, False, False

    def _is_flushed(self) -> bool:
        """Whether a reset would discard nothing that the peer should get."""
        import fcntl
        import termios

        if self._is_connecting or self._undelivered:
            return self._is_connecting
        with suppress(OSError):
            return not any(fcntl.ioctl(self._socket, termios.TIOCOUTQ, bytes(4)))
        return True

    def _wait_for(self, events: int) -> None:
        if events != self._events:
            if self._events:
                self._multiplexer.selector.unregister(self._socket)
            if events:
                self._multiplexer.selector.register(self._socket, events, self)
            self._events = events
