"""What network namespaces add to a TCP round trip of 64 bytes.

    python -m benchmarks.namespaces [--rounds 200]

The client and the echo servers are pinned to one core. Each round measures every path in random order, and is compared
with its own loopback figure. Exits with code 1 if a healthy path adds more than 10 µs.
"""

import argparse
import os
import random
import re
import socket
import statistics
import sys
import tempfile
import time
from contextlib import nullcontext
from pathlib import Path

from swarmproof.network.namespaces.entering import enter
from swarmproof.network.namespaces.hub import Hub
from swarmproof.network.packets import Impairment, Route
from swarmproof.runtime.guard import Guard
from swarmproof.runtime.node import NodeSpec
from swarmproof.runtime.process import LocalRuntime

MAX_ADDED_US = 10.0
TRIPS = 200
PAYLOAD = bytes(64)
#: Where client and server run; None is the hub.
HEALTHY = {"loopback": (None, None), "client to node": (None, "n1"), "node to node": ("n1", "n2")}
PATHS = {**HEALTHY, "node to node, during a fault": ("n1", "n3")}
ECHO = """
import socket, sys
listener = socket.create_server((sys.argv[1], 0))
print(f"port {listener.getsockname()[1]}.", flush=True)
peer = listener.accept()[0]
while data := peer.recv(64):
    peer.send(data)
"""


def connect(hub: Hub, guard: Guard, directory: Path, client: str | None, server: str | None) -> socket.socket:
    host, runtime = (hub.add(server), hub.runtime(server)) if server else ("127.0.0.1", LocalRuntime(guard))
    node = runtime.create(NodeSpec("echo", [sys.executable, "-c", ECHO, host], directory / host))
    node.start()
    port = int(node.wait_for_line(re.compile(r"port (\d+)\."), 30)[1])
    with hub.inside(client) if client else nullcontext():
        return socket.create_connection((host, port))


def median_us(connection: socket.socket) -> float:
    times = []
    for _ in range(TRIPS):
        began = time.perf_counter_ns()
        connection.send(PAYLOAD)
        reply = connection.recv(len(PAYLOAD))
        times.append(time.perf_counter_ns() - began)
        assert reply == PAYLOAD
    return statistics.median(times) / 1000


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=200)
    count = max(parser.parse_args().rounds, 2)
    os.sched_setaffinity(0, {max(os.sched_getaffinity(0))})
    enter()
    with tempfile.TemporaryDirectory() as directory, Guard() as guard:
        hub = Hub(guard, Path(directory))
        paths = [(name, connect(hub, guard, Path(directory), *ends)) for name, ends in PATHS.items()]
        hub.apply(1, dict.fromkeys([Route("n1", "n3"), Route("n3", "n1")], Impairment()))
        rounds = [{name: median_us(one) for name, one in random.sample(paths, len(paths))} for _ in range(count)]
        hub.stop()
    print("| path | round trip, µs | added, µs (quartiles) |\n|---|---|---|")
    missed = False
    for name in PATHS:
        low, added, high = statistics.quantiles([one[name] - one["loopback"] for one in rounds])
        print(
            f"| {name} | {statistics.median(one[name] for one in rounds):.1f} | {added:.1f} ({low:.1f} to {high:.1f}) |"
        )
        missed |= name in HEALTHY and added > MAX_ADDED_US
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
