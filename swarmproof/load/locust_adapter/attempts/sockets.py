"""Observes HTTP/1 on Python's sockets, for the clients that `http_libraries` does not know.

That covers aiohttp, asynchronous httpx, urllib3-future and hand-written clients, with or without TLS. HTTP/2 is
only noticed.
"""

import functools
import re
import socket
import ssl
from typing import Any, Final

import gevent.socket

from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.load.locust_adapter.connections.missing_ipv6 import is_lack_of_ipv6, no_ipv6
from swarmproof.load.locust_adapter.connections.sent_data import note_write
from swarmproof.load.locust_adapter.connections.tls_sockets import (
    observe_tls_reads,
    observe_tls_writes,
    wrap_tls_writes,
)
from swarmproof.load.locust_adapter.http_clients.unread_replies import wrap_socket_reads
from swarmproof.load.locust_adapter.patches import Function, wrap
from swarmproof.load.tracking.call_log import CallLog, current_log
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.histories.attempts import READING

#: Only so much of each send and receive is examined.
_MAX_BYTES: Final = 1 << 16
#: Requests of one greenlet that wait for a response. Beyond this number, the oldest is unanswered.
_MAX_WAITING: Final = 1000
_REQUEST: Final = re.compile(rb"([A-Z]{3,20}) (\S+) HTTP/1\.[01]\r\n")
_HTTP2_PREFACE: Final = b"PRI * HTTP/2.0"
_ALPN: Final = "selected_alpn_protocol"
_STATUS: Final = re.compile(rb"(?:^|\r\n\r\n)HTTP/1\.[01] ([2-5]\d\d)")
_LOCATION: Final = re.compile(rb"\r\nlocation:[ \t]*([^\r]*)", re.IGNORECASE)
_UPGRADE: Final = re.compile(rb"\r\nupgrade:[ \t]*websocket", re.IGNORECASE)

_is_observing = False
#: By the name of the socket's method; see `redirect_connections`.
_redirections: Final[dict[str, Function]] = {}


def _head_of(data: Any) -> bytes:
    if type(data) is bytes:
        return data[:_MAX_BYTES]
    try:
        return bytes(memoryview(data).cast("B")[:_MAX_BYTES])
    except TypeError, ValueError:
        return b""


def _give_up(log: CallLog, socket_id: int) -> None:
    if waiting := log.on_wire.pop(socket_id, None):
        log.end(waiting[0])


def _sent(log: CallLog, sock: Any, data: bytes) -> None:
    try:
        if request := _REQUEST.match(data):
            if log.on_wire:
                _give_up(log, id(sock))
            method = request[1].decode()
            if method in READING and not log.in_block:
                return
            if method != "CONNECT" and not _UPGRADE.search(data):  # those open another protocol
                head, _, data = data.partition(b"\r\n\r\n")
                log.on_wire[id(sock)] = (call := log.begin_http(method, request[2].decode("latin-1"))), b""
                log.add_part(call, head)
                if len(log.on_wire) > _MAX_WAITING:
                    _give_up(log, next(iter(log.on_wire)))
        if id(sock) in log.on_wire:
            log.add_part(log.on_wire[id(sock)][0], data, is_body=True)
        if log.in_block:
            is_http2 = data.startswith(_HTTP2_PREFACE) or (hasattr(sock, _ALPN) and getattr(sock, _ALPN)() == "h2")
            if (
                is_http2 and not log.has_used_http2
            ):  # what follows its `request` event only reads or closes the response
                log.has_used_http2 = True
                log.note_unobserved("HTTP/2")
            log.note_traffic(data)
    except Exception as error:
        internal_errors.add_and_log(error)
        raise


def _received(sock: Any, result: Any, arguments: tuple[Any, ...], named: dict[str, Any]) -> None:
    try:
        if (log := current_log()) is None or not log.on_wire or id(sock) not in log.on_wire:  # `id` calls audit hooks
            return
        if isinstance(result, int):  # the number of bytes put into a buffer
            buffers = (value for value in (*arguments, *named.values()) if not isinstance(value, int))
            result = _head_of(next(buffers, b""))[:result]
        call, head = log.on_wire.pop(id(sock))
        head = (head + result)[:_MAX_BYTES]
        status = _STATUS.search(head)
        fields, end, _ = head[status.end() if status else 0 :].partition(b"\r\n\r\n")
        if result and not (status and end):
            log.on_wire[id(sock)] = call, head
        if status:  # a client may read no further
            location = _LOCATION.search(fields)
            log.end_http(call, int(status[1]), location[1].decode("latin-1") if location else "")
        elif not result:
            log.end(call)
    except Exception as error:
        internal_errors.add_and_log(error)
        raise


def _after_send(sock: Any, data: Any, count: int) -> None:
    if count and (log := current_log()) and not log.is_covered:
        _sent(log, sock, _head_of(data)[:count])


def _sending(original: Function) -> Function:
    def send(sock: Any, data: Any, *arguments: Any, **named: Any) -> Any:
        if SENT.is_on:
            note_write(sock, data)
        count = original(sock, data, *arguments, **named)
        if _is_observing:
            _after_send(sock, data, count)
        return count

    return send


def _sending_parts(original: Function) -> Function:
    def sendmsg(sock: Any, buffers: Any, *arguments: Any, **named: Any) -> Any:
        parts = list(buffers)
        if SENT.is_on:
            note_write(sock, b"".join(parts))
        count = original(sock, parts, *arguments, **named)
        if _is_observing and count and (log := current_log()) and not log.is_covered:
            _sent(log, sock, b"".join(map(_head_of, parts))[:count])
        return count

    return sendmsg


def _receiving(original: Function) -> Function:
    def receive(sock: Any, *arguments: Any, **named: Any) -> Any:
        result = original(sock, *arguments, **named)
        _received(sock, result, arguments, named)
        return result

    return receive


def _wrap_connect(name: str) -> None:
    def connecting(original: Function) -> Function:
        def connect(sock: Any, *arguments: Any, **named: Any) -> Any:
            if _is_observing and (log := current_log()) and not log.is_covered and sock.type == socket.SOCK_STREAM:
                _give_up(log, id(sock))  # ids are used again
                log.note_traffic(b"")
            if _redirections:
                return _redirections[name](original, sock, *arguments, **named)
            try:
                return original(sock, *arguments, **named)
            except OSError as error:
                if not is_lack_of_ipv6(error.errno, sock.family):
                    if sock.type == socket.SOCK_STREAM:  # libraries connect datagram sockets to look for a route
                        recorder.evidence.note_socket_error(error)
                    raise
            raise no_ipv6()  # outside the handler, or its context would count as a shortage

        return connect

    wrap(gevent.socket.socket, name, connecting)


def _opening(original: Function) -> Function:
    def open_socket(*arguments: Any, **named: Any) -> None:
        try:
            original(*arguments, **named)
        except OSError as error:
            recorder.evidence.note_socket_error(error)
            raise

    return open_socket


@functools.cache
def wrap_connects() -> None:
    """Every run needs these, to notice a lack of ports or files."""
    wrap(gevent.socket.socket, "__init__", _opening)
    _wrap_connect("connect")
    _wrap_connect("connect_ex")


def redirect_connections(connect: Function, connect_ex: Function) -> None:
    """Call these instead of the methods of gevent's sockets, with the original, the socket and the address."""
    _redirections.update(connect=connect, connect_ex=connect_ex)
    wrap_connects()


@functools.cache
def wrap_writes() -> None:
    """The search for secrets needs only these."""
    wrap(gevent.socket.socket, "send", _sending)
    if hasattr(gevent.socket.socket, "sendmsg"):
        wrap(gevent.socket.socket, "sendmsg", _sending_parts)
    wrap(ssl.SSLObject, "write", _sending)  # asyncio's TLS
    wrap_tls_writes()


def observe_sockets() -> None:
    """Call it once in a process. The other methods of these classes call these."""
    global _is_observing
    _is_observing = True
    wrap_writes()
    wrap_connects()
    wrap_socket_reads(_receiving)
    wrap(ssl.SSLObject, "read", _receiving)
    observe_tls_writes(_after_send)
    observe_tls_reads(_received)
