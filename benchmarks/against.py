"""CPU time of every client row, as a multiple of that in another checkout. Linux only.

    python -m benchmarks.against ../released        0.6.0 or later, after its `make setup`
    python -m benchmarks.against . --logs           the cost of the search for secrets

Both versions run their benchmark at the same time on the same core, so a change of the machine's speed affects both.
Give this checkout to see the remaining noise. Exit code 1 if a row is more than 3% slower.
"""

import argparse
import os
import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks import compare
from benchmarks.http_traffic import tools, traffic
from swarmproof.core.redaction.sent.folder import FOLDER_VARIABLE

ROOT: Final = Path(__file__).resolve().parents[1]
MAX_RATIO: Final = 1.03

# Released benchmarks have no common machine-readable output, but they all log a round in this form.
_COST: Final = re.compile(r"swarmproof: ([\d.]+) µs")
# Each checkout runs its own client, because it imports internal modules, which move between releases.
_CLIENT: Final = "benchmarks/client.py"
_PROTOCOL: Final = """import json, os, subprocess, sys
from benchmarks.compare import RUN_WITHIN_S, target
from benchmarks.cores import FIRST, on_cores
with target(sys.argv[1]) as port, on_cores(FIRST):
    command = [sys.executable, "-P", *sys.argv[2:], str(port)]
    output = subprocess.check_output(command, env=os.environ | {"PYTHONPATH": os.getcwd()}, timeout=RUN_WITHIN_S)
    print("swarmproof:", json.loads(output.splitlines()[-1])["cpu_us"], "µs")"""
_STREAMS: Final = """import sys
from benchmarks.cores import FIRST, on_cores
from benchmarks.streams import measure
with on_cores(FIRST):
    print("swarmproof:", measure("swarmproof", 500, 4_000, int(sys.argv[1])).us_per_event, "µs")"""


def rows(seconds: int) -> dict[str, list[str]]:
    """Return the interpreter's arguments for each row."""
    commands = {}
    for row in compare.ROWS:
        if not row.client.startswith("stock"):
            options = [f"--depth={row.depth}", f"--seconds={seconds}", *(["--engine"] if row.engine else [])]
            commands[row.name] = ["-c", _PROTOCOL, row.target, _CLIENT, *options, row.client]
    once = ["--tools=swarmproof", "--rounds=1", f"--seconds={seconds}"]
    for name, requests in traffic.ROWS.items():
        commands[requests.title] = ["-m", "benchmarks.http_traffic", f"--rows={name}", *once]
    commands["gRPC"] = ["-m", "benchmarks.grpc_calls", *once]
    commands["JSON-RPC"] = ["-m", "benchmarks.rpc_calls", "--subscribers=0", *once]
    commands["event streams"] = ["-c", _STREAMS, str(seconds)]
    return commands


def cpu_us(arguments: list[str], checkout: Path, variables: dict[str, str]) -> float:
    """Measure one row with the code of a checkout, and with further environment variables."""
    command = [str(checkout / ".venv/bin/python"), *arguments]
    # Older benchmarks default to the system's settings of OpenSSL.
    environment = {**os.environ, **variables, "OPENSSL_CONF": tools.OPENSSL_CONF}
    done = subprocess.run(command, cwd=checkout, env=environment, capture_output=True, text=True, check=False)
    if done.returncode or not (cost := _COST.search(done.stdout + done.stderr)):
        sys.exit(f"the benchmark failed in {checkout}:\n{done.stderr[-2000:]}")
    return float(cost[1])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("checkout", type=Path)
    parser.add_argument("--only", type=re.compile, default="", help="a regular expression for the names of rows")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=4)
    parser.add_argument("--logs", action="store_true", help="only this checkout searches its requests for secrets")
    options = parser.parse_args()
    chosen = {name: arguments for name, arguments in rows(options.seconds).items() if options.only.search(name)}
    if options.logs:  # the other rows are built-in scenarios, or send no requests
        chosen = {name: arguments for name, arguments in chosen.items() if arguments[0] == "-m"}
    if not chosen:
        parser.error("--only matches no row")
    if not (options.checkout / ".venv").is_dir():
        parser.error(f"run `make setup` in {options.checkout}")
    print("| row | ratio of CPU | range |\n|---|---|---|")
    worst = 0.0
    with ThreadPoolExecutor(2) as pool, tempfile.TemporaryDirectory() as digests:
        variables: list[dict[str, str]] = [{}, {FOLDER_VARIABLE: digests} if options.logs else {}]
        for name, arguments in chosen.items():
            ratios = []
            for _ in range(options.rounds):
                theirs, ours = pool.map(partial(cpu_us, arguments), (options.checkout.resolve(), ROOT), variables)
                ratios.append(ours / theirs)
            worst = max(worst, median(ratios))
            print(f"| {name} | {median(ratios):.2f} | {min(ratios):.2f} to {max(ratios):.2f} |", flush=True)
    sys.exit(worst > MAX_RATIO)


if __name__ == "__main__":
    main()
