"""Sound systems must pass. `make soak TRIAL=healthy` runs this, and passes `OPTIONS` on.

    python -m tests.ground_truth.healthy [--busy] [--runs N] [--jobs N] [--only NAME,...] [--out DIR]

The plans take turns, each time with another seed. One whose software is not installed is named and left out. Of 50
runs, one may be UNKNOWN, and none may fail. `--busy` runs light servers with faults instead, several at once and beside
two busy loops, and allows two UNKNOWN.
"""

import argparse
import os
import shlex
import subprocess
import sys
from collections import Counter, deque
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from random import Random

from swarmproof import PlanError, RunError, run_plan
from swarmproof.core.exit_codes import EXIT_UNKNOWN, EXIT_VALID
from swarmproof.running.plan.toml import dump_toml
from tests.ground_truth import light_server
from tests.support.processes import ROOT

BUILT_IN = """
demo postgres-serializable redis-power-safe etcd-failover websocket-rpc postgres-sync redis-sentinel-wait f00d
raft-power postgres-power-safe galera-safe nats-always zookeeper-sync-reads rabbitmq-quorum patroni-sync
websocket-tools envelope
""".split()  # noqa: SIM905
SHOP = sorted((ROOT / "examples/shop/plans").glob("*-fixed.toml"))
ENV = {"PATH": os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path(), "/usr/sbin"])}
#: It ends with its parent, even if that is killed.
BUSY_LOOP = "import os, sys\nwhile os.getppid() == int(sys.argv[1]): pass"
SCRIPT = """\
import random
from locust import {user}, between, task
from swarmproof import Load


class Visitor({user}):
    wait_time = between(0.3, 1)
    load = {load}

    @task
    def browse(self):
        self.client.get(random.choice({paths}){timeout})
"""


def light_plan(seed: int, out: Path) -> Path:
    """Write a plan without a run time. The servers take turns, and the seed chooses the users and faults."""
    rng, kind = Random(seed), light_server.KINDS[seed % len(light_server.KINDS)]
    plan = out.resolve() / "plans" / f"{kind}_{seed}.toml"
    plan.parent.mkdir(parents=True, exist_ok=True)
    user, timeout = rng.choice([("HttpUser", ""), ("HttpUser", ", timeout=2"), ("FastHttpUser", "")])
    load, paths = rng.choice([None, "Load(rate=15)"]), rng.choice([["/"], ["/", "/", "/", "/cart", "/search"]])
    plan.with_suffix(".py").write_text(SCRIPT.format(user=user, load=load, paths=paths, timeout=timeout))
    command = f"{shlex.join([sys.executable, '-IS', light_server.__file__])} {{port}} {kind}"
    faults = [{"kind": "kill", "restart_after": "1s"}, {"kind": "pause", "for": "3s"}]
    times = rng.choice([["7s"], ["7s"], ["6s", "13s"]])
    users = {} if load else {"users": 10, "spawn_rate": 10}
    tables = {
        "target": [{"kind": "command", "name": "app", "command": command}],
        "load": {"locustfile": f"{plan.stem}.py", "host": "{app.url}", **users},
        "fault": [rng.choice(faults) | {"target": "app", "at": at} for at in times],
    }
    plan.write_text(dump_toml(tables))
    return plan


def run(plan: str | Path, seed: int, out: Path) -> int:
    result = run_plan(plan, seed=seed, out=out / str(seed), env=ENV)
    print(f"{Path(plan).stem}, seed {seed}: {result.headline} {result.reason[:200]}", flush=True)
    return result.exit_code


def run_in_turn(plans: deque[str | Path], runs: int, out: Path) -> Counter[int]:
    codes = Counter[int]()
    while plans and codes.total() < runs:
        plan = plans.popleft()
        try:
            codes[run(plan, codes.total() + 1, out)] += 1
        except (PlanError, RunError) as error:
            print(f"{Path(plan).stem}: left out: {error}", flush=True)
        else:
            plans.append(plan)
    return codes


def run_on_busy_machine(runs: int, jobs: int, out: Path) -> Counter[int]:
    seeds = range(1, runs + 1)
    with ExitStack() as stack:
        for _ in range(2):
            loop = stack.enter_context(subprocess.Popen([sys.executable, "-c", BUSY_LOOP, str(os.getpid())]))
            stack.callback(loop.kill)
        pool = stack.enter_context(ThreadPoolExecutor(jobs))
        return Counter(pool.map(partial(run, out=out), [light_plan(seed, out) for seed in seeds], seeds))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--runs", type=int, default=50)
    which = parser.add_mutually_exclusive_group()
    which.add_argument("--only", type=lambda text: text.split(","))
    which.add_argument("--busy", action="store_true")
    parser.add_argument("--jobs", type=int, default=5, help="the runs at once, with --busy")
    parser.add_argument("--out", type=Path, default=Path("runs/soak-healthy"))
    given = parser.parse_args()
    if given.busy:
        codes = run_on_busy_machine(given.runs, given.jobs, given.out)
    else:
        plans = deque(plan for plan in (*SHOP, *BUILT_IN) if not given.only or Path(plan).stem in given.only)
        codes = run_in_turn(plans, given.runs, given.out)
    runs, unknown = codes.total(), codes[EXIT_UNKNOWN]
    failed = runs - codes[EXIT_VALID] - unknown
    print(f"{codes[EXIT_VALID]} of {runs} runs were VALID, {unknown} were UNKNOWN, and {failed} failed")
    return int(not runs or failed > 0 or 50 * unknown > (2 if given.busy else 1) * runs)


if __name__ == "__main__":
    sys.exit(main())
