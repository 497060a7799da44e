"""Wraps the writes of TLS sockets: for their observers, and to keep a failure from spreading to other connections.

Newer versions of Python and OpenSSL leave a failed write in the error queue of the thread, which all users share. Reads
on healthy connections then raise that error too (CPython issue 148594).
"""

import functools
import sys
from typing import Any, Final

import gevent.ssl

from swarmproof.load.locust_adapter.patches import Function, wrap
from swarmproof.load.locust_adapter.runtime.tls_resets import clear_error_queue, wrap_tls_reads

_observers: Final[list[Function]] = []


def _writing(original: Function) -> Function:
    def write(sock: Any, data: Any, *arguments: Any, **named: Any) -> Any:
        try:
            count = original(sock, data, *arguments, **named)
        except OSError as error:
            clear_error_queue(error)
            raise
        for observer in _observers:
            observer(sock, data, count)
        return count

    return write


@functools.cache
def _wrap_writes() -> None:
    for name in ("send", "write"):
        wrap(gevent.ssl.SSLSocket, name, _writing)


def observe_tls_writes(observer: Function) -> None:
    """Call `observer(socket, data, count)` after each write."""
    _wrap_writes()
    _observers.append(observer)


def isolate_tls_failures() -> None:
    """Let a failed write affect only its connection. Python 3.11 clears the queue by itself."""
    if sys.version_info >= (3, 12):
        _wrap_writes()
        wrap_tls_reads()  # a read writes an alert when the connection has ended
