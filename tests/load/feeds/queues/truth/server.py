"""A shop that logs what happened to each order. It shares no code with the product.

    python server.py PORT LOG

`POST /orders` returns a new id, and `POST /orders/ID/ACTION?ms=N` works on it. The header X-Process names the sender.
If the file LOG.break exists at its start, each `pack` fails.
"""

import json
import secrets
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_POST(self):
        path, _, delay_ms = self.path.partition("?ms=")
        _, _, order, action = path.split("/") if path != "/orders" else ("", "", f"ord{secrets.token_hex(6)}", "buy")
        status = 500 if action == "pack" and self.server.is_broken else 200
        entry = [action, order, int(self.headers.get("X-Process", 0)), status]
        self.server.log.write(f"{json.dumps(entry)}\n".encode())
        time.sleep(int(delay_ms or 0) / 1000)
        body = json.dumps({"id": order}).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 512

    def handle_error(self, *_):
        """A client has gone."""


if __name__ == "__main__":
    with Server(("127.0.0.1", int(sys.argv[1])), Handler) as server, Path(sys.argv[2]).open("ab", 0) as server.log:
        server.is_broken = Path(f"{sys.argv[2]}.break").exists()
        server.serve_forever()
