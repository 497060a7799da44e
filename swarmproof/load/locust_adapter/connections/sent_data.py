"""Gives the collector of secrets what other clients than swarmproof's write to Python's sockets."""

import weakref
from typing import Any, Final

from swarmproof.core.redaction.sent.collector import SENT

#: Those on which this process is the server, as for the web UI.
_serving: Final[weakref.WeakSet[Any]] = weakref.WeakSet()
_STATUS_LINE: Final = b"HTTP/1."
#: The first byte of a whole text or binary message of WebSocket.
_FRAME_STARTS: Final = (b"\x81", b"\x82")


def note_write(sock: Any, data: Any) -> None:
    """Call it before the write."""
    if type(data) is memoryview and type(data.obj) is bytes:
        data = data.obj  # `sendall` passes what is left, which may begin within a secret
    elif type(data) is not bytes:
        data = bytes(memoryview(data))
    if data.startswith(_STATUS_LINE):
        _serving.add(sock)
    elif sock not in _serving:
        SENT.note(_unmasked(data) if data.startswith(_FRAME_STARTS) else data)


def _unmasked(data: bytes) -> bytes:
    """Return the payload if the data is one frame of a WebSocket client (RFC 6455, 5.2), and otherwise the data."""
    length = int.from_bytes(data[1:2]) - 0x80
    key_at = {126: 4, 127: 10}.get(length, 2)
    key, payload = data[key_at : key_at + 4], data[key_at + 4 :]
    if (size := len(payload)) != (length if key_at == 2 else int.from_bytes(data[2:key_at])):
        return data
    return (int.from_bytes(payload) ^ int.from_bytes((key * (size // 4 + 1))[:size])).to_bytes(size)
