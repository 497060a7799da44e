"""Answers as the query asks, and logs who sent each request. It shares no code with the product."""

import json
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        began_s, url = time.monotonic(), urlsplit(self.path)
        query = dict(parse_qsl(url.query))
        time.sleep(float(query["ms"]) / 1000)
        entry = query | {"path": url.path, "began_s": began_s, "ended_s": time.monotonic()}
        log.write(json.dumps(entry).encode() + b"\n")
        self.wfile.write(f"HTTP/1.1 {query['status']} Status\r\nContent-Length: 0\r\n\r\n".encode())

    def log_message(self, *_):
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 128


if __name__ == "__main__":
    with open(sys.argv[2], "ab", buffering=0) as log:
        Server(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
