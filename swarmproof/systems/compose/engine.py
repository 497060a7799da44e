"""The container engine's HTTP API, over its Unix socket."""

import hashlib
import http.client
import json
import os
import socket
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlencode

from swarmproof.core.redaction import redact
from swarmproof.targets.runtime.errors import TargetError

DEFAULT_HOST: Final = "unix:///var/run/docker.sock"
CALL_WITHIN_S: Final = 60.0
_PING_WITHIN_S: Final = 10.0
_MAX_OUTPUT_BYTES: Final = 1024 * 1024


class EngineError(TargetError):
    """`status` is that of HTTP, or 0 if the engine did not answer."""

    def __init__(self, message: str, status: int = 0) -> None:
        super().__init__(redact(message))
        self.status = status


class Engine:
    """Thread-safe: each call has its own connection. Errors: EngineError."""

    def __init__(self, socket_path: str) -> None:
        self.socket_path = socket_path

    @property
    def environment(self) -> dict[str, str]:
        """Makes Docker's own tools use this engine, also for builds."""
        return {"DOCKER_HOST": f"unix://{self.socket_path}", "DOCKER_CONTEXT": "", "BUILDX_BUILDER": "default"}

    def ping(self) -> None:
        self.open("GET", "/_ping", timeout_s=_PING_WITHIN_S).close()

    def call(self, method: str, path: str, body: Any = None, **query: Any) -> Any:
        """The decoded JSON answer, or None. A `body` that is not a dict is a tar archive, as bytes or chunks."""
        with self.open(method, path, body, **query) as response, self._errors():
            data = response.read()
        return json.loads(data) if data.strip() else None

    def open(
        self, method: str, path: str, body: Any = None, *, timeout_s: float | None = CALL_WITHIN_S, **query: Any
    ) -> http.client.HTTPResponse:
        """The response with its body unread; the caller closes it."""
        words = {key.rstrip("_"): one if isinstance(one, str) else json.dumps(one) for key, one in query.items()}
        is_json = isinstance(body, dict)
        headers = {"Content-Type": "application/json" if is_json else "application/x-tar"} if body is not None else {}
        connection = http.client.HTTPConnection("localhost")
        with self._errors(), socket.socket(socket.AF_UNIX) as stream:  # the response keeps it open
            stream.settimeout(timeout_s or CALL_WITHIN_S)
            stream.connect(self.socket_path)
            connection.sock = stream
            url = f"{path}?{urlencode(words)}" if words else path
            connection.request(method, url, json.dumps(body) if is_json else body, headers)
            response = connection.getresponse()
            if response.status < http.HTTPStatus.BAD_REQUEST:
                stream.settimeout(timeout_s)
                return response
            with response:
                text = response.read(_MAX_OUTPUT_BYTES).decode("utf-8", "replace")
        try:
            text = json.loads(text)["message"]
        except ValueError, KeyError, TypeError:
            text = text.strip()
        raise EngineError(f"the container engine reports: {text}", response.status)

    def has_image(self, name: str) -> bool:
        try:
            self.call("GET", f"/images/{name}/json")
        except EngineError as error:
            if error.status != http.HTTPStatus.NOT_FOUND:
                raise
            return False
        return True

    def execute(self, container: str, command: list[str], timeout_s: float = CALL_WITHIN_S) -> tuple[int | None, str]:
        """Run a command in a container. Returns its exit code and the end of its output."""
        options = {"Cmd": command, "AttachStdout": True, "AttachStderr": True}
        path, output = f"/exec/{self.call('POST', f'/containers/{container}/exec', options)['Id']}", b""
        with self.open("POST", f"{path}/start", {}, timeout_s=timeout_s) as response, self._errors():
            for _, data in frames(response):
                output = (output + data)[-_MAX_OUTPUT_BYTES:]
        return self.call("GET", f"{path}/json")["ExitCode"], output.decode("utf-8", "replace")

    @contextmanager
    def _errors(self) -> Iterator[None]:
        try:
            yield
        except (OSError, http.client.HTTPException) as error:
            reason = getattr(error, "strerror", None) or error
            hint = "join the group `docker`" if isinstance(error, PermissionError) else "start Docker"
            message = f"no container engine answers at {self.socket_path} ({reason}); {hint}, or set DOCKER_HOST"
            raise EngineError(message) from error


def frames(response: http.client.HTTPResponse) -> Iterator[tuple[int, bytes]]:
    """(descriptor, data) from the output of a container that has no terminal."""
    while len(header := response.read(8)) == 8:
        yield header[0], response.read(int.from_bytes(header[4:]))


def find_engine(env: Mapping[str, str] = os.environ) -> Engine:
    """The engine that `docker` would use. It is not contacted yet. Errors: EngineError if it is remote."""
    host = env.get("DOCKER_HOST") or _host_of_context(env)
    if not host.startswith("unix://"):
        raise EngineError(
            f"the container engine at {host} may be on another machine; select a local one (unix://PATH) with "
            "DOCKER_HOST or `docker context use`"
        )
    return Engine(os.path.abspath(host.removeprefix("unix://")))


def _host_of_context(env: Mapping[str, str]) -> str:
    folder = Path(env.get("DOCKER_CONFIG") or Path.home() / ".docker")
    try:
        name = env.get("DOCKER_CONTEXT")
        if not name and (folder / "config.json").exists():
            name = json.loads((folder / "config.json").read_bytes() or b"{}").get("currentContext")
        if not name or name == "default":
            return DEFAULT_HOST
        meta = folder / "contexts" / "meta" / hashlib.sha256(name.encode()).hexdigest() / "meta.json"
        return str(json.loads(meta.read_bytes())["Endpoints"]["docker"]["Host"])
    except (OSError, ValueError, KeyError, AttributeError) as error:
        raise EngineError(f"cannot read the current Docker context in {folder} ({error}); set DOCKER_HOST") from error
