"""A loopback port that stands for one port of a Service."""

import socket
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from swarmproof.systems.kubernetes.relay.health import Health
from swarmproof.targets.kubernetes_api.multiplexer import MAX_CONNECTIONS, allow_connections, reset_on_close
from swarmproof.targets.runtime.sockets.loopback import LOOPBACK

_AGAIN_S: Final = 0.1


class Listener:
    """Hands each client to `carry`. Closing one sends it a reset, which it cannot take for an empty reply."""

    def __init__(self, carry: Callable[[socket.socket], None], health: Health) -> None:
        allow_connections()
        self._carry, self._health = carry, health
        self._closed = threading.Event()
        self._socket = socket.create_server((LOOPBACK, 0), backlog=MAX_CONNECTIONS)
        reset_on_close(self._socket)  # its clients inherit this
        self.port: int = self._socket.getsockname()[1]
        threading.Thread(target=self._accept, name="relay listener", daemon=True).start()

    def close(self) -> None:
        self._closed.set()
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)
        self._socket.close()

    def _accept(self) -> None:
        while not self._closed.is_set():
            try:
                self._carry(self._socket.accept()[0])
            except ConnectionAbortedError:  # the client has given up
                continue
            except OSError as error:
                if not self._closed.wait(_AGAIN_S):
                    self._health.note_failure(f"this machine could not take another connection ({error})")
