"""The figures of elections as text, for the console, the page and Markdown."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from swarmproof.core.details import wants_details
from swarmproof.core.listing import name_some
from swarmproof.report.changes.cells import time_text
from swarmproof.report.elections.measuring import Election, Figures
from swarmproof.report.elections.periods import Until
from swarmproof.report.names import short_name
from swarmproof.report.numbers import count, some
from swarmproof.report.topics.table import aligned

#: Without `--details`, the console has so many tables, so that the summary stays in view.
BRIEF_ELECTIONS: Final = 3
_NO_LEADER: Final = {Until.HEALED: "the fault had ended", Until.END_OF_LOAD: "the end of the load"}


class Table(NamedTuple):
    """Each row has a name, and then the cells of `columns` once for each of the two `periods`."""

    title: str
    periods: tuple[str, str]
    columns: list[str]
    rows: list[list[str]]
    notes: list[str]


def election_table(election: Election) -> Table:
    has_unknown = any(row.before.unknown or row.during.unknown for row in election.rows)
    counts = ["count", "failed", *["unknown"] * has_unknown]

    def cells(figures: Figures) -> list[str]:
        times_us = figures.p50_us, figures.p90_us, figures.p99_us, figures.max_us
        return [*(count(getattr(figures, name)) for name in counts), *map(time_text, times_us)]

    during = "the election" if election.until is Until.NEW_LEADER else "that time"
    return Table(
        _title(election),
        ("before, undisturbed", f"open during {during}"),
        [*counts, "p50", "p90", "p99", "max"],
        [[row.name, *cells(row.before), *cells(row.during)] for row in election.rows],
        _notes(election),
    )


def _title(election: Election) -> str:
    kill = f"{election.kind} of {election.victims} at {election.at_s:.1f} s"
    length = "" if election.length_s is None else f" {election.length_s:.2f} s"
    if election.until is Until.NEW_LEADER:
        return f"the election after the {kill}: a new leader was seen after{length}"
    return f"after the {kill}, no new leader was seen in the{length or ' time'} until {_NO_LEADER[election.until]}"


def _notes(election: Election) -> list[str]:
    if not election.rows:
        return [f"no percentiles: {election.problem or 'no request ended before or was open then'}"]
    rows, notes = election.rows[:-1] or election.rows, []
    if names := [row.name for row in rows if not row.is_from_due]:
        which = "these times" if len(names) == len(rows) else f"the times of {name_some(names)}"
        notes.append(
            f"unlike in the other tables, {which} count from when a request was sent, not from when it was due"
        )
    if names := [row.name for row in rows if row.includes_not_done]:
        notes.append(f"the failures of {name_some(names)} include those that the store answered with 'not done'")
    if election.unfinished:
        unfinished = some(election.unfinished, "request")
        notes.append(f"not counted: {unfinished} that began in that time and had not ended when the users stopped")
    return notes


def worst(elections: Sequence[Election], most: int | None) -> list[Election]:
    """Return in their order the `most` elections that are worst: those without a new leader, then the longest."""
    ranked = sorted(elections, key=lambda one: (one.until is not Until.NEW_LEADER, one.length_s or 0), reverse=True)
    return sorted(ranked[:most], key=lambda one: one.at_s)


def election_lines(elections: Sequence[Election]) -> list[list[str]]:
    """Return the console's lines for each election that it shows."""
    shown = worst(elections, None if wants_details() else BRIEF_ELECTIONS)
    blocks = [_lines(election_table(election)) for election in shown]
    if omitted := len(elections) - len(shown):
        blocks[-1].append(f"not shown: the tables of {some(omitted, 'more kill')} of a leader (--details)")
    return blocks


def _lines(table: Table) -> list[str]:
    if not table.rows:
        return [table.title, *table.notes]
    half = 1 + len(table.columns)
    rows = [["operation", *table.columns, *table.columns], *table.rows]
    left = aligned([[row[0] if wants_details() else short_name(row[0]), *row[1:half]] for row in rows], fits_cells=True)
    right = aligned([["", *row[half:]] for row in rows], fits_cells=True)
    before, during = table.periods
    heading = f"{before:>{len(left[0])}}  |{during:>{len(right[0])}}"
    # Indented, so that a script which looks for the line of a name still finds only that of the whole run.
    return [table.title, *(f"  {line}" for line in (heading, *map("{}  |{}".format, left, right), *table.notes))]
