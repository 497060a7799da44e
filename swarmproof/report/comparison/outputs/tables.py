"""The tables of a comparison or a trend, as cells. Every row names its subject, and the worst subjects come first."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import groupby
from typing import Final

from swarmproof.core.labels import labels_text
from swarmproof.core.listing import and_more
from swarmproof.judge.outages.recovery import bound_over_faults
from swarmproof.records.measurements.histogram import supports
from swarmproof.report.changes.cells import time_text
from swarmproof.report.comparison.changed_ends import CHANGED_END_COLUMNS, changed_end_rows
from swarmproof.report.comparison.compared_metrics import MetricPair
from swarmproof.report.comparison.comparing import PERCENTILES, OperationPair
from swarmproof.report.comparison.estimates import TOO_FEW
from swarmproof.report.comparison.figures import with_ends
from swarmproof.report.comparison.result.of_pair import PairResult
from swarmproof.report.comparison.result.of_trend import TrendResult
from swarmproof.report.comparison.result.opening import ALL_REQUESTS, MOST_LINES, times
from swarmproof.report.comparison.trend_of_runs import RunRow, Trend
from swarmproof.report.numbers import count, duration, rate
from swarmproof.report.topics.metrics import shown

#: The requests, metrics or runs of a table in the console and in Markdown. The page and JSON have all.
MOST_SUBJECTS: Final = 10
_FIGURE_COLUMNS: Final = ("figure", "A", "B", "B / A", "B is")
#: In place of `TOO_FEW`, when it is time that is lacking.
_TOO_SHORT: Final = "too short a load to tell"


@dataclass(frozen=True, slots=True)
class Table:
    """`key` is the id of its section in a page."""

    key: str
    title: str
    head: Sequence[str]
    rows: Sequence[Sequence[str]]
    #: The places of the columns that hold words.
    left: tuple[int, ...] = (0,)
    #: The rows of all subjects together, which are never left out.
    total: Sequence[Sequence[str]] = ()
    #: False if a cell may hold more than names, figures and our own words.
    is_public: bool = True
    #: Whether adjacent rows with the same first cell are of one subject.
    is_grouped: bool = False
    #: The count of the subjects that `shortened` has left out.
    more: str = ""

    def subjects(self) -> list[list[Sequence[str]]]:
        """Return the rows of each."""
        if not self.is_grouped:
            return [[row] for row in self.rows]
        return [list(rows) for _, rows in groupby(self.rows, key=lambda row: row[0])]

    def shortened(self) -> Table:
        subjects = self.subjects()
        rows = [row for subject in subjects[:MOST_SUBJECTS] for row in subject]
        more = and_more(len(subjects) - MOST_SUBJECTS, after="; the page (--html) has all", number=count)
        return replace(self, rows=[*rows, *self.total], total=(), more=more)


def worst_first(result: PairResult) -> list[OperationPair]:
    """Return the requests that both runs have: those whose times changed most, those that fail more, and the others."""
    order = result.opening.places()

    def rank(pair: OperationPair) -> tuple[bool, float, int]:
        place = order.get(pair.operation, len(order))
        before, after = ((pair.failed[side] + pair.unknown[side]) / max(1, pair.count[side]) for side in (0, 1))
        return place >= MOST_LINES, min(0.0, before - after) * (place >= MOST_LINES), place

    return sorted((pair for pair in result.comparison.operations if not pair.is_total), key=rank)


def pair_tables(result: PairResult, *, is_whole: bool = False) -> list[Table]:
    """`is_whole` adds the metrics and checks that only the page has room for."""
    found = result.comparison
    requests = [row for pair in worst_first(result) for row in _request_rows(pair, result)]
    total = [row for pair in found.operations if pair.is_total for row in _request_rows(pair, result)]
    order = result.opening.places()
    metrics = sorted(found.metrics, key=lambda pair: order.get(pair.label, len(order)))
    of_metrics = [row for pair in metrics if is_whole or pair.is_brief for row in _metric_rows(pair, result)]
    recovery = [[row["words"], *(_spread(row[run], row["figure"]) for run in "ab")] for row in found.recovery]
    checks = [
        [row["check"], *(_verdict(row, side) if is_whole else row[side] for side in "ab")]
        for row in sorted(found.checks, key=lambda row: row["a"] == row["b"])
        if is_whole or row["a"] != row["b"]
    ]
    alone = [[name, f"only in {side}"] for side, names in (("A", found.only_a), ("B", found.only_b)) for name in names]
    settings = [[entry.what, entry.a, entry.b] for entry in found.differences]
    ends = changed_end_rows(found.changed_ends)
    tables = [
        Table("operations", "Requests", ("request", *_FIGURE_COLUMNS), requests, (0, 1, 5), total, is_grouped=True),
        Table("alone", "New and missing requests", ("request", "runs"), alone if is_whole else [], (0, 1)),
        Table("ends", "Requests that now end elsewhere", CHANGED_END_COLUMNS, ends, (0, 1), is_grouped=True),
        Table("ledgers", "Ledgers", ("ledger", "A", "B"), found.ledgers),
        Table("recovery", "Recovery", ("recovery (min / median / max)", "A", "B"), recovery),
        Table("metrics", "Metrics", ("metric", *_FIGURE_COLUMNS), of_metrics, (0, 1, 5), is_grouped=True),
        Table("checks", "Checks", ("check", "A", "B"), checks, (0, 1, 2), is_public=not is_whole),
        Table("differences", "Settings that differ", ("setting", "A", "B"), settings, (0, 1, 2), is_public=False),
    ]
    return [table for table in tables if table.rows]


def footnotes(result: PairResult) -> list[str]:
    """Return what the last column of the figures means."""
    found = result.comparison
    words = {one.says for pair in found.operations for one in pair.percentiles if _is_shown(pair, one.name)}
    rule = f"{_says(TOO_FEW, result)}: {result.rule}"
    return [found.about] * bool(words - {TOO_FEW}) + [rule] * (TOO_FEW in words)


def _says(says: str, result: PairResult) -> str:
    return _TOO_SHORT if says == TOO_FEW and result.is_short else says


def _is_shown(pair: OperationPair, percentile: str) -> bool:
    return supports(max(pair.timed), PERCENTILES[percentile])


def _request_rows(pair: OperationPair, result: PairResult) -> Iterator[list[str]]:
    """A percentile is shown only for a run that has a value beyond it."""
    name = ALL_REQUESTS if pair.is_total else pair.operation
    yield [name, "count", *map(count, pair.count), "", ""]
    yield [name, "rate/s", *map(rate, pair.rate), times(pair.rate_ratio), ""]
    for figure, numbers in (("failed", pair.failed), ("unknown", pair.unknown)):
        if any(numbers):
            yield [name, figure, *map(count, numbers), "", ""]
    for one in pair.percentiles:
        if _is_shown(pair, one.name):
            has = [supports(size, PERCENTILES[one.name]) for size in pair.timed]
            both = (duration(us) if is_known else "–" for us, is_known in zip((one.a_us, one.b_us), has, strict=True))
            says = with_ends(_says(one.says, result), one.low, one.high, one.paired)
            yield [name, one.name, *both, times(one.ratio if all(has) else None), says]


def _metric_rows(pair: MetricPair, result: PairResult) -> Iterator[list[str]]:
    yield [pair.label, "count", *map(count, pair.count), "", ""]
    if any(pair.failed):
        yield [pair.label, "failed", *map(count, pair.failed), "", ""]
    for one in pair.figures:
        both = (shown(value, is_time=pair.is_time) for value in (one.a, one.b))
        says = with_ends(_says(one.says, result), one.low, one.high, one.paired)
        yield [pair.label, one.name, *both, times(one.ratio), says]


def _verdict(row: dict[str, str], side: str) -> str:
    reason = row.get(f"reason_{side}")
    return f"{row[side]}: {reason}" if reason else row[side]


def _spread(figures: dict[str, float] | None, name: str) -> str:
    if figures is None:
        return "–"
    bound = bound_over_faults(name, figures)
    if figures["count"] == 1:
        return f"{bound}{figures['max']:.2f} s"
    low, middle, high = (f"{figures[which]:.2f}" for which in ("min", "median", "max"))
    return f"{bound}{low} / {middle} / {high} s ({figures['count']:.0f} faults)"


def names_table(result: TrendResult, last_runs: int) -> Table:
    """Return the median of each request in so many of the newest runs."""
    trend = result.trend
    rows = [
        [one.name, *map(time_text, one.times_us["p50"][-last_runs:])]
        for one in trend.names
        if any(one.times_us["p50"][-last_runs:])
    ]
    head = f"p50 by {trend.axis}", *trend.ticks()[-last_runs:]
    return Table("medians", "The median of each request", head, rows)


def runs_table(trend: Trend) -> Table:
    """The newest run is first. Columns that are empty, or have one plan, are left out."""
    rows = [_run_cells(row) for row in reversed(trend.runs)]
    unused = {name for name in ("p99.9", "first write", "labels") if all(row[name] in ("–", "") for row in rows)}
    unused |= {"plan"} if len({row["plan"] for row in rows}) == 1 else set()
    head = [name for name in rows[0] if name not in unused]
    left = tuple(place for place, name in enumerate(head) if name in ("run", "started", "plan", "verdict", "labels"))
    return Table("runs", "Runs", head, [[row[name] for name in head] for row in rows], left)


def _run_cells(row: RunRow) -> dict[str, str]:
    return {
        "run": row.name,
        "started": row.when,
        "plan": row.plan,
        "verdict": row.headline or row.verdict.upper(),
        "count": count(row.count),
        "failed": count(row.failed),
        "rate/s": rate(row.rate),
        **{f"p{percent}": time_text(row.shown_us(percent)) for percent in (50, 99, 99.9)},
        "first write": "–" if row.first_ack_s is None else f"{row.first_ack_s:.2f} s",
        "labels": labels_text(row.labels),
    }
