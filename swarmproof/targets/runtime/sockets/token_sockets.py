"""Takes the place of `unix_sockets` where Python has none: a loopback port whose callers must know a token.

The port and the token are in a private temporary folder, since others may be able to read the run directory.
"""

import contextlib
import hmac
import os
import secrets
import socket
import struct
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Final

from swarmproof.targets.runtime.sockets.loopback import LOOPBACK

_TOKEN_BYTES: Final = 32
_ADDRESS: Final = struct.Struct(f"!H{_TOKEN_BYTES}s")


def reserve(pointer: Path, protect: Callable[[Path], None]) -> Path:
    """As `unix_sockets.reserve`."""
    folder = Path(tempfile.gettempdir(), f"swarmproof-{secrets.token_hex(8)}")
    protect(folder)
    protect(pointer)
    pointer.write_bytes(os.fsencode(folder))
    folder.mkdir(0o700)
    return folder


def listen(pointer: Path, backlog: int) -> socket.socket:
    """Errors: OSError."""
    with contextlib.ExitStack() as on_error:
        listener = on_error.enter_context(socket.create_server((LOOPBACK, 0), backlog=backlog))
        _file(pointer).write_bytes(_ADDRESS.pack(listener.getsockname()[1], secrets.token_bytes(_TOKEN_BYTES)))
        on_error.pop_all()
    return listener


def connect(pointer: Path, timeout_s: float) -> socket.socket:
    """Errors: OSError; PermissionError if it is another user's."""
    port, token = _address(pointer)
    with contextlib.ExitStack() as on_error:
        connection = on_error.enter_context(socket.create_connection((LOOPBACK, port), timeout_s))
        connection.sendall(token)
        on_error.pop_all()
    return connection


def has_token(connection: socket.socket, pointer: Path) -> bool:
    """Read the first bytes of an accepted connection, and return whether they are the token."""
    received = b""
    with contextlib.suppress(OSError):
        while len(received) < _TOKEN_BYTES and (data := connection.recv(_TOKEN_BYTES - len(received))):
            received += data
        return hmac.compare_digest(received, _address(pointer)[1])
    return False


def _file(pointer: Path) -> Path:
    return Path(os.fsdecode(pointer.read_bytes()), pointer.name)


def _address(pointer: Path) -> tuple[int, bytes]:
    try:
        port, token = _ADDRESS.unpack(_file(pointer).read_bytes())
    except (struct.error, ValueError) as error:
        raise OSError(f"{pointer} does not lead to an address") from error
    return port, token
