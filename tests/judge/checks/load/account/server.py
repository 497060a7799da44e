"""An HTTP server that logs who asked for what. It shares no code with the product."""

import contextlib
import threading
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_GET(self):
        """The path is /CLASS/ACTION/N: `admit` lets N requests pass, `flaky` fails each Nth, `broken` fails all.

        `private` redirects to another page unless N is 0.
        """
        _, user_class, action, number = self.path.split("/")
        server = self.server
        with server.lock:
            server.seen[user_class, action] += 1
            seen, number = server.seen[user_class, action], int(number)
            is_refused = action in ("admit", "soft") and seen > number
            fails = (
                action == "broken" or (action == "flaky" and seen % number == 0) or (is_refused and action != "soft")
            )
            server.log.append((user_class, action, not fails))
        is_moved = action == "private" and number
        self.send_response(500 if fails else 302 if is_moved else 200)
        if is_moved:
            self.send_header("Location", "/anyone/form/0")
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(b"no" if is_refused else b"ok")

    def log_message(self, *_):
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 512


@contextlib.contextmanager
def serving():
    with Server(("127.0.0.1", 0), Handler) as server:
        server.lock, server.seen, server.log = threading.Lock(), Counter(), []
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()
