"""Sound systems must pass: at least 49 of 50 runs of healthy plans end VALID. `make soak TRIAL=healthy` runs it.

    python -m tests.ground_truth.healthy [--runs N] [--only NAME,...] [--out DIR]

The plans take turns, each time with another seed. One whose software is not installed is named and left out.
"""

import argparse
import os
import sys
from collections import deque
from pathlib import Path

from swarmproof import PlanError, RunError, run_plan
from tests.support.processes import ROOT

BUILT_IN = """
demo postgres-serializable redis-power-safe etcd-failover websocket-rpc postgres-sync redis-sentinel-wait f00d
raft-power postgres-power-safe galera-safe nats-always zookeeper-sync-reads rabbitmq-quorum patroni-sync
websocket-tools envelope
""".split()  # noqa: SIM905
SHOP = sorted((ROOT / "examples/shop/plans").glob("*-fixed.toml"))
ENOUGH = 49 / 50


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--runs", type=int, default=50)
    parser.add_argument("--only", type=lambda text: text.split(","))
    parser.add_argument("--out", type=Path, default=Path("runs/soak-healthy"))
    given = parser.parse_args()
    plans = deque(plan for plan in (*SHOP, *BUILT_IN) if not given.only or Path(plan).stem in given.only)
    env = {"PATH": os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path(), "/usr/sbin"])}
    passed = runs = 0
    while plans and runs < given.runs:
        plan = plans.popleft()
        try:
            result = run_plan(plan, seed=runs + 1, out=given.out, env=env)
        except (PlanError, RunError) as error:
            print(f"{Path(plan).stem}: left out: {error}", flush=True)
            continue
        plans.append(plan)
        runs, passed = runs + 1, passed + result.ok
        print(f"{Path(plan).stem}, seed {runs}: {result.headline} {result.reason[:200]}", flush=True)
    print(f"{passed} of {runs} runs were VALID")
    return int(not runs or passed < ENOUGH * runs)


if __name__ == "__main__":
    sys.exit(main())
