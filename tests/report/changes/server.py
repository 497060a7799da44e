"""An HTTP server with known delays: `python server.py PORT FOLDER`. FOLDER gets `log.jsonl`.

While FOLDER has a file `slow`, /send takes 14 times as long. While it has `broken`, every other /search fails.
"""

import itertools
import json
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

DELAYS_S = {"/login": 1.6, "/send": 0.1, "/rooms": 0.12, "/search": 0.15}
FACTOR = 14


def main(port: int, folder: Path) -> None:
    statuses = itertools.cycle([500, 200])

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            began_s = time.monotonic()
            is_slow = self.path == "/send" and (folder / "slow").exists()
            status = next(statuses) if self.path == "/search" and (folder / "broken").exists() else 200
            time.sleep(DELAYS_S[self.path] * (FACTOR if is_slow else 1))
            log.write(json.dumps([self.path, began_s, time.monotonic(), status]).encode() + b"\n")
            self.wfile.write(b"HTTP/1.1 %d -\r\nContent-Length: 0\r\n\r\n" % status)

    ThreadingHTTPServer.request_queue_size = 128
    with ThreadingHTTPServer(("127.0.0.1", port), Handler) as server, (folder / "log.jsonl").open("ab", 0) as log:
        server.serve_forever()


if __name__ == "__main__":
    main(int(sys.argv[1]), Path(sys.argv[2]))
