"""Stores refs in tables. The table "lossy" drops every third write, and "slow" shows each a second late."""

import json
import sys
import time
from collections import defaultdict
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import count
from typing import Any

TABLES: dict[str, list[tuple[str, float]]] = defaultdict(list)
LOSSY_WRITES = count(1)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        _, table, ref = self.path.split("/")
        if table == "lossy" and next(LOSSY_WRITES) % 3 == 0:
            table = "dropped"
        TABLES[table].append((ref, time.monotonic() + (table == "slow")))
        self.answer(201, ref)

    def do_GET(self) -> None:
        _, table, *key = self.path.split("/")
        refs = [ref for ref, due in TABLES[table] if due <= time.monotonic()]
        if table == "status":
            self.answer(int(key[0]), [])
        elif self.headers["Authorization"] != "reader":
            self.answer(401, [])
        else:
            self.answer(404 if key and key[0] not in refs else 200, refs)

    def answer(self, status: int, body: Any) -> None:
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def log_message(self, *_: Any) -> None:
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 64


if __name__ == "__main__":
    server = Server(("127.0.0.1", int(sys.argv[1])), Handler)
    print(server.server_port, flush=True)
    server.serve_forever()
