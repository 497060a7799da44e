"""An HTTP server that gets slow after a while, and then fails some requests: `python server.py PORT FOLDER`.

FOLDER gets `log.jsonl`.
"""

import itertools
import json
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

FAST_S, SLOW_S = 0.005, 0.4
#: It is slow from so long after its first request.
KNEE_S = 8.0


def main(port: int, folder: Path) -> None:
    numbers, first = itertools.count(), list[float]()

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            began = time.monotonic()
            first[:] = first or [began]
            is_slow = began - first[0] > KNEE_S
            status = 500 if is_slow and next(numbers) % 10 == 0 else 200
            time.sleep(SLOW_S if is_slow else FAST_S)
            log.write(json.dumps([self.path, began, time.monotonic(), status]) + "\n")
            self.wfile.write(b"HTTP/1.1 %d -\r\nContent-Length: 0\r\n\r\n" % status)

        def log_message(self, *_: object) -> None:
            pass

    ThreadingHTTPServer.request_queue_size = 128
    with ThreadingHTTPServer(("127.0.0.1", port), Handler) as server:
        log = (folder / "log.jsonl").open("w", buffering=1)
        server.serve_forever()


if __name__ == "__main__":
    main(int(sys.argv[1]), Path(sys.argv[2]))
