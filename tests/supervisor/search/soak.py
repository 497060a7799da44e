"""What `explore` and `shrink` must achieve on real systems. It takes hours: `make soak TRIAL=search`.

    python -m tests.supervisor.search.soak [--out DIR] [explore] [shrink] [healthy] [--only NAME,...]

`explore` must find each bug without being given a fault. `shrink` must turn each of those findings into a short plan
that fails again. `healthy` must find nothing. MongoDB needs `mongod` on PATH.
"""

import argparse
import json
import os
import re
import subprocess
import sys
from pathlib import Path

from swarmproof.commands.zoo.catalogue import CATALOGUE
from swarmproof.commands.zoo.run import SWITCH
from swarmproof.supervisor.plan.built_in import plan_files
from tests.support.processes import ROOT
from tests.support.programs import SWARMPROOF

ZOO = [name for name, one in CATALOGUE.items() if one.scenario.faults and one.verdict == "invalid"]
SYSTEMS = {
    "postgres-async": plan_files()["postgres-async"],
    "redis-sentinel": plan_files()["redis-sentinel"],
    "mongodb-w1": ROOT / "examples/mongodb/w1.toml",
    **{name: ROOT / f"examples/shop/plans/{name}.toml" for name in ("lost-orders", "missing-jobs", "proxy-retries")},
}
HEALTHY = {"raft": "raft-failover", "etcd": "etcd-failover"}
HEALTHY_RUNS = 100
ENOUGH = 0.75


def swarmproof(out: Path, *words: object) -> dict:
    path = os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path(), "/usr/sbin"])
    arguments = [*map(str, words), "--out", str(out), "--json"]
    with (out / "progress.log").open("a") as log:
        done = SWARMPROOF.run(
            *arguments, env={**os.environ, **SWITCH, "PATH": path}, stdout=subprocess.PIPE, stderr=log, text=False
        )
    return json.loads(done.stdout)


def explore(name: str, out: Path) -> bool:
    if name in SYSTEMS:
        text = f"folder = {json.dumps(str(SYSTEMS[name].parent))}\n{SYSTEMS[name].read_text()}"
    else:
        text = CATALOGUE[name].scenario.plan(1, CATALOGUE[name].bug)
    (out / f"{name}.toml").write_text(re.sub(r"(?ms)^\[\[fault\]\].*?(?=^\[|\Z)", "", text))
    found = swarmproof(out, "explore", out / f"{name}.toml", "--for", "10m", "--fail-fast")
    (out / "explore.json").write_text(json.dumps(found))
    last = found["runs"][-1]
    print(f"| `{name}` | {last['label']} | {last['reason'][:90]} | {last['number']} | {found['elapsed_s']:.0f} s |")
    return found["exit_code"] == 1 and last["number"] > 1


def shrink(name: str, out: Path) -> bool:
    explored = json.loads((out / "explore.json").read_text())
    if explored["exit_code"] != 1:
        return False
    found = swarmproof(out, "shrink", explored["runs"][-1]["directory"])
    print(f"| `{name}` | {found['before']} | {found['after']} | {found['headline']} | {found['elapsed_s']:.0f} s |")
    return found["reliable"] and found["after"]["run_time_s"] <= 30


def healthy(name: str, out: Path) -> bool:
    found = swarmproof(out, "explore", HEALTHY[name], "--rate", 200, "--for", "2h", "--max-runs", HEALTHY_RUNS)
    for run in found["runs"]:
        if run["exit_code"]:
            print(f"{name} {run['number']} {run['label']}: {run['headline']}: {run['reason']}")
    verdicts = [run["verdict"] for run in found["runs"]]
    print(f"| `{name}` | {len(verdicts)} | {verdicts.count('invalid')} | {verdicts.count('unknown')} |")
    return len(verdicts) == HEALTHY_RUNS and "invalid" not in verdicts


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("parts", nargs="*", default=["explore", "shrink", "healthy"])
    parser.add_argument("--only", type=lambda text: text.split(","))
    parser.add_argument("--out", type=Path, default=Path("runs/soak-search"))
    given = parser.parse_args()
    sys.stdout.reconfigure(line_buffering=True)
    groups = [
        (explore, ZOO, ENOUGH),
        (explore, SYSTEMS, 1),
        (shrink, [*ZOO, *SYSTEMS], ENOUGH),
        (healthy, HEALTHY, 1),
    ]
    failed = False
    for part, names, share in groups:
        chosen = [name for name in names if part.__name__ in given.parts and name in (given.only or names)]
        for name in chosen:
            (given.out / name).mkdir(parents=True, exist_ok=True)
        if passed := [part(name, given.out.resolve() / name) for name in chosen]:
            print(f"{part.__name__}: {sum(passed)} of {len(passed)}")
            failed |= sum(passed) < share * len(passed)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
