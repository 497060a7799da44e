"""The first screen's table for a run without faults. It is then the report's only table of requests."""

from functools import partial

from swarmproof.records.breakdown.figures import Figures
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.latency_pages import outcomes_of
from swarmproof.report.changes.cells import TAGS, Cell, Grid, Line
from swarmproof.report.changes.samples import Phases
from swarmproof.report.changes.subjects import Kind, times_of_subject
from swarmproof.report.changes.table import ChangeTable
from swarmproof.report.topics.table import supported_table, total_row


def whole_run_grid(store: LatencyStore, table: ChangeTable) -> Grid:
    """Return the rows of `table`, with the figures that thresholds, the console and the exports have."""
    if not table.rows:
        return Grid([], [], [])
    operations = set(store.operations())
    ((stretch,),) = Phases(store, []).stretches.values()
    total = total_row(store, (row.name for row in table.rows), label="all requests")
    rows = [(total.summary.operation, "", total)] if len(operations) > 1 else []
    for row in table.rows:
        if row.kind is not Kind.TASK and row.name in operations:
            figures = Figures.of(store, row.name)
        else:
            outcomes = outcomes_of(
                (part.count - part.errors, part.failed, part.unknown, 0) for part in row.phases.values()
            )
            rate = store.rate(sum(outcomes), partial(_count_in, store, row.name, row.kind)) or 0.0
            figures = Figures.from_times(
                row.name, outcomes, rate, times_of_subject(store, row.name, row.kind, *stretch)
            )
        rows.append((row.name, TAGS.get(row.kind, ""), figures))
    columns, texts = supported_table([figures for _, _, figures in rows])
    lines = [
        Line(name, tag, "", False, [[Cell(text, False)] for text in cells[1:]])
        for (name, tag, _), cells in zip(rows, texts, strict=True)
    ]
    return Grid(columns[1:], [], lines)


def _count_in(store: LatencyStore, name: str, kind: Kind, first: int, stop: int) -> int:
    return times_of_subject(store, name, kind, first, stop).total
