"""Summaries as Markdown, the way GitHub and GitLab show it in a job, a pull request or a merge request.

Names come from scripts and servers, and may hold pipes, backticks, HTML or somebody's @name. They stay text: in a table
as `<code>` with every sign as a character reference, in sentences within a fence that is longer than any in them.
"""

import re
from collections.abc import Iterable, Sequence
from typing import Final

from swarmproof.core.labels import labels_text
from swarmproof.core.listing import and_more
from swarmproof.records.breakdown.table import MAX_STAGES, Breakdown
from swarmproof.report.causes.split import split_of
from swarmproof.report.changes.cells import Grid, grid_of
from swarmproof.report.changes.queries import QueriesView, queries_view
from swarmproof.report.comparison.compared_metrics import metric_rows
from swarmproof.report.comparison.comparing import HONESTY, Comparison
from swarmproof.report.comparison.gate import FAILED, UNKNOWN, Outcome
from swarmproof.report.comparison.several_text import pair_rows
from swarmproof.report.contents import Contents
from swarmproof.report.elections.measuring import Election
from swarmproof.report.elections.tables import BRIEF_ELECTIONS, election_table, worst
from swarmproof.report.summary import summary_of
from swarmproof.report.text.closing import summary_lines
from swarmproof.report.text.console import detail_lines
from swarmproof.report.text.terminal import printable
from swarmproof.report.topics.breakdown import NO_CLASSES, class_table, stage_table
from swarmproof.report.topics.generator import lateness_text
from swarmproof.report.topics.ledgers import EDIT_COLUMNS, LEDGER_COLUMNS, edit_rows, ledger_rows
from swarmproof.report.topics.metrics import left_out, metric_table, selected
from swarmproof.report.topics.races import RACE_COLUMNS, Race, finding_lines, races_of
from swarmproof.report.topics.table import percentile_table
from swarmproof.report.wording import encodable

#: Operations in a table, the busiest first: a comment has room for some 65,000 characters.
MOST_OPERATIONS: Final = 40


def run_markdown(contents: Contents) -> str:
    """The end of a run: its answers, its tables, and the lines of `--details`."""
    store = contents.latency
    names = sorted(store.operations(), key=lambda name: -store.summary(name).count)
    metrics = selected(contents.latency.metrics)
    parts = [
        f"### {inline(contents.title)}: {inline(contents.result.shown_headline)}",
        fenced(encodable(text) for _, text in summary_lines(summary_of(contents), is_complete=True)),
        *(_changes(grid_of(contents.changes)) if contents.changes.has_faults else ()),
        table(*percentile_table(store, [*names[:MOST_OPERATIONS], None] if names[1:] else names)),
        _left_out(len(names)),
        inline(lateness_text(store)),
        *_breakdown(contents.breakdown),
        table(*split.table()) if (split := split_of(contents.run)) else "",
        *_elections(contents.elections),
        *_queries(queries_view(contents)),
        table(*metric_table(metrics, only_supported=True)),
        left_out(contents.latency.metrics, metrics),
        table(LEDGER_COLUMNS, ledger_rows(contents.stored)),
        table(EDIT_COLUMNS, edit_rows(contents.stored)),
        fenced(text for _, text in detail_lines(contents, with_races=False)),
        *_races(races_of(contents.stored)),
    ]
    return _joined(parts)


def _changes(grid: Grid) -> list[str]:
    if not grid.lines:
        return []
    return [
        f"#### What got worse? ({' → '.join(grid.phases)} the faults)",
        table(["request or task", "largest change", *grid.titles], _rows(grid)),
        and_more(len(grid.lines) - MOST_OPERATIONS, after=" in the HTML report"),
        "#### The whole run",
    ]


def _queries(view: QueriesView) -> list[str]:
    titles = [f"{title} ({' → '.join(view.grid.phases)} {view.baseline})" for title in view.grid.titles]
    return [table(["Prometheus query", "change", *titles], _rows(view.grid))] if titles else []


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
    ]


def _elections(elections: Sequence[Election]) -> list[str]:
    parts = []
    for title, periods, columns, rows, notes in map(election_table, worst(elections, BRIEF_ELECTIONS)):
        half = len(columns)
        pairs = [[name, *map("{} → {}".format, cells[:half], cells[half:])] for name, *cells in rows]
        parts += [f"#### {' → '.join(periods).capitalize()}", fenced([title, *notes])]
        parts.append(table(["operation", *columns], pairs))
    return [*parts, and_more(len(elections) - BRIEF_ELECTIONS, after=" kills of a leader in the HTML report")]


def _races(races: Sequence[Race]) -> list[str]:
    rows = [[race.name, race.result, *race.counts] for race in races]
    return ["#### Races", table(RACE_COLUMNS, rows), *map(fenced, map(finding_lines, races))] if races else []


def comparison_markdown(found: Comparison, outcomes: Sequence[Outcome]) -> str:
    """Two runs side by side, first what `--fail-if` asked."""
    failed = sum(one.outcome == FAILED for one in outcomes)
    asked = f": {failed} of {len(outcomes)} limits failed" if outcomes else ""
    if untold := sum(one.outcome == UNKNOWN for one in outcomes):
        asked += f", {untold} inconclusive"
    runs = [
        f"{side}: {', '.join(filter(None, map(inline, (run['name'], labels_text(run['labels']), run['headline']))))}"
        for side, run in (("A", found.a), ("B", found.b))
    ]
    pairs = sorted(found.operations, key=lambda pair: -sum(pair.count))
    rows = []
    for pair in pairs[:MOST_OPERATIONS]:
        rows += [[pair.operation, *row[1:]] for row in pair_rows(pair)]
    brief = [pair for pair in found.metrics if pair.is_brief][:MOST_OPERATIONS]
    metrics = [[pair.label, *row[1:]] for pair in brief for row in metric_rows([pair])]
    parts = [
        f"### {inline(found.b['title'])}{asked}",
        table(
            ("limit", "outcome", "measured"),
            [[one.limit, one.label, one.text.removeprefix(f"{one.limit}: ")] for one in outcomes],
        ),
        "  \n".join(runs),
        table(("operation", "metric", "A", "B", "B / A", "B is"), rows),
        _left_out(len(pairs)),
        table(("metric", "figure", "A", "B", "B / A", "B is"), metrics),
        table(("ledger", "A", "B"), found.ledgers),
        fenced(found.notes),
        HONESTY if rows else "",
    ]
    return _joined(parts)


def inline(text: object) -> str:
    """Any text in a heading or a cell, as itself. "" for none."""
    shown = printable(str(text)).strip()
    return f"<code>{re.sub('[^0-9A-Za-z ]', _reference, shown)}</code>" if shown else ""


def _reference(match: re.Match[str]) -> str:
    return f"&#{ord(match[0])};"


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """The first column holds names, the others figures; "" without rows."""
    lines = [f"| {' | '.join([inline(row[0]), *(plain(cell) for cell in row[1:])])} |" for row in rows]
    if not lines:
        return ""
    return "\n".join([f"| {' | '.join(head)} |", f"|{'---|' * len(head)}", *lines])


def plain(text: str) -> str:
    """Figures and our own words; whatever has another sign in it is taken for somebody's text."""
    return text if re.fullmatch(r"[\w .,/%()+×→–-]*", text) else inline(text)


def fenced(lines: Iterable[str]) -> str:
    text = "\n".join(printable(line) for line in lines).strip("\n")
    longest = max((len(run) for run in re.findall("`+", text)), default=0)
    fence = "`" * max(3, longest + 1)
    return f"{fence}text\n{text}\n{fence}" if text else ""


def _left_out(number: int) -> str:
    return and_more(number - MOST_OPERATIONS, after=" operations")


def _joined(parts: Iterable[str]) -> str:
    return "\n\n".join(part for part in parts if part) + "\n"
