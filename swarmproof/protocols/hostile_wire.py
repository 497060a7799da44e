"""The connection of one hostile attack, for whoever has sockets: Python's own, or gevent's.

>>> play(attack("churn", "envelope", Random(1), 30.0), SocketWire(address, socket, time.sleep))
"""

import socket
import struct
import time
from collections.abc import Callable
from typing import Any, Final

from swarmproof.protocols.hostile import SEND_S, Action, ActionResult, Connect, Leave, Pause, Receive, Send

CONNECT_TIMEOUT_S: Final = 5.0
RECEIVE_BYTES: Final = 65_536
_RESET_ON_CLOSE: Final = struct.pack("ii", 1, 0)


class SocketWire:
    """`sockets` is the module `socket` or one like it, `sleep` goes with it."""

    def __init__(
        self, address: tuple[str, int], sockets: Any = socket, sleep: Callable[[float], object] = time.sleep
    ) -> None:
        self._address = address
        self._sockets = sockets
        self._sleep = sleep
        self._socket: Any = None

    def act(self, action: Action) -> ActionResult:
        """See swarmproof.protocols.hostile.Wire."""
        try:
            if isinstance(action, Connect):
                self._connect(action.receive_buffer_bytes)
                return ActionResult()
            if isinstance(action, Pause):
                self._sleep(action.seconds)
                return ActionResult()
            if self._socket is None:
                return ActionResult(ended=True)
            if isinstance(action, Send):
                self._socket.settimeout(SEND_S)
                self._socket.sendall(action.data)
                return ActionResult()
            if isinstance(action, Receive):
                self._socket.settimeout(action.timeout_s)
                data = self._socket.recv(RECEIVE_BYTES)
                return ActionResult(data, ended=not data)
            if isinstance(action, Leave) and action.reset:
                self._socket.setsockopt(self._sockets.SOL_SOCKET, self._sockets.SO_LINGER, _RESET_ON_CLOSE)
            self.close()
            return ActionResult()
        except TimeoutError:
            return ActionResult(stalled=True, ended=self._socket is None)
        except OSError:
            return ActionResult(ended=True)

    def close(self) -> None:
        """Let go of whatever is open."""
        if self._socket is not None:
            self._socket.close()
            self._socket = None

    def _connect(self, receive_buffer_bytes: int) -> None:
        self.close()
        if not receive_buffer_bytes:
            self._socket = self._sockets.create_connection(self._address, CONNECT_TIMEOUT_S)
            return
        family = self._sockets.getaddrinfo(*self._address, type=self._sockets.SOCK_STREAM)[0][0]
        sock = self._sockets.socket(family, self._sockets.SOCK_STREAM)
        try:
            # The window is settled when the connection is made: the buffer must be small before.
            sock.setsockopt(self._sockets.SOL_SOCKET, self._sockets.SO_RCVBUF, receive_buffer_bytes)
            sock.settimeout(CONNECT_TIMEOUT_S)
            sock.connect(self._address)
        except BaseException:  # a greenlet may be ended here
            sock.close()
            raise
        self._socket = sock
