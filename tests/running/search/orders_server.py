"""An order service with its own account of what it acknowledged. It shares no code with swarmproof.

    python orders_server.py PORT DATA LOG safe|lazy

`lazy` stores orders only when they are read, so a kill loses the others. LOG gets a line for each order before it is
acknowledged, and one with all orders for each read.
"""

import json
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

port, data, log, mode = sys.argv[1:]
stored, lock, pending = Path(data, "orders"), threading.Lock(), []


def append(path, lines):
    with open(path, "a") as file:
        file.write("".join(f"{line}\n" for line in lines))


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        ref = self.rfile.read(int(self.headers["Content-Length"])).decode()
        with lock:
            pending.append(ref)
            if mode == "safe":
                self.flush()
            append(log, [json.dumps({"data": data, "acknowledged": ref})])
        self.reply(b"")

    def do_GET(self):
        with lock:
            self.flush()
            orders = stored.read_text().split()
            append(log, [json.dumps({"data": data, "read": orders})])
        self.reply(json.dumps(orders).encode())

    def flush(self):
        append(stored, pending)
        pending.clear()

    def reply(self, body):
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()
