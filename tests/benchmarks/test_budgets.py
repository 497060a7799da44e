"""The benchmarks with a budget still measure. Exit code 1, for a missed budget, says nothing on a busy machine."""

import re
import subprocess
import sys

import pytest

from tests.support.processes import ROOT

BOUND = r"\d .*\(bound "
#: The arguments of a short run, and a figure that it prints.
RUNS = {
    "against": (". --only=^event --rounds=1 --seconds=1", r"event streams \| \d"),
    "descriptions": ("", r"\| [1-9]\d* \| [\d.]+ \|\n"),
    "long_history": ("--operations=20000 --lose-all", r"report \| \d"),
    "short_run": ("--rounds=1", r"try orders.py` \| \d"),
    "main_job": (". --rounds=1", r"start and end \| \d"),
    "envelope_and_f00d": ("--short --only=pipelined", BOUND),
    "failures": ("--rounds=2", r"with an id \| \d"),
    "hops": ("--rows=churn --seconds=20", r"a second \| \d"),
    "http_traffic.jit": ("--rounds=1 --seconds=1", r"peak memory, MiB \| \d"),
    "http_traffic.paired": (
        "--rows=visit,visit-floor,ledger-fasthttp,keep-fasthttp --rounds=1 --users=20",
        r"20 \(users\)",
    ),
    "http_traffic.punctual": ("--tools=swarmproof --rate=100 --seconds=1 --users=5", r"swarmproof \| .*100 \|"),
    "interfaces": ("operations --scale=0.1", r"`export: operations` \| 2,000 / 20,000 \| \d"),
    "latency_fault": ("--rows link http --rounds=1", r"HTTP \| \d"),
    "master": ("--workers=6 --seconds=8", r"swarmproof .* ([1-9]\d*) of \1 \|\n"),
    "paired": ("--unchanged=0 --slower=1 --seconds=5", r"Consecutive \| One name.* \| 0 \| \d \| \d \| \d+ s"),
    "queue_rows": ("--rows=1000 --rounds=1", r"consumer \| \d"),
    "web_pages": ("--hours=0.05 --names=20 --rounds=1", r"/live` .*( \| \d+ / \d+){4} \|\n"),
    "websocket": ("--short --only=idle", BOUND),
}


@pytest.mark.extended
@pytest.mark.parametrize("name", RUNS)
def test_a_short_run_prints_a_figure(name: str) -> None:
    arguments, figure = RUNS[name]
    command = [sys.executable, "-m", f"benchmarks.{name}", *arguments.split()]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=280, check=False)
    assert (done.returncode in (0, 1), "Traceback" in done.stderr) == (True, False), done.stderr
    assert re.search(figure, done.stdout), done.stdout + done.stderr
