"""Starts each kind of process, requests its routes and prints the table."""

import argparse
import contextlib
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

import requests

from benchmarks import web_pages
from benchmarks.http_traffic.nginx import child, free_ports

BUDGET_RATIO: Final = 2
STOCK: Final = "stock"
MODES: Final = ("locust", "run", "master")
STAGES: Final = ("early", "late")
EDIT: Final = "POST /swarm"
#: The routes of Locust's own reports begin with these.
REPORTS: Final = ("/stats/", "/exceptions")
#: They need --csv-full-history, and a finished test that has lost writes.
UNAVAILABLE: Final = ("/stats/requests_full_history/csv", "/swarmproof/lost-writes.csv")
_LOCUSTFILE: Final = Path(__file__).with_name("locustfile.py")
_PLAN: Final = f'[[target]]\nkind = "raft"\nnodes = 1\n[load]\nlocustfile = "{_LOCUSTFILE}"\n'
_THRESHOLDS: Final = ("--threshold", "p99<1s", "--threshold", "fail_ratio<5%")
_USERS: Final = 5
_START_WITHIN_S: Final = 120
_REPLY_WITHIN_S: Final = 1800

#: By stage and route, the longest block of each request in milliseconds.
Blocks = dict[str, dict[str, list[float]]]


@contextlib.contextmanager
def running(mode: str) -> Iterator[str]:
    """Start a test, and yield the address of its web UI."""
    ports = free_ports("web", "master")
    locust = [sys.executable, "-m", "locust", "-f", str(_LOCUSTFILE)]
    web = ["--web-host=127.0.0.1", f"--web-port={ports['web']}"]
    master = ["--master", "--master-bind-host=127.0.0.1", f"--master-bind-port={ports['master']}"]
    commands = {
        STOCK: [[*locust, *web]],
        "locust": [[*locust, *web, *_THRESHOLDS]],
        "run": [[sys.executable, "-m", "swarmproof", "run", "plan.toml", "--web", *web, *_THRESHOLDS]],
        "master": [[*locust, *web, *master, *_THRESHOLDS], [*locust, "--worker", f"--master-port={ports['master']}"]],
    }
    address = f"http://127.0.0.1:{ports['web']}"
    environment = os.environ | {"PYTHONPATH": str(_LOCUSTFILE.parents[2]), "WEB_PAGES_MODE": mode}
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder, contextlib.ExitStack() as stack:
        Path(folder, "plan.toml").write_text(_PLAN)
        log = Path(folder, "log")
        output = {"stdout": stack.enter_context(log.open("w")), "stderr": subprocess.STDOUT}
        for command in commands[mode]:
            stack.enter_context(child(command, slice(None), cwd=folder, env=environment, **output))
        try:
            _wait_for(lambda: request(address, EDIT).json()["success"])
            _wait_for(lambda: request(address, "/probe/requests").json())
            yield address
        except OSError, ValueError:
            print(log.read_text(), file=sys.stderr)
            raise
        if "Traceback" in log.read_text():
            raise RuntimeError(log.read_text())


def _wait_for(is_done: Callable[[], object]) -> None:
    deadline = time.monotonic() + _START_WITHIN_S
    while time.monotonic() < deadline:
        with contextlib.suppress(requests.RequestException):
            if is_done():
                return
        time.sleep(0.2)
    raise TimeoutError("the test did not start")


def request(address: str, route: str, users: int = _USERS) -> requests.Response:
    if route == EDIT:
        reply = requests.post(f"{address}/swarm", {"user_count": users, "spawn_rate": 100}, timeout=_REPLY_WITHIN_S)
    else:
        reply = requests.get(address + route, allow_redirects=False, timeout=_REPLY_WITHIN_S)
    if not (route in UNAVAILABLE and reply.status_code == 404):
        reply.raise_for_status()
    return reply


def measure(mode: str, options: argparse.Namespace) -> Blocks:
    blocks: Blocks = {stage: {} for stage in STAGES}
    with running(mode) as address:
        for stage in STAGES:
            if stage == "late":
                request(address, f"/probe/age/{round(options.hours * 3600)}/{options.names}")
            routes = request(address, "/probe/routes").json() | {EDIT: EDIT}
            request(address, "/probe/longest")
            for number in range(1, options.rounds + 1):
                for route, path in routes.items():
                    request(address, path, _USERS + number)
                    blocks[stage].setdefault(route, []).append(request(address, "/probe/longest").json())
    return blocks


def budget_ms(route: str, stock: dict[str, list[float]]) -> float:
    own_ms = max(stock[route]) if route.startswith(REPORTS) else 0.0
    return own_ms + BUDGET_RATIO * statistics.median(stock["/"])


def print_table(found: dict[str, Blocks], modes: list[str]) -> list[str]:
    """Return the routes that miss their budget."""
    missed = []
    print(f"| longest block in ms, early / late | stock Locust | budget | {' | '.join(modes)} |")
    print("|---" * (3 + len(modes)) + "|")
    for route in found[modes[0]]["late"]:
        budgets = {stage: budget_ms(route, found[STOCK][stage]) for stage in STAGES}
        stock, *ours = (
            {stage: max(blocks[route]) for stage, blocks in found[mode].items() if route in blocks}
            for mode in (STOCK, *modes)
        )
        if any(longest[stage] > budgets[stage] for longest in ours for stage in longest):
            missed.append(route)
        cells = (
            " / ".join(f"{column[stage]:.0f}" if stage in column else "–" for stage in STAGES)
            for column in (stock, budgets, *ours)
        )
        print(f"| `{route}` | {' | '.join(cells)} |")
    return missed


def ensure_uptime(needed_s: int) -> None:
    """Start again with an older clock if necessary, since a test cannot have begun before the boot."""
    if time.monotonic() < needed_s:
        older = ["unshare", "--map-current-user", "--time", f"--monotonic={needed_s}", "--kill-child"]
        os.execvp(older[0], [*older, sys.executable, *sys.orig_argv[1:]])


def main() -> None:
    parser = argparse.ArgumentParser(description=web_pages.__doc__)
    parser.add_argument("--hours", type=float, default=4)
    parser.add_argument("--names", type=int, default=200, help="request names, of which all but five are rare")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--modes", nargs="+", choices=MODES, default=list(MODES))
    options = parser.parse_args()
    ensure_uptime(round(options.hours * 3600))
    modes = STOCK, *options.modes
    with ThreadPoolExecutor(len(modes)) as pool:  # each mostly waits for its next slice
        found = dict(zip(modes, pool.map(lambda mode: measure(mode, options), modes), strict=True))
    if missed := print_table(found, options.modes):
        sys.exit(f"over the budget: {', '.join(missed)}")


if __name__ == "__main__":
    main()
