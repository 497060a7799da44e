"""Wraps the reads and writes of TLS sockets: for their observers, and to correct two errors of Python.

Some versions of Python, such as 3.11.7, report a reset as an end without `close_notify`, which HTTP clients accept. A
body that ends with its connection would then look complete to the final reads.

Newer versions of Python and OpenSSL leave a failed write in the error queue of the thread, which all users share. Reads
on healthy connections then raise that error too (CPython issue 148594).
"""

import errno
import functools
import os
import socket
import ssl
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final

import gevent.ssl

from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.load.locust_adapter.connections.sent_data import note_write
from swarmproof.load.locust_adapter.patches import Function, wrap

_read_observers: Final[list[Function]] = []
_write_observers: Final[list[Function]] = []
#: One item for each open `raising_tls_resets`.
_raising: Final[list[None]] = []


def _was_reset(sock: socket.socket) -> bool:
    """After an orderly end, a socket is still connected, or has an error pending from OpenSSL's alert."""
    try:
        sock.getpeername()
    except OSError:
        return not sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
    return False


def _clear_error_queue(error: OSError) -> None:
    """Remove a system error from OpenSSL's queue. `ssl` does that only when it raises an SSLError."""
    if error.errno and not isinstance(error, ssl.SSLError):
        with suppress(ssl.SSLError):
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).set_ciphers("none")


def _reading(original: Function) -> Function:
    def read_or_raise(sock: Any, nbytes: int = 2014, buffer: Any = None) -> Any:
        suppresses, sock.suppress_ragged_eofs = sock.suppress_ragged_eofs, False
        try:
            return original(sock, nbytes, buffer)
        except ssl.SSLEOFError:
            if _was_reset(sock):
                raise ConnectionResetError(errno.ECONNRESET, os.strerror(errno.ECONNRESET)) from None
            if not suppresses:
                raise
            return b"" if buffer is None else 0
        finally:
            sock.suppress_ragged_eofs = suppresses

    def read(sock: Any, *arguments: Any, **named: Any) -> Any:
        try:
            result = (read_or_raise if _raising else original)(sock, *arguments, **named)
        except OSError as error:
            _clear_error_queue(error)
            raise
        for observer in _read_observers:
            observer(sock, result, arguments, named)
        return result

    return read


@functools.cache
def _wrap_reads() -> None:
    wrap(gevent.ssl.SSLSocket, "read", _reading)


def observe_tls_reads(observer: Function) -> None:
    """Call `observer(socket, result, arguments, keywords)` after each read."""
    _wrap_reads()
    _read_observers.append(observer)


@contextmanager
def raising_tls_resets() -> Iterator[None]:
    _wrap_reads()
    _raising.append(None)
    try:
        yield
    finally:
        _raising.pop()


def _writing(original: Function) -> Function:
    def write(sock: Any, data: Any, *arguments: Any, **named: Any) -> Any:
        if SENT.is_on:
            note_write(sock, data)
        try:
            count = original(sock, data, *arguments, **named)
        except OSError as error:
            _clear_error_queue(error)
            raise
        for observer in _write_observers:
            observer(sock, data, count)
        return count

    return write


@functools.cache
def wrap_tls_writes() -> None:
    for name in ("send", "write"):
        wrap(gevent.ssl.SSLSocket, name, _writing)


def observe_tls_writes(observer: Function) -> None:
    """Call `observer(socket, data, count)` after each write."""
    wrap_tls_writes()
    _write_observers.append(observer)


def isolate_tls_failures() -> None:
    """Let a failed write affect only its connection. Python 3.11 clears the queue by itself."""
    wrap_tls_writes()
    _wrap_reads()  # a read writes an alert when the connection has ended
