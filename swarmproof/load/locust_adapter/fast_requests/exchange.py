"""One request and its reply. This is the only place where the fast path sends anything."""

import functools
import io
import re
import socket
import sys
import time
from typing import Any, Final

import gevent.socket
import gevent.ssl
from urllib3.connection import _get_default_user_agent
from urllib3.util import parse_url

from swarmproof.load.locust_adapter.fast_requests.connecting import connect
from swarmproof.load.locust_adapter.fast_requests.preparing import header_lines
from swarmproof.load.tracking.call_log import LISTENERS, CallLog, log_for
from swarmproof.load.tracking.call_outcomes import CallOutcome, peer_of
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.http_parsing.chunks import ChunkedBody, Piece, only_chunk
from swarmproof.protocols.http_parsing.heads import CHUNKED, Head, head_at

#: Each read allocates this much. It is below the size from which malloc maps new pages.
_READ_BYTES: Final = 65_536
#: Memory that a Content-Length may reserve before the body arrives. The libraries read longer bodies.
_MAX_RESERVED_BYTES: Final = 64 << 20
#: http.client refuses a head with more lines.
_MAX_HEAD_LINES: Final = 101
_MAX_CACHED_ORIGINS: Final = 1024
_METHOD: Final = re.compile(r"(?!CONNECT)[A-Z]+").fullmatch


def timeouts_of(timeout: Any) -> tuple[float | None, float | None] | None:
    """Return the seconds for sending and for each read, or None if urllib3 has to interpret or refuse `timeout`."""
    pair = timeout if type(timeout) is tuple and len(timeout) == 2 else (timeout, timeout)
    for limit_s in pair:
        if limit_s is not None and not (type(limit_s) in (int, float) and limit_s > 0):
            return None
    return pair


def encode(request: Any, origin: str, target: str) -> tuple[bytes, bytes] | None:
    """Return the head and body that urllib3 would send, or None for a streamed body or an unusual head."""
    method, body = request.method, request.body
    if (lines := header_lines(request.headers)) is None or not _METHOD(method):
        return None
    fields = request.headers._store
    if body is None:
        is_framed = method in ("GET", "HEAD") or "content-length" in fields
    else:
        is_framed = type(body) in (bytes, str) and "content-length" in fields
    if not is_framed or "transfer-encoding" in fields:
        return None
    if "user-agent" not in fields:
        lines = f"User-Agent: {_get_default_user_agent()}\r\n{lines}"
    if "accept-encoding" not in fields:
        lines = f"Accept-Encoding: identity\r\n{lines}"
    head = f"{method} {target} HTTP/1.1\r\n{'' if 'host' in fields else _host_line(origin)}{lines}\r\n"
    return head.encode(), body.encode() if type(body) is str else body or b""


@functools.lru_cache(_MAX_CACHED_ORIGINS)
def _host_line(origin: str) -> str:
    url = parse_url(origin)
    port = "" if url.port in (None, 443 if url.scheme == "https" else 80) else f":{url.port}"
    return f"Host: {str(url.host).rstrip('.')}{port}\r\n"


def _write(sock: Any, data: bytes) -> None:
    """gevent's `sendall` costs a further system call, and an idle socket usually takes a small request at once."""
    sent = sock.send(data) if len(data) <= _READ_BYTES else 0
    if sent < len(data):
        sock.sendall(data[sent:])


def _wake_for_batch(sock: Any, missing_bytes: int) -> int:
    """Let the kernel collect a part of a body before it wakes us. Return after how many bytes to call this again.

    Until then, more than that part is still to come, even if OpenSSL holds a record of 16 KiB. The end of the body
    is therefore read as soon as it arrives.
    """
    is_near_end = missing_bytes <= 2 * _READ_BYTES
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, 1 if is_near_end else missing_bytes // 4)
    return missing_bytes if is_near_end else missing_bytes // 2


class SocketExchange:
    """It keeps all that happened on the socket, so that the libraries can continue from any point."""

    #: The record for ledgers, if anybody wants it.
    attempt: tuple[CallLog, CallOutcome] | None = None
    #: Whether it had a socket to send on. Otherwise connecting has failed, or only the libraries can use the socket.
    is_begun = False
    is_sent = False
    error: BaseException | None = None
    #: None unless the first read brought a whole, ordinary head.
    head: Head | None = None
    #: Still compressed. None unless the reply is complete, and nothing follows it.
    body: bytes | None = None
    #: The time until the first read returned.
    elapsed_s = 0.0

    def __init__(self, request: Any, target: str, pool: Any, connection: Any) -> None:
        self.request, self.target, self.pool, self.connection = request, target, pool, connection
        #: The result of each read; b"" is the end of the stream.
        self.received: list[Piece] = []

    def run(self, head: bytes, body: bytes, send_timeout_s: float | None, read_timeout_s: float | None) -> None:
        """Send and receive. An exception is stored in `error`, also one that stops the user."""
        sock, start_s = self.connection.sock, time.perf_counter()
        try:
            if sock is None:
                self.connection.timeout = send_timeout_s
                connect(self.connection)
                sock, self.elapsed_s = self.connection.sock, time.perf_counter() - start_s
                if type(sock) not in (gevent.socket.socket, gevent.ssl.SSLSocket):
                    return
            self.is_begun = True
            self.pool.num_requests += 1
            if sock.timeout != send_timeout_s:
                sock.settimeout(send_timeout_s)
            self._send(sock, head, body)
            self.is_sent = True
            if read_timeout_s != send_timeout_s:
                sock.settimeout(read_timeout_s)
            sock._wait(sock._read_event)  # other users get their turn, however fast the server is
            self.received.append(data := sock.recv(_READ_BYTES))
            self.elapsed_s = time.perf_counter() - start_s
            if (reply := head_at(data)) and reply.raw.count(b"\n") <= _MAX_HEAD_LINES:
                self.head = reply
                if self.attempt:
                    log, call = self.attempt
                    location = ", ".join(reply.values("location")) if 300 <= reply.status < 400 else ""
                    log.end_http(call, reply.status, location)
                self.body = self._read_body(sock, reply, data)
        except RemoteProtocolError:
            pass  # the libraries accept more than our parser does
        except BaseException as error:
            self.error = error

    def release(self) -> None:
        """Return the connection after a complete reply."""
        if self.head and self.head.closes:
            self.connection.close()
        self.pool._put_conn(self.connection)

    def _send(self, sock: Any, head: bytes, body: bytes) -> None:
        self.pool._validate_conn(self.connection)  # it warns of an unverified certificate
        if not LISTENERS or (log := log_for(self.request.method)) is None:
            _write(sock, head + body)
            return
        call = log.begin_http(self.request.method, self.target, head.decode(), body=body)
        self.attempt = log, call
        log.covering(_write, sock, head + body)
        call.peer = peer_of(sock)

    def _read_body(self, sock: Any, head: Head, data: bytes) -> bytes | None:
        size = 0 if self.request.method == "HEAD" else head.size
        if size == CHUNKED:
            return only_chunk(data, head.end) or self._read_chunks(sock, data[head.end :])
        first = data[head.end :]
        if len(first) == size:
            return first
        return self._read_rest(sock, first, size) if len(first) < size <= _MAX_RESERVED_BYTES else None

    def _read_rest(self, sock: Any, first: bytes, size: int) -> bytes | None:
        """Read into one buffer, whose value is taken without a copy."""
        buffer, is_tls = io.BytesIO(bytes(size)), self.pool.scheme == "https"
        at = buffer.write(first)
        # With a timeout, every byte that arrives must restart the timer.
        batch_end = at if size > 2 * _READ_BYTES and sock.timeout is None and sys.platform == "linux" else size + 1
        try:
            with buffer.getbuffer() as view:
                while at < size and (count := sock.read(size - at, view[at:]) if is_tls else sock.recv_into(view[at:])):
                    at += count
                    if at >= batch_end:
                        batch_end = at + _wake_for_batch(sock, size - at)
        finally:
            body = buffer.getvalue()
            if at > len(first):
                self.received.append(memoryview(body)[len(first) : at])
        if at < size:
            self.received.append(b"")
        return body if at == size else None

    def _read_chunks(self, sock: Any, data: bytes) -> bytes | None:
        chunks = ChunkedBody()
        pieces: list[Piece] = []
        surplus = chunks.feed(data, pieces)
        while not chunks.is_complete:
            self.received.append(data := sock.recv(_READ_BYTES))
            if not data:
                return None
            surplus = chunks.feed(data, pieces)
        return None if surplus else b"".join(pieces)
