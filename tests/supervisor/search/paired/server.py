"""A build to compare: `python server.py PORT LOG [SLOW_S [BUSY_S]]`. It logs the monotonic time and path of requests.

/a takes 20 ms, and /b takes SLOW_S. Each also computes for BUSY_S of CPU time.
"""

import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def serve(port: str, log_path: str, slow_s: str = "0.02", busy_s: str = "0") -> None:
    class Handler(BaseHTTPRequestHandler):
        protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

        def do_GET(self) -> None:
            log.write(f"{time.monotonic()} {self.path}\n")
            until_s = time.thread_time() + float(busy_s)
            while time.thread_time() < until_s:
                pass
            time.sleep(float(slow_s) if self.path == "/b" else 0.02)
            self.send_response(200)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_: object) -> None:
            pass

    ThreadingHTTPServer.request_queue_size = 128
    with open(log_path, "a", buffering=1, encoding="utf-8") as log:
        ThreadingHTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()


if __name__ == "__main__":
    serve(*sys.argv[1:])
