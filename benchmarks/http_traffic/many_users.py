"""Thousands of TLS users with think time in one process: memory, ramp-up time, and the delay that the tool adds.

Memory per user is the peak resident size beyond that of a run with one user. The ramp-up lasts until nginx has answered
every user once. The delay that nginx sees is the time between a user's requests, less the think time, so it includes
late timers that a tool may leave out of its own figures.
"""

import json
import math
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Final, NamedTuple

import numpy as np

from benchmarks.http_traffic.measure import running
from benchmarks.http_traffic.nginx import serving
from benchmarks.http_traffic.tools import Tool
from benchmarks.http_traffic.traffic import InvalidRun, Traffic
from swarmproof.records.measurements.latency import RESPONSE, LatencyStore
from swarmproof.records.run_directory import RunDirectory

TOOLS: Final = ("swarmproof", "k6")
THINK_S: Final = 5.0
_PERCENTS: Final = (50.0, 99.0)


class Footprint(NamedTuple):
    """`reported`: response times by the tool. `delay`: by nginx's log, the time between requests beyond think time."""

    peak_mib: float
    kib_per_user: float
    ramp_up_s: float
    per_second: float
    cpu_us: float
    reported_p50_ms: float
    reported_p99_ms: float
    delay_p50_ms: float
    delay_p99_ms: float


def footprint(tool: Tool, users: int, seconds: float) -> Footprint:
    """All users start at once. Times and CPU are measured after they have spread over the think time."""
    traffic = Traffic(f"{users:,} users", users=users, think_s=THINK_S, timed=True)
    alone = traffic._replace(users=1, think_s=0.01)
    with serving(alone) as server, running(tool, alone, server) as run:
        run.warm_up(alone)
        base_kib = run.peak_kib()
    with serving(traffic) as server:
        launched = time.time()
        with running(tool, traffic, server) as run:
            run.warm_up(traffic)
            time.sleep(1 - time.monotonic() % 1)  # our histograms cover whole seconds
            start_s, length_s = int(time.monotonic()), math.ceil(seconds)
            (server.folder / "measuring").touch()
            cost = run.window(length_s)
            (server.folder / "measuring").unlink()
            peak_kib = run.peak_kib()
        with (server.folder / "requests.log").open(encoding="ascii") as log:
            all_served, delays_ms = read_log(log, THINK_S)
        reported_ms = _reported_ms(tool, server.folder, start_s, start_s + length_s)
    if not delays_ms:
        raise InvalidRun(f"{tool.name} did not reach a steady state")
    return Footprint(
        peak_kib / 1024,
        (peak_kib - base_kib) / (users - 1),
        all_served - launched,
        cost.per_second,
        cost.cpu_us,
        *reported_ms,
        *map(float, np.percentile(delays_ms, _PERCENTS)),
    )


def read_log(lines: Iterable[str], think_s: float) -> tuple[float, list[float]]:
    """When the last user got its first response, and by how many ms each request of the window was delayed."""
    previous: dict[str, float] = {}
    all_served, delays_ms = 0.0, []
    for line in lines:
        connection, number, at, measuring = line.split()
        if number == "1":
            all_served = float(at)
        elif number != "2" and measuring == "yes":  # the first pause is random
            delays_ms.append((float(at) - previous[connection] - think_s) * 1000)
        previous[connection] = float(at)
    return all_served, delays_ms


def _reported_ms(tool: Tool, folder: Path, start_s: int, end_s: int) -> tuple[float, float]:
    if tool.name == "k6":
        times = json.loads((folder / "summary.json").read_bytes())[0]
        return times["p50_ms"], times["p99_ms"]
    histogram = LatencyStore.load(RunDirectory.open(folder / "run")).histogram(None, RESPONSE, start_s, end_s)
    p50_us, p99_us = histogram.percentiles_us(_PERCENTS)
    return p50_us / 1000, p99_us / 1000
