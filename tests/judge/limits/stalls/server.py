"""`server.py PORT FOLDER MODE`: stores orders. FOLDER/accepted has the truth, and FOLDER/kept what a restart finds."""

import json
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

port, folder, mode = int(sys.argv[1]), Path(sys.argv[2]), sys.argv[3]
accepted, kept = ((folder / name).open("ab", buffering=0) for name in ("accepted", "kept"))


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.answer((folder / "kept").read_text().split())

    def do_POST(self):
        line = self.rfile.read(int(self.headers["Content-Length"])) + b"\n"
        time.sleep(0.3 if mode == "slow" else 0.05)
        if mode != "lossy" or sum(line) % 5:
            kept.write(line)
        accepted.write(line)
        self.answer([])

    def answer(self, value):
        body = json.dumps(value).encode()
        self.wfile.write(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer(("127.0.0.1", port), Handler).serve_forever()
