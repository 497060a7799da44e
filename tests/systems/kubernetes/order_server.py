"""A server for the fleet's tests. It logs each request as a line of JSON, which is their independent truth.

It acknowledges and forgets every fifth order that is posted to /lossy/orders.
"""

import json
import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import count

ORDERS: list[str] = []
LOSSY = count(1)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_GET(self) -> None:
        self.answer(ORDERS if self.path.endswith("/orders") else {}, {})

    def do_POST(self) -> None:
        order = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if not self.path.startswith("/lossy") or next(LOSSY) % 5:
            ORDERS.append(order["ref"])
        self.answer({}, order)

    def answer(self, reply: object, order: dict) -> None:
        entry = {"method": self.command, "path": self.path, "from": self.client_address[0], **order}
        os.write(1, json.dumps(entry).encode() + b"\n")
        body = json.dumps(reply).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


class Server(ThreadingHTTPServer):
    def handle_error(self, *arguments: object) -> None:
        """The end of a load cuts requests off. Their tracebacks would be mixed into the pod's log."""
        if not isinstance(sys.exception(), ConnectionError):
            super().handle_error(*arguments)


if __name__ == "__main__":
    Server(("", int(os.environ.get("PORT", "8000"))), Handler).serve_forever()
