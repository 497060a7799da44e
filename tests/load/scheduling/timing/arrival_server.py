"""An HTTP server that logs when each request arrived. It shares no code with swarmproof.

    python arrival_server.py LOG

It prints its port. `?freeze=A-B` holds a response if the request arrives A to B seconds after the first such request,
until B. `?sleep=S` delays it.
"""

import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl

first: dict[str, float] = {}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        now = time.monotonic()
        path, _, query = self.path.partition("?")
        log.write(f"{now} {path}\n")
        asked = dict(parse_qsl(query))
        if "freeze" in asked:
            since = now - first.setdefault("freeze", now)
            begin, end = map(float, asked["freeze"].split("-"))
            time.sleep(end - since if begin <= since < end else 0)
        time.sleep(float(asked.get("sleep", 0)))
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")

    def log_message(self, *_):
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 256


if __name__ == "__main__":
    with open(sys.argv[1], "a", buffering=1) as log, Server(("127.0.0.1", 0), Handler) as server:
        print(server.server_port, flush=True)
        server.serve_forever()
