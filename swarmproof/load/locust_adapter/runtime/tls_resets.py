"""Wraps the reads of TLS sockets: for their observers, and to make a reset an error during the final reads.

Some versions of Python, such as 3.11.7, report a reset as an end without `close_notify`, which HTTP clients accept. A
body that ends with its connection would then look complete.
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

from swarmproof.load.locust_adapter.patches import Function, wrap

_observers: Final[list[Function]] = []
#: One item for each open `raising_tls_resets`.
_raising: Final[list[None]] = []


def _was_reset(sock: socket.socket) -> bool:
    """After an orderly end, a socket is still connected, or has an error pending from OpenSSL's alert."""
    try:
        sock.getpeername()
    except OSError:
        return not sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
    return False


def clear_error_queue(error: OSError) -> None:
    """Remove a system error from OpenSSL's queue; see `tls_writes`. `ssl` does that only when it raises an SSLError."""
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
            clear_error_queue(error)
            raise
        for observer in _observers:
            observer(sock, result, arguments, named)
        return result

    return read


@functools.cache
def wrap_tls_reads() -> None:
    """Install the wrapper, once."""
    wrap(gevent.ssl.SSLSocket, "read", _reading)


def observe_tls_reads(observer: Function) -> None:
    """Call `observer(socket, result, arguments, keywords)` after each read."""
    wrap_tls_reads()
    _observers.append(observer)


@contextmanager
def raising_tls_resets() -> Iterator[None]:
    wrap_tls_reads()
    _raising.append(None)
    try:
        yield
    finally:
        _raising.pop()
