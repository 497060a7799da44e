"""How many rows a second a `Feed.queue` passes from one worker to another, and whether memory grows with them.

    python -m benchmarks.queue_rows [--rows 20000] [--rounds 3]

The users of one worker put orders of 0.1 to 4 kB, and those of the other take them. Neither sends requests. The peer
is plain Locust, whose master forwards one custom message for each row, without acknowledgements. In both, the producers
pause while 2,000 rows are under way. A last run has ten times the rows.

Exit code 1 below 2,000 rows a second, or if a process needs over 10% more memory at ten times the rows.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Any, Final, NamedTuple

from swarmproof.targets.runtime.sockets.ports import free_ports

LEAST_ROWS_PER_S: Final = 2_000
MAX_GROWTH: Final = 1.1
_TIMEOUT_S: Final = 600
_ROLES: Final = ("master", "producer", "consumer")

#: The two workers share a counter in a mapped file, so that holding back the producers costs no message.
_COMMON: Final = """
import json, mmap, os, random, resource, time
import gevent
from locust import User, events, task
from locust.runners import MasterRunner, WorkerRunner

ROLE, ROWS, UNDER_WAY = os.environ["ROLE"], int(os.environ["ROWS"]), 2000
with open("taken", "r+b") as file:
    taken = memoryview(mmap.mmap(file.fileno(), 8)).cast("q")
chance, seen, state = random.Random(1), bytearray(ROWS), {"put": 0}

def order():
    items = [
        {"sku": f"SKU-{chance.randrange(10**6):06}", "quantity": chance.randint(1, 9), "price": chance.random() * 99}
        for _ in range(min(int(chance.paretovariate(1.2)), 50))
    ]
    name = chance.choice(["Zoë Müller", "Ann Lee", "田中 花子", 'Bob "B" Ray'])
    return {"token": chance.randbytes(16).hex(), "customer": name, "paid": chance.random() < 0.9, "items": items}

ORDERS = [order() for _ in range(1000)]

class Worker(User):
    @task
    def work(self):
        if ROLE == "consumer":
            seen[take()["id"]] += 1
            taken[0] += 1
            state.setdefault("first_s", time.monotonic())
            if taken[0] == ROWS:
                state["rows_per_s"] = ROWS / (time.monotonic() - state["first_s"])
                state["is_exact"] = seen.count(1) == ROWS
                self.environment.runner.send_message("done")
        elif state["put"] < min(ROWS, taken[0] + UNDER_WAY):
            state["put"] += 1
            put(self, {"id": state["put"] - 1, **ORDERS[state["put"] % len(ORDERS)]})
        else:
            gevent.sleep(0.02)

def note_memory(**_):
    state.setdefault("peak_mib", resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024)
    with open(f"{ROLE}.json", "w") as file:
        json.dump(state, file)

events.test_stopping.add_listener(note_memory)

@events.init.add_listener
def end_when_done(environment, **_):
    if isinstance(runner := environment.runner, MasterRunner):
        runner.register_message("done", lambda **_: gevent.spawn(runner.quit))
"""
_QUEUE: Final = """
from swarmproof import Feed

orders = Feed.queue("orders")
take = orders.next

def put(user, row):
    orders.put(row)
"""
_MESSAGES: Final = """
from gevent.queue import Queue

arrived, consumers = Queue(), []
take = arrived.get

def put(user, row):
    user.environment.runner.send_message("row", row)

@events.init.add_listener
def forward_rows(environment, **_):
    if isinstance(runner := environment.runner, MasterRunner):
        runner.register_message("consumer", lambda msg, **_: consumers.append(msg.node_id))
        runner.register_message("row", lambda msg, **_: runner.send_message("row", msg.data, consumers[0]))
    elif ROLE == "consumer":
        runner.register_message("row", lambda msg, **_: arrived.put(msg.data))
        runner.send_message("consumer")
"""


class Figures(NamedTuple):
    rows_per_s: float
    #: The peak of each of `_ROLES` during the load.
    peaks_mib: list[float]


def measure(transport: str, rows: int, users: int) -> Figures:
    """Run a master and two workers until all rows have arrived."""
    (port,) = free_ports(1)
    master = ["--master", "--headless", "--only-summary", "--expect-workers=2", f"-u{2 * users}", "-r100"]
    master += ["--master-bind-host=127.0.0.1", f"--master-bind-port={port}"]
    with tempfile.TemporaryDirectory() as name, ExitStack() as stack:
        folder, processes = Path(name), []
        (folder / "locustfile.py").write_text(_COMMON + transport, encoding="utf-8")
        (folder / "taken").write_bytes(bytes(8))
        log = stack.enter_context((folder / "log").open("ab"))
        for role in _ROLES:
            options = master if role == "master" else ["--worker", f"--master-port={port}"]
            command, env = [sys.executable, "-m", "locust", *options], os.environ | {"ROLE": role, "ROWS": str(rows)}
            processes.append(
                stack.enter_context(subprocess.Popen(command, cwd=folder, env=env, stdout=log, stderr=log))
            )
            stack.callback(processes[-1].kill)
        for process in processes:
            process.wait(_TIMEOUT_S)
        files = [folder / f"{role}.json" for role in _ROLES]
        states: list[dict[str, Any]] = [json.loads(file.read_bytes()) if file.exists() else {} for file in files]
        if not (all(states) and states[-1].get("is_exact")):
            raise RuntimeError(f"not every row arrived exactly once:\n{(folder / 'log').read_text(encoding='utf-8')}")
    return Figures(states[-1]["rows_per_s"], [state["peak_mib"] for state in states])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rows", type=int, default=20_000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--users", type=int, default=20, help="in each worker")
    arguments = parser.parse_args()
    if min(arguments.rows, arguments.rounds, arguments.users) < 1:
        parser.error("each number must be at least 1")
    rows, users = arguments.rows, arguments.users
    rounds = [(measure(_QUEUE, rows, users), measure(_MESSAGES, rows, users)) for _ in range(arguments.rounds)]
    ours, peer = (median(figures.rows_per_s for figures in runs) for runs in zip(*rounds, strict=True))
    ratios = [queue.rows_per_s / messages.rows_per_s for queue, messages in rounds]
    print("| between two workers | rows a second | ratio | budget |\n|---|--:|--:|--:|")
    print(f"| Locust's custom messages | {peer:,.0f} | 1.00 | - |")
    ratio = f"{median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
    print(f"| `Feed.queue` | {ours:,.0f} | {ratio} | {LEAST_ROWS_PER_S:,} |\n", flush=True)

    print(f"| peak memory, MiB | {rows:,} rows | {10 * rows:,} rows | ratio | budget |\n|---|--:|--:|--:|--:|")
    short = [median(peaks) for peaks in zip(*(queue.peaks_mib for queue, _ in rounds), strict=True)]
    memory = list(zip(_ROLES, short, measure(_QUEUE, 10 * rows, users).peaks_mib, strict=True))
    for role, before, after in memory:
        print(f"| {role} | {before:.1f} | {after:.1f} | {after / before:.2f} | {MAX_GROWTH} |")
    return int(ours < LEAST_ROWS_PER_S or any(after > MAX_GROWTH * before for _, before, after in memory))


if __name__ == "__main__":
    sys.exit(main())
