"""The sections added to Locust's HTML report: percentiles, metrics, faults and the verdict."""

import contextlib
from collections.abc import Sequence

from markupsafe import Markup

from swarmproof.core.yielding import interruptible
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import VERDICT_JSON, RunDirectory
from swarmproof.report.contents import BROKEN, Contents
from swarmproof.report.json_values import mapping
from swarmproof.report.pages.locust_tables import Cell, Table, fault_table, outages_by_fault, percentile_tables
from swarmproof.report.result import result_of
from swarmproof.report.stored_verdict import StoredVerdict
from swarmproof.report.templating import render
from swarmproof.report.topics.metrics import metric_table


def tables_html(tables: Sequence[Table]) -> Markup:
    return Markup(render("locust_tables.html", tables=tables, in_turns=interruptible))


def locust_sections(store: LatencyStore, run: RunDirectory | None, theme: str, verdict: Sequence[Table] = ()) -> str:
    """HTML for the end of Locust's report; "" when nothing was recorded. Without `verdict`, one line gives it."""
    tables = [*percentile_tables(store), *_metrics(store)]
    if not tables:
        return ""
    if run is not None:
        tables += [*_faults(run), *(verdict or [Table("verdict", "Verdict", note=_verdict(run))])]
    return render("locust.html", theme=theme, tables=tables_html(tables))


def _metrics(store: LatencyStore) -> list[Table]:
    columns, rows = metric_table(store.metrics.all())
    cells = [list(map(Cell, row)) for row in rows]
    return [Table("metrics", "Metrics", columns, cells, figures=columns[1:], is_sortable=False)] if rows else []


def _faults(run: RunDirectory) -> list[Table]:
    try:
        faults = read_faults(run)
        info = read_run_info(run)
    except BROKEN:
        return []
    at_s = Contents(run, info.to_json()).fault_at_s if info.load.start_ns is not None else lambda one: one.elapsed_s
    recovery = None
    with contextlib.suppress(*BROKEN):
        recovery = StoredVerdict.from_json(mapping(run.read_json(VERDICT_JSON))).check("liveness").facts.recovery
    return [fault_table(faults, outages_by_fault(run), at_s, recovery)] if faults else []


def _verdict(run: RunDirectory) -> str:
    with contextlib.suppress(*BROKEN):
        if (verdict := StoredVerdict.from_json(mapping(run.read_json(VERDICT_JSON)))).verdict:
            result = result_of(verdict)
            return f"{result.shown_headline}: {result.reason}"
    return f"not judged yet when this page was written; see `swarmproof check {run.path}`"
