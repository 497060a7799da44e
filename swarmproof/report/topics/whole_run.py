"""The first screen's table for a run without faults. It is then the report's only table of requests."""

from functools import partial

from swarmproof.records.breakdown.figures import Figures
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.latency_pages import outcomes_of
from swarmproof.report.changes.cells import TAGS, Cell, Grid, Line, note_on_samples, with_mark
from swarmproof.report.changes.samples import Phases
from swarmproof.report.changes.subjects import Kind, times_of_subject
from swarmproof.report.changes.table import ChangeTable, Row
from swarmproof.report.topics.table import supported_table, total_row
from swarmproof.report.topics.worst_rows import badness, in_reading_order


def whole_run_grid(store: LatencyStore, table: ChangeTable) -> Grid:
    """Return the rows of `table`, with the figures that thresholds, the console and the exports have."""
    if not table.rows:
        return Grid([], [], [])
    operations = set(store.operations())
    ((stretch,),) = Phases(store, []).stretches.values()
    rows = []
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
        rows.append((row, figures))
    rows = in_reading_order(rows, lambda row: _badness(*row))
    if has_total := len(operations) > 1:
        total = total_row(store, (row.name for row in table.rows), label="all requests")
        rows.append((Row(total.summary.operation, Kind.COMBINED, {}), total))
    columns, texts = supported_table([figures for _, figures in rows])
    lines = [_line(row, columns[1:], cells[1:]) for (row, _), cells in zip(rows, texts, strict=True)]
    last = lines.pop() if has_total else None
    return Grid(columns[1:], [], lines, note_on_samples(table.rows), last)


def _badness(row: Row, figures: Figures) -> tuple[float, ...]:
    """A task takes as long as all its requests, so it follows them."""
    errors, time_us = badness(figures)
    return errors, row.kind is Kind.REQUEST, time_us


def _line(row: Row, titles: list[str], texts: list[str]) -> Line:
    groups = [[Cell(with_mark(row, title, text), False)] for title, text in zip(titles, texts, strict=True)]
    return Line(row.name, TAGS.get(row.kind, ""), "", False, groups)


def _count_in(store: LatencyStore, name: str, kind: Kind, first: int, stop: int) -> int:
    if kind is Kind.TASK:  # its times may be a sample
        ends = store.tasks.ends(name, first, stop)
        return ends.completed + ends.failed
    return times_of_subject(store, name, kind, first, stop).total
