"""What a plain Locust run says at its end: percentiles in microsecond resolution, and where the records are."""

import sys
from typing import Any, TextIO

from swarmproof.records._run_info import read_run_info
from swarmproof.records.breakers import read_breakers
from swarmproof.records.latency import LatencyStore
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.violations import read_violations
from swarmproof.report._metrics import metric_lines
from swarmproof.report.breakers import breaker_lines
from swarmproof.report.failures import failures_of
from swarmproof.report.lines import failed_lines, labelled, load_lines, reply_lines
from swarmproof.report.table import table_lines
from swarmproof.report.terminal import printable
from swarmproof.runtime.lost_output import write_or_drop


def stream_of(options: Any) -> TextIO:
    """Where the end of a run is told: with `--json`, standard output belongs to Locust's JSON."""
    return sys.stderr if getattr(options, "json", False) else sys.stdout


def print_summary(run: RunDirectory, store: LatencyStore, stream: TextIO) -> None:
    """Print percentiles, failures, the generator's health, protocol violations and the run directory."""
    table = table_lines([store.summary(name) for name in store.operations()])
    load = read_run_info(run).load
    lines = ["", *table, ""] if table else []
    if metrics := metric_lines(store.metrics):
        lines += [*metrics, ""]
    lines += [labelled("note", text) for text in store.metrics.notes()]
    lines += [text for _, text in failed_lines(failures_of(load.to_json()))]
    lines += [labelled("breaker", text) for text in breaker_lines(read_breakers(run), load.start_ns)]
    lines += [text for _, text in load_lines(load.to_json()) + reply_lines(read_violations(run)[0])]
    lines.append(labelled("records", f"{run.path} (`swarmproof check {run.path}` checks them)"))
    write_or_drop(stream, "\n".join(map(printable, lines)) + "\n")
