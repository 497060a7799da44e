"""What a short test costs beside plain Locust: the CPU time of one request, and the wall time of 3 s with a ledger.

    python -m benchmarks.short_run [--rounds 5]

Each round runs every command once, in random order. The table has the medians, and the median ratio within a round.
It exits with 1 if a row misses its budget. CPU time is that of all processes of a command.
"""

import argparse
import random
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from benchmarks.http_traffic.tables import median_and_range
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.process import ChildProcess
from swarmproof.targets.runtime.sockets.ports import free_ports, is_free

SHOP = """
import json, sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

orders = []

class Shop(BaseHTTPRequestHandler):
    def do_GET(self):
        data = json.dumps(orders if self.command == "GET" else {}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def do_POST(self):
        orders.append(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["ref"])
        self.do_GET()

    def log_message(self, *_):
        pass

ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Shop).serve_forever()
"""
USER = """
from locust import HttpUser, constant, task

class Customer(HttpUser):
    wait_time = constant(0.1)

    @task
    def buy(self):
"""
FILES = {
    "shop.py": SHOP,
    "plain.py": USER + "        self.client.post('/orders', json={'ref': 'plain'})\n",
    "once.py": USER.replace("0.1", "60") + "        self.client.get('/orders')\n",
    "orders.py": USER
    + """        with orders.write() as ref:
            self.client.post("/orders", json={"ref": ref})

from swarmproof import Ledger

orders = Ledger("orders", read=lambda client: client.get("/orders").json())
""",
    "plan.toml": f"""
[[target]]
kind = "command"
command = ["{sys.executable}", "shop.py", "{{port}}"]

[load]
locustfile = "orders.py"
users = 2
run_time = "3s"
""",
}
#: The server already runs, and the two requests of `try` take milliseconds.
TRY_BUDGET_S = 3.0


class Row(NamedTuple):
    """A command, as the arguments of `python -m`."""

    title: str
    arguments: list[str]
    is_cpu_time: bool = False
    #: The row of plain Locust to compare it with, and the highest acceptable ratio.
    peer: Row | None = None
    budget: float | None = None
    budget_s: float | None = None


def rows_for(host: str) -> list[Row]:
    once, load = ["-u", "1", "-t", "1s", "-H", host], ["-u", "2", "-r", "2", "-t", "3s", "-H", host]
    locust, run = ["locust", "--headless", "-f"], ["swarmproof", "run"]
    request = Row("CPU time of one request: plain Locust", [*locust, "once.py", *once], is_cpu_time=True)
    test = Row("a 3 s test: plain Locust, without a ledger", [*locust, "plain.py", *load])
    return [
        request,
        Row("`swarmproof run`, with its report", [*run, "once.py", *once], is_cpu_time=True, peer=request, budget=3),
        test,
        Row("`locust`, with a ledger", [*locust, "orders.py", *load], peer=test, budget=1.5),
        Row("`swarmproof run orders.py`", [*run, "orders.py", *load], peer=test, budget=1.5),
        Row("`swarmproof run plan.toml`, which starts the server", [*run, "plan.toml"], peer=test),
        Row("`swarmproof try orders.py`", ["swarmproof", "try", "orders.py", "-H", host], budget_s=TRY_BUDGET_S),
        Row("`swarmproof --help`", ["swarmproof", "--help"]),
    ]


def _children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def cost_s(row: Row, folder: Path) -> float:
    """Run a command and return its time. Exit code 2 is accepted: a busy machine makes the verdict UNKNOWN."""
    clock = _children_cpu_s if row.is_cpu_time else time.monotonic
    began = clock()
    command = [sys.executable, "-m", *row.arguments]
    done = subprocess.run(command, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode not in (0, 2) or "Usage:" in done.stderr:
        sys.exit(f"{' '.join(row.arguments)} exited with {done.returncode}:\n{done.stdout}{done.stderr}")
    return clock() - began


def result(row: Row, rounds: list[dict[str, float]]) -> tuple[str, bool]:
    """Return a line of the table, and whether it misses its budget."""
    seconds = statistics.median(costs[row.title] for costs in rounds)
    ratios = [costs[row.title] / costs[row.peer.title] for costs in rounds] if row.peer else []
    if row.budget:
        budget, is_missed = f"{row.budget:.2f}", statistics.median(ratios) > row.budget
    else:
        budget, is_missed = (f"{row.budget_s:g} s", seconds > row.budget_s) if row.budget_s else ("", False)
    ratio = median_and_range(ratios) if ratios else ""
    return f"| {row.title} | {seconds:.2f} | {ratio} | {budget}{', missed' * is_missed} |", is_missed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    count = parser.parse_args().rounds
    with tempfile.TemporaryDirectory() as temporary, Guard() as guard:
        folder, (port,) = Path(temporary), free_ports(1)
        for name, text in FILES.items():
            (folder / name).write_text(text, encoding="utf-8")
        shop = ChildProcess("shop", [sys.executable, "shop.py", str(port)], directory=folder, cwd=folder, guard=guard)
        shop.start()
        shop.wait_until(lambda: not is_free(port), 30, "listen")
        rows = rows_for(f"http://127.0.0.1:{port}")
        rounds = [{row.title: cost_s(row, folder) for row in random.sample(rows, len(rows))} for _ in range(count)]
        shop.stop()
    lines, missed = zip(*(result(row, rounds) for row in rows), strict=True)
    print("| command | seconds | ratio to plain Locust | budget |", "|---|--:|---|---|", *lines, sep="\n")
    sys.exit(any(missed))


if __name__ == "__main__":
    main()
