"""What a short test costs beside plain Locust: the CPU time of one request, and the wall time of 3 s with a ledger.

    python -m benchmarks.short_run [--rounds 5] [--cpu-only]

Each round runs every command once, in random order. The table has the medians, and the median ratio within a round.
It exits with 1 if a row misses its budget. CPU time is that of all processes of a command, each of which is
waited for by its parent. The rows after the floor say where the rest of the run's CPU time goes.
"""

import argparse
import os
import random
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from enum import Enum, auto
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
ONE = USER.replace("0.1", "0") + "        self.client.get('/orders')\n"
FILES = {
    "shop.py": SHOP,
    "plain.py": USER + "        self.client.post('/orders', json={'ref': 'plain'})\n",
    "one.py": ONE,
    "quit.py": ONE + "        self.environment.runner.quit()\n",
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
#: The aim is 2. The floor and the import of our modules alone come to that.
ONE_REQUEST_BUDGET = 3.0
#: The server already runs, and the two requests of `try` take milliseconds.
TRY_BUDGET_S = 3.0
#: The libraries of each process, imported as it imports them.
LOAD_LIBRARIES = """
from swarmproof.core.quick_imports import importing_quickly
from swarmproof.load.locust_adapter.startup import import_locust_quickly

with importing_quickly():
    import_locust_quickly("numpy")
"""
SUPERVISOR_LIBRARIES = """
from swarmproof.core.quick_imports import importing_quickly

with importing_quickly():
    import configargparse, jinja2, msgpack, numpy.ma, orjson, plotly.offline, psutil, rich.console, typer
    from pydantic import BaseModel, Field, TypeAdapter
"""
LOAD_MODULES = "import swarmproof.load.process.locust_with_records, swarmproof.load.process.always_record"
SUPERVISOR_MODULES = (
    "import swarmproof.commands.cli, swarmproof.supervisor.api.execution, swarmproof.judge.judging, "
    "swarmproof.report.conclusion, swarmproof.report.pages.html, swarmproof.report.preloading"
)
TEMPLATES = "swarmproof.report.preloading.preload_conclusion(lambda: True, has_targets=False)"
STEP = """
import time

began = time.process_time()
with importing_quickly():
    {}
print(time.process_time() - began)
"""


class Cost(Enum):
    WALL_TIME = auto()
    CPU_TIME = auto()
    #: The CPU time of a `STEP`.
    PRINTED = auto()


class Row(NamedTuple):
    """A command, as the arguments of `python`; or without any, the sum of earlier rows."""

    title: str
    arguments: list[str]
    cost: Cost = Cost.WALL_TIME
    #: The row of plain Locust to compare it with, and the highest acceptable ratio.
    peer: Row | None = None
    budget: float | None = None
    budget_s: float | None = None
    python_path: str = ""
    added: tuple[Row, ...] = ()
    subtracted: tuple[Row, ...] = ()


def rows_of_one_request(host: str) -> list[Row]:
    options = ["-u", "1", "-H", host]
    locust = ["--headless", "-f", "quit.py", *options]
    plain = Row("CPU time of one request: plain Locust", ["-m", "locust", *locust], Cost.CPU_TIME)
    arguments = ["-m", "swarmproof", "run", "one.py", *options, "--iterations", "1"]
    run = Row("`swarmproof run`, with its report", arguments, Cost.CPU_TIME, plain, ONE_REQUEST_BUDGET)

    def program(title: str, code: str, *arguments: str) -> Row:
        return Row(title, ["-c", code, *arguments], Cost.CPU_TIME, plain)

    def step(title: str, before: str, statement: str) -> Row:
        return Row(title, ["-c", before + STEP.format(statement)], Cost.PRINTED, plain)

    floors = (
        program("floor: Locust with numpy", LOAD_LIBRARIES + "import locust.main; locust.main.main()", *locust),
        program("floor: the import of the supervisor's libraries", SUPERVISOR_LIBRARIES),
    )
    steps = (
        step("the import of our modules in the load process", LOAD_LIBRARIES, LOAD_MODULES),
        step("the import of our modules in the supervisor", SUPERVISOR_LIBRARIES, SUPERVISOR_MODULES),
        step("compiling the report's templates", SUPERVISOR_LIBRARIES + STEP.format(SUPERVISOR_MODULES), TEMPLATES),
    )
    rest = "the rest: plan, inspection, records, checks, report and guard"
    return [
        plain,
        run,
        run._replace(title="the same with `PYTHONPATH` set", python_path=os.curdir),
        *floors,
        Row("floor: both", [], peer=plain, added=floors),
        *steps,
        Row(rest, [], peer=plain, added=(run,), subtracted=(*floors, *steps)),
    ]


def rows_of_wall_time(host: str) -> list[Row]:
    load = ["-u", "2", "-r", "2", "-t", "3s", "-H", host]
    locust, ours = ["-m", "locust", "--headless", "-f"], ["-m", "swarmproof"]
    test = Row("a 3 s test: plain Locust, without a ledger", [*locust, "plain.py", *load])
    return [
        test,
        Row("`locust`, with a ledger", [*locust, "orders.py", *load], peer=test, budget=1.5),
        Row("`swarmproof run orders.py`", [*ours, "run", "orders.py", *load], peer=test, budget=1.5),
        Row("`swarmproof run plan.toml`, which starts the server", [*ours, "run", "plan.toml"], peer=test),
        Row("`swarmproof try orders.py`", [*ours, "try", "orders.py", "-H", host], budget_s=TRY_BUDGET_S),
        Row("`swarmproof --help`", [*ours, "--help"]),
    ]


def _children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def cost_s(row: Row, folder: Path) -> float:
    """Run a command and return its time. Exit code 2 is accepted: a busy machine makes the verdict UNKNOWN."""
    clock = _children_cpu_s if row.cost is Cost.CPU_TIME else time.monotonic
    command, env = [sys.executable, *row.arguments], dict(os.environ)
    if row.python_path:
        env["PYTHONPATH"] = os.pathsep.join(filter(None, (env.get("PYTHONPATH"), row.python_path)))
    began = clock()
    done = subprocess.run(
        command, cwd=folder, env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    if done.returncode not in (0, 2) or "Usage:" in done.stderr:
        sys.exit(f"{' '.join(row.arguments)} exited with {done.returncode}:\n{done.stdout}{done.stderr}")
    return float(done.stdout.split()[-1]) if row.cost is Cost.PRINTED else clock() - began


def one_round(rows: list[Row], folder: Path) -> dict[str, float]:
    """Return the seconds of each row, by title."""
    costs = {row.title: cost_s(row, folder) for row in random.sample(rows, len(rows)) if row.arguments}
    for row in rows:
        if not row.arguments:
            added, subtracted = (sum(costs[part.title] for part in parts) for parts in (row.added, row.subtracted))
            costs[row.title] = added - subtracted
    return costs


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
    parser.add_argument("--cpu-only", action="store_true", help="leave out the rows of wall time")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary, Guard() as guard:
        folder, (port,) = Path(temporary), free_ports(1)
        for name, text in FILES.items():
            (folder / name).write_text(text, encoding="utf-8")
        shop = ChildProcess("shop", [sys.executable, "shop.py", str(port)], directory=folder, cwd=folder, guard=guard)
        shop.start()
        shop.wait_until(lambda: not is_free(port), 30, "listen")
        host = f"http://127.0.0.1:{port}"
        rows = rows_of_one_request(host) + ([] if options.cpu_only else rows_of_wall_time(host))
        rounds = [one_round(rows, folder) for _ in range(options.rounds)]
        shop.stop()
    lines, missed = zip(*(result(row, rounds) for row in rows), strict=True)
    print("| command | seconds | ratio to plain Locust | budget |", "|---|--:|---|---|", *lines, sep="\n")
    sys.exit(any(missed))


if __name__ == "__main__":
    main()
