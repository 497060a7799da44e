"""Makes a reset of a TLS connection an error during the final reads.

Some versions of Python, such as 3.11.7, report it as an end without `close_notify`, which HTTP clients accept. A body
that ends with its connection would then look complete.
"""

import errno
import os
import socket
import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import gevent.ssl


def _was_reset(sock: socket.socket) -> bool:
    """After an orderly end, a socket is still connected, or has an error pending from OpenSSL's alert."""
    try:
        sock.getpeername()
    except OSError:
        return not sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
    return False


@contextmanager
def raising_tls_resets() -> Iterator[None]:
    original = gevent.ssl.SSLSocket.read

    def read(self: Any, nbytes: int = 2014, buffer: Any = None) -> Any:
        suppresses, self.suppress_ragged_eofs = self.suppress_ragged_eofs, False
        try:
            return original(self, nbytes, buffer)
        except ssl.SSLEOFError:
            if _was_reset(self):
                raise ConnectionResetError(errno.ECONNRESET, os.strerror(errno.ECONNRESET)) from None
            if not suppresses:
                raise
            return b"" if buffer is None else 0
        finally:
            self.suppress_ragged_eofs = suppresses

    gevent.ssl.SSLSocket.read = read
    try:
        yield
    finally:
        gevent.ssl.SSLSocket.read = original
