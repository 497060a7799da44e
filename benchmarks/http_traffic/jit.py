"""What Python's experimental JIT compiler changes for a load process. Linux only.

    python -m benchmarks.http_traffic.jit

Each round runs the same loads with and without `PYTHON_JIT=1`, in turns. The start is the CPU time until the first
request, and the memory is the peak after the POSTs. Lateness is by nginx's log, as in `punctual`.
"""

import argparse
import sys
from statistics import median
from typing import Final

from benchmarks.http_traffic.command_line import benchmarking
from benchmarks.http_traffic.measure import cost, running
from benchmarks.http_traffic.nginx import serving
from benchmarks.http_traffic.punctual import run_trial
from benchmarks.http_traffic.tables import median_and_range, table
from benchmarks.http_traffic.tools import Tool
from benchmarks.http_traffic.traffic import ROWS, Traffic

#: A slow machine keeps up with this too.
_RATE: Final = 1_000


def measure(tool: Tool, seconds: float) -> dict[str, float]:
    """Return one round's figures, by their titles. Less is better for each."""
    posts = ROWS["post"]
    with serving(posts) as server, running(tool, posts, server) as run:
        run.wait_until(lambda seen: seen.requests > 0)
        start_s = sum(run.cpu_s().values())
        run.warm_up(posts)
        post_us = run.window(seconds).cpu_us
        peak_mib = run.peak_kib() / 1024
    return {
        "CPU for a TLS GET, µs": cost(tool, ROWS["tls"], seconds).cpu_us,
        "CPU for a TLS POST, µs": post_us,
        "CPU for the start, ms": start_s * 1000,
        "peak memory, MiB": peak_mib,
        f"p99 of the lateness at {_RATE:,}/s, ms": run_trial(
            tool, Traffic("GET", logged="$msec"), _RATE, seconds
        ).p99_ms,
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3)
    arguments = parser.parse_args()
    if not sys._jit.is_available():
        parser.error("this Python was built without the JIT compiler")
    with benchmarking():
        rounds = [
            [measure(Tool("swarmproof", jit=jit), arguments.seconds) for jit in (False, True)]
            for _ in range(arguments.rounds)
        ]
    lines = [
        [
            title,
            *(f"{median(figures[title] for figures in side):,.1f}" for side in zip(*rounds, strict=True)),
            median_and_range([compiled[title] / plain[title] for plain, compiled in rounds]),
        ]
        for title in rounds[0][0]
    ]
    print(table(["one load process", "without the JIT", "with it", "ratio"], lines))


if __name__ == "__main__":
    main()
