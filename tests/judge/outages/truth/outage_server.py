"""An HTTP server that misbehaves for a while, and logs what it did to each request."""

import contextlib
import math
import threading
import time
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import NamedTuple

FAILS, HANGS, DROPS = "fails", "hangs", "drops"
CHUNK_EVERY_S = 0.2


class Trouble(NamedTuple):
    """It begins after so many requests and lasts so long, for the paths that begin with `path`."""

    how: str = ""
    after_requests: int = 0
    for_s: float = math.inf
    path: str = "/"


class Entry(NamedTuple):
    path: str
    #: FAILS, HANGS, DROPS, or "" for a prompt success.
    how: str
    at_s: float


class Server(ThreadingHTTPServer):
    def __init__(self, trouble: Trouble) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.trouble, self.closing = trouble, threading.Event()
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.log: list[Entry] = []
        self._began_s: float | None = None

    def admit(self, path: str) -> str:
        """Log a request, hold it during a hang, and return how it is treated."""
        now_s, trouble = time.monotonic(), self.trouble
        if self._began_s is None and len(self.log) >= trouble.after_requests:
            self._began_s = now_s
        left_s = 0 if self._began_s is None else self._began_s + trouble.for_s - now_s
        how = trouble.how if left_s > 0 and path.startswith(trouble.path) else ""
        self.log.append(Entry(path, how, now_s))
        if how == HANGS:
            self.closing.wait(min(left_s, 600))
        return how

    def count(self, how: str) -> int:
        return sum(entry.how == how for entry in self.log)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Server

    def do_GET(self) -> None:
        if (how := self.server.admit(self.path)) == DROPS:
            self.close_connection = True
            return
        with contextlib.suppress(ConnectionError):
            if self.path == "/stream":
                self.wfile.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n")
                while not self.server.closing.wait(CHUNK_EVERY_S):
                    self.wfile.write(b"2\r\nab\r\n")
            else:
                status = b"503 Unavailable" if how == FAILS else b"200 OK"
                self.wfile.write(b"HTTP/1.1 %s\r\nContent-Length: 0\r\n\r\n" % status)


@contextlib.contextmanager
def serving(trouble: Trouble) -> Iterator[Server]:
    with Server(trouble) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield server
        finally:
            server.closing.set()
            server.shutdown()
