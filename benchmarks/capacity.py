"""`swarmproof capacity` against servers whose capacity is known by construction.

    python -m benchmarks.capacity [NAME ...]

It fails if a result is more than 5 % off, or takes more than three minutes.
"""

import json
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Final, NamedTuple

SERVER: Final = Path(__file__).parent / "targets" / "known_capacity.py"
MAX_ERROR: Final = 0.05
MAX_TIME_S: Final = 180
LOCUSTFILE: Final = """
from locust import between, task
from {module} import {user}

class Visitor({user}):
    wait_time = between(0, {think_s})

    @task
    def visit(self):
        self.client.get("/")
"""
PLAN: Final = """
[[target]]
kind = "command"
command = [{python}, {server}, "{{port}}", "{capacity}", "{mode}"]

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
    threshold: str = "p99 < 200ms"
    options: str = ""


CASES: Final = {
    "50": Case(50),
    "700-varied": Case(700, "varied"),
    "900-shed": Case(900, "shed"),
    "4000-generous": Case(4000, threshold="p99 < 2s"),
    "10000": Case(10_000),
    "20000-envelope": Case(20_000, user="envelope", options="engine = true, depth = 16"),
    "stock-80": Case(80, user="locust.HttpUser"),
    "stock-500-thinking": Case(500, user="locust.FastHttpUser", think_s=1),
}


def main(names: list[str]) -> int:
    if not CASES.keys() >= set(names):
        print(f"{__doc__}\nNames: {', '.join(CASES)}")
        return 0 if "--help" in names else 2
    print("| server | users | threshold | found, per second (range) | error | time |\n|---|---|---|---|---|---|")
    missed = 0
    for case in (CASES[name] for name in names or CASES):
        module, _, user = case.user.partition(".")
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "locustfile.py").write_text(LOCUSTFILE.format(module=module, user=user, think_s=case.think_s))
            paths = {"python": json.dumps(sys.executable), "server": json.dumps(str(SERVER))}
            Path(folder, "plan.toml").write_text(
                PLAN.format(locustfile="locustfile.py" if user else module, **paths, **case._asdict())
            )
            command = [sys.executable, "-m", "swarmproof", "capacity", "plan.toml", "--threshold", case.threshold]
            found = json.loads(
                subprocess.run([*command, "--json"], cwd=folder, stdout=subprocess.PIPE, check=False).stdout
            )
        value = found["capacity_per_s"] or 0
        error = value / case.capacity - 1
        missed += abs(error) > MAX_ERROR or found["elapsed_s"] > MAX_TIME_S or not found["confirmed"]
        spread = (
            "at least" if found["at_least"] else f"{found['lower_per_s'] or 0:,.0f} to {found['upper_per_s'] or 0:,.0f}"
        )
        users = f"`{case.user}`" + (f", thinking 0 to {case.think_s:g} s" if case.think_s else "")
        users += f", `{case.options}`" if case.options else ""
        cells = [f"{case.capacity:,}/s, {case.mode}", users, f"`{case.threshold}`", f"{value:,.1f} ({spread})"]
        print(f"| {' | '.join(cells)} | {error:+.1%} | {found['elapsed_s']:.0f} s |", flush=True)
    return int(missed > 0)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
