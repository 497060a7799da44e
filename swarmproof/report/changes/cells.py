"""The table of changes as text, for the page and for Markdown."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from typing import Final, NamedTuple

from swarmproof.judge.limit_language.limits import AFTER, BEFORE, DURING
from swarmproof.judge.limit_language.statistics import least_samples
from swarmproof.report.changes.detection import NOTICEABLE_US, Change, Measure
from swarmproof.report.changes.subjects import Kind
from swarmproof.report.changes.table import ChangeTable, Figures, Row
from swarmproof.report.numbers import ABOUT, AT_LEAST, TABLE_PERCENTS, count, duration, rate

TAGS: Final = {Kind.TASK: "task", Kind.PUSH: "push", Kind.INTERVALS: "push interval"}
_SAMPLE_MARKS: Final = {f"p{percent}": ABOUT for percent in TABLE_PERCENTS} | {"max": AT_LEAST}
_OF_SAMPLES: Final = f"{ABOUT} and {AT_LEAST} mark task times that come from a sample."
_OF_SECONDS: Final = "Phases consist of whole seconds, so the figures during a fault are estimates."


class Cell(NamedTuple):
    text: str
    is_worse: bool


class Line(NamedTuple):
    """A row. `groups` has a cell for each phase below each title."""

    name: str
    tag: str
    change: str
    is_major: bool
    groups: list[list[Cell]]


class Grid(NamedTuple):
    """`phases` is empty for a run without faults."""

    titles: list[str]
    phases: list[str]
    lines: list[Line]
    #: Which figures are estimates; "" if none is.
    note: str = ""
    total: Line | None = None


class _Group(NamedTuple):
    title: str
    text: Callable[[Figures], str]
    measure: Measure | None = None


def time_text(time_us: float | None) -> str:
    return "–" if time_us is None else duration(time_us)


def number_text(value: float) -> str:
    """Format a factor, or a rate in a sentence: `0.033`, `2.5`, `14`, `1 200`."""
    return count(round(value)) if value >= 9.95 or not value else f"{value:#.2g}"


def share_text(share: float) -> str:
    """Only none is 0%, and only all is 100%."""
    return "<1%" if 0 < share < 0.01 else ">99%" if 0.99 < share < 1 else f"{share:.0%}"


def with_mark(row: Row, column: str, text: str) -> str:
    """Put the mark of its column before the text of a cell, if the row's times come from a sample."""
    return _SAMPLE_MARKS.get(column, "") + text if row.is_sampled and text != "–" else text


def note_on_samples(rows: Iterable[Row]) -> str:
    return _OF_SAMPLES * any(row.is_sampled for row in rows)


def failure_share(row: Row, phase: str, about: str) -> str:
    """Return the share of errors, after `about` if it is an estimate. Whole seconds blur the edges of a fault."""
    figures = row.phases[phase]
    if phase != DURING or figures.error_ratio == 1:
        return share_text(figures.error_ratio)
    text = share_text(figures.undiluted_error_ratio)
    return about * text[0].isdigit() + text


def grid_of(table: ChangeTable) -> Grid:
    """Return the table of a run with faults. Columns that would have only zeros or dashes are left out."""
    every = [figures for row in table.rows for figures in row.phases.values()]
    groups = [_Group("successes/s", lambda figures: rate(figures.ok_per_s), Measure.RATE)]
    if any(figures.errors for figures in every):
        title = "failed or unknown" if any(figures.unknown for figures in every) else "failed"
        groups.append(_Group(title, lambda figures: count(figures.errors) if figures.count else "–", Measure.FAILURES))
    if any(figures.p50_us for figures in every):
        groups.append(_Group("p50", lambda figures: time_text(figures.p50_us), Measure.MEDIAN))
    if any(sum(not figures.p99_us for figures in row.phases.values()) < len(row.phases) / 2 for row in table.rows):
        groups.append(_Group("p99", lambda figures: time_text(figures.p99_us)))
    if any(figures.max_us for figures in every):
        groups.append(_Group("max", lambda figures: time_text(figures.max_us), Measure.WAITS))
    rows = _without_repeating_tasks(table.rows)
    note = f"{_OF_SECONDS} {note_on_samples(rows)}".rstrip()
    return Grid([group.title for group in groups], list(table.phases_s), [_line(row, groups) for row in rows], note)


def _without_repeating_tasks(rows: Sequence[Row]) -> list[Row]:
    """Leave out each task whose row says what that of one request says. No record tells which requests a task sent."""

    def counts(row: Row) -> tuple[tuple[int, int], ...]:
        return tuple((figures.count, figures.errors) for figures in row.phases.values())

    requests = defaultdict(list)
    for row in rows:
        if row.kind is Kind.REQUEST:
            requests[counts(row)].append(row)

    def repeats(task: Row) -> bool:
        alike = requests.get(counts(task), [])
        return len(alike) == 1 and not _is_worse(task, alike[0])

    return [row for row in rows if not (row.kind is Kind.TASK and repeats(row))]


def _is_worse(task: Row, request: Row) -> bool:
    pairs = zip(task.phases.values(), request.phases.values(), strict=True)
    extra_us = ((whole.p50_us or whole.max_us or 0) - (part.p50_us or part.max_us or 0) for whole, part in pairs)
    has_own_change = bool(task.major(*Measure)) and not request.major(*Measure)
    return has_own_change or max(extra_us) >= NOTICEABLE_US


def _line(row: Row, groups: list[_Group]) -> Line:
    worse = {(change.measure, change.phase) for change in row.changes}
    cells = [
        [
            Cell(with_mark(row, group.title, group.text(figures)), (group.measure, phase) in worse)
            for phase, figures in row.phases.items()
        ]
        for group in groups
    ]
    summary, is_major = _summary(row), bool(row.major(*Measure))
    if row.not_recovered:
        summary = f"not recovered; {summary}" if is_major else "not recovered"
    return Line(row.name, TAGS.get(row.kind, ""), summary, is_major or row.not_recovered, cells)


def _summary(row: Row) -> str:
    if row.changes:
        shown = [change for change in row.changes if change.is_major] or row.changes[:1]
        during, after = (
            next((_change_text(row, change) for change in shown if change.phase == phase), "")
            for phase in (DURING, AFTER)
        )
        after = "also" if after == during else after
        return ", ".join(filter(None, [during, after and f"{after} after"]))
    if DURING not in row.phases:
        return ""
    if row.final_p50_us:
        return "slower at the end"
    seen = [phase for phase, figures in row.phases.items() if figures.count]
    if BEFORE not in seen:
        return "none before"
    if seen == [BEFORE]:
        return "only before"
    is_rare = min(row.phases[BEFORE].count, row.phases[DURING].count) < least_samples(50)
    return "too few to tell" if is_rare else "not clearly worse"


def _change_text(row: Row, change: Change) -> str:
    figures, is_interval = row.phases[change.phase], row.kind is Kind.INTERVALS
    match change.measure:
        case Measure.FAILURES:
            amount = failure_share(row, change.phase, ABOUT) if change.is_major else count(figures.errors)
            return f"{amount} {'failed' if figures.failed else 'unknown'}"
        case Measure.REDIRECTS:
            return f"{count(figures.redirected)} redirected"
        case Measure.MEDIAN:
            return f"{ABOUT * row.is_sampled}{number_text(change.size)}× {'as long' if is_interval else 'slower'}"
        case Measure.WAITS:
            return f"{'gaps' if is_interval else 'waits'} up to {AT_LEAST * row.is_sampled}{time_text(figures.max_us)}"
        case Measure.RATE:
            return f"{share_text(change.size)} fewer"
