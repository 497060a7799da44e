"""Observes HTTP/1 on Python's sockets, for the clients that `observers` does not know by name.

That covers aiohttp, asynchronous httpx, urllib3-future and hand-written clients, with or without TLS. HTTP/2 is
only noticed.
"""

import functools
import re
import socket
import ssl
from collections.abc import Callable
from typing import Any, Final

import gevent.socket
import gevent.ssl
from gevent import getcurrent

from swarmproof.workloads.ledger.recording.attempts import READING
from swarmproof.workloads.ledger.recording.blocks import SCOPES, WATCHED, Scope

#: Only so much of each send and receive is examined.
_MAX_BYTES: Final = 1 << 16
_REQUEST: Final = re.compile(rb"([A-Z]{3,20}) (\S+) HTTP/1\.[01]\r\n")
_HTTP2_PREFACE: Final = b"PRI * HTTP/2.0"
_ALPN: Final = "selected_alpn_protocol"
_STATUS: Final = re.compile(rb"(?:^|\r\n\r\n)HTTP/1\.[01] ([2-5]\d\d)")
_LOCATION: Final = re.compile(rb"\r\nlocation:[ \t]*([^\r]*)", re.IGNORECASE)
_UPGRADE: Final = re.compile(rb"\r\nupgrade:[ \t]*websocket", re.IGNORECASE)


def _head_of(data: Any) -> bytes:
    if type(data) is bytes:
        return data[:_MAX_BYTES]
    try:
        return bytes(memoryview(data).cast("B")[:_MAX_BYTES])
    except (TypeError, ValueError):
        return b""


def _sent(sock: Any, data: bytes) -> None:
    scope, request = SCOPES.get(getcurrent()), _REQUEST.match(data)
    if WATCHED:
        _find_strays(sock, data, request, scope)
    if scope is None or scope.is_covered:
        return
    if request and request[1] != b"CONNECT" and not _UPGRADE.search(data):  # those open another protocol
        head, _, body = data.partition(b"\r\n\r\n")
        attempt = scope.begin(request[1].decode(), request[2].decode("latin-1"), head)
        scope.on_wire[id(sock)] = attempt, b""
        scope.add_body(attempt, body)
    elif data.startswith(_HTTP2_PREFACE) or (hasattr(sock, _ALPN) and getattr(sock, _ALPN)() == "h2"):
        scope.note_unobserved("HTTP/2")
    elif id(sock) in scope.on_wire:
        scope.add_body(scope.on_wire[id(sock)][0], data)
    for block in scope.blocks:
        block.has_sent = True


def _received(scope: Scope, sock: Any, data: bytes) -> None:
    attempt, head = scope.on_wire.pop(id(sock))
    head = (head + data)[:_MAX_BYTES]
    status = _STATUS.search(head)
    if status:
        attempt.status = int(status[1])
    fields, end, _ = head[status.end() if status else 0 :].partition(b"\r\n\r\n")
    if data and not (status and end):
        scope.on_wire[id(sock)] = attempt, head
    elif location := _LOCATION.search(fields):
        attempt.location = location[1].decode("latin-1")


#: The sockets, by id, whose latest request was a writing one. Its body may follow in other sends.
_writing: Final[dict[int, None]] = {}
_MAX_WRITING: Final = 1000


def _find_strays(sock: Any, data: bytes, request: re.Match[bytes] | None, scope: Scope | None) -> None:
    """Notice a write that was handed to a greenlet or thread which does not work for its block."""
    if request:
        _writing.pop(id(sock), None)
        if request[1].decode() not in READING:
            _writing[id(sock)] = None
        if len(_writing) > _MAX_WRITING:
            del _writing[next(iter(_writing))]
    if id(sock) in _writing:
        for block in list(WATCHED):
            if any(form in data for form in block.forms) and not (scope and block in scope.blocks):
                block.note_stray()


def _sending(original: Callable[..., int]) -> Callable[..., int]:
    @functools.wraps(original)
    def send(sock: Any, data: Any, *arguments: Any, **named: Any) -> int:
        count = original(sock, data, *arguments, **named)
        if count and (WATCHED or getcurrent() in SCOPES):
            _sent(sock, _head_of(data)[:count])
        return count

    return send


def _sending_parts(original: Callable[..., int]) -> Callable[..., int]:
    @functools.wraps(original)
    def sendmsg(sock: Any, buffers: Any, *arguments: Any, **named: Any) -> int:
        count = original(sock, parts := list(buffers), *arguments, **named)
        if count and (WATCHED or getcurrent() in SCOPES):
            _sent(sock, b"".join(map(_head_of, parts))[:count])
        return count

    return sendmsg


def _receiving(original: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(original)
    def receive(sock: Any, *arguments: Any, **named: Any) -> Any:
        result = original(sock, *arguments, **named)
        if SCOPES and (scope := SCOPES.get(getcurrent())) and id(sock) in scope.on_wire:
            if isinstance(result, int):  # the number of bytes put into a buffer
                buffers = (one for one in (*arguments, *named.values()) if not isinstance(one, int))
                _received(scope, sock, _head_of(next(buffers, b""))[:result])
            else:
                _received(scope, sock, result)
        return result

    return receive


def _connecting(original: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(original)
    def connect(sock: Any, *arguments: Any, **named: Any) -> Any:
        _writing.pop(id(sock), None)  # ids are used again
        if (scope := SCOPES.get(getcurrent())) and not scope.is_covered and sock.type == socket.SOCK_STREAM:
            scope.on_wire.pop(id(sock), None)
            for block in scope.blocks:
                block.has_connected = True
        return original(sock, *arguments, **named)

    return connect


@functools.cache
def observe_sockets() -> None:
    """Observe the requests of blocks from now on, in this process. The other methods of these classes call these."""
    for owner, wrap, names in (
        (gevent.socket.socket, _sending, ("send",)),
        (gevent.socket.socket, _sending_parts, ("sendmsg",)),
        (gevent.socket.socket, _receiving, ("recv", "recv_into")),
        (gevent.socket.socket, _connecting, ("connect", "connect_ex")),
        (gevent.ssl.SSLSocket, _sending, ("send", "write")),
        (gevent.ssl.SSLSocket, _receiving, ("read",)),
        (ssl.SSLObject, _sending, ("write",)),  # asyncio's TLS
        (ssl.SSLObject, _receiving, ("read",)),
    ):
        for name in filter(functools.partial(hasattr, owner), names):
            setattr(owner, name, wrap(getattr(owner, name)))
