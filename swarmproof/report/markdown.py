"""Summaries as Markdown, the way GitHub and GitLab show it in a job, a pull request or a merge request.

Names come from scripts and servers, and may hold pipes, backticks, HTML or somebody's @name. They stay text: in a table
as `<code>` with every sign as a character reference, in sentences within a fence that is longer than any in them.

CI servers publish these files, so they have tables of figures and the lines of `swarmproof.report.published`.
"""

import os
import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

from swarmproof.core.listing import and_more
from swarmproof.core.redaction.urls import without_path_tokens
from swarmproof.records.breakdown.figures import Figures
from swarmproof.records.breakdown.table import MAX_STAGES, Breakdown
from swarmproof.records.run_directory import write_atomically
from swarmproof.report.causes.split import split_of
from swarmproof.report.changes.cells import Grid, grid_of
from swarmproof.report.contents import Contents
from swarmproof.report.elections.measuring import Election
from swarmproof.report.ledgers import EDIT_COLUMNS, LEDGER_COLUMNS, edit_rows, ledger_rows
from swarmproof.report.names import short_name
from swarmproof.report.published.lines import Line, answer_lines, detail_lines, public
from swarmproof.report.terminal import printable
from swarmproof.report.text.closing import LABEL_WIDTH
from swarmproof.report.topics.breakdown import NO_CLASSES, SHARED_SECONDS, class_table, stage_table
from swarmproof.report.topics.elections import BRIEF_ELECTIONS, election_table, worst
from swarmproof.report.topics.generator import lateness_text
from swarmproof.report.topics.metrics import left_out, metric_table, selected
from swarmproof.report.topics.queries import QueriesView, queries_view
from swarmproof.report.topics.races import RACE_COLUMNS, Race, races_of
from swarmproof.report.topics.table import folding_text, percentile_table
from swarmproof.report.topics.worst_rows import worst_names
from swarmproof.report.wording import encodable

#: The rows of a table: a comment has room for some 65,000 characters.
MOST_OPERATIONS: Final = 40
#: A name without spaces does not wrap, so a longer one would push the figures out of sight.
_NAME_CHARS: Final = 80
#: What no Markdown gives a meaning within a line. A dot before a letter could make a link, as in `www.example.com`.
_INERT: Final = re.compile(r"(?:[^\W_]|[ ,/%()+×→–≈≥-]|\.(?!\w)|(?<=\d)\.)*+")


def write_markdown(path: Path, text: str) -> None:
    """Replace the file, or append to GitHub's step summary, which other commands also write. Errors: OSError."""
    step_summary = os.environ.get("GITHUB_STEP_SUMMARY")
    if not step_summary or os.path.realpath(step_summary) != os.path.realpath(path):
        write_atomically(path, text)
        return
    with path.open("a", encoding="utf-8", newline="") as file:
        # An empty line ends the block before it, even if that lacks its line break.
        file.write(f"\n\n{text}" if os.fstat(file.fileno()).st_size else text)


def run_markdown(contents: Contents) -> str:
    """The end of a run: its answers, its tables, its failures and its checks."""
    store = contents.latency
    rows = [Figures.of(store, name) for name in store.operations()]
    names = worst_names(sorted(rows, key=lambda row: -row.summary.count), MOST_OPERATIONS)
    metrics = selected(contents.latency.metrics)
    parts = [
        f"### {inline(contents.title)}: {inline(contents.result.shown_headline)}",
        labelled_block(answer_lines(contents)),
        *(_changes(grid_of(contents.changes)) if contents.changes.has_faults else ()),
        table(*percentile_table(store, [*names, None] if names[1:] else names)),
        _left_out(len(rows)),
        inline(lateness_text(store, public)),
        folding_text(store),
        *_breakdown(contents.breakdown),
        table(*split.table()) if (split := split_of(contents.run)) else "",
        *_elections(contents.elections),
        *_queries(queries_view(contents)),
        table(*metric_table(metrics)),
        public(left_out(contents.latency.metrics, metrics)),
        table(LEDGER_COLUMNS, ledger_rows(contents.stored)),
        table(EDIT_COLUMNS, edit_rows(contents.stored)),
        labelled_block(detail_lines(contents)),
        *_races(races_of(contents.stored)),
    ]
    return joined(parts)


def labelled_block(lines: Iterable[Line]) -> str:
    return fenced(encodable(f"{label:<{LABEL_WIDTH - 1}} {text}") for label, text in lines)


def _changes(grid: Grid) -> list[str]:
    if not grid.lines:
        return []
    return [
        f"#### What got worse? ({' → '.join(grid.phases)} the faults)",
        table(["request or task", "largest change", *grid.titles], _rows(grid)),
        and_more(len(grid.lines) - MOST_OPERATIONS, after=" in the HTML report"),
        grid.note,
        "#### The whole run",
    ]


def _queries(view: QueriesView) -> list[str]:
    titles = [f"{title} ({' → '.join(view.grid.phases)} {view.baseline})" for title in view.grid.titles]
    rows = _rows(view.grid)
    for row, line in zip(rows, view.grid.lines, strict=False):
        if all(cell.text == "–" for cells in line.groups for cell in cells):
            row[1] = "no values"  # in place of the error, which may quote the reply of Prometheus
    return [table(["Prometheus query", "change", *titles], rows)] if titles else []


def _rows(grid: Grid) -> list[list[str]]:
    return [
        [
            f"{line.name} ({line.tag})" if line.tag else line.name,
            line.change,
            *(" → ".join(cell.text for cell in cells) for cells in line.groups),
        ]
        for line in grid.lines[:MOST_OPERATIONS]
    ]


def _breakdown(breakdown: Breakdown) -> list[str]:
    in_report = " in the HTML report"
    return [
        table(*class_table(breakdown, MOST_OPERATIONS)),
        and_more(len(breakdown.classes) - MOST_OPERATIONS, after=f" classes{in_report}"),
        f"There are no figures by class, because {NO_CLASSES}." * breakdown.lacks_classes,
        table(*stage_table(breakdown.stages[:MAX_STAGES])),
        and_more(len(breakdown.stages) - MAX_STAGES, after=f" stages{in_report}"),
        f"Note: {SHARED_SECONDS}." * bool(breakdown.stages),
    ]


def _elections(elections: Sequence[Election]) -> list[str]:
    parts = []
    for election in worst(elections, BRIEF_ELECTIONS):
        problem = election.problem and "see the HTML report"  # it may quote a damaged history
        title, periods, columns, rows, notes = election_table(replace(election, problem=problem))
        half = len(columns)
        pairs = [[name, *map("{} → {}".format, cells[:half], cells[half:])] for name, *cells in rows]
        parts += [f"#### {' → '.join(periods).capitalize()}", fenced([title, *map(public, notes)])]
        parts.append(table(["operation", *columns], pairs))
    return [*parts, and_more(len(elections) - BRIEF_ELECTIONS, after=" kills of a leader in the HTML report")]


def _races(races: Sequence[Race]) -> list[str]:
    rows = [[race.name, race.result, *race.counts] for race in races]
    return ["#### Races", table(RACE_COLUMNS, rows)] if races else []


def inline(text: object) -> str:
    """Any text in a heading or a cell, as itself. "" for none."""
    shown = printable(str(text)).strip()
    return f"<code>{re.sub('[^0-9A-Za-z ]', _reference, shown)}</code>" if shown else ""


def _reference(match: re.Match[str]) -> str:
    return f"&#{ord(match[0])};"


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """The first column holds names, the others figures; "" without rows. Tokens in paths are hidden."""
    hidden = (map(without_path_tokens, row) for row in rows)
    return verbatim_table(head, ([short_name(name, _NAME_CHARS), *cells] for name, *cells in hidden))


def verbatim_table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [f"| {' | '.join([inline(row[0]), *(plain(cell) for cell in row[1:])])} |" for row in rows]
    if not lines:
        return ""
    return "\n".join([f"| {' | '.join(map(plain, head))} |", f"|{'---|' * len(head)}", *lines])


def plain(text: str) -> str:
    """Figures and our own words; whatever has another sign in it is taken for somebody's text."""
    return text if _INERT.fullmatch(text) else inline(text)


def fenced(lines: Iterable[str]) -> str:
    text = "\n".join(printable(line) for line in lines).strip("\n")
    longest = max((len(run) for run in re.findall("`+", text)), default=0)
    fence = "`" * max(3, longest + 1)
    return f"{fence}text\n{text}\n{fence}" if text else ""


def _left_out(number: int) -> str:
    return and_more(number - MOST_OPERATIONS, after=" operations")


def joined(parts: Iterable[str]) -> str:
    return "\n\n".join(part for part in parts if part) + "\n"
