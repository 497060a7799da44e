"""`server.py ADDRESS LOG`: stores orders and logs each request. While LOG.lossy exists, it drops every third order."""

import json
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

orders: list[str] = []


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_GET(self) -> None:
        self._reply(orders if self.path == "/orders" else [])

    def do_POST(self) -> None:
        order = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        is_lost = Path(f"{sys.argv[2]}.lossy").exists() and hash(order) % 3 == 0
        if not is_lost:
            orders.append(order)
        self._reply([], is_lost=is_lost)

    def _reply(self, value: list[str], *, is_lost: bool = False) -> None:
        if account := self.headers["Account"]:
            with open(sys.argv[2], "a") as log:
                log.write(json.dumps([time.monotonic(), self.client_address[0], self.path, account, is_lost]) + "\n")
        body = json.dumps(value).encode()
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    ThreadingHTTPServer.request_queue_size = 128
    server = ThreadingHTTPServer((sys.argv[1], 8000), Handler)
    print("listening", flush=True)
    server.serve_forever()
