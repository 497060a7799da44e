"""An HTTP CONNECT proxy on loopback, through which the master reaches what the workers reach.

A worker's pod opens each connection, so it passes through the Service like any other. Only the master's own requests,
such as final reads, go this way; see `swarmproof.load.fleet.distributed.cluster_access`.
"""

import base64
import hmac
import re
import secrets
import socket
import threading
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from swarmproof.supervisor.launcher.pods.session import AgentConnection
from swarmproof.targets.runtime.sockets.loopback import LOOPBACK

_MAX_HEAD_BYTES: Final = 8192
_HEAD_WITHIN_S: Final = 10.0
_REQUEST: Final = re.compile(rb"CONNECT \[?([\w.:-]+?)\]?:(\d{1,5}) HTTP/1\.[01]\r\n")
_LOGIN: Final = re.compile(rb"\r\n(?i:proxy-authorization): *Basic +(\S+)")


class PodGateway:
    """It needs a password, because other users of this machine must not reach into the cluster."""

    def __init__(self, sessions: Sequence[AgentConnection]) -> None:
        self._sessions = sessions
        login = f"master:{secrets.token_hex(16)}"
        self._login = base64.b64encode(login.encode())
        self._listener = socket.create_server((LOOPBACK, 0))
        self.url = f"http://{login}@{LOOPBACK}:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, name="gateway", daemon=True).start()

    def close(self) -> None:
        with suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=(self._listener.accept()[0],), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        with client, suppress(OSError):
            head = _read_head(client)
            request, login = _REQUEST.match(head), _LOGIN.search(head)
            if not (request and login and hmac.compare_digest(login[1], self._login)):
                client.sendall(b"HTTP/1.1 403 EACCES\r\n\r\n")
                return
            running = (one for one in self._sessions if not one.has_ended.is_set())
            session = min(running, key=lambda one: one.is_terminating, default=None)
            host, port = request[1].decode(), int(request[2])
            error = session.connect(client, host, port, b"HTTP/1.1 200 OK\r\n\r\n") if session else "ENETUNREACH"
            if error:
                client.sendall(f"HTTP/1.1 502 {error}\r\n\r\n".encode())


def _read_head(client: socket.socket) -> bytes:
    """A client sends nothing after the head until it has the reply."""
    client.settimeout(_HEAD_WITHIN_S)
    head = b""
    while b"\r\n\r\n" not in head and len(head) < _MAX_HEAD_BYTES and (data := client.recv(_MAX_HEAD_BYTES)):
        head += data
    return head
