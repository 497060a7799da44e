"""A server that records requests. Segments of the path choose the response: /status-404/body-json/coding-gzip."""

import gzip
import re
import socket
import zlib
from compression import zstd
from http.client import parse_headers
from typing import Any, NamedTuple
from urllib.parse import urlsplit

import brotli
import gevent
from gevent.server import StreamServer

BODIES = {
    "json": ("application/json", '{"name": "Zoë", "big": 123456789012345678901234567890, "x": [1.5, null]}'.encode()),
    "text": ("text/plain; charset=utf-8", "grüße\r\nzwei\n\ndrei\r\n".encode()),
    "html": ("text/html", "<p>é</p>\r\n".encode()),
    "untyped": ("", b"plain words\r\n"),
    "large": ("text/plain", b"0123456789abcdef\r\n" * 5_000),
    "empty": ("application/json", b""),
    "latin": ("text/plain; charset=iso-8859-1", b"caf\xe9\r\n"),
}
CODINGS = {
    "gzip": lambda body: gzip.compress(body, mtime=0),
    "deflate": zlib.compress,
    "br": lambda body: brotli.compress(body, quality=1),
    "identity": bytes,
}
RARE_CODINGS = {"zstd": zstd.compress, "unknown": bytes}
COOKIES = {
    "one": ["session=1; Path=/"],
    "two": ["session=2; Path=/; HttpOnly", 'quoted="a b"; Path=/'],
    "scoped": ["scoped=3; Path=/shop"],
    "secure": ["secure=4; Path=/; Secure"],
    "foreign": ["foreign=5; Path=/; Domain=example.test"],
    "gone": ["session=; Path=/; Max-Age=0"],
}
LOCATIONS = {
    "root": "/",
    "query": "/shop/a b?x=%2F#part",
    "dots": "/a/../shop/./b",
    "again": "/status-307/to-root/cookie-one",
    "absolute": "{url}/shop/x",
    "loop": "/status-302/to-loop",
    "missing": "/status-404",
}


class Seen(NamedTuple):
    method: str
    target: str
    headers: dict[str, list[str]]
    body: bytes


class RecordingServer(StreamServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0))
        self.start()
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.locations = dict(LOCATIONS)
        self.seen: list[Seen] = []
        self.newest_socket: Any = None

    def handle(self, sock: Any, _: Any) -> None:
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.newest_socket = sock
        try:
            with sock.makefile("rb") as file:
                while line := file.readline():
                    request = read_request(line, file)
                    self.seen.append(request)
                    wanted = dict(re.findall(r"/(\w+)-(\w+)", urlsplit(request.target).path))
                    response = self.response(request, wanted)
                    if wanted.get("framing") == "halves":
                        sock.sendall(response[:1_000])
                        for _ in range(5):  # turns of the event loop, in which the client reads
                            gevent.sleep(0.002)
                        response = response[1_000:]
                    if wanted.get("framing") != "silent":
                        sock.sendall(response[:-1] if wanted.get("framing") == "cut" else response)
                    if wanted.get("framing") in ("close", "cut"):
                        return
        except ConnectionError:
            pass  # the client released a stream

    def response(self, request: Seen, wanted: dict[str, str]) -> bytes:
        status = int(wanted.get("status", 200))
        kind, body = BODIES[wanted.get("body", "json")]
        lines = [f"HTTP/1.1 {status} Reason", "X-Twice: a", "x-twice: b"]
        lines += [f"Content-Type: {kind}"] if kind else []
        lines += [f"X-Request-Id: {value}" for value in request.headers.get("x-request-id", [])]
        lines += [f"Set-Cookie: {value}" for value in COOKIES.get(wanted.get("cookie", ""), [])]
        lines += [f"Keep-Alive: timeout={wanted['keep']}"] if "keep" in wanted else []
        if "to" in wanted:
            lines.append("Location: " + self.locations[wanted["to"]].format(url=self.url))
        has_body = request.method != "HEAD" and status not in (204, 304)
        if "coding" in wanted and has_body:
            body = (CODINGS | RARE_CODINGS)[wanted["coding"]](body)
            lines.append(f"Content-Encoding: {wanted['coding']}")
        if wanted.get("framing") == "close":
            lines.append("Connection: close")
        elif wanted.get("framing") == "chunked" and has_body:
            lines.append("Transfer-Encoding: chunked")
            body = b"".join(b"%x\r\n%b\r\n" % (len(part), part) for part in (body[:5], body[5:]) if part) + b"0\r\n\r\n"
        elif status not in (204, 304):
            lines.append(f"Content-Length: {len(body)}")
        return "\r\n".join([*lines, "", ""]).encode() + (body if has_body else b"")


def read_request(line: bytes, file: Any) -> Seen:
    method, target, _ = line.decode().split(" ")
    message = parse_headers(file)
    body = file.read(int(message.get("Content-Length", 0)))
    size = int("Transfer-Encoding" in message)
    while size:
        size = int(file.readline(), 16)
        body += file.read(size + 2)[:-2]
    headers = {name.lower(): message.get_all(name, []) for name in message}
    if drawn := re.search("boundary=([0-9a-f]{32})", message.get("Content-Type", "")):
        body = body.replace(drawn[1].encode(), b"random")
        headers["content-type"] = [message["Content-Type"].replace(drawn[1], "random")]
    return Seen(method, target, headers, body)
