"""A small server for the tests of `kind = "kubernetes"`. It runs in a pod as `python3 -c`."""

import os
import signal
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

state = {"ready_at": time.monotonic() + float(os.environ.get("READY_AFTER", "0")), "draining": False}
notes: list[str] = []


class Handler(BaseHTTPRequestHandler):
    """/crash, /oom and /unready?SECONDS misbehave."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        path, _, argument = self.path.partition("?")
        if path == "/crash":
            threading.Timer(0.1, os._exit, [7]).start()
        elif path == "/oom":
            threading.Timer(0.1, lambda: b"x" * 2**28).start()
        elif path == "/unready":
            state["ready_at"] = time.monotonic() + float(argument)
        is_unready = path == "/ready" and time.monotonic() < state["ready_at"]
        self.answer(503 if is_unready else 200, "\n".join(notes) if path == "/notes" else self.headers["Host"])

    def do_POST(self) -> None:
        notes.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.answer(201, "")

    def answer(self, status: int, text: str) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        if state["draining"]:
            self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_: object) -> None:
        if self.path != "/ready":
            print(self.command, self.path, self.headers["Host"], flush=True)


def drain(*_: object) -> None:
    state["draining"] = True
    print("draining", flush=True)
    threading.Timer(float(os.environ.get("DRAIN", "2")), os._exit, [0]).start()


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, drain)
    print("started with", os.environ.get("GREETING"), flush=True)
    ThreadingHTTPServer(("", 8000), Handler).serve_forever()
