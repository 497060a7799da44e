"""Stores the bodies of POSTs in the file `served`. Its arguments are a port, and what it does after a restart.

`replays` holds all requests for REPLAY_S. `loses` also forgets a write, and `crawls` stays slow afterwards.
`ignores-ten` never answers its first ten requests, and `ignores-all` answers none.
"""

import itertools
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

REPLAY_S = 5
LOG = Path("served")
DEFECT = sys.argv[2] if LOG.exists() else ""
REPLAYED_AT = time.monotonic() + REPLAY_S * (DEFECT in ("replays", "loses", "crawls"))
NUMBERS = itertools.count()


def append(line):
    with LOG.open("a") as log:
        log.write(f"{line}\n")


class Handler(BaseHTTPRequestHandler):
    def serve(self):
        if DEFECT == "ignores-all" or (DEFECT == "ignores-ten" and next(NUMBERS) < 10):
            append("ignored")
            threading.Event().wait()
        time.sleep(max(REPLAYED_AT - time.monotonic(), 0.4 * (DEFECT == "crawls")))
        if body := self.rfile.read(int(self.headers.get("Content-Length", 0))):
            append(body.decode())
        reply = b"" if body else LOG.read_bytes()
        self.send_response(200)
        self.send_header("Content-Length", str(len(reply)))
        self.end_headers()
        self.wfile.write(reply)

    do_GET = do_POST = serve

    def log_message(self, *_):
        pass


LOG.touch()
if DEFECT == "loses":
    LOG.write_text(LOG.read_text().partition("\n")[2])
ThreadingHTTPServer.request_queue_size = 64
ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
