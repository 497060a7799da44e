"""An order service with its own account of what it acknowledged. It shares no code with swarmproof.

    python orders_server.py PORT DATA LOG safe|lazy

`lazy` stores orders only when they are read, and not the newest, so a kill loses some even just after a read. LOG gets
a line for each order before it is acknowledged, and one with all orders for each read.
"""

import json
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

#: More than the users, each of which may have an unanswered order at a kill.
UNSTORED_ORDERS = 5

port, data, log, mode = sys.argv[1:]
stored, lock, pending = Path(data, "orders"), threading.Lock(), []


def append(path, lines):
    with open(path, "a") as file:
        file.write("".join(f"{line}\n" for line in lines))


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        ref = self.rfile.read(int(self.headers["Content-Length"])).decode()
        if not ref:  # the user was stopped between the head and the body
            return
        with lock:
            pending.append(ref)
            if mode == "safe":
                self.store(len(pending))
            append(log, [json.dumps({"data": data, "acknowledged": ref})])
        self.reply(b"")

    def do_GET(self):
        with lock:
            self.store(max(1, len(pending) - UNSTORED_ORDERS))  # a list without its oldest orders may be a page
            orders = stored.read_text().split() + pending
            append(log, [json.dumps({"data": data, "read": orders})])
        self.reply(json.dumps(orders).encode())

    def store(self, count):
        append(stored, pending[:count])
        del pending[:count]

    def reply(self, body):
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()
