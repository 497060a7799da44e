"""The table of percentiles, the same for a plan, plain Locust, report.html and Locust's own report."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from typing import Final

from swarmproof.core.details import wants_details
from swarmproof.core.listing import name_some
from swarmproof.records.breakdown.figures import Figures
from swarmproof.records.measurements.histogram import supports
from swarmproof.records.measurements.latency.store import LatencyStore
from swarmproof.records.measurements.latency.summary import Summary
from swarmproof.records.measurements.latency_recorder import RESPONSE, SERVICE
from swarmproof.records.measurements.request_names import is_folded
from swarmproof.records.measurements.roles import Role
from swarmproof.report.changes.detection import FACTOR, NOTICEABLE_US
from swarmproof.report.names import short_name
from swarmproof.report.numbers import TABLE_PERCENTS, count, rate, some, times_of
from swarmproof.report.topics.generator import lateness_text
from swarmproof.report.topics.worst_rows import GLANCE_ROWS, badness, in_reading_order, worst_names

COLUMNS: Final = (
    "operation", "count", "failed", "unknown", "rate/s", "p50", "p90", "p95", "p99", "p99.9", "p99.99", "max"
)  # fmt: skip
_CELL: Final = 9
#: The table and the summary then fit on one tall screen.
MAX_ROWS: Final = 30
#: The console has these only with `--details`.
_DETAILED_COLUMNS: Final = ("p90", "p99.99")


def _cells(summary: Summary) -> list[str]:
    """One row, below COLUMNS."""
    percentiles = (summary.p50_us, summary.p90_us, summary.p95_us, summary.p99_us, summary.p999_us, summary.p9999_us)
    counts = [count(number) for number in (summary.count, summary.failed, summary.unknown)]
    return [summary.operation, *counts, rate(summary.rate), *times_of(summary, (*percentiles, summary.max_us))]


def names_with_total(store: LatencyStore) -> list[str | None]:
    """The operations, followed by None for their total if there are several."""
    names = store.operations()
    return [*names, None] if len(names) > 1 else [*names]


def percentile_table(
    store: LatencyStore, names: Sequence[str | None], kind: str = RESPONSE
) -> tuple[list[str], list[list[str]]]:
    """Return the `supported_table` of these names, in reading order. None stands for all requests, which come last."""
    rows = in_reading_order([Figures.of(store, name, kind) for name in names if name is not None], badness)
    return supported_table([*rows, total_row(store, names, kind)] if None in names else rows)


def total_row(store: LatencyStore, names: Iterable[str | None], kind: str = RESPONSE, label: str = "all") -> Figures:
    """Return the figures of all requests. Beside a row of connections among `names`, the label excludes these."""
    summary, timed = Figures.of(store, None, kind)
    has_connections = not set(store.rows_in(Role.CONNECT)).isdisjoint(names)
    return Figures(replace(summary, operation="all but connects" if has_connections else label), timed)


def supported_table(figures: Sequence[Figures], without: Collection[str] = ()) -> tuple[list[str], list[list[str]]]:
    """Return the columns and rows of any figures, with a dash for each percentile that has too few values.

    A percentile that no row supports has no column, and neither have those in `without`.
    """

    def unsupported(timed: int) -> set[str]:
        return {f"p{percent}" for percent in TABLE_PERCENTS if not supports(timed, percent)}

    omitted = unsupported(max((timed for _, timed in figures), default=0)).union(without)
    columns, rows = [column for column in COLUMNS if column not in omitted], []
    for summary, timed in figures:
        texts = dict(zip(COLUMNS, _cells(summary), strict=True)) | dict.fromkeys(unsupported(timed), "–")
        rows.append([texts[column] for column in columns])
    return columns, rows


def sent_late(store: LatencyStore) -> list[str | None]:
    """Return the names whose service times differ noticeably from their response times."""

    def differs(name: str | None) -> bool:
        response, service = (store.histogram(name, kind).percentiles_us(TABLE_PERCENTS) for kind in (RESPONSE, SERVICE))
        return any(
            due_us > min(FACTOR * sent_us, sent_us + NOTICEABLE_US)
            for due_us, sent_us in zip(response, service, strict=True)
        )

    return list(filter(differs, names_with_total(store)))


def console_table(store: LatencyStore, *, with_total: bool = True) -> list[str]:
    """Return the aligned rows and their notes. Without `--details`, a long table is shortened, and so are its names."""
    if not (every := {name: Figures.of(store, name) for name in store.operations()}):
        return []
    is_brief = not wants_details()
    connections = _plain_connections(store, [figures.summary for figures in every.values()]) if is_brief else set()
    rows = [figures for name, figures in every.items() if name not in connections]
    names = worst_names(rows, MAX_ROWS if is_brief else len(rows))
    shown, omitted = [every[name] for name in names], every.keys() - connections - set(names)
    total = [total_row(store, names)] if with_total and len(every) > 1 else []
    columns, texts = supported_table(shown + total, _DETAILED_COLUMNS if is_brief else ())
    lines = aligned([columns, *([short_name(name) if is_brief else name, *cells] for name, *cells in texts)])
    return lines + _omission_note(omitted) + _notes(store, [figures.summary for figures in shown])


def _plain_connections(store: LatencyStore, rows: Sequence[Summary]) -> set[str]:
    """Return the rows of connections that a long table of requests can do without."""
    names = set(store.rows_in(Role.CONNECT))
    if len(rows) <= GLANCE_ROWS or len(names) == len(rows):
        return set()
    return {row.operation for row in rows if row.operation in names and not (row.failed or row.unknown)}


def _omission_note(omitted: Collection[str]) -> list[str]:
    advice = "; if URLs differ only in their values, group them with name=" * any("/" in name for name in omitted)
    return [f"not shown: {some(len(omitted), 'more name')} (--details){advice}"] if omitted else []


def _notes(store: LatencyStore, rows: Sequence[Summary]) -> list[str]:
    names = (row.operation for row in rows)
    return [*_intervals_note(store, names), *filter(None, [lateness_text(store), folding_text(store)])]


def folding_text(store: LatencyStore) -> str:
    """Each process limits its own names, so one may have folded a name that another has kept."""
    if len(+store.whole_run.by_process) < 2 or not any(map(is_folded, store.operations())):
        return ""
    return "counts by name are lower bounds, because each worker folds its own further names into a shared row"


def listeners_note(store: LatencyStore) -> list[str]:
    names = store.listeners.operations()
    return [f"not in the table: the requests of test_start and test_stop ({name_some(names, 2)})"] if names else []


def table_notes(store: LatencyStore) -> list[str]:
    """Return the notes on a table of all names, except those on lateness and on folded names."""
    return _intervals_note(store, store.operations()) + listeners_note(store)


def _intervals_note(store: LatencyStore, shown: Iterable[str]) -> list[str]:
    names = [name for name in shown if store.pushes(name).intervals]
    if not names:
        return []
    verb = "are" if all(map(store.has_only_intervals, names)) else "include"
    return [
        f"the times of {name_some(list(map(short_name, names)))} {verb} waits for the next push, not response times"
    ]


def aligned(
    rows: Sequence[Sequence[str]],
    *,
    fits_cells: bool = False,
    left: Collection[int] = (0,),
    least_width: int = _CELL - 1,
    gap: str = " ",
) -> list[str]:
    """The columns in `left` begin at the left. The first fits its names, and `fits_cells` also widens the others."""
    first, *others = (max(map(len, column)) for column in zip(*rows, strict=True))
    widths = [first, *(max(least_width, width) if fits_cells else least_width for width in others)]
    form = gap.join(f"{{:{'<' if place in left else '>'}{width}}}" for place, width in enumerate(widths))
    return [form.format(*row) for row in rows]
