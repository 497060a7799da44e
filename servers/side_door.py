"""The small HTTP server for a reference server's metrics and administration."""

import socket
from collections.abc import Callable, Iterable
from typing import Any

import gevent
import gevent.pool
import gevent.pywsgi

from swarmproof.servers.log_lines import log
from swarmproof.servers.serving import address_text, listen

SIDE_DOOR_CLIENTS = 16  # a scraper, somebody looking, and room; more wait their turn
SIDE_DOOR_TIMEOUT_S = 5.0  # one that says nothing gives its place back
MAX_BODY_BYTES = 64 * 1024  # a mode or a script; nothing bigger belongs here

# (status line, content type, body)
Answer = tuple[str, str, bytes]
# What a side door does with one request: method, path, query, body -> answer.
Respond = Callable[[str, str, str, bytes], Answer]

NOT_FOUND: Answer = ("404 Not Found", "text/plain", b"not found\n")
METHOD_NOT_ALLOWED: Answer = ("405 Method Not Allowed", "text/plain", b"method not allowed\n")


class SideDoor:
    """A little HTTP server beside the real one (metrics, administration); logs `<event> address=HOST:PORT`."""

    def __init__(self, event: str, host: str, port: int, respond: Respond) -> None:
        """Raises CannotServe when the port cannot be had."""
        self._respond = respond
        listener = listen(host, port)
        self.address = listener.getsockname()
        self._server = _Server(
            gevent.socket.socket(fileno=listener.detach()),
            self._application,
            spawn=gevent.pool.Pool(SIDE_DOOR_CLIENTS),
            log=None,
            error_log=_Quiet(),
        )
        self._server.start()
        log.info(event, address=address_text(self.address))

    def stop(self) -> None:
        self._server.stop(timeout=0)

    def _application(self, environ: dict[str, Any], start_response: Callable[..., Any]) -> Iterable[bytes]:
        try:
            length = int(environ.get("CONTENT_LENGTH") or 0)
        except ValueError:
            length = -1
        if not 0 <= length <= MAX_BODY_BYTES:
            answer: Answer = ("413 Payload Too Large", "text/plain", b"the body is too large\n")
        else:
            try:
                body = environ["wsgi.input"].read(length) if length else b""
            except OSError:
                body = b""  # it announced more than it sent
            answer = self._respond(
                environ["REQUEST_METHOD"], environ["PATH_INFO"], environ.get("QUERY_STRING", ""), body
            )
        status, content_type, content = answer
        start_response(status, [("Content-Type", content_type), ("Content-Length", str(len(content)))])
        return [content]


class _Server(gevent.pywsgi.WSGIServer):  # type: ignore[misc] # gevent ships no type information
    def handle(self, client_socket: socket.socket, address: Any) -> None:
        client_socket.settimeout(SIDE_DOOR_TIMEOUT_S)
        try:
            super().handle(client_socket, address)
        except OSError:
            pass  # gone before its answer was out


class _Quiet:
    """pywsgi's error log: what it has to say about bad requests is not worth a line of a load test's log."""

    def write(self, text: str) -> None:
        pass

    def flush(self) -> None:
        pass
