"""An HTTP server with known delays: `python -m tests.support.truth.delay_server PORT FOLDER`.

FOLDER gets `log.jsonl`. Once FOLDER has a file `down`, the next REFUSALS requests get status 503.
"""

import itertools
import json
import sys
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

FAST_S, SLOW_S = 0.01, 0.2
#: p50, p90, p95 and p99 each have a delay of their own.
DELAYS_S = [SLOW_S, 0.1, 0.1, *[0.05] * 5, *[FAST_S] * 32]
REFUSALS = 120


def main(port: int, folder: Path) -> None:
    delays, refused = itertools.cycle(DELAYS_S), itertools.count()

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            began = time.monotonic()
            status = 503 if (folder / "down").exists() and next(refused) < REFUSALS else 200
            time.sleep(next(delays))
            log.write(json.dumps([began, time.monotonic(), status]) + "\n")
            self.wfile.write(b"HTTP/1.1 %d -\r\nContent-Length: 0\r\n\r\n" % status)

    with HTTPServer(("127.0.0.1", port), Handler) as server, (folder / "log.jsonl").open("w", buffering=1) as log:
        server.serve_forever()


if __name__ == "__main__":
    main(int(sys.argv[1]), Path(sys.argv[2]))
