"""Numbers the users of each class, and fails the odd ones while `is_broken` is set."""

import json
import threading
import time
from collections import Counter
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from websockets.exceptions import ConnectionClosed
from websockets.sync.server import serve

TICK_S = 0.2


class State:
    def __init__(self):
        self.is_broken = self.is_over = False
        self._lock, self._users = threading.Lock(), Counter()
        #: The class, the user, whether it was served, and the time.
        self.log = []

    def login(self, name):
        with self._lock:
            self._users[name] += 1
            return self._users[name]

    def serves(self, name, user):
        is_served = not (self.is_broken and user % 2)
        self.log.append((name, user, is_served, time.monotonic()))
        return is_served

    def times(self, name, is_served):
        return [entry[3] for entry in self.log if (entry[0], entry[2]) == (name, is_served)]


class Pages(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        state = self.server.state
        match self.path.split("/")[1:]:
            case ["login", name]:
                self._answer(200, str(state.login(name)))
            case ["order", name, user]:
                self._answer(200 if state.serves(name, int(user)) else 500)
            case ["private", name, user]:
                self._answer(200 if state.serves(name, int(user)) else 302)
            case ["slow", name, user]:
                while not (state.serves(name, int(user)) or state.is_over):
                    time.sleep(TICK_S)
                self._answer(200)
            case ["events", name, user]:
                self.wfile.write(
                    b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nTransfer-Encoding: chunked\r\n\r\n"
                )
                while not state.is_over:
                    self.wfile.write(b"9\r\n%s\n\n\r\n" % (b"data: 1" if state.serves(name, int(user)) else b": alive"))
                    time.sleep(TICK_S)
            case _:
                self._answer(200)

    def _answer(self, status, body=""):
        location = "Location: /signin\r\n" * (status == 302)
        self.wfile.write(f"HTTP/1.1 {status} X\r\n{location}Content-Length: {len(body)}\r\n\r\n{body}".encode())

    def handle(self):
        with suppress(OSError):
            super().handle()


def _talk(state, socket):
    def send(**message):
        socket.send(json.dumps({"jsonrpc": "2.0", **message}))

    with suppress(ConnectionClosed):
        for call in map(json.loads, socket):
            if call["method"] == "login":
                name = call["params"][0]
                send(id=call["id"], result=(user := state.login(name)))
            elif state.serves(name, user):
                send(id=call["id"], result=True)
            else:
                send(id=call["id"], error={"code": 1, "message": "broken"})
            while name == "Subscriber":
                send(method="ping", params=[])
                if state.serves(name, user):
                    send(method="tick", params=[])
                time.sleep(TICK_S)


class _Server(ThreadingHTTPServer):
    request_queue_size = 128


@contextmanager
def serving():
    """Yield the state, and the environment for `users.py`."""
    state = State()
    with _Server(("127.0.0.1", 0), Pages) as pages, serve(lambda socket: _talk(state, socket), "127.0.0.1", 0) as calls:
        pages.state = state
        for server in (pages, calls):
            threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            ports = pages.server_port, calls.socket.getsockname()[1]
            yield state, {"PAGES": f"http://127.0.0.1:{ports[0]}", "CALLS": f"ws://127.0.0.1:{ports[1]}"}
        finally:
            state.is_over = True
            pages.shutdown()
