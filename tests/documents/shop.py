"""The HTTP server that the locustfile guide loads."""

import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Shop(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Length", "6")
        self.end_headers()
        self.wfile.write(b"a page")

    def log_message(self, *_):
        pass


ThreadingHTTPServer.request_queue_size = 128  # the default of 5 delays concurrent connections
ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Shop).serve_forever()
