"""The forms of a command's `ready` key."""

import re
import selectors
import socket
import time
from contextlib import closing, suppress
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException, HTTPResponse
from typing import NamedTuple
from urllib.parse import urlsplit

from swarmproof.core.redaction.logs import MARGIN_BYTES
from swarmproof.targets.base import LOOPBACK
from swarmproof.targets.references import keys_in
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.node import FailedProbe

RUNNING = "running"
READY_FORMS = (
    '"tcp", "tcp:PORT", "tcp:HOST:PORT", "http:PORT", "http://HOST:PORT/PATH", "log:REGULAR EXPRESSION", or "running"'
)
#: A server that accepts and then says nothing is asked again.
HTTP_ANSWER_WITHIN_S = 2.0
#: The body may be an endless stream.
_BODY_WITHIN_S = 0.25


class TcpReady(NamedTuple):
    """Ready when something accepts there."""

    host: str
    port: int


class AnswerReady(TcpReady):
    """A start also waits for an HTTP response of any status. Some servers listen before they load the application."""


class AnswerProbe:
    """Keeps one request open between probes, because a new one would go to the end of a busy server's queue."""

    def __init__(self, host: str, port: int) -> None:
        self._connection = HTTPConnection(host, port, timeout=HTTP_ANSWER_WITHIN_S)

    def __call__(self) -> bool | FailedProbe:
        try:
            if self._connection.sock is None:
                self._connection.request("OPTIONS", "/")  # GET could be slow or have effects
            sock = self._connection.sock
            with selectors.DefaultSelector() as selector:
                selector.register(sock, selectors.EVENT_READ)
                if not selector.select(_BODY_WITHIN_S):
                    return FailedProbe.from_error(TimeoutError("timed out"))
            with closing(self), self._connection.getresponse() as response:
                _drain(response, sock)
        except (OSError, HTTPException) as error:
            self.close()
            return FailedProbe.from_error(error)
        return True

    def close(self) -> None:
        self._connection.close()


class HttpReady(NamedTuple):
    """Ready when a GET of `path` there is answered with a status below 400."""

    host: str
    port: int
    path: str

    def answers(self) -> bool:
        return bool(self.probe())

    def probe(self) -> bool | FailedProbe:
        try:
            with closing(HTTPConnection(self.host, self.port, timeout=HTTP_ANSWER_WITHIN_S)) as connection:
                connection.request("GET", self.path)
                sock = connection.sock
                with connection.getresponse() as response:
                    body = _drain(response, sock).decode(errors="replace")
                    return response.status < HTTPStatus.BAD_REQUEST or FailedProbe(f"status {response.status}", body)
        except (OSError, HTTPException) as error:
            return FailedProbe.from_error(error)


def _drain(response: HTTPResponse, sock: socket.socket) -> bytes:
    """Read the body, and return enough of its start to redact a quotation.

    Closing with unread data resets the connection, which crashes the child process of some forking servers.
    """
    deadline, start = time.monotonic() + _BODY_WITHIN_S, b""
    with suppress(OSError, HTTPException):
        sock.settimeout(_BODY_WITHIN_S)
        while time.monotonic() < deadline and (data := response.read1(65_536)):
            start += data[: MARGIN_BYTES - len(start)]
    return start


class LogReady(NamedTuple):
    """Ready when a line of its log matches."""

    pattern: re.Pattern[str]


class RunningReady(NamedTuple):
    """Ready when it has not exited for so long, which catches most configuration errors."""

    for_s: float = 1.0


Ready = TcpReady | HttpReady | LogReady | RunningReady


def parse_ready(text: str, port: int, own_host: str = LOOPBACK) -> Ready:
    """`tcp`, `tcp:9000`, `tcp:localhost:9000`, `http://localhost:80/health`, `log:listening`. Errors: TargetError."""
    if text == RUNNING:
        return RunningReady()
    kind, _, rest = text.partition(":")
    if kind == "http" and rest.startswith("//"):
        return _parse_http(text)
    if kind == "http" and rest.isdecimal() and 0 < int(rest) < 65536:
        return AnswerReady(own_host, int(rest))
    if kind == "log" and rest:
        try:
            return LogReady(re.compile(rest, re.MULTILINE))
        except re.error as error:
            raise TargetError(f"ready = {text!r} is not a regular expression: {error}") from error
    if kind == "tcp":
        rest = rest.removeprefix("//")
        host, _, number = rest.rpartition(":")
        if not rest:
            return TcpReady(own_host, port)
        if number.isdecimal() and 0 < int(number) < 65536:
            return TcpReady(host or own_host, int(number))
    raise TargetError(f"ready = {text!r} is not understood; it can be {READY_FORMS}")


def _parse_http(text: str) -> HttpReady:
    try:
        url = urlsplit(text)
        host, port = url.hostname, url.port
    except ValueError as error:
        raise TargetError(f"ready = {text!r} is not a URL: {error}") from error
    if not host or not text.isascii() or not text.isprintable() or " " in text:
        raise TargetError(f"ready = {text!r} is not a URL such as http://127.0.0.1:8000/health")
    return HttpReady(host, port or 80, (url.path or "/") + (f"?{url.query}" if url.query else ""))


def is_own_probe(name: str, ready: str) -> bool:
    """Whether `ready` connects to the command itself, as opposed to reading its log or probing another target."""
    return connects(ready) and all(key.rpartition(".")[0] in ("", name) for key in keys_in(ready))


def connects(ready: str) -> bool:
    return ready != RUNNING and not ready.startswith("log:")
