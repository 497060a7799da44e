"""HTTP servers for the tests: one on Python's own http.server, and one that says whatever it is told to say."""

import json
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, ClassVar
from urllib.parse import parse_qsl, urlsplit

from tests.users.dishonest.tcp import MisbehavingServer, Peer


class Pages(BaseHTTPRequestHandler):
    """Tells what it was asked, as JSON; some paths do more. Keeps connections open."""

    protocol_version = "HTTP/1.1"
    wbufsize = -1  # a response leaves in one piece
    connections: ClassVar[set[Any]] = set()

    def answer(self) -> None:
        size = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(size)
        url = urlsplit(self.path)
        query = dict(parse_qsl(url.query, keep_blank_values=True))
        self.server.seen.append((self.client_address, self.command, self.path))  # type: ignore[attr-defined]
        if url.path == "/redirect":
            self.say(int(query.get("status", 302)), b"", {"Location": query["to"]})
            return
        if url.path == "/status":
            self.say(int(query["code"]), b"as you wish")
            return
        if url.path == "/cookie":
            self.say(200, b"", {"Set-Cookie": f"{query['name']}={query['value']}; Path=/"})
            return
        told = {
            "method": self.command,
            "path": self.path,
            "query": query,
            "headers": {name.lower(): value for name, value in self.headers.items()},
            "body": body.decode("latin-1"),
        }
        headers = {"Content-Type": "application/json"}
        if self.headers.get("X-Request-Id"):
            headers["X-Request-Id"] = self.headers["X-Request-Id"]
        self.say(200, json.dumps(told).encode(), headers)

    do_GET = do_HEAD = do_POST = do_PUT = do_PATCH = do_DELETE = do_OPTIONS = answer

    def say(self, status: int, body: bytes, headers: dict[str, str] | None = None) -> None:
        self.send_response(status)
        for name, value in (headers or {}).items():
            self.send_header(name, value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)
        self.wfile.flush()

    def log_message(self, *_: Any) -> None:
        """Tests are quiet."""


@contextmanager
def pages(handler: type[BaseHTTPRequestHandler] = Pages) -> Iterator[Any]:
    """A running server: `url`, and `seen` with (client, method, path) of each request."""
    server: Any = ThreadingHTTPServer(("127.0.0.1", 0), handler)
    server.daemon_threads = True
    server.seen = []
    server.handle_error = lambda *_: None  # a client that was stopped
    server.url = f"http://127.0.0.1:{server.server_port}"
    thread = threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True)
    thread.start()
    try:
        yield server
    finally:
        server.shutdown()
        server.server_close()
        thread.join(10)


class Scripted(MisbehavingServer):
    """Answers each request with the next of `answers`, the last one again and again; None closes instead."""

    def __init__(self, *answers: bytes | None, then_close: bool = False) -> None:
        super().__init__()
        self.answers = list(answers)
        self.then_close = then_close
        self.url = f"http://127.0.0.1:{self.port}"
        self.heads: list[bytes] = []
        self.on_head: Callable[[bytes], bytes] | None = None

    def on_data(self, peer: Peer) -> None:
        while b"\r\n\r\n" in peer.received:
            head, _, rest = bytes(peer.received).partition(b"\r\n\r\n")
            peer.received[:] = rest
            self.heads.append(head)
            answer = self.answers.pop(0) if len(self.answers) > 1 else self.answers[0]
            closes = answer is None or self.then_close  # a test may change it as soon as it has the answer
            if answer is not None:
                self.send(peer, self.on_head(head) if self.on_head is not None else answer)
            if closes:
                self.close(peer)
                return


def ok(body: bytes, *fields: str) -> bytes:
    """A plain response."""
    lines = [f"{field}\r\n" for field in (*fields, f"Content-Length: {len(body)}")]
    return b"HTTP/1.1 200 OK\r\n" + "".join(lines).encode() + b"\r\n" + body
