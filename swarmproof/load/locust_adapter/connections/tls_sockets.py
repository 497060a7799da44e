"""Wraps the reads and writes of TLS sockets: for their observers, and to correct an error of Python.

Python leaves a failed write in OpenSSL's error queue of the thread, which all users share. Reads on healthy
connections then raise that error too (CPython issue 148594).
"""

import functools
import ssl
from contextlib import suppress
from typing import Any, Final

import gevent.ssl

from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.load.locust_adapter.connections.sent_data import note_write
from swarmproof.load.locust_adapter.patches import Function, wrap

_read_observers: Final[list[Function]] = []
_write_observers: Final[list[Function]] = []


def _clear_error_queue(error: OSError) -> None:
    """Remove a system error from OpenSSL's queue. `ssl` does that only when it raises an SSLError."""
    if error.errno and not isinstance(error, ssl.SSLError):
        with suppress(ssl.SSLError):
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).set_ciphers("none")


def _reading(original: Function) -> Function:
    def read(sock: Any, *arguments: Any, **named: Any) -> Any:
        try:
            result = original(sock, *arguments, **named)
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
    """Let a failed write affect only its connection."""
    wrap_tls_writes()
    _wrap_reads()  # a read writes an alert when the connection has ended
