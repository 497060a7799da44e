"""The application of the benchmark, and the neighbours that disturb it. It uses no code of swarmproof.

    python application.py serve KIND [NAME] # NAME is 25% slower
    python application.py disturb SEED      # prints when each burst began and ended

Both end when their parent does.
"""

import json
import os
import random
import sys
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Final, NamedTuple


class Page(NamedTuple):
    #: Its share of the requests, in percent.
    weight: int
    #: A step takes about 45 ns, and up to twice that while all cores are busy.
    steps: int


PAGES: Final = {
    "/home": Page(20, 30_000),
    "/product": Page(16, 45_000),
    "/search": Page(13, 70_000),
    "/category": Page(11, 55_000),
    "/cart": Page(10, 35_000),
    "/reviews": Page(8, 50_000),
    "/account": Page(7, 25_000),
    "/orders": Page(6, 60_000),
    "/help": Page(5, 40_000),
    "/checkout": Page(4, 65_000),
}
MORE_WORK: Final = 1.25


class Kind(NamedTuple):
    """How the pages spend their time, and the load that two cores can carry beside the neighbours."""

    users: int
    #: The share of a page's steps that is computed.
    computed: float
    #: A page also waits this long for each of its steps, as for a database.
    wait_s: float


KINDS: Final = {"waiting": Kind(60, 0.1, 0.4e-6), "computing": Kind(20, 1.0, 0.0)}
#: The standard deviation of the logarithm of a wait.
_SCATTER: Final = 0.2
#: The range of a neighbour's bursts, and of its pauses.
BURST_S: Final = (2, 14)
_PARENT: Final = os.getppid()


class _Server(ThreadingHTTPServer):
    #: All users connect at once, and a dropped connection would wait for a second.
    request_queue_size = 128

    def service_actions(self) -> None:
        if os.getppid() != _PARENT:
            sys.exit()


def serve(name: str, slower: str = "") -> None:
    kind = KINDS[name]

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True

        def handle(self) -> None:
            with suppress(ConnectionError):  # a load may end during a request
                super().handle()

        def do_GET(self) -> None:
            steps = PAGES[self.path].steps * (MORE_WORK if self.path == slower else 1)
            sum(step * step for step in range(round(steps * kind.computed)))
            if kind.wait_s:
                time.sleep(steps * kind.wait_s * random.lognormvariate(0, _SCATTER))
            self.send_response(200)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_: object, **__: object) -> None:
            pass

    with _Server(("127.0.0.1", 0), Handler) as server:
        print(f"listening on {server.server_port}", flush=True)
        server.serve_forever()


def disturb(seed: str) -> None:
    draw = random.Random(seed)
    while os.getppid() == _PARENT:
        time.sleep(draw.uniform(*BURST_S))
        began_s, until_s = time.time(), time.monotonic() + draw.uniform(*BURST_S)
        while time.monotonic() < until_s and os.getppid() == _PARENT:
            sum(range(10_000))
        print(json.dumps({"seed": seed, "began_s": began_s, "ended_s": time.time()}), flush=True)


if __name__ == "__main__":
    # Linux may divide the cores among sessions. In a common one, the neighbours would disturb mainly the servers.
    os.setsid()
    (serve if sys.argv[1] == "serve" else disturb)(*sys.argv[2:])
