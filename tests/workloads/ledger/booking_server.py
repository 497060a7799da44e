"""`booking_server.py PORT http|rpc [forgetful]`: bookings with a state, and a stream of their refs.

Each line of `log` is an operation that it has applied, or a message that it has published, with the number of its
subscribers. A restart replays the log. If it is forgetful, that leaves out the operations with the mark "early".
While the file `hold-subscribers` exists, it ends the streams and begins none.
"""

import json
import queue
import sys
import threading
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from websockets.sync.server import serve

LOG, LOCK = Path("log"), threading.Lock()
bookings, subscribers = {}, []


def apply(method, ref, state):
    if method == "delete":
        bookings.pop(ref, None)
    elif method == "book" or ref in bookings:
        bookings[ref] = state


def call(method, params):
    with LOCK:
        if method == "list":
            return list(bookings.items())
        if method != "other":
            apply(method, params["ref"], params.get("state"))
        entry = {"method": method, "at_ns": time.monotonic_ns(), "subscribers": len(subscribers), **params}
        with LOG.open("a") as log:
            log.write(json.dumps(entry) + "\n")
        for subscriber in subscribers if method == "book" else ():
            subscriber.put(params["ref"])
    return True


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        params = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(200)
        data = json.dumps(call(self.path[1:], params)).encode()
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def do_GET(self):
        while Path("hold-subscribers").exists():
            time.sleep(0.01)
        subscribers.append(refs := queue.SimpleQueue())
        self.send_response(200)
        self.end_headers()
        while True:
            with suppress(queue.Empty):
                self.wfile.write(refs.get(timeout=0.01).encode() + b"\n")
            with LOCK:
                if refs.empty() and Path("hold-subscribers").exists():
                    subscribers.remove(refs)
                    return

    def log_message(self, *_):
        pass


def serve_calls(socket):
    for request in map(json.loads, socket):
        result = call(request["method"], request.get("params") or {})
        socket.send(json.dumps({"jsonrpc": "2.0", "id": request["id"], "result": result}))


if __name__ == "__main__":
    port, protocol, *habits = sys.argv[1:]
    for old in map(json.loads, LOG.read_text().splitlines() if LOG.exists() else ()):
        if old["method"] != "other" and not (old.get("early") and "forgetful" in habits):
            apply(old["method"], old["ref"], old.get("state"))
    if protocol == "rpc":
        serve(serve_calls, "127.0.0.1", int(port)).serve_forever()
    else:
        ThreadingHTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()
