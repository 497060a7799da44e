"""A socket that one thread may write while another reads. OpenSSL allows only one call at a time on a connection."""

import select
import socket
import ssl
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Final

#: The other thread's call may take the record that this one waits for, so a wait must end by itself.
_RETRY_AFTER_S: Final = 1.0


class SharedSocket:
    """Has the methods that websocket-client uses. Calls never block under the lock; they wait outside it."""

    def __init__(self, connected: socket.socket) -> None:
        self._socket, self._lock = connected, threading.Lock()
        self._timeout_s = connected.gettimeout()
        self._closed = False
        connected.setblocking(False)

    def gettimeout(self) -> float | None:
        return self._timeout_s

    def settimeout(self, timeout_s: float | None) -> None:
        self._timeout_s = timeout_s

    def recv(self, size: int) -> bytes:
        return self._call(lambda: self._socket.recv(size), select.POLLIN)

    def send(self, data: bytes) -> int:
        return self._call(lambda: self._socket.send(data), select.POLLOUT)

    def close(self) -> None:
        """Also wakes the threads that wait."""
        with self._lock:
            self._closed = True
            with suppress(OSError):
                socket.socket.shutdown(self._socket, socket.SHUT_RDWR)  # a TLS socket's own would go on in plain text
            self._socket.close()

    def _call[T](self, operation: Callable[[], T], event: int) -> T:
        began, timeout_s = time.monotonic(), self._timeout_s
        while True:
            waiting = select.poll()
            with self._lock:
                if self._closed:
                    raise ConnectionAbortedError("the connection was closed")
                try:
                    return operation()
                except ssl.SSLWantReadError:
                    waiting.register(self._socket, select.POLLIN)
                except ssl.SSLWantWriteError:
                    waiting.register(self._socket, select.POLLOUT)
                except BlockingIOError:
                    waiting.register(self._socket, event)
            left_s = _RETRY_AFTER_S if timeout_s is None else began + timeout_s - time.monotonic()
            if left_s <= 0:
                raise TimeoutError("timed out")
            waiting.poll(min(left_s, _RETRY_AFTER_S) * 1000)
