"""What `latency=200ms` adds to the download of 20 MB, on a link, a link that reads HTTP, and in namespaces.

    python -m benchmarks.latency_fault [--rows link http packets] [--rounds 3]

Downloads with and without the fault alternate, each on a new connection. Exit code 1 if a link adds more than 1.5 times
the delay. Packets have no budget: TCP sees their delay, and needs a round trip for each window, as on a real network.
"""

import argparse
import os
import socket
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks.proxy import process
from swarmproof.targets.network.namespaces.entering import enter
from swarmproof.targets.network.namespaces.hub import Hub
from swarmproof.targets.network.packets import Impairment, Route
from swarmproof.targets.runtime.guard import Guard

DELAY_MS: Final = 200
BUDGET_MS: Final = 300
BODY_BYTES: Final = 20_000_000
_TIMEOUT_S: Final = 60
_REQUEST: Final = b"GET / HTTP/1.1\r\nHost: benchmark\r\n\r\n"

Connect = Callable[[], socket.socket]
#: The server's listener, and how to connect to it without and with the fault.
Paths = tuple[socket.socket, Connect, Connect]


@contextmanager
def links(*options: str) -> Iterator[Paths]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        upstream = f"--upstream=127.0.0.1:{listener.getsockname()[1]}"
        proxy = partial(process, "swarmproof", "proxy", "--listen=127.0.0.1:0", upstream, *options)
        with proxy() as healthy, proxy(f"--toxic=latency={DELAY_MS}ms") as delayed:
            yield listener, partial(_connect, "127.0.0.1", healthy), partial(_connect, "127.0.0.1", delayed)


@contextmanager
def namespaces() -> Iterator[Paths]:
    def connect(node: str) -> socket.socket:
        with hub.inside(node):
            return _connect(*listener.getsockname())

    with tempfile.TemporaryDirectory() as directory, Guard() as guard:
        hub = Hub(guard, Path(directory))
        host, *_ = map(hub.add, ("server", "near", "far"))
        hub.apply(1, {Route("server", "far"): Impairment(delay_s=DELAY_MS / 1000)})
        with hub.inside("server"):
            listener = socket.create_server((host, 0))
        with listener:
            yield listener, partial(connect, "near"), partial(connect, "far")
        hub.stop()


def _connect(host: str, port: int) -> socket.socket:
    return socket.create_connection((host, port), _TIMEOUT_S)


def download_ms(listener: socket.socket, connect: Connect, reply: bytes) -> float:
    """Return the time from the request to the last byte of the reply."""

    def serve() -> None:
        with listener.accept()[0] as server:
            server.recv(len(_REQUEST), socket.MSG_WAITALL)
            server.sendall(reply)

    threading.Thread(target=serve, daemon=True).start()
    with connect() as client, client.makefile("rb") as file:
        start_s = time.perf_counter()
        client.sendall(_REQUEST)
        received = file.read(len(reply))
        elapsed_s = time.perf_counter() - start_s
    assert received == reply
    return elapsed_s * 1000


#: The title, the paths and the budget of each row.
ROWS: Final = {
    "link": ("a link", partial(links), BUDGET_MS),
    "http": ("a link that reads HTTP", partial(links, "--toxic=status=503", "--toxic=path=/other"), BUDGET_MS),
    "packets": ("packets in namespaces", partial(namespaces), None),
}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    if arguments.rounds < 1:
        parser.error("--rounds must be at least 1")
    if "packets" in arguments.rows:
        enter()  # only possible before the first thread
    reply = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % BODY_BYTES + os.urandom(BODY_BYTES)
    print(f"| 20 MB through | healthy, ms | with `latency={DELAY_MS}ms` | added | budget |\n|---|--:|--:|--:|--:|")
    missed = False
    for title, paths, budget_ms in (ROWS[name] for name in arguments.rows):
        with paths() as (listener, *ways):
            rounds = [[download_ms(listener, connect, reply) for connect in ways] for _ in range(arguments.rounds)]
        healthy_ms, delayed_ms = (median(times) for times in zip(*rounds, strict=True))
        added_ms = delayed_ms - healthy_ms
        missed |= budget_ms is not None and added_ms > budget_ms
        print(f"| {title} | {healthy_ms:,.0f} | {delayed_ms:,.0f} | {added_ms:,.0f} | {budget_ms or '-'} |", flush=True)
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
