"""`fetching_server.py HOST PORT NAME [KEY=ADDRESS ...]`: `/` answers NAME, and `/KEY/PATH` fetches ADDRESS/PATH.

A KEY that begins with `udp` sends PATH as a datagram instead.
"""

import socket
import sys
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer


def get(address: str, path: str) -> bytes:
    connection = HTTPConnection(address, timeout=2)
    connection.request("GET", f"/{path}")
    return connection.getresponse().read()


def exchange(address: str, text: str, timeout_s: float = 2) -> bytes:
    host, _, port = address.partition(":")
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(timeout_s)
        client.connect((host, int(port)))
        client.send(text.encode())
        return client.recv(65536)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        key, _, rest = self.path[1:].partition("/")
        body = sys.argv[3].encode()
        if key:
            addresses = dict(pair.split("=") for pair in ",".join(sys.argv[4:]).split(","))
            try:
                body = (exchange if key.startswith("udp") else get)(addresses[key], rest)
            except OSError:
                body = b"unreachable"
        self.send_response(200)
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    ThreadingTCPServer.allow_reuse_address = True
    ThreadingTCPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
