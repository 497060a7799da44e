"""An HTTP server on which the first part of the path says what becomes of a request. It logs each."""

import contextlib
import itertools
import threading
from collections import Counter, defaultdict
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

OK, FAILED, HUNG = "ok", "failed", "hung"
POLL_S = 2.0
#: On the paths with a flaw, every so many requests have it.
FLAW_EVERY = 10
_FLAWS = {"flaky": FAILED, "hangs": HUNG, "stalls": HUNG}
_CHUNK = b"2\r\nab\r\n"


class Server(ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url, self.closing = f"http://127.0.0.1:{self.server_port}", threading.Event()
        self.log: list[tuple[str, str]] = []
        self.numbers: dict[str, Iterator[int]] = defaultdict(lambda: itertools.count(1))

    def count(self, how: str) -> Counter[str]:
        return Counter(f"GET {path}" for path, logged in list(self.log) if logged == how)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Server

    def do_GET(self) -> None:
        server, kind = self.server, self.path.split("/")[1]
        how = _FLAWS.get(kind, OK) if next(server.numbers[self.path]) % FLAW_EVERY == 0 else OK
        server.log.append((self.path, how))
        with contextlib.suppress(ConnectionError):
            if kind in ("stalls", "flows"):
                self._send_chunks(is_endless=kind == "flows", stalls=how == HUNG)
            elif not server.closing.wait(600 if how == HUNG else POLL_S * (kind == "polls")):
                status, body = (b"500 Error", b"<>") if how == FAILED else (b"200 OK", b"{}")
                self.wfile.write(b"HTTP/1.1 %s\r\nContent-Length: 2\r\n\r\n%s" % (status, body))

    def _send_chunks(self, *, is_endless: bool, stalls: bool) -> None:
        self.wfile.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + _CHUNK)
        while is_endless and not self.server.closing.wait(0.1):
            self.wfile.write(_CHUNK)
        self.server.closing.wait(600 * stalls)
        self.wfile.write(b"0\r\n\r\n")

    def log_message(self, *_: object) -> None:
        pass


@contextlib.contextmanager
def serving() -> Iterator[Server]:
    with Server() as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield server
        finally:
            server.closing.set()
            server.shutdown()
