"""Client CPU time per checked JSON-RPC call to Node's `ws`, and memory per subscribed user. Linux only.

    python -m benchmarks.rpc_calls
    python -m benchmarks.rpc_calls --tools swarmproof --rounds 1 --profile --subscribers 0

It needs `npm ci --prefix tests/npm`. A failed check, or a count that differs from the server's, ends the benchmark
with exit code 2.
"""

import json
import os
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from typing import Final

import psutil

from benchmarks.call_cost import USERS, Benchmark, copy_peers, load, stop, wait_for
from benchmarks.cores import LAST
from benchmarks.http_traffic.nginx import child, free_ports
from benchmarks.http_traffic.traffic import InvalidRun

PEERS: Final = Path(__file__).resolve().with_name("rpc_peers")
TITLES: Final = {
    "swarmproof": "swarmproof's JsonRpcUser",
    "call": "WebSocketRpcUser, `--dialect call`",
    "jsonrpc": "WebSocketRpcUser, `--dialect jsonrpc`",
    "messages": "WebSocketMessagesUser, with `json` in its hooks",
    "k6": "k6",
    "locust": "websocket-client in Locust",
}
_PUSHES: Final = 3


def _counts(port: int, path: str = "/") -> dict[str, int]:
    with closing(HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request("GET", path)
        return dict(json.load(connection.getresponse()))


@contextmanager
def server() -> Iterator[int]:
    """Yield the port of a fresh server on the last core."""
    port = free_ports("rpc")["rpc"]
    variables = {"PATH": os.environ["PATH"], "NODE_PATH": str(PEERS.parents[1] / "tests" / "npm" / "node_modules")}
    with child(["node", str(PEERS / "server.js"), str(port)], LAST, env=variables) as process:
        wait_for(lambda: bool(_counts(port)), process)
        yield port


def resident_bytes(users: int) -> int:
    """Return the size of a process whose users have subscribed and received pushes. Raises InvalidRun."""
    with tempfile.TemporaryDirectory(prefix="subscribers-") as name, server() as port:
        copy_peers(PEERS, folder := Path(name))
        with load("subscribers", folder, port, users) as process:
            wait_for(lambda: _counts(port)["subscribers"] == users, process, timeout_s=120)
            for _ in range(_PUSHES):
                _counts(port, "/publish")
                time.sleep(1)
            size_bytes: int = psutil.Process(process.pid).memory_info().rss
            if (counted := stop("subscribers", process, folder, may_saturate=True)) != users * (1 + _PUSHES):
                raise InvalidRun(f"{users} users counted {counted} calls and pushes")
    return size_bytes


def main() -> None:
    benchmark = Benchmark(
        TITLES, "node", server, lambda port: _counts(port)["calls"], partial(copy_peers, PEERS), k6_uncounted=5 * USERS
    )
    parser = benchmark.parser(__doc__)
    parser.add_argument("--subscribers", type=int, default=10_000, help="users for the memory figure; 0 skips it")
    benchmark.run(parser)
    if (users := parser.parse_args().subscribers) > 1:
        try:
            base_bytes, all_bytes = resident_bytes(1), resident_bytes(users)
        except InvalidRun as problem:
            print(problem, file=sys.stderr)
            sys.exit(2)
        print("\n| subscribed users | MiB in all | KiB per user |\n|--:|--:|--:|")
        print(f"| {users:,} | {all_bytes >> 20} | {(all_bytes - base_bytes) / (users - 1) / 1024:.1f} |")


if __name__ == "__main__":
    main()
