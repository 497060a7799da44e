"""What network namespaces add to TCP and UDP round trips of several sizes.

    python -m benchmarks.namespaces [--rounds 100]

The client and the echo servers are pinned to one core. Each round measures every path in random order, and is compared
with its own loopback figure. No round starts after 45 s. Exits with code 1 if a healthy path adds more than 10 µs.
"""

import argparse
import os
import random
import re
import socket
import statistics
import struct
import sys
import tempfile
import time
from contextlib import nullcontext
from pathlib import Path

from swarmproof.targets.network.namespaces.entering import enter
from swarmproof.targets.network.namespaces.hub import Hub
from swarmproof.targets.network.packets import Impairment, Route
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.node import NodeSpec
from swarmproof.targets.runtime.process import LocalRuntime

MAX_ADDED_US = 10.0
TRIPS = 50
BUDGET_S = 45.0
KINDS = {"TCP": socket.SOCK_STREAM, "UDP": socket.SOCK_DGRAM}
#: The larger sizes exceed a node's MTU of 1,500 bytes.
SIZES = {"TCP": (64, 1024, 16384, 65536), "UDP": (64, 1024, 8192)}
#: Where client and server run; None is the hub.
HEALTHY = {"loopback": (None, None), "client to node": (None, "n1"), "node to node": ("n1", "n2")}
PATHS = {**HEALTHY, "node to node, during a fault": ("n1", "n3")}
Case = tuple[str, int]
Rounds = list[dict[str, float]]
ECHO = """
import socket, sys
server = socket.socket(type=int(sys.argv[2]))
server.bind((sys.argv[1], 0))
if server.type == socket.SOCK_STREAM:
    server.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    server.listen()
print(f"port {server.getsockname()[1]}.", flush=True)
if server.type == socket.SOCK_STREAM:
    server = server.accept()[0]
else:
    server.connect(server.recvfrom(1, socket.MSG_PEEK)[1])
buffer = memoryview(bytearray(65536))
while size := server.recv_into(buffer):
    server.sendall(buffer[:size])
"""


def connect(hub: Hub, guard: Guard, directory: Path, kind: int, path: str) -> socket.socket:
    client, server = PATHS[path]
    host, runtime = (hub.add(server), hub.runtime(server)) if server else ("127.0.0.1", LocalRuntime(guard))
    node = runtime.create(NodeSpec("echo", [sys.executable, "-c", ECHO, host, str(kind)], directory / host))
    node.start()
    port = int(node.wait_for_line(re.compile(r"port (\d+)\."), 30)[1])
    with hub.inside(client) if client else nullcontext():
        connection = socket.socket(type=kind)
    if kind == socket.SOCK_STREAM:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    # A lost datagram must not hang the benchmark. `settimeout` would add a poll to every call.
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 5, 0))
    connection.connect((host, port))
    return connection


def median_us(connection: socket.socket, size: int) -> float:
    payload, times = random.randbytes(size), []
    for _ in range(TRIPS):
        began = time.perf_counter_ns()
        connection.sendall(payload)
        reply = connection.recv(size, socket.MSG_WAITALL)
        times.append(time.perf_counter_ns() - began)
        assert reply == payload
    return statistics.median(times) / 1000


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=100)
    count = max(parser.parse_args().rounds, 2)
    os.sched_setaffinity(0, {max(os.sched_getaffinity(0))})
    deadline = time.monotonic() + BUDGET_S
    cases: dict[Case, Rounds] = {(protocol, size): [] for protocol, sizes in SIZES.items() for size in sizes}
    enter()
    with tempfile.TemporaryDirectory() as directory, Guard() as guard:
        hub = Hub(guard, Path(directory))
        paths = {
            (protocol, name): connect(hub, guard, Path(directory, protocol), kind, name)
            for protocol, kind in KINDS.items()
            for name in PATHS
        }
        hub.apply(1, dict.fromkeys([Route("n1", "n3"), Route("n3", "n1")], Impairment()))
        for done in range(count):
            if done >= 2 and time.monotonic() > deadline:
                break
            for (protocol, size), rounds in cases.items():
                order = random.sample(list(PATHS), len(PATHS))
                rounds.append({name: median_us(paths[protocol, name], size) for name in order})
        hub.stop()
    return report(cases)


def report(cases: dict[Case, Rounds]) -> int:
    """Prints the table and returns the exit code."""
    _, *compared = PATHS
    print(f"| message | loopback, µs | {' | '.join(compared)} |\n|{'---|' * (len(PATHS) + 1)}")
    missed = False
    for (protocol, size), rounds in cases.items():
        cells = [f"{protocol}, {size:,} bytes", f"{statistics.median(one['loopback'] for one in rounds):.1f}"]
        for name in compared:
            low, added, high = statistics.quantiles([one[name] - one["loopback"] for one in rounds])
            is_over = name in HEALTHY and added > MAX_ADDED_US
            cells.append(f"{added:+.1f} ({low:.1f} to {high:.1f}){', over the limit' if is_over else ''}")
            missed |= is_over
        print(f"| {' | '.join(cells)} |")
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
