"""A loopback port that stands for one port of a Service."""

import socket
import struct
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from swarmproof.systems.kubernetes.relay.health import Health
from swarmproof.systems.kubernetes.relay.inside import MAX_CONNECTIONS, allow_connections
from swarmproof.targets.runtime.sockets.loopback import LOOPBACK

_RESET_ON_CLOSE: Final = struct.pack("ii", 1, 0)
_AGAIN_S: Final = 0.1


class Listener:
    """Calls `carry` in a thread for each client. One that it does not serve gets a reset, never an empty reply."""

    def __init__(self, carry: Callable[[socket.socket], None], health: Health) -> None:
        allow_connections()
        self._carry, self._health = carry, health
        self._free, self._closed = threading.Semaphore(MAX_CONNECTIONS), threading.Event()
        self._socket = socket.create_server((LOOPBACK, 0), backlog=MAX_CONNECTIONS)
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET_ON_CLOSE)  # its clients inherit this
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
                threading.Thread(target=self._serve, args=(self._socket.accept()[0],), daemon=True).start()
            except ConnectionAbortedError:  # the client has given up
                continue
            except (OSError, RuntimeError) as error:
                self._note_shortage(error)
                self._closed.wait(_AGAIN_S)

    def _serve(self, client: socket.socket) -> None:
        with client:
            if not self._free.acquire(blocking=False):
                self._health.note_failure(f"it carries at most {MAX_CONNECTIONS} connections")
                return
            try:
                self._carry(client)
            except RuntimeError as error:
                self._note_shortage(error)
            finally:
                self._free.release()

    def _note_shortage(self, error: Exception) -> None:
        if not self._closed.is_set():
            self._health.note_failure(f"this machine could not take another connection ({error})")
