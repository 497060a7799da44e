"""`fetching_server.py HOST PORT NAME [KEY=ADDRESS ...]`: `/` answers NAME, and `/KEY/PATH` fetches ADDRESS/PATH."""

import sys
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        key, _, rest = self.path[1:].partition("/")
        body = sys.argv[3].encode()
        if key:
            addresses = dict(pair.split("=") for pair in ",".join(sys.argv[4:]).split(","))
            connection = HTTPConnection(addresses[key], timeout=2)
            try:
                connection.request("GET", f"/{rest}")
                body = connection.getresponse().read()
            except OSError:
                body = b"unreachable"
        self.send_response(200)
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    ThreadingTCPServer.allow_reuse_address = True
    ThreadingTCPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
