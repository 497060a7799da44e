"""Comparisons and trends as plain lines for a terminal or a log."""

import textwrap
from typing import Final

from swarmproof.core.labels import labels_text
from swarmproof.core.listing import and_more
from swarmproof.core.redaction import redact
from swarmproof.judge.outages.recovery import bound_over_faults
from swarmproof.report.changes.cells import time_text
from swarmproof.report.comparison.change import KEPT, Outcome
from swarmproof.report.comparison.changed_ends import CHANGED_END_COLUMNS, changed_end_rows
from swarmproof.report.comparison.compared_metrics import metric_rows
from swarmproof.report.comparison.comparing import Comparison, OperationPair, Percentile
from swarmproof.report.comparison.figures import with_ends
from swarmproof.report.comparison.trend_of_runs import RunRow, Trend
from swarmproof.report.numbers import count, duration, rate
from swarmproof.report.text.lines import labelled

#: The part of the table of names that fits a terminal. `--json` has all of it.
_MOST_NAMES: Final = 20
_MOST_RUNS: Final = 10
_CONSOLE_WIDTH: Final = 120


def comparison_lines(found: Comparison) -> list[str]:
    """The whole comparison, without a final newline."""
    lines = [_run_line("A", found.a), _run_line("B", found.b)]
    operations = _figure_table("operation", "metric", [row for pair in found.operations for row in pair_rows(pair)])
    lines += ["", *operations] if operations else []
    if metrics := list(metric_rows([pair for pair in found.metrics if pair.is_brief])):
        lines += ["", *_figure_table("metric", "figure", metrics)]
    if found.changed_ends:
        lines += ["", *_table([*CHANGED_END_COLUMNS], changed_end_rows(found.changed_ends), left=(0, 1))]
    if found.recovery:
        rows = [[entry["words"], *(spread_of(entry[run], entry["figure"]) for run in "ab")] for entry in found.recovery]
        lines += ["", *_table(["recovery (min / median / max)", "A", "B"], rows, left=(0,))]
    if found.ledgers:
        lines += ["", *_table(["ledger", "A", "B"], found.ledgers, left=(0,))]
    lines += _differences(found)
    lines += [f"note    {note}" for note in found.notes]
    if found.operations:
        lines += ["", found.about]
    return lines


def _figure_table(subject: str, figure: str, rows: list[list[str]]) -> list[str]:
    """A name that would make the table too wide gets its own line."""
    head, left = [subject, figure, "A", "B", "B / A", "B is"], (0, 1, 5)
    unnamed = _table(head, [["", *row[1:]] for row in rows], left)
    room = len(subject) + _CONSOLE_WIDTH - max(map(len, unnamed), default=0)
    table = _table(head, [[row[0] if len(row[0]) <= room else "", *row[1:]] for row in rows], left)
    lines = table[:1]
    for (name, *_), line in zip(rows, table[1:], strict=True):
        lines += [*textwrap.wrap(name, _CONSOLE_WIDTH), line] if len(name) > room else [line]
    return lines


def wrapped_lines(label: str, text: str) -> list[str]:
    head = labelled(label, "")
    return textwrap.wrap(
        redact(text), _CONSOLE_WIDTH, initial_indent=head, subsequent_indent=" " * len(head), break_on_hyphens=False
    )


def gate_lines(outcome: Outcome, *, with_passed: bool) -> list[str]:
    """The outcome of a limit, in one line if it fits and otherwise by clause. `with_passed` lists those names too."""
    head = labelled("fail-if", f"{outcome.label:<7} ")
    clauses = [text] if len(head + (text := redact(outcome.text))) <= _CONSOLE_WIDTH else text.split("; ")
    clauses += [
        redact(f"passed: {one.name} {one.text}") for one in outcome.names if with_passed and one.outcome == KEPT
    ]
    wrapper = textwrap.TextWrapper(_CONSOLE_WIDTH - len(head), subsequent_indent="  ", break_on_hyphens=False)
    # A paired change stays on one line with its interval.
    clauses = [one if len(one) <= wrapper.width else one.replace("), paired ", "),\n  paired ") for one in clauses]
    first, *rest = (line for clause in clauses for part in clause.split("\n") for line in wrapper.wrap(part))
    return [head + first, *(" " * len(head) + line for line in rest)]


def _differences(found: Comparison) -> list[str]:
    """The checks, settings and request names in which the runs differ."""
    lines = []
    changed = [check for check in found.checks if check["a"] != check["b"]]
    if changed:
        rows = [[check["check"], check["a"], check["b"]] for check in changed]
        lines += ["", *_table(["check", "A", "B"], rows, left=(0, 1, 2))]
    if found.differences:
        rows = [[entry.what, entry.a, entry.b] for entry in found.differences]
        lines += ["", *_table(["setting", "A", "B"], rows, left=(0, 1, 2))]
    else:
        lines += ["", found.sameness]
    for label, names in (("A", found.only_a), ("B", found.only_b)):
        if names:
            lines.append(f"only in {label}: {', '.join(names)}")
    return lines


def _run_line(label: str, run: dict[str, object]) -> str:
    return f"{label}  {run['name']}  {run['headline']}  {run['title']}, seed {run['seed']}"


def pair_rows(pair: OperationPair) -> list[list[str]]:
    """One operation of a comparison as rows of cells."""
    rows = [
        [pair.operation, "count", count(pair.count[0]), count(pair.count[1]), "", ""],
        ["", "rate/s", rate(pair.rate[0]), rate(pair.rate[1]), times(pair.rate_ratio), ""],
    ]
    for name, numbers in (("failed", pair.failed), ("unknown", pair.unknown)):
        if any(numbers):
            rows.append(["", name, count(numbers[0]), count(numbers[1]), "", ""])
    return rows + [
        ["", one.name, *_both(pair, one), times(one.ratio), with_ends(one.says, one.low, one.high, one.paired)]
        for one in pair.percentiles
    ]


def _both(pair: OperationPair, one: Percentile) -> list[str]:
    """A dash for the run in which none of them has a response time."""
    return [duration(us) if ended and us else "–" for us, ended in zip((one.a_us, one.b_us), pair.count, strict=True)]


def times(ratio: float | None) -> str:
    return "–" if ratio is None else f"{ratio:.2f} x"


def spread_of(figures: dict[str, float] | None, name: str = "") -> str:
    if figures is None:
        return "–"
    bound = bound_over_faults(name, figures)
    if figures["count"] == 1:
        return f"{bound}{figures['max']:.2f} s"
    low, middle, high = (f"{figures[which]:.2f}" for which in ("min", "median", "max"))
    return f"{bound}{low} / {middle} / {high} s ({figures['count']:.0f} faults)"


def trend_lines(trend: Trend) -> list[str]:
    """One line per run, oldest first, then the sentences."""
    lines = _table(*trend_table(trend), left=(0, 1, 2, 10, 11))
    for row in trend.runs:
        lines += [f"note    {row.name}: {note}" for note in row.notes]
    for part in (_name_lines(trend), trend.sentences):
        lines += ["", *part] if part else []
    return lines


def trend_table(trend: Trend) -> tuple[list[str], list[list[str]]]:
    """Return the head and the rows of the table of runs."""
    head = ["started", "plan", "verdict", "count", "failed", "rate/s", "p50", "p99", "p99.9", "first write", "run"]
    if any(row.labels for row in trend.runs):
        return [*head, "labels"], [[*trend_row(row), labels_text(row.labels)] for row in trend.runs]
    return head, [trend_row(row) for row in trend.runs]


def _name_lines(trend: Trend) -> list[str]:
    """The median of each request name in the last runs."""
    timed = [one for one in trend.names if any(one.times_us["p50"])]
    rows = [
        [one.name, *(duration(time_us) if time_us else "–" for time_us in one.times_us["p50"][-_MOST_RUNS:])]
        for one in timed[:_MOST_NAMES]
    ]
    lines = _table([f"p50 by {trend.label or 'time'}", *trend.ticks()[-_MOST_RUNS:]], rows, left=(0,))
    return [*lines, *filter(None, [and_more(len(timed) - _MOST_NAMES, after=" names")])]


def trend_row(row: RunRow) -> list[str]:
    times_us = [time_text(row.shown_us(percent)) for percent in (50, 99, 99.9)]
    first_ack = f"{row.first_ack_s:.2f} s" if row.first_ack_s is not None else "–"
    verdict = row.headline or row.verdict.upper()
    return [
        row.when,
        row.plan,
        verdict,
        count(row.count),
        count(row.failed),
        rate(row.rate),
        *times_us,
        first_ack,
        row.name,
    ]


def _table(head: list[str], rows: list[list[str]], left: tuple[int, ...]) -> list[str]:
    """Aligned columns, two spaces apart; those in `left` begin at the left."""
    if not rows:
        return []
    widths = [max(len(row[place]) for row in [head, *rows]) for place in range(len(head))]

    def line(row: list[str]) -> str:
        cells = [
            cell.ljust(width) if place in left else cell.rjust(width)
            for place, (cell, width) in enumerate(zip(row, widths, strict=True))
        ]
        return "  ".join(cells).rstrip()

    return [line(head), *map(line, rows)]
