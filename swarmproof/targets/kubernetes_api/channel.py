"""A WebSocket to a pod, for `exec`, `attach` and `portforward`. Each message begins with the number of its stream."""

import json
from typing import Any, Final

import websocket

from swarmproof.targets.kubernetes_api.errors import ApiUnreachable
from swarmproof.targets.kubernetes_api.shared_socket import SharedSocket

STDIN, STDOUT, STDERR, STATUS = range(4)
_MAX_MESSAGE_BYTES: Final = 32 * 1024


class Channel:
    """One thread may send while another receives."""

    def __init__(self, connection: Any) -> None:
        """`connection`: an open `websocket.WebSocket`."""
        self._connection = connection
        self._socket = connection.sock = SharedSocket(connection.sock)

    def send(self, data: bytes, stream: int = STDIN) -> None:
        """Errors: ApiUnreachable."""
        try:
            for start in range(0, len(data), _MAX_MESSAGE_BYTES):
                self._connection.send_binary(bytes([stream]) + data[start : start + _MAX_MESSAGE_BYTES])
        except (OSError, websocket.WebSocketException) as error:
            raise ApiUnreachable(f"the connection to the pod was lost: {error}") from error

    def receive(self) -> tuple[int, bytes] | None:
        """Wait for data and return it with its stream; None once the connection has ended.

        Errors: TimeoutError, after the time given to `set_timeout`.
        """
        while True:
            try:
                opcode, message = self._connection.recv_data()
            except websocket.WebSocketTimeoutException as error:
                raise TimeoutError from error
            except OSError, websocket.WebSocketException:
                return None
            if opcode == websocket.ABNF.OPCODE_CLOSE:
                return None
            if len(message) > 1:
                return message[0], bytes(message[1:])

    def set_timeout(self, timeout_s: float | None) -> None:
        """Limit each send and receive. There is no limit at first."""
        self._socket.settimeout(timeout_s)

    def close(self) -> None:
        """End the connection at once, which also wakes a thread in `receive`."""
        self._socket.close()


def exit_code(status: bytes) -> int | None:
    """The exit code in a message of the stream STATUS; None if the command could not be run."""
    result = json.loads(status)
    if result.get("status") == "Success":
        return 0
    causes = (result.get("details") or {}).get("causes") or ()
    return next((int(cause["message"]) for cause in causes if cause.get("reason") == "ExitCode"), None)
