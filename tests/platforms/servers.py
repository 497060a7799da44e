"""Servers in threads of the test. They log what they served, and share no code with the product."""

import json
import threading
from collections import Counter
from contextlib import ExitStack, suppress
from http.server import BaseHTTPRequestHandler
from socketserver import StreamRequestHandler, ThreadingTCPServer
from typing import Any

from websockets.exceptions import ConnectionClosed
from websockets.sync.server import serve

LOOPBACK = "127.0.0.1"


class _Shop(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        self.server.owner.order(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.reply({})

    def do_GET(self) -> None:
        self.reply(self.server.owner.stored)

    def reply(self, value: object) -> None:
        body = json.dumps(value).encode()
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


class _Envelopes(StreamRequestHandler):
    def handle(self) -> None:
        while head := self.rfile.read(4):
            frame = head + self.rfile.read(int.from_bytes(head))
            self.server.owner.log.append("envelope")
            self.wfile.write(frame)


class _Devices(StreamRequestHandler):
    def handle(self) -> None:
        while head := self.rfile.read(7):
            self.server.owner.log.append(json.loads(self.rfile.read(int.from_bytes(head[3:])))["opcode"])
            self.wfile.write(b"ACK")


class _Server(ThreadingTCPServer):
    daemon_threads, request_queue_size = True, 64

    def finish_request(self, *arguments: Any) -> None:
        with suppress(ConnectionError):
            super().finish_request(*arguments)


class Servers(ExitStack):
    """`addresses` has the variables from which `locustfile.py` takes its hosts."""

    def __init__(self) -> None:
        super().__init__()
        self.log: list[str] = []
        self.stored: list[str] = []
        self.lost: list[str] = []
        #: The shop then acknowledges every fifth order without storing it.
        self.is_lossy = False
        self._lock = threading.Lock()
        self.addresses = {
            "SHOP": self._start("http", _Server((LOOPBACK, 0), _Shop)),
            "ENVELOPES": self._start("tcp", _Server((LOOPBACK, 0), _Envelopes)),
            "DEVICES": self._start("tcp", _Server((LOOPBACK, 0), _Devices)),
            "CALLS": self._start("ws", serve(self._answer_calls, LOOPBACK, 0)),
        }

    @property
    def served(self) -> Counter[str]:
        return Counter(self.log.copy())

    def order(self, ref: str) -> None:
        with self._lock:
            self.log.append("order")
            (self.lost if self.is_lossy and self.served["order"] % 5 == 0 else self.stored).append(ref)

    def _answer_calls(self, connection: Any) -> None:
        with suppress(ConnectionClosed):
            for call in map(json.loads, connection):
                self.log.append(call["method"])
                connection.send(json.dumps({"jsonrpc": "2.0", "id": call["id"], "result": sum(call["params"])}))

    def _start(self, scheme: str, server: Any) -> str:
        self.enter_context(server).owner = self
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.callback(server.shutdown)
        return f"{scheme}://{LOOPBACK}:{server.socket.getsockname()[1]}"
