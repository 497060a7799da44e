"""An HTTP server that logs its connections, and the cookie of each request. It serves in threads of the caller."""

import contextlib
import itertools
import ssl
import threading
from collections.abc import Iterator
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


@dataclass
class Connection:
    number: int
    is_resumed: bool
    paths: list[str] = field(default_factory=list)
    cookies: list[str | None] = field(default_factory=list)
    is_open: bool = True

    @property
    def is_one_session(self) -> bool:
        return not self.is_resumed and self.cookies == [None] + [f"id={self.number}"] * (len(self.paths) - 1)


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Shop

    def handle(self) -> None:
        self.log = Connection(next(self.server.numbers), getattr(self.request, "session_reused", False))
        self.server.connections.append(self.log)
        with contextlib.suppress(OSError):
            super().handle()
        self.log.is_open = False

    def do_GET(self) -> None:
        self.log.paths.append(self.path)
        self.log.cookies.append(self.headers["Cookie"])
        self.send_response(200)
        self.send_header("Set-Cookie", f"id={self.log.number}; Path=/")
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


class Shop(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, tls: ssl.SSLContext | None) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        self.connections: list[Connection] = []
        self.numbers = itertools.count()

    def sessions(self) -> list[str]:
        """Return the paths of each connection, joined."""
        return ["".join(connection.paths) for connection in self.connections]


@contextlib.contextmanager
def serving(tls: ssl.SSLContext | None = None) -> Iterator[Shop]:
    with Shop(tls) as shop:
        threading.Thread(target=shop.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield shop
        finally:
            shop.shutdown()
