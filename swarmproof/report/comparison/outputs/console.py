"""Comparisons and trends as plain lines for a terminal or a log."""

import textwrap
from collections.abc import Iterable, Sequence
from typing import Any, Final

from swarmproof.core.listing import and_more
from swarmproof.core.redaction import redact
from swarmproof.report.comparison.change import KEPT, Outcome
from swarmproof.report.comparison.outputs.tables import (
    MOST_SUBJECTS,
    Table,
    footnotes,
    names_table,
    pair_tables,
    runs_table,
)
from swarmproof.report.comparison.periods import Timing
from swarmproof.report.comparison.result.of_pair import PairResult
from swarmproof.report.comparison.result.of_trend import TrendResult
from swarmproof.report.comparison.result.opening import MOST_LINES, Opening
from swarmproof.report.numbers import utc_time
from swarmproof.report.text.closing import WIDTH
from swarmproof.report.text.lines import labelled
from swarmproof.report.topics.table import aligned

#: The table of medians has as many runs as leave this much room for the names.
_NAME_WIDTH: Final = 24


def comparison_lines(result: PairResult) -> list[str]:
    """The whole comparison, without a final newline."""
    found = result.comparison
    lines = _opening_lines(result.opening)
    for outcome in result.outcomes:
        lines += gate_lines(outcome, with_passed=found.timing is not Timing.SEPARATE)
    lines += _labelled("next", result.steps)
    lines += ["", *wrapped_lines("A", _run_text(found.a)), *wrapped_lines("B", _run_text(found.b))]
    for table in pair_tables(result):
        lines += _table_lines(table)
    sameness = [] if found.differences else [found.sameness]
    return [*lines, "", *_notes(found.notes), *_labelled("note", [*sameness, *footnotes(result)])]


def trend_lines(result: TrendResult) -> list[str]:
    trend = result.trend
    column = max(len("999.99 s"), *map(len, trend.ticks())) + 2
    last_runs = max(2, (WIDTH - _NAME_WIDTH) // column)
    lines = [*_table_lines(names_table(result, last_runs)), *_table_lines(runs_table(trend))]
    notes = [*_labelled("note", trend.sentences), *_notes(trend.notes())]
    return [*_opening_lines(result.opening), *lines, *([""] if notes else []), *notes]


def _opening_lines(opening: Opening) -> list[str]:
    return [part for line in opening.lines for part in wrapped_lines(line.label, line.text)]


def _notes(notes: Sequence[str]) -> list[str]:
    return _labelled("note", [*notes[:MOST_SUBJECTS], and_more(len(notes) - MOST_SUBJECTS, after=" notes")])


def _labelled(label: str, texts: Iterable[str]) -> list[str]:
    return [line for text in texts for line in wrapped_lines(label, text)]


def wrapped_lines(label: str, text: str) -> list[str]:
    head = labelled(label, "")
    return textwrap.wrap(
        redact(text), WIDTH, initial_indent=head, subsequent_indent=" " * len(head), break_on_hyphens=False
    )


def gate_lines(outcome: Outcome, *, with_passed: bool) -> list[str]:
    """The outcome of a limit, in one line if it fits and otherwise by clause. `with_passed` adds the closest names."""
    head = labelled("fail-if", f"{outcome.label:<7} ")
    clauses = [text] if len(head + (text := redact(outcome.text))) <= WIDTH else text.split("; ")
    passed = [one for one in outcome.worst_names() if with_passed and one.outcome == KEPT]
    clauses += [redact(f"passed: {one.name} {one.text}") for one in passed[:MOST_LINES]]
    clauses += [and_more(len(passed) - MOST_LINES, before="passed: ")]
    wrapper = textwrap.TextWrapper(WIDTH - len(head), subsequent_indent="  ", break_on_hyphens=False)
    # A paired change stays on one line with its interval.
    clauses = [one if len(one) <= wrapper.width else one.replace("), paired ", "),\n  paired ") for one in clauses]
    first, *rest = (line for clause in clauses for part in clause.split("\n") for line in wrapper.wrap(part))
    return [head + first, *(" " * len(head) + line for line in rest)]


def _run_text(run: dict[str, Any]) -> str:
    return "  ".join(filter(None, [run["name"], run["headline"], about_run(run)]))


def about_run(run: dict[str, Any]) -> str:
    """Return the title, seed and start of an `identity`."""
    seed = "" if run["seed"] is None else f"seed {run['seed']}"
    return ", ".join(filter(None, [run["title"], seed, utc_time(run["start_time"])]))


def _table_lines(whole: Table) -> list[str]:
    """Only the first row of a subject names it. A name that would make the table too wide gets its own line."""
    table = whole.shortened()
    if not table.rows:
        return []

    def lines_of(rows: Iterable[Sequence[str]]) -> list[str]:
        padded = aligned([table.head, *rows], fits_cells=True, left=table.left, least_width=0, gap="  ")
        return [line.rstrip() for line in padded]

    names = [row[0] * (not place) for subject in table.subjects() for place, row in enumerate(subject)]
    unnamed = lines_of(["", *row[1:]] for row in table.rows)
    room = len(table.head[0]) + max(0, WIDTH - max(map(len, unnamed)))
    named = [[name * (len(name) <= room), *row[1:]] for name, row in zip(names, table.rows, strict=True)]
    head, *rows = lines_of(named)
    lines = ["", head]
    for name, line in zip(names, rows, strict=True):
        lines += [*textwrap.wrap(redact(name), WIDTH), line] if len(name) > room else [line]
    return [*lines, table.more] if table.more else lines
