"""python server.py PORT [LIMIT]: logs the time of each request, and fails for good after LIMIT within a second."""

import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        server, now_s = self.server, time.monotonic()
        with Path("access.log").open("a") as log:
            log.write(f"{now_s}\n")
        server.recent = [at_s for at_s in (*server.recent, now_s) if at_s > now_s - 1]
        server.is_broken |= len(server.recent) > server.limit
        self.send_response(500 if server.is_broken else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 256
    recent, is_broken, limit = (), False, float("inf")


if __name__ == "__main__":
    Server.limit = float((*sys.argv, "inf")[2])
    Server(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
