"""How long a 3 s test with a ledger takes in all, beside plain Locust, and how long `try` and `--help` take.

    python -m benchmarks.short_run [--rounds 5]

Each round runs every command once, in random order. The table has the medians, and the median ratio within a round.
It exits with 1 if `try` misses its budget.
"""

import argparse
import random
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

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
FLOOR = "`locust`, without a ledger"
TRY = "`swarmproof try orders.py`"
#: The server already runs, and its two requests take milliseconds.
TRY_BUDGET_S = 3.0
HELP = "`swarmproof --help`"


def commands(host: str) -> dict[str, list[str]]:
    """Return the arguments of `python -m` for each row of the table."""
    load = ["-u", "2", "-r", "2", "-t", "3s", "-H", host]
    return {
        FLOOR: ["locust", "-f", "plain.py", "--headless", *load],
        "`locust`": ["locust", "-f", "orders.py", "--headless", *load],
        "`swarmproof run orders.py`": ["swarmproof", "run", "orders.py", *load],
        "`swarmproof run plan.toml`, which starts the server": ["swarmproof", "run", "plan.toml"],
        TRY: ["swarmproof", "try", "orders.py", "-H", host],
        HELP: ["swarmproof", "--help"],
    }


def duration_s(arguments: list[str], folder: Path) -> float:
    """Run a command and return its wall time. Exit code 2 is accepted: a busy machine makes the verdict UNKNOWN."""
    began = time.monotonic()
    command = [sys.executable, "-m", *arguments]
    done = subprocess.run(command, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode not in (0, 2) or "Usage:" in done.stderr:
        sys.exit(f"{' '.join(arguments)} exited with {done.returncode}:\n{done.stdout}{done.stderr}")
    return time.monotonic() - began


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
        rows = commands(f"http://127.0.0.1:{port}")
        rounds = [
            {name: duration_s(rows[name], folder) for name in random.sample(list(rows), len(rows))}
            for _ in range(count)
        ]
        shop.stop()
    print("| command | seconds | ratio to plain Locust |\n|---|---|---|")
    for name in rows:
        ratio = "" if name in (TRY, HELP) else f"{statistics.median(one[name] / one[FLOOR] for one in rounds):.2f}"
        print(f"| {name} | {statistics.median(one[name] for one in rounds):.2f} | {ratio} |")
    if statistics.median(one[TRY] for one in rounds) > TRY_BUDGET_S:
        sys.exit(f"{TRY} took more than {TRY_BUDGET_S:g} s")


if __name__ == "__main__":
    main()
