"""The figures of elections as text, for the console, the page and Markdown."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from swarmproof.core.details import wants_details
from swarmproof.core.listing import name_some
from swarmproof.report.changes.cells import time_text
from swarmproof.report.elections.measuring import Election, Figures, Row
from swarmproof.report.elections.periods import Until
from swarmproof.report.numbers import count, some
from swarmproof.report.topics.table import aligned

#: Without `--details`, the console has so many elections, so that the summary stays in view.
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
    """Return the console's blocks of lines: with `--details` a table for each election, otherwise one for all."""
    if wants_details():
        return [_lines(election_table(election)) for election in elections]
    shown = worst(elections, BRIEF_ELECTIONS)
    lines = [line for election in shown for line in _brief_lines(election)]
    if omitted := len(elections) - len(shown):
        lines.append(f"not shown: {some(omitted, 'more kill')} of a leader (--details)")
    return [lines] if lines else []


def _brief_lines(election: Election) -> list[str]:
    texts = [_total_text(election.rows[-1])] if election.rows else []
    return [_title(election), *(f"  {text}" for text in (*texts, *_notes(election)))]


def _total_text(row: Row) -> str:
    """Such as `8 requests were open, 0 failed; p50 312 ms, max 315 ms (before: 1.13 ms, 15.8 ms)`."""
    during = row.during
    if not during.count:
        return "no request was open in that time"
    verb = "was" if during.count == 1 else "were"
    text = f"{some(during.count, 'request')} {verb} open, {count(during.failed)} failed"
    text += f", {count(during.unknown)} unknown" * bool(during.unknown)
    names = ("p50", "p90" if during.p99_us is None else "p99", "max")
    times_us = {name: (getattr(during, f"{name}_us"), getattr(row.before, f"{name}_us")) for name in names}
    known = {name: pair for name, pair in times_us.items() if pair[0] is not None}
    text += f"; {', '.join(f'{name} {time_text(now_us)}' for name, (now_us, _) in known.items())}"
    before = ", ".join(time_text(before_us) for _, before_us in known.values())
    return f"{text} (before: {before})" if row.before.count else text


def _lines(table: Table) -> list[str]:
    if not table.rows:
        return [table.title, *table.notes]
    half = 1 + len(table.columns)
    rows = [["operation", *table.columns, *table.columns], *table.rows]
    left = aligned([row[:half] for row in rows], fits_cells=True)
    right = aligned([["", *row[half:]] for row in rows], fits_cells=True)
    before, during = table.periods
    heading = f"{before:>{len(left[0])}}  |{during:>{len(right[0])}}"
    # Indented, so that a script which looks for the line of a name still finds only that of the whole run.
    return [table.title, *(f"  {line}" for line in (heading, *map("{}  |{}".format, left, right), *table.notes))]
