"""What a plain Locust run says at its end: percentiles in microsecond resolution, and where the records are."""

from typing import TextIO

from swarmproof.core.details import wants_details
from swarmproof.core.portable import system
from swarmproof.records.breakdown.table import breakdown_of
from swarmproof.records.examples.slowest import read_slowest, slowest_by_name
from swarmproof.records.examples.stored import read_examples
from swarmproof.records.measurements.breakers import read_breakers
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.violations import read_violations
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.causes.slowest import example_text
from swarmproof.report.causes.split import split_lines, split_text
from swarmproof.report.contents import Contents
from swarmproof.report.failures import failures_of
from swarmproof.report.terminal import printable
from swarmproof.report.text.closing import load_test_lines, overload_remarks
from swarmproof.report.text.lines import failed_lines, labelled, load_lines, reply_lines
from swarmproof.report.topics.breakdown import console_tables
from swarmproof.report.topics.breakers import breaker_lines
from swarmproof.report.topics.metrics import metric_lines
from swarmproof.report.topics.table import console_table
from swarmproof.targets.runtime.lost_output import write_or_drop


def print_summary(run: RunDirectory, store: LatencyStore, stream: TextIO) -> None:
    """Print the percentiles of a test without a verdict, what is remarkable about it, and its run directory."""
    lines, parts = [""], console_tables(breakdown_of(store, read_run_info(run).load))
    for table in metric_lines(store.metrics), console_table(store, with_total=False), *parts, split_lines(run):
        lines += [*table, ""] if table else []
    records = f"{run.path} (`swarmproof check {system.quote(str(run.path))}` checks them)"
    lines += _details(run, store, records) if wants_details() else _short_lines(run, store, records)
    write_or_drop(stream, "\n".join(map(printable, lines)) + "\n")


def _short_lines(run: RunDirectory, store: LatencyStore, records: str) -> list[str]:
    contents = Contents(run, read_run_info(run).to_json(), latency=store, violations=read_violations(run)[0])
    contents.failure_examples = read_examples(run)
    contents.warnings = list(store.metrics.notes(store.span(), contents.start_ns))
    return [text for _, text in load_test_lines(contents, records)]


def _details(run: RunDirectory, store: LatencyStore, records: str) -> list[str]:
    info = read_run_info(run)
    load = info.load
    lines = [labelled("note", text) for text in store.metrics.notes(store.span(), load.start_ns)]
    lines += [text for _, text in failed_lines(failures_of(load.to_json(), read_examples(run)))]
    slowest = slowest_by_name(read_slowest(run)).values()
    lines += [labelled("slow", example_text(example, run)) for examples in slowest for example in examples]
    lines += [labelled("split", text) for text in [split_text(run)] if text]
    lines += [labelled("breaker", text) for text in breaker_lines(read_breakers(run), load.start_ns)]
    lines += [text for _, text in load_lines(load.to_json()) + reply_lines(read_violations(run)[0])]
    lines += [labelled(*remark) for remark in overload_remarks(Contents(run, info.to_json(), latency=store))]
    return [*lines, labelled("records", records)]
