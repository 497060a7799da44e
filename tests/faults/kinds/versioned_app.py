"""A small application in several versions. It needs only the standard library, so that it also runs in containers.

    versioned_app.py serve PORT FOLDER [VERSION]      # or VERSION in the environment
    versioned_app.py migrate FOLDER add|rename|fail

Version 1 writes the column `title`. Version 2 writes `label`, which a migration must provide. `broken` exits at once,
`crashing` exits after its tenth order, `no-orders` fails every order, and `failing` its probes too. Each order is
logged in FOLDER/served as "MONOTONIC_NS HOST:PORT VERSION STATUS".
"""

import itertools
import os
import signal
import socket
import sqlite3
import sys
import threading
import time
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def execute(folder, statement):
    with closing(sqlite3.connect(f"{folder}/db", timeout=10, isolation_level=None)) as database:
        database.execute("pragma synchronous = off")
        database.execute(statement)


def note(path, *words):
    with open(path, "a") as log:
        log.write(" ".join(map(str, (time.monotonic_ns(), *words))) + "\n")


def migrate(folder, how):
    note(f"{folder}/migrated", how, os.environ.get("VERSION", "-"))
    if how == "fail":
        sys.exit("relation orders is locked")
    execute(folder, f"alter table orders {'add column label' if how == 'add' else 'rename column title to label'}")


def serve(port, folder, version=None):
    version = version or os.environ.get("VERSION", "1")
    if version == "broken":
        sys.exit("no setting PAYMENTS_URL")
    execute(folder, "create table if not exists orders (title)")
    orders = itertools.count(1)

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.answer(500 if version == "failing" else 200)

        def do_POST(self):
            try:
                execute(folder, f"insert into orders ({'label' if version == '2' else 'title'}) values ('x')")
                status = 500 if version in ("no-orders", "failing") else 201
            except sqlite3.Error:
                status = 500
            note(f"{folder}/served", f"{socket.gethostname()}:{port}", version, status)
            self.answer(status)
            if version == "crashing" and next(orders) == 10:
                os._exit(3)

        def answer(self, status):
            self.send_response(status)
            self.send_header("Content-Length", "0")
            self.send_header("Version", version)
            self.end_headers()

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer((os.environ.get("BIND", "127.0.0.1"), int(port)), Handler) as server:
        server.daemon_threads = False
        signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=server.shutdown).start())
        server.serve_forever(0.02)


if __name__ == "__main__":
    {"serve": serve, "migrate": migrate}[sys.argv[1]](*sys.argv[2:])
