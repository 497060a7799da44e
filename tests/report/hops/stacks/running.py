"""Runs a case, and reads the logs of its services."""

import time
from collections import defaultdict
from collections.abc import Sequence
from itertools import product
from pathlib import Path
from typing import NamedTuple

import psycopg

from swarmproof.records.hops import HopRow
from tests.report.hops.stacks.cases import Case
from tests.report.hops.stacks.deployment import CALM_S
from tests.support.real_runs import RealRun, Result, count_in

LOCKED_S = 5


class Call(NamedTuple):
    """Its times are those of the run's records."""

    begin_s: float
    end_s: float


class Figures(NamedTuple):
    calls_per_s: float
    unanswered: float
    oldest_s: float


def run_case(case: Case, folder: Path) -> Result:
    with RealRun(folder) as run:
        run.start(case.stack.plan(folder), "--tolerate=lag", rate=None)
        run.after(case.stack.rates[0] * CALM_S, count_in(folder / "nginx.log"))
        if case.trouble == "slow partner":
            (folder / "slow").touch()
        elif case.trouble == "lock":
            with psycopg.connect((folder / "database").read_text()) as connection:
                connection.execute("LOCK TABLE stock")
                run.hold(LOCKED_S)
        return run.finish()


def logged_calls(folder: Path, service: str) -> list[list[Call]]:
    """Return the calls to each instance of `nginx`, `app` or `partner`. Each of nginx's attempts is a call to `app`."""
    offset_s, by_address = time.time() - time.monotonic(), defaultdict(list)
    for line in (folder / ("partner.log" if service == "partner" else "nginx.log")).read_text().splitlines():
        end, length, *attempts = line.split("|")
        end_s = float(end) - offset_s
        begin_s = end_s - float(length)
        if service != "app":
            by_address[service].append(Call(begin_s, end_s))
            continue
        for address, took in zip(*(text.split(", ") for text in attempts), strict=True):
            by_address[address].append(Call(begin_s, begin_s + float(took)))
            begin_s += float(took)
    return list(by_address.values())


def logged_figures(calls: Sequence[Call], rows: Sequence[HopRow]) -> Figures:
    """Return what the log says about the seconds of these rows."""
    periods = [(row.begin_ns / 1e9, row.end_ns / 1e9) for row in rows]
    length_s, pairs = sum(row.length_s for row in rows), list(product(calls, periods))
    met = [(call, begin_s, min(call.end_s, end_s)) for call, (begin_s, end_s) in pairs if call.begin_s < end_s]
    met = [(call, begin_s, end_s) for call, begin_s, end_s in met if end_s > begin_s]
    return Figures(
        sum(begin_s < call.begin_s <= end_s for call, (begin_s, end_s) in pairs) / length_s,
        sum(end_s - max(call.begin_s, begin_s) for call, begin_s, end_s in met) / length_s,
        max((end_s - call.begin_s for call, _, end_s in met), default=0.0),
    )
