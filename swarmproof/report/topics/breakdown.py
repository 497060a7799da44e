"""The figures by user class and by stage as text, for the console, the page and Markdown."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from swarmproof.core.details import wants_details
from swarmproof.core.listing import name_some
from swarmproof.records.breakdown.table import USERS, Breakdown, StageRow
from swarmproof.records.loads.profile import REQUESTS
from swarmproof.report.names import short_name
from swarmproof.report.numbers import ABOUT, count, rate, some
from swarmproof.report.topics.table import aligned, supported_table
from swarmproof.report.topics.worst_rows import badness, in_reading_order

#: Without `--details`, each table has at most so many rows, so that the summary stays in view.
BRIEF_ROWS: Final = 12
#: The parts of ramps are further rows, which explain their stages.
BRIEF_PARTS: Final = 20
#: The console leaves these out, to make room for what was asked and sent.
_NOT_ON_CONSOLE: Final = ("p90", "p99.9", "p99.99")
NO_CLASSES: Final = "the records of this run do not say which class sent each request"
SHARED_SECONDS: Final = "requests are counted by the second, so their division among the stages is an estimate"


class Table(NamedTuple):
    columns: list[str]
    rows: list[list[str]]


def class_table(breakdown: Breakdown, most: int | None = None) -> Table:
    """Return a row for each of several classes. If they are more than `most`, the failing and the slowest are kept."""
    classes = breakdown.classes if len(breakdown.classes) > 1 else {}
    names = sorted(sorted(classes, key=lambda name: badness(classes[name]), reverse=True)[:most])
    names = in_reading_order(names, lambda name: badness(classes[name]))
    columns, rows = supported_table([classes[name] for name in names])
    return Table(["user class", *columns[1:]], [[name, *row[1:]] for name, row in zip(names, rows, strict=True)])


def stage_table(stages: Sequence[StageRow]) -> Table:
    """Return a row for each stage. The parts of a ramp are indented below it."""
    labelled = []
    for stage in stages:
        labelled += [(_label(stage), stage), *((f"  {_period(part)}", part) for part in stage.parts)]
    columns, rows = supported_table([stage.figures for _, stage in labelled])
    levels = ["asked", "sent", "ended"] if any(stage.ended is not None for stage in stages) else ["asked", "sent"]
    return Table(
        ["stage", *levels, *columns[1:]],
        [
            [label, *(_level(stage, level) for level in levels), *row[1:]]
            for (label, stage), row in zip(labelled, rows, strict=True)
        ],
    )


def _label(stage: StageRow) -> str:
    """`Shopper 1: 0–30 s`. A limit can name a stage by this number."""
    number = f"{stage.step.number}:" if stage.step.number else ""
    return " ".join(filter(None, (stage.schedule, number, _period(stage))))


def _period(stage: StageRow) -> str:
    """`0–30 s`, `30–60 s, ramp 10 to 50` or `60–90 s, 5 steps of 50 to 90`."""
    step = stage.step
    digits = 0 if stage.unit == USERS and not stage.schedule else 1  # a shape's steps are known only to the second
    text = f"{round(step.begin_s, digits):.10g}–{round(step.end_s, digits):.10g} s"
    levels = " to ".join(map(_planned, (step.first, step.last)))
    if step.absence:
        text += f", no {name_some(step.absence.absent, 2)}"
    if step.first == step.last:
        return text
    return f"{text}, {f'{step.joined} steps of' if step.joined > 1 else 'ramp'} {levels}"


def stage_levels(stage: StageRow) -> list[str]:
    """Return what a stage asked for, in a long and a short form: `10 to 50 requests/s` and `10→50`."""
    step = stage.step
    levels = list(dict.fromkeys(map(_planned, (step.first, step.last))))
    unit = f"{stage.unit}/s" if stage.unit != USERS else "user" + "s" * (levels != ["1"])
    return [f"{' to '.join(levels)} {unit}", ("→" if step.joined == 1 else "–").join(levels)]


def _planned(level: float) -> str:
    return count(round(level)) if level == round(level) else rate(level)


def _level(stage: StageRow, level: str) -> str:
    value: float | None = getattr(stage, level)
    if value is None:
        return "–"
    if stage.unit != USERS:
        is_estimate = (level, stage.unit) == ("sent", REQUESTS)  # the records have only the second of a request's end
        return f"{ABOUT * is_estimate}{rate(value)} {stage.unit}/s"
    return some(round(value), "user") if value == round(value) else f"{rate(value)} users"


def console_tables(breakdown: Breakdown) -> list[list[str]]:
    """Return the lines of each table, which are none if the run has a single class and a single, level stage.

    If each class has its own names, its row only adds up rows of the table of requests, and is left to `--details`.
    """
    most = None if wants_details() else BRIEF_ROWS
    classes = class_table(breakdown, most) if wants_details() or breakdown.has_shared_names else Table([], [])
    tables, stage_rows = [], len(breakdown.stages) + len(breakdown.ramp_parts)
    for (columns, rows), total, noun in (
        (classes, len(breakdown.classes), "class"),
        (stage_table(_brief_stages(breakdown.stages, most)), stage_rows, "stage"),
    ):
        if rows:
            kept = [place for place, column in enumerate(columns) if place and column not in _NOT_ON_CONSOLE]
            # Cells have spaces within them, so two separate the columns.
            cells = [
                [short_name(row[0]) if most else row[0], *(f" {row[at]}" for at in kept)] for row in (columns, *rows)
            ]
            lines = aligned(cells, fits_cells=True)
            omitted = [f"not shown: {count(total - len(rows))} of {count(total)} {noun} rows (--details)"]
            tables.append(lines + [SHARED_SECONDS] * (noun == "stage") + omitted * (total > len(rows)))
    return tables


def _brief_stages(stages: Sequence[StageRow], most: int | None) -> Sequence[StageRow]:
    """Keep stages at even distances, with the first and the last, since the knee can be anywhere."""
    if most is None:
        return stages
    if len(stages) > most:
        stages = [stages[round(place * (len(stages) - 1) / (most - 1))] for place in range(most)]
    return _with_brief_parts(stages)


def _with_brief_parts(stages: Sequence[StageRow]) -> list[StageRow]:
    """Keep the parts of as many ramps as fit. Rising ramps come first, since they show the knee."""
    kept, room = list(stages), BRIEF_PARTS
    for place, stage in sorted(enumerate(stages), key=lambda entry: entry[1].step.last < entry[1].step.first):
        if len(stage.parts) > room:
            kept[place] = replace(stage, parts=())
        room -= len(kept[place].parts)
    return kept
