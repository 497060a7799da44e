"""Client CPU per request when sizes vary and replies cannot be predicted, beside the best case of the same run.

    python -m benchmarks.varied_traffic [--rounds 3] [--seconds 0.6] [--only rpc]

Varied sizes are log-uniform from 16 to 4,096 bytes. A task draws one for each request; the engine has one size for each
connection. A F00D packet varies only by its device id. Varied replies come from `benchmarks.targets.varied`.
Each measurement is a process of its own with 20 connections. A failed request ends the benchmark.
"""

from benchmarks import client  # first: it applies gevent's monkey patches

# isort: split

import argparse
import itertools
import logging
import os
import random
import statistics
import sys
import traceback
from contextlib import ExitStack
from typing import Any, NamedTuple

import gevent
from locust import User

from benchmarks.compare import versions
from benchmarks.cores import FIRST, LAST, on_cores
from benchmarks.parts import Server
from swarmproof.client.payloads import random_text
from swarmproof.locustfiles import envelope, f00d, websocket_rpc
from swarmproof.users.f00d.client import F00DClient

USERS = 20
WARM_UP_S = 0.2
CONNECT_WITHIN_S = 30
CLIFF = 2.0
#: The table's columns: whether the engine runs, and the depth.
MODES = [(False, 1), (True, 1), (False, 16), (True, 16)]


def sizes(count: int) -> list[int]:
    """Evenly spaced quantiles of the size distribution, shuffled."""
    return random.sample([round(16 * 256 ** ((number + 0.5) / count)) for number in range(count)], count)


_connection_sizes = itertools.cycle(sizes(USERS))
_request_sizes = itertools.cycle(sizes(10_007))
_offsets = itertools.cycle(range(0, 60_000, 61))
_TEXT = random_text(65_536)
_BYTES = random.randbytes(65_536)


class SizedEcho(envelope.Echo):
    def configure(self, parsed_options: Any) -> None:
        self.chosen_payload_bytes = next(_connection_sizes)

    def random_payload(self) -> bytes:
        start = next(_offsets)
        return _BYTES[start : start + next(_request_sizes)]


class SizedRpc(client.RpcEchoOnly):
    def configure(self, parsed_options: Any) -> None:
        self.chosen_payload_bytes = next(_connection_sizes)

    def random_params(self) -> dict[str, Any]:
        start = next(_offsets)
        return {"message": _TEXT[start : start + next(_request_sizes)], "number": random.randrange(10**9)}


class SizedDeviceClient(F00DClient):
    def __init__(self, user: Any, endpoint: Any) -> None:
        user.device_id = random_text(random.randint(8, 256))
        super().__init__(user, endpoint)


class SizedDevice(f00d.Device):
    client_class = SizedDeviceClient


class Row(NamedTuple):
    """`target`: a module of `benchmarks.targets` and its argument. A protocol's first row is its best case."""

    protocol: str
    traffic: str
    user_class: type[User]
    target: tuple[str, str]
    codec: str = "binary"


ROWS = [
    Row("envelope", "best case", envelope.Echo, ("fast", "echo")),
    Row("envelope", "varied sizes", SizedEcho, ("fast", "echo")),
    Row("envelope", "varied sizes, msgpack", SizedEcho, ("fast", "echo"), "msgpack"),
    Row("F00D", "best case", f00d.Device, ("fast", "f00d")),
    Row("F00D", "varied sizes and replies", SizedDevice, ("varied", "f00d")),
    Row("RPC", "best case", client.RpcEchoOnly, ("fast", "websocket_rpc")),
    Row("RPC", "varied sizes", SizedRpc, ("fast", "websocket_rpc")),
    Row("RPC", "varied replies", client.RpcEchoOnly, ("varied", "websocket_rpc")),
    Row("RPC", "varied sizes and replies", SizedRpc, ("varied", "websocket_rpc")),
    Row("RPC", "four methods, varied replies", websocket_rpc.WebSocketRpc, ("varied", "websocket_rpc")),
]


def measure(row: Row, port: int, engine: bool, depth: int, seconds: float) -> float:
    """Microseconds of this process's CPU time for each checked and recorded request."""
    name = row.protocol.lower()
    client.CLASSES[name] = (row.user_class, "ws" if row.protocol == "RPC" else "tcp")
    load = client.LocustLoad(name, port, USERS, depth=depth, engine=engine, options={"codec": row.codec})
    try:
        with gevent.Timeout(CONNECT_WITHIN_S):
            while load.connected < USERS:
                gevent.sleep(0.02)
        gevent.sleep(WARM_UP_S)
        # Counting flushes the statistics, so it comes before the clock is read at both ends.
        count, cpu_s = load.count, client.cpu_s()
        gevent.sleep(seconds)
        count, cpu_s = load.count - count, client.cpu_s() - cpu_s
        if load.failures or not count:
            raise RuntimeError(f"{load.failures} failures, {count} requests")
        return cpu_s / count * 1e6
    finally:
        load.stop()


def measure_in_child(row: Row, port: int, engine: bool, depth: int, seconds: float) -> float:
    """Forked, since importing Locust takes longer than a measurement."""
    reading, writing = os.pipe()
    child = os.fork()
    if not child:
        try:
            with on_cores(FIRST):
                os.write(writing, b"%f" % measure(row, port, engine, depth, seconds))
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(0)
    os.close(writing)
    os.waitpid(child, 0)
    with open(reading, "rb") as pipe:
        result = pipe.read()
    if not result:
        raise SystemExit(f"{row.protocol}, {row.traffic}: the measurement failed")
    return float(result)


def table(samples: dict[Row, list[list[float]]]) -> str:
    """`samples`: for each row and mode, the rounds. Ratios are taken within a round; those above CLIFF are bold."""
    heads = [f"{'engine' if engine else 'tasks'}, depth {depth}" for engine, depth in MODES]
    lines = [f"| protocol | traffic | {' | '.join(heads)} |", "|---" * (len(MODES) + 2) + "|"]
    best: dict[str, list[list[float]]] = {}
    for row, modes in samples.items():
        cells = []
        for rounds, best_rounds in zip(modes, best.setdefault(row.protocol, modes), strict=True):
            ratio = statistics.median(ours / theirs for ours, theirs in zip(rounds, best_rounds, strict=True))
            cell = f"{statistics.median(rounds):.1f}" + ("" if rounds is best_rounds else f" ({ratio:.2f} x)")
            cells.append(f"**{cell}**" if ratio > CLIFF else cell)
        lines.append(f"| {row.protocol} | {row.traffic} | {' | '.join(cells)} |")
    return "\n".join(lines)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=0.6, help="duration of each measurement")
    parser.add_argument("--only", choices=sorted({row.protocol.lower() for row in ROWS}))
    arguments = parser.parse_args()
    if arguments.rounds < 1 or arguments.seconds <= 0:
        parser.error("--rounds and --seconds must be positive")
    logging.getLogger("locust.runners").setLevel(logging.ERROR)  # it warns of the spawn rate in each measurement
    rows = [row for row in ROWS if arguments.only in (None, row.protocol.lower())]
    samples: dict[Row, list[list[float]]] = {row: [[] for _ in MODES] for row in rows}
    print(versions(), end="\n\n", flush=True)
    with ExitStack() as stack:
        ports = {}
        for module, kind in {row.target for row in rows}:
            with on_cores(LAST):
                server = Server(kind, command=("-m", f"benchmarks.targets.{module}", kind))
            ports[module, kind] = stack.enter_context(server).address[1]
        for number in range(arguments.rounds):
            print(f"round {number + 1} of {arguments.rounds}", file=sys.stderr, flush=True)
            for (column, mode), row in itertools.product(enumerate(MODES), rows):
                samples[row][column].append(measure_in_child(row, ports[row.target], *mode, arguments.seconds))
    print(table(samples))


if __name__ == "__main__":
    main()
