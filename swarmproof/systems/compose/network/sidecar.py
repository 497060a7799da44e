"""A helper container that shares the network namespace of one container, for one of its starts."""

import json
import socket
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

from swarmproof.systems.compose.container import Container
from swarmproof.systems.compose.engine import EngineError
from swarmproof.systems.compose.network import image
from swarmproof.systems.compose.network.agent import Counts, Settings
from swarmproof.targets.runtime.errors import TargetError

ANSWER_WITHIN_S: Final = 30.0
_STDOUT: Final = 1
_ERROR_BYTES: Final = 2000
_CONFINEMENT: Final = {
    "CapDrop": ["ALL"],
    "CapAdd": ["NET_ADMIN", "NET_RAW"],
    "ReadonlyRootfs": True,
    "SecurityOpt": ["no-new-privileges"],
    "LogConfig": {"Type": "none"},
    "AutoRemove": True,
}


class Sidecar:
    """`template` is from `image.provide`. It exits when our connection to it ends. Errors: TargetError."""

    def __init__(self, container: Container, addresses: Sequence[str], template: Mapping[str, Any]) -> None:
        self._name, self._engine = container.name, container.engine
        options = {
            **template,
            **dict.fromkeys(("OpenStdin", "StdinOnce", "AttachStdin", "AttachStdout", "AttachStderr"), True),
            "Cmd": [*image.ARGUMENTS, *addresses],
            "User": "0:0",
            "Healthcheck": {"Test": ["NONE"]},
            "HostConfig": {**_CONFINEMENT, "NetworkMode": f"container:{container.id}"},
        }
        self._path = f"/containers/{self._engine.call('POST', '/containers/create', options)['Id']}"
        self._socket = socket.socket(socket.AF_UNIX)
        self._replies = self._socket.makefile("rb")
        try:
            self._attach()
            self._engine.call("POST", f"{self._path}/start")
            self._exchange(image.sources())
        except TargetError:
            self.remove()
            raise

    def configure(self, settings: Settings) -> Counts:
        """Returns the packets since the previous call."""
        return self._exchange(settings)

    def close(self) -> None:
        self._replies.close()
        self._socket.close()

    def remove(self) -> None:
        """Unlike `close`, this does not depend on the sidecar still working."""
        with suppress(EngineError):
            self._engine.call("DELETE", self._path, force=True, v=True)
        self.close()

    def _attach(self) -> None:
        request = (
            f"POST {self._path}/attach?stream=1&stdin=1&stdout=1&stderr=1 HTTP/1.1\r\n"
            "Host: localhost\r\nConnection: Upgrade\r\nUpgrade: tcp\r\nContent-Length: 0\r\n\r\n"
        )
        try:
            self._socket.settimeout(ANSWER_WITHIN_S)
            self._socket.connect(self._engine.socket_path)
            self._socket.sendall(request.encode())
            status = self._replies.readline().decode(errors="replace")
            while self._replies.readline().strip():
                pass
        except OSError as error:
            raise self._failure(str(error)) from error
        if status.split()[1:2] not in (["101"], ["200"]):
            raise self._failure(f"the engine answered {status.strip()!r}")

    def _exchange(self, request: object) -> Counts:
        reply = errors = b""
        try:
            with suppress(BrokenPipeError):  # its last output says why
                self._socket.sendall(json.dumps(request).encode() + b"\n")
            while len(header := self._replies.read(8)) == 8:
                data = self._replies.read(int.from_bytes(header[4:]))
                if header[0] != _STDOUT:
                    errors = (errors + data)[-_ERROR_BYTES:]
                elif (reply := reply + data).endswith(b"\n"):
                    return list(json.loads(reply))
        except (OSError, ValueError) as error:
            errors = errors or str(error).encode()
        raise self._failure(errors.decode(errors="replace").strip().rpartition("\n")[2] or "it has exited")

    def _failure(self, reason: str) -> TargetError:
        return TargetError(f"the network sidecar of {self._name} failed: {reason}")
