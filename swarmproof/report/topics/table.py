"""The table of percentiles, the same for a plan, plain Locust, report.html and Locust's own report."""

from collections.abc import Sequence
from typing import Final

from swarmproof.core.details import wants_details
from swarmproof.core.listing import name_some
from swarmproof.records.breakdown.figures import Figures
from swarmproof.records.measurements.histogram import supports
from swarmproof.records.measurements.latency.store import LatencyStore
from swarmproof.records.measurements.latency.summary import Summary
from swarmproof.records.measurements.latency_recorder import RESPONSE, SERVICE
from swarmproof.report.changes.detection import FACTOR, NOTICEABLE_US
from swarmproof.report.names import short_name
from swarmproof.report.numbers import count, rate, some, times_of
from swarmproof.report.topics.generator import lateness_text

COLUMNS: Final = (
    "operation", "count", "failed", "unknown", "rate/s", "p50", "p90", "p95", "p99", "p99.9", "p99.99", "max"
)  # fmt: skip
_PERCENTS: Final = (50, 90, 95, 99, 99.9, 99.99)
_CELL: Final = 9
#: The table and the summary then fit on one tall screen.
MAX_ROWS: Final = 30
#: So many of them are kept for the busiest names, which URLs that each failed once would displace.
_BUSIEST: Final = 20


def cells(summary: Summary) -> list[str]:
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
    """Return columns and rows as `cells` does, but only with the percentiles that their counts support."""
    return supported_table([Figures.of(store, name, kind) for name in names])


def supported_table(figures: Sequence[Figures]) -> tuple[list[str], list[list[str]]]:
    """Return the columns and rows of any figures, with a dash for each percentile that has too few values."""

    def unsupported(timed: int) -> set[str]:
        return {f"p{percent}" for percent in _PERCENTS if not supports(timed, percent)}

    omitted = unsupported(max((timed for _, timed in figures), default=0))
    columns, rows = [column for column in COLUMNS if column not in omitted], []
    for summary, timed in figures:
        texts = dict(zip(COLUMNS, cells(summary), strict=True)) | dict.fromkeys(unsupported(timed), "–")
        rows.append([texts[column] for column in columns])
    return columns, rows


def sent_late(store: LatencyStore) -> list[str | None]:
    """Return the names whose service times differ noticeably from their response times."""

    def differs(name: str | None) -> bool:
        response, service = (store.histogram(name, kind).percentiles_us(_PERCENTS) for kind in (RESPONSE, SERVICE))
        return any(
            due_us > min(FACTOR * sent_us, sent_us + NOTICEABLE_US)
            for due_us, sent_us in zip(response, service, strict=True)
        )

    return list(filter(differs, names_with_total(store)))


def table_lines(summaries: Sequence[Summary]) -> list[str]:
    """Head and rows as aligned text; [] without rows."""
    return aligned([COLUMNS, *map(cells, summaries)]) if summaries else []


def console_table(store: LatencyStore, *, with_total: bool = True) -> list[str]:
    """Without `--details`, names are shortened, and only the busiest and those with the most failures have a row."""
    rows = [store.summary(name) for name in store.operations()]
    total = [store.summary()] if with_total and rows[1:] else []
    if wants_details() or not rows:
        return table_lines(rows + total) + _notes(store, rows)
    others = sorted(rows, key=lambda row: row.count, reverse=True)[_BUSIEST:]
    others.sort(key=lambda row: row.failed + row.unknown, reverse=True)
    omitted = {row.operation for row in others[MAX_ROWS - _BUSIEST :]}
    shown = [row for row in rows if row.operation not in omitted] + total
    lines = aligned([COLUMNS, *([short_name(name), *figures] for name, *figures in map(cells, shown))])
    if omitted:
        advice = "; if URLs differ only in their values, group them with name=" * any("/" in name for name in omitted)
        lines.append(f"not shown: {some(len(omitted), 'more name')} (--details){advice}")
    return lines + _notes(store, [row for row in rows if row.operation not in omitted])


def _notes(store: LatencyStore, rows: Sequence[Summary]) -> list[str]:
    return [*_intervals_note(store, rows), *filter(None, [lateness_text(store)])]


def _intervals_note(store: LatencyStore, rows: Sequence[Summary]) -> list[str]:
    names = [row.operation for row in rows if store.pushes(row.operation).intervals]
    if not names:
        return []
    verb = "are" if all(map(store.has_only_intervals, names)) else "include"
    return [
        f"the times of {name_some(list(map(short_name, names)))} {verb} waits for the next push, not response times"
    ]


def aligned(rows: Sequence[Sequence[str]], *, fits_cells: bool = False) -> list[str]:
    """Names at the left and figures at the right of their columns, which `fits_cells` widens as needed."""
    widths = [max(_CELL - 1, *map(len, column)) if fits_cells else _CELL - 1 for column in zip(*rows, strict=True)][1:]
    width = max(len(row[0]) for row in rows)
    # A number that fills its cell still keeps a space before it.
    return [row[0].ljust(width) + "".join(map(" {:>{}}".format, row[1:], widths)) for row in rows]
