"""A server that logs its orders."""

SERVER = """
import json, pathlib, sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

log = pathlib.Path(__file__).with_name("orders.log")
orders = log.read_text().split() if log.exists() and sys.argv[2] == "healthy" else []

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        body = json.dumps(orders if self.path == "/orders" else None).encode()
        self.wfile.write(b"HTTP/1.0 200 OK\\r\\nContent-Length: %d\\r\\n\\r\\n%b" % (len(body), body))

    def do_POST(self):
        if ref := self.rfile.read(int(self.headers["Content-Length"])).decode():
            with log.open("a") as file:
                print(ref, file=file)
            orders.append(ref)
        self.do_GET()

ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""
