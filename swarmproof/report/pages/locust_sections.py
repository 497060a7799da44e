"""The sections added to Locust's HTML report: percentiles in microseconds, faults and the verdict."""

import contextlib

from swarmproof.core.yielding import interruptible
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import VERDICT_JSON, RunDirectory
from swarmproof.report.contents import BROKEN, Contents
from swarmproof.report.json_values import mapping
from swarmproof.report.pages.page import render
from swarmproof.report.result import result_of
from swarmproof.report.stored_verdict import StoredVerdict
from swarmproof.report.topics.metrics import metric_table
from swarmproof.report.topics.table import COLUMNS, latency_tables
from swarmproof.report.wording import fault_line


def locust_sections(store: LatencyStore, run: RunDirectory | None, theme: str) -> str:
    """HTML for the end of Locust's report; "" when nothing was recorded."""
    metrics = store.metrics.all()
    if not store.operations() and not metrics:
        return ""
    faults, verdict = ([], "") if run is None else (_faults(run), _verdict(run))
    return render(
        "locust.html",
        theme=theme,
        columns=COLUMNS,
        latencies={title: interruptible(rows) for title, rows in latency_tables(store).items()},
        metrics=metric_table(metrics),
        faults=faults,
        verdict=verdict,
    )


def _faults(run: RunDirectory) -> list[str]:
    try:
        faults = read_faults(run)
        info = read_run_info(run)
    except BROKEN:
        return []
    contents = Contents(run, info.to_json())
    has_start = info.load.start_ns is not None
    return [fault_line(fault, contents.fault_at_s(fault) if has_start else fault.elapsed_s) for fault in faults]


def _verdict(run: RunDirectory) -> str:
    with contextlib.suppress(*BROKEN):
        if (verdict := StoredVerdict.from_json(mapping(run.read_json(VERDICT_JSON)))).verdict:
            result = result_of(verdict)
            return f"{result.shown_headline}: {result.reason}"
    return f"not judged yet when this page was written; see `swarmproof check {run.path}`"
