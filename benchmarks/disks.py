"""What it costs a store that its data lies on a disk of ours, which can lose its power (swarmproof/targets/fuse).

    python -m benchmarks.disks [--rounds 60] [--seconds 0.25] [STORE ...]

Each store runs twice, one node on the machine's disk and one on ours. Four clients write as fast as they can, a slice
of time here and then there. The table has the medians of the slices, and those of the ratios of neighbours.
"""

import argparse
import os
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from swarmproof.protocols.kv import OK, PUT, KvRequest
from swarmproof.supervisor.building import build_targets
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.targets.base import Context
from swarmproof.targets.cluster import ClusterTarget
from swarmproof.targets.fuse.disk import Disk, why_unavailable
from swarmproof.targets.runtime.guard import Guard

CLIENTS = 4
KEYS = 100
VALUE = "v" * 100
BLOCK = b"x" * 512
FILE = "fdatasync"
#: As tables of a plan.
STORES: Mapping[str, tuple[str, str]] = {
    "redis": ("Redis, `appendfsync everysec`", 'kind = "redis"\nsettings = { appendonly = "yes" }'),
    "redis-always": (
        "Redis, `appendfsync always`",
        'kind = "redis"\nsettings = { appendonly = "yes", appendfsync = "always" }',
    ),
    "postgres": ("PostgreSQL", 'kind = "postgres"'),
    "etcd": ("etcd", 'kind = "etcd"'),
    FILE: ("a file, `write` and `fdatasync`", ""),
}
Write = Callable[[int], None]  # gets its number


class Slice(NamedTuple):
    """What one side did for a moment."""

    p50_us: float
    rate: float


def load(clients: Sequence[Write], seconds: float) -> Slice:
    """All of them write, one write after the other."""
    end = time.perf_counter() + seconds

    def work(write: Write) -> list[float]:
        times: list[float] = []
        while (began := time.perf_counter()) < end:
            write(len(times))
            times.append(time.perf_counter() - began)
        return times

    with ThreadPoolExecutor(len(clients)) as pool:
        times = [taken for found in pool.map(work, clients) for taken in found]
    return Slice(statistics.median(times) * 1e6, len(times) / seconds)


def store_clients(table: str, around: Context, *, on_ours: bool, end: ExitStack) -> list[Write]:
    """Clients of a store of one node, which is stopped in the end. Errors: TargetError."""
    text = f'[[target]]\n{table}\nnodes = 1\ndisk = {str(on_ours).lower()}\n[load]\nlocustfile = "store_kv"\n'
    (target, *_) = build_targets(parse_plan(text, "benchmark").target, around)
    assert isinstance(target, ClusterTarget)
    end.callback(target.stop)
    target.start()

    def client(number: int) -> Write:
        connection = end.enter_context(target.members[0].connect())

        def write(count: int) -> None:
            reply = connection.call(KvRequest(PUT, f"bench-{number}-{count % KEYS}", VALUE))
            assert reply.result == OK, reply

        return write

    return [client(number) for number in range(CLIENTS)]


def file_clients(folder: Path, around: Context, *, on_ours: bool, end: ExitStack) -> list[Write]:
    """One program that appends to a file."""
    folder.mkdir()
    if on_ours:
        disk = Disk(folder, guard=around.guard)
        end.callback(disk.close)
        disk.mount()
    fd = os.open(folder / "file", os.O_CREAT | os.O_WRONLY | os.O_APPEND)
    end.callback(os.close, fd)

    def write(_: int) -> None:
        os.write(fd, BLOCK)
        os.fdatasync(fd)

    return [write]


def measure(name: str, rounds: int, seconds: float, folder: Path) -> list[tuple[Slice, Slice]]:
    """The machine's disk and ours in turns; the first slice of each warms up."""
    with Guard() as guard, ExitStack() as end:
        sides = []
        for on_ours in (False, True):
            around = Context(guard, folder / f"{name}-{on_ours}")
            if name == FILE:
                sides.append(file_clients(around.nodes_dir, around, on_ours=on_ours, end=end))
            else:
                sides.append(store_clients(STORES[name][1], around, on_ours=on_ours, end=end))
        for clients in sides:
            load(clients, seconds)
        return [(load(sides[0], seconds), load(sides[1], seconds)) for _ in range(rounds)]


def row(text: str, found: Sequence[tuple[Slice, Slice]]) -> str:
    """One line of the table."""
    plain, ours = (statistics.median(pair[side].p50_us for pair in found) for side in (0, 1))
    slower = statistics.median(pair[1].p50_us / pair[0].p50_us for pair in found)
    rate = statistics.median(pair[1].rate / pair[0].rate for pair in found)
    return f"| {text} | {plain:,.0f} | {ours:,.0f} | x {slower:.2f} | x {rate:.2f} |"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("stores", nargs="*", metavar="STORE", help=f"{', '.join(STORES)}; default all")
    parser.add_argument("--rounds", type=int, default=60, help="slices of each side (default 60)")
    parser.add_argument("--seconds", type=float, default=0.25, help="of each slice (default 0.25)")
    options = parser.parse_args()
    if unknown := [name for name in options.stores if name not in STORES]:
        parser.error(f"there is no store {unknown[0]}; there are: {', '.join(STORES)}")
    if why := why_unavailable():
        parser.error(why)
    print("| write to | machine's disk, p50 µs | ours, p50 µs | ratio | writes/s |\n|---|---|---|---|---|", flush=True)
    # In a folder that everybody may enter: PostgreSQL runs as a user of its own.
    with tempfile.TemporaryDirectory(prefix="disks-") as place:
        Path(place).chmod(0o755)
        for name in options.stores or STORES:
            print(row(STORES[name][0], measure(name, options.rounds, options.seconds, Path(place))), flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
