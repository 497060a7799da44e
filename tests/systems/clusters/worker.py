"""A small HTTP service that reacts to the loss of another one, and logs what it does. It shares no product code.

python worker.py BEHAVIOUR HOST PORT [DB_HOST DB_PORT]
"""

import json
import os
import socket
import sys
import threading
import time
from contextlib import closing, suppress
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

#: What it does when the database is gone.
RETRIES, STUCK, EXITS, LOOPS = "retries", "stuck", "exits", "loops"
#: What it does without any fault.
DEGRADES, PERIODIC = "degrades", "periodic"

is_healthy = True


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path == "/data":
            with suppress(OSError), closing(HTTPConnection(":".join(sys.argv[4:]), timeout=2)) as database:
                database.request("GET", "/")
                database.getresponse()
        self.send_response(200 if is_healthy else 503)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


def log(event: str) -> None:
    print(json.dumps({"event": event}), flush=True)


def leave(code: int) -> None:
    log("exit")
    os._exit(code)


def answers(host: str, port: str) -> bool:
    try:
        socket.create_connection((host, int(port)), 2).close()
    except OSError:
        return False
    return True


def main(behaviour: str, host: str, port: str, *database: str) -> None:
    global is_healthy
    poisoned = Path("poisoned")
    if behaviour == LOOPS and poisoned.exists():
        leave(1)
    time.sleep(float(os.environ.get("START_S", "0")))
    ThreadingHTTPServer.request_queue_size = 128  # a full queue would look like a database that is gone
    threading.Thread(target=ThreadingHTTPServer((host, int(port)), Handler).serve_forever, daemon=True).start()
    log("healthy")
    if behaviour in (DEGRADES, PERIODIC):
        time.sleep(4)
        if behaviour == PERIODIC:
            leave(0)
    while True:
        is_fine = behaviour != DEGRADES and (not database or answers(*database))
        if not is_fine and behaviour in (EXITS, LOOPS):
            if behaviour == LOOPS:
                poisoned.touch()
            leave(1)
        if is_fine != is_healthy and (is_healthy or behaviour != STUCK):
            is_healthy = is_fine
            log("healthy" if is_fine else "unhealthy")
        time.sleep(0.1)


if __name__ == "__main__":
    main(*sys.argv[1:])
