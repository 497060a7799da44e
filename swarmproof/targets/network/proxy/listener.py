"""A listening port that refuses connections while its upstream server does.

Accepting them would turn "connection refused", a definite failure, into a reset, whose outcome is unknown. Until
polling reaches the server again, the socket stays bound but does not listen.
"""

import contextlib
import errno
import socket
import time
from collections.abc import Callable
from typing import Final

from swarmproof.targets.network.proxy.loop import READ, WRITE, Loop

BACKLOG: Final = 1024
ACCEPTS_PER_TURN: Final = 64
# A restarted server is reachable so soon after it listens; on loopback a look costs some microseconds.
LOOK_EVERY_S: Final = 0.02
REST_S: Final = 0.1


class Listener:
    """`take` gets the socket of each client that connects. Errors: OSError when the port cannot be had."""

    def __init__(
        self,
        loop: Loop,
        listen: tuple[str, int],
        upstream: tuple[str, int],
        take: Callable[[socket.socket], None],
    ) -> None:
        self._loop = loop
        self._upstream = upstream
        self._take = take
        self.listener = _bound(listen)
        self.address: tuple[str, int] = self.listener.getsockname()[:2]
        self.is_open = False
        self._closed = False
        self._looking: socket.socket | None = None
        self.open()

    def open(self) -> None:
        """Accept. Idempotent."""
        if self.is_open or self._closed:
            return
        self.listener.listen(BACKLOG)
        self.listener.setblocking(False)
        self.is_open = True
        self._update()

    def shut(self) -> None:
        """Refuse, until the server can be reached again. Where a system cannot do that, the port stays open."""
        if not self.is_open:
            return
        try:
            self.listener.shutdown(socket.SHUT_RDWR)
        except OSError:
            return
        self.is_open = False
        self._update()
        self._look_later()

    def _accept(self, mask: int) -> None:
        for _ in range(ACCEPTS_PER_TURN):
            try:
                sock, _ = self.listener.accept()
            except OSError as error:  # nothing more, or gone again
                if error.errno in (errno.EMFILE, errno.ENFILE):
                    self._loop.forget(self.listener)  # out of descriptors: leave the clients queued, and do not spin
                    self._loop.call_at(time.monotonic() + REST_S, self._update)
                return
            self._take(sock)

    def _update(self) -> None:
        self._loop.watch(self.listener, READ if self.is_open else 0, self._accept)

    def close(self) -> None:
        """Give the port back. Idempotent."""
        self._closed = True
        self.is_open = False
        self._update()
        self._stop_looking()
        self.listener.close()

    def _look_later(self) -> None:
        self._loop.call_at(time.monotonic() + LOOK_EVERY_S, self._look)

    def _look(self) -> None:
        if self.is_open or self._closed or self._looking is not None:
            return
        host, _ = self._upstream
        try:
            sock = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, socket.SOCK_STREAM)
        except OSError:  # no descriptor left
            self._look_later()
            return
        sock.setblocking(False)
        self._looking = sock
        self._loop.watch(sock, WRITE, self._looked)
        if sock.connect_ex(self._upstream) not in (0, errno.EINPROGRESS):
            self._stop_looking()
            self._look_later()

    def _looked(self, mask: int) -> None:
        sock = self._looking
        is_there = sock is not None and not sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        self._stop_looking()
        if is_there:
            self.open()
        else:
            self._look_later()

    def _stop_looking(self) -> None:
        if self._looking is not None:
            self._loop.forget(self._looking)
            with contextlib.suppress(OSError):
                self._looking.close()
            self._looking = None


def _bound(listen: tuple[str, int]) -> socket.socket:
    """Bound to the port by its number: one that the system chose would be let go when the port is shut."""
    host, port = listen
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with socket.socket(family, socket.SOCK_STREAM) as asked:
        asked.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        asked.bind((host, port))
        port = asked.getsockname()[1]
    sock = socket.socket(family, socket.SOCK_STREAM)
    try:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        sock.bind((host, port))
    except OSError:
        sock.close()
        raise
    return sock
