"""`swarmproof capacity` against servers whose capacity is known by construction.

    python -m benchmarks.capacity [NAME ...] [--against CHECKOUT] [--jobs N]

It fails if a result is more than 10 % off, or takes more than three minutes. With another checkout, which needs its
`.venv`, it also fails if a search takes more than half as long as there.
"""

import argparse
import heapq
import json
import random
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Final, NamedTuple

SERVER: Final = Path(__file__).parent / "targets" / "known_capacity.py"
MAX_ERROR: Final = 0.1
MAX_TIME_S: Final = 180
MAX_TIME_RATIO: Final = 0.5
_SIMULATED_REQUESTS: Final = 40_000
LOCUSTFILE: Final = """
from locust import between, task
from {module} import {user}

class Visitor({user}):
    wait_time = between(0, {think_s})

    @task
    def visit(self):
        self.client.get("/")
"""
_LOGIN: Final = """
    def on_start(self):
        self.client.get("/login")
"""
PLAN: Final = """
[[target]]
kind = "command"
command = [{python}, {server}, "{{port}}", "{capacity}", "{mode}", "{login_s}"]

[load]
locustfile = "{locustfile}"
options = {{ {options} }}
"""


class Case(NamedTuple):
    capacity: int
    mode: str = "queue"
    #: A class, or a built-in scenario.
    user: str = "swarmproof.FastHttpUser"
    think_s: float = 0.0
    percent: int = 99
    limit_ms: int = 200
    options: str = ""
    login_s: float = 0.0
    by: str = ""

    @property
    def threshold(self) -> str:
        return f"p{self.percent} < {self.limit_ms}ms"

    @property
    def counts_users(self) -> bool:
        return bool(self.think_s) and self.by != "rate"


CASES: Final = {
    "50": Case(50),
    "700-varied": Case(700, "varied"),
    "900-shed": Case(900, "shed"),
    "4000-generous": Case(4000, limit_ms=2000),
    "10000": Case(10_000),
    "20000-envelope": Case(20_000, user="envelope", options="engine = true, depth = 16"),
    "stock-80": Case(80, user="locust.HttpUser"),
    "stock-500-thinking": Case(500, user="locust.FastHttpUser", think_s=1),
    "visitors": Case(20, user="locust.HttpUser", think_s=4, percent=95, limit_ms=1000),
    "visitors-login": Case(20, user="locust.HttpUser", think_s=4, percent=95, limit_ms=1000, login_s=0.3),
    "tasks": Case(100, user="locust.FastHttpUser", by="rate"),
    "tasks-login": Case(100, user="locust.FastHttpUser", by="rate", login_s=0.3),
}


def true_users(case: Case) -> int:
    """Simulate the server's queue, and return the most users who keep the threshold once they have signed in."""

    def keeps_threshold(users: int) -> bool:
        rng, free_s, times_s = random.Random(1), 0.0, []
        due_s = sorted(rng.uniform(0, case.think_s) for _ in range(users))
        for _ in range(_SIMULATED_REQUESTS):
            free_s = max(free_s, due_s[0]) + 1 / case.capacity
            times_s.append(free_s - heapq.heapreplace(due_s, free_s + rng.uniform(0, case.think_s)))
        settled = sorted(times_s[len(times_s) // 4 :])
        return settled[len(settled) * case.percent // 100] < case.limit_ms / 1000

    passing, failing = 1, round(case.capacity * (case.think_s + case.limit_ms / 1000)) + 1
    while failing - passing > 1:
        middle = (passing + failing) // 2
        passing, failing = (middle, failing) if keeps_threshold(middle) else (passing, middle)
    return passing


def search(case: Case, python: str) -> dict[str, Any]:
    module, _, user = case.user.partition(".")
    script = LOCUSTFILE.format(module=module, user=user, think_s=case.think_s) + _LOGIN * bool(case.login_s)
    paths = {"python": json.dumps(sys.executable), "server": json.dumps(str(SERVER))}
    command = [python, "-m", "swarmproof", "capacity", "plan.toml", "--threshold", case.threshold, "--json", "--quiet"]
    command += ["--by", case.by] if case.by else []
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "locustfile.py").write_text(script)
        plan = PLAN.format(locustfile="locustfile.py" if user else module, **paths, **case._asdict())
        Path(folder, "plan.toml").write_text(plan)
        done = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, check=False)
    found: dict[str, Any] = json.loads(done.stdout)
    return found


def row_of(case: Case, results: list[dict[str, Any]]) -> tuple[list[str], bool]:
    """Return the cells for this checkout's result and any other's, and whether the first meets the aims."""
    truth, key = (true_users(case), "capacity_users") if case.counts_users else (case.capacity, "capacity_per_s")
    unit = " users" if case.counts_users else "/s"
    server = f"{case.capacity:,}/s, {case.mode}" + (f", login of {case.login_s * 1000:g} ms" if case.login_s else "")
    users = f"`{case.user}`" + (f", thinking 0 to {case.think_s:g} s" if case.think_s else "")
    users += "".join(f", `{words}`" for words in (case.options, case.by and f"--by {case.by}") if words)
    cells = [server, users, f"`{case.threshold}`", f"{truth:,}{unit}"]
    errors = [(found[key] or 0) / truth - 1 for found in results]
    for found, error in zip(results, errors, strict=True):
        remark = ", not confirmed" if not found["confirmed"] else ", at least" if found["at_least"] else ""
        cells += [f"{round(found[key] or 0, 1):,} ({error:+.1%}{remark})", f"{found['elapsed_s']:.0f} s"]
    allowed_s = min([MAX_TIME_S, *(MAX_TIME_RATIO * other["elapsed_s"] for other in results[1:])])
    return cells, abs(errors[0]) <= MAX_ERROR and results[0]["confirmed"] and results[0]["elapsed_s"] <= allowed_s


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", choices=CASES, metavar="NAME", help=", ".join(CASES))
    parser.add_argument("--against", type=Path, metavar="CHECKOUT", help="also search with this checkout")
    parser.add_argument("--jobs", type=int, default=1, metavar="N", help="searches at once; the slow servers allow it")
    options = parser.parse_args(arguments)
    pythons = [sys.executable, *([str(options.against.absolute() / ".venv/bin/python")] if options.against else [])]
    head = ["server", "users", "threshold", "truth", "found", "time"]
    head += ["other checkout", "its time"] if options.against else []
    print(f"| {' | '.join(head)} |\n{'|---' * len(head)}|")
    cases, missed = [CASES[name] for name in options.names or CASES], 0
    with ThreadPoolExecutor(options.jobs) as pool:
        searches = [[pool.submit(search, case, python) for python in pythons] for case in cases]
        for case, futures in zip(cases, searches, strict=True):
            cells, is_met = row_of(case, [future.result() for future in futures])
            print(f"| {' | '.join(cells)} |", flush=True)
            missed += not is_met
    return int(missed > 0)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
