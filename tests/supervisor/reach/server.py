"""A small HTTP server for notes that logs each request, which is the truth about where a load went.

server.py NAME PORT [--pass-to ADDRESS] [--redirect-to URL] [--ping ADDRESS] [--reset] [--keep-alive] ...
"""

import argparse
import contextlib
import http.client
import json
import socket
import struct
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from socketserver import ThreadingUnixStreamServer
from typing import Any

parser = argparse.ArgumentParser()
parser.add_argument("name")
parser.add_argument("port", type=int)
parser.add_argument("--host", default="127.0.0.1")
parser.add_argument("--pass-to", help="a port or the path of a Unix socket")
parser.add_argument("--redirect-to")
parser.add_argument("--ping", type=int, help="a port that gets a health check five times a second")
parser.add_argument("--unix")
parser.add_argument("--udp", action="store_true")
parser.add_argument("--reset", action="store_true", help="close connections with RST")
parser.add_argument("--keep-alive", action="store_true")
OPTIONS = parser.parse_args()
LOG = Path(f"{OPTIONS.name}.requests")
LOG.touch()
KEPT = threading.local()


def log(text: str) -> None:
    with LOG.open("a") as file:
        file.write(text + "\n")


def ask(address: str, method: str, path: str, body: bytes = b"") -> bytes:
    connection = vars(KEPT).pop(address, None)
    if connection is None:
        connection = http.client.HTTPConnection("127.0.0.1", int(address) if address.isdecimal() else 80, timeout=2)
        if address.isdecimal():
            connection.connect()
        else:
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.connect(address)
    with connection.sock.dup() as held:
        connection.request(method, path, body)
        answer = connection.getresponse().read()
        if OPTIONS.keep_alive:
            vars(KEPT)[address] = connection
        else:
            held.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", OPTIONS.reset, 0))
            connection.close()
    return answer


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1" if OPTIONS.keep_alive else "HTTP/1.0"

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.path == "/health":
            return self.answer(200)
        log(body.decode() or "-")
        if OPTIONS.redirect_to:
            return self.answer(307, Location=OPTIONS.redirect_to + self.path)
        if not OPTIONS.pass_to:
            return self.answer(200, json.dumps([one for one in LOG.read_text().split() if one != "-"]).encode())
        try:
            return self.answer(200, ask(OPTIONS.pass_to, self.command, self.path, body))
        except OSError, http.client.HTTPException:
            return self.answer(502)

    do_POST = do_GET

    def answer(self, status: int, body: bytes = b"", **headers: str) -> None:
        self.send_response(status)
        for name, value in {**headers, "Content-Length": str(len(body))}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        pass


def ping() -> None:
    while True:
        with contextlib.suppress(OSError, http.client.HTTPException):
            ask(str(OPTIONS.ping), "GET", "/health")
        time.sleep(0.2)


def echo() -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as datagrams:
        datagrams.bind((OPTIONS.host, OPTIONS.port))
        while True:
            data, sender = datagrams.recvfrom(100)
            log("-")
            datagrams.sendto(data, sender)


if OPTIONS.unix:
    Path(OPTIONS.unix).unlink(missing_ok=True)
    threading.Thread(target=ThreadingUnixStreamServer(OPTIONS.unix, Handler).serve_forever, daemon=True).start()
for wanted, job in ((OPTIONS.ping, ping), (OPTIONS.udp, echo)):
    if wanted:
        threading.Thread(target=job, daemon=True).start()
ThreadingHTTPServer.address_family = socket.AF_INET6 if ":" in OPTIONS.host else socket.AF_INET
ThreadingHTTPServer((OPTIONS.host, OPTIONS.port), Handler).serve_forever()
