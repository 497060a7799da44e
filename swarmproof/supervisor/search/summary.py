"""The result of a series: facts, one table and lists, for the console, HTML and Markdown; and its JSON."""

import json
import re
import shutil
import textwrap
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Final, NamedTuple
from urllib.parse import quote

from swarmproof.core.exit_codes import EXIT_INVALID, EXIT_THRESHOLD, EXIT_VALID
from swarmproof.core.machine_errors import cannot_write
from swarmproof.core.portable import system
from swarmproof.core.portable.text import relative_path
from swarmproof.core.redaction import redact, redact_data
from swarmproof.judge.verdict import NOTHING_CLAIMED
from swarmproof.records.run_directory import write_atomically
from swarmproof.records.storage.formats import SUMMARY_FORMAT
from swarmproof.report import markdown
from swarmproof.report.numbers import count, in_words, some
from swarmproof.report.templating import render
from swarmproof.report.terminal import printable, printable_lines
from swarmproof.report.text.lines import STYLE_OF_VERDICT
from swarmproof.report.text.printer import Printer
from swarmproof.report.topics.worst_rows import in_reading_order
from swarmproof.supervisor.search.trial import SeriesTrial

SUMMARY_HTML: Final = "summary.html"
SUMMARY_MARKDOWN: Final = "summary.md"
SUMMARY_JSON: Final = "summary.json"
COST_COLUMNS: Final = ("outage", "failed requests", "lost writes", "duplicated")
NOT_CHECKED: Final = "–"
_LABEL: Final = 10
_FIGURE: Final = re.compile(r"\b\d[\d.,]*")


class TrialRow(NamedTuple):
    """The last column, which links to the trial, is added to the cells."""

    cells: Sequence[str]
    trial: SeriesTrial
    colour: str


@dataclass
class PublishedTexts:
    """What Markdown and JUnit have beside the table. No text may come from a run: see `swarmproof.report.published`."""

    lead: str
    facts: list[tuple[str, str]] = field(default_factory=list)
    lists: Sequence[tuple[str, Sequence[str]]] = ()


@dataclass
class SeriesSummary:
    title: str
    headline: str
    lead: str
    exit_code: int
    published: PublishedTexts
    facts: list[tuple[str, str]] = field(default_factory=list)
    columns: Sequence[str] = ()
    rows: Sequence[TrialRow] = ()
    #: Heading and items.
    lists: Sequence[tuple[str, Sequence[str]]] = ()
    data: dict[str, Any] = field(default_factory=dict)
    #: Title and SVG.
    charts: Sequence[tuple[str, str]] = ()
    #: Whether the command is meant to run until its time budget ends.
    fills_budget: bool = False
    #: What `latest` points at, unless a run was invalid; by default the worst run.
    main_run: SeriesTrial | None = None
    has_reservations: bool = False

    @property
    def colour(self) -> str:
        valid = "unknown" if self.has_reservations else "valid"
        return {EXIT_VALID: valid, EXIT_INVALID: "invalid"}.get(self.exit_code, "unknown")

    def add_fact(self, label: str, text: str) -> None:
        """Add a fact that quotes nothing, to every output."""
        self.facts.append((label, text))
        self.published.facts.append((label, text))

    def qualified_by(self, trials: Sequence[SeriesTrial], *, with_claims: bool = True) -> SeriesSummary:
        """Return it with what the runs that it rests on said after their own VALID."""
        noted = [trial for trial in trials if trial.reservations]
        clauses, published = [], []
        if noted:
            others = f" ({some(len(noted), 'run')} had observations)" if noted[1:] else ""
            clauses.append(f"in run {noted[0].number:03}, {noted[0].reservations[0]}{others}")
            published.append(f"{some(len(noted), 'run')} had observations")
        # A run without a fault leaves out the thresholds about faults, so one run does not speak for the others.
        checked = [trial for trial in trials if trial.exit_code in (EXIT_VALID, EXIT_THRESHOLD)]
        if with_claims and checked and all(trial.claims_nothing for trial in checked):
            clauses.append(NOTHING_CLAIMED)
            published.append(NOTHING_CLAIMED)
        items = ["\n".join([f"{one.number:03} {one.label}", *one.reservations]) for one in noted]
        return replace(
            self,
            lead=_but(self.lead, clauses),
            published=replace(self.published, lead=_but(self.published.lead, published)),
            lists=[*self.lists, ("Runs that passed with observations", items)],
            has_reservations=bool(noted),
        )


def _but(lead: str, clauses: Sequence[str]) -> str:
    return f"{lead}; but {', and '.join(clauses)}" if clauses else lead


def shown_path(path: Path) -> str:
    """As a word of a command line; relative if it lies below the working directory."""
    return system.quote(str(path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path))


def cost_cells(trial: SeriesTrial) -> list[str]:
    """Below COST_COLUMNS."""
    failed, unknown, lost, duplicated = (
        NOT_CHECKED if number is None else count(number)
        for number in (*map(trial.requests, ("failed", "unknown")), *map(trial.writes, ("lost", "duplicated")))
    )
    outage = NOT_CHECKED if trial.outage_s is None else "none"
    if trial.outage_s:  # it may have been rounded up to whole seconds
        outage = f"up to {in_words(trial.outage_s)}"
    if trial.slowdown_s == float("inf") and trial.outage_s is not None:
        outage += ", stays slow"
    elif trial.result is not None and not trial.has_recovered:
        outage = "not ended"
    elif (trial.outage_s or 0) < trial.slowdown_s < float("inf"):
        outage += f", slow until {in_words(trial.slowdown_s)}"
    return [
        outage,
        f"{failed} (+{unknown} unknown)" if trial.requests("unknown") else failed,
        f"at least {lost}" if trial.lost_at_least else lost,
        duplicated,
    ]


def reasons_of(trials: Sequence[SeriesTrial], notes: Mapping[int, str] | None = None) -> tuple[str, list[str]]:
    """The list of runs that did not pass. `notes`: by the run's number."""
    failed = sorted((trial for trial in trials if trial.exit_code != EXIT_VALID), key=lambda trial: -trial.severity)
    added = {number: f" ({note})" for number, note in (notes or {}).items()}
    return "Runs that did not pass", [
        f"{one.number:03} {one.label}: {one.headline}{added.get(one.number, '')}\n{one.reason}" for one in failed
    ]


def published_reasons(trials: Sequence[SeriesTrial]) -> tuple[str, list[str]]:
    """The list of runs that did not pass or had observations, for `PublishedTexts`."""
    shown = sorted((trial for trial in trials if trial.colour != "valid"), key=lambda trial: -trial.severity)
    return "Runs with findings", [
        f"{one.number:03} {one.label}: {one.headline}\n{one.published_reason}" for one in shown
    ]


def not_checked_in(trials: Sequence[SeriesTrial]) -> list[str]:
    """What the runs' verdicts do not cover. Phrases that differ only in their figures are listed once."""
    results = {trial.number: trial.result for trial in trials if trial.counts and trial.result is not None}
    similar: dict[str, dict[int, str]] = {}
    for number, result in results.items():
        for phrase in result.not_checked:
            similar.setdefault(_FIGURE.sub("", phrase), {}).setdefault(number, phrase)
    return [
        f"{runs[min(runs)]} ({len(runs)} of {some(len(results), 'run')}, as in {min(runs):03})"
        for runs in sorted(similar.values(), key=len)
    ]


def _page_rows(summary: SeriesSummary) -> list[TrialRow]:
    """Many verdicts begin with the worst. The steps of a capacity search keep their order, which is a curve."""
    if "verdict" not in summary.columns:
        return list(summary.rows)
    return in_reading_order(summary.rows, lambda row: (row.colour == "invalid", row.colour != "valid"))


def write_summary(summary: SeriesSummary, folder: Path, also_markdown: Path | None) -> Iterator[str]:
    """Yields a sentence for each file that cannot be written."""
    files = {
        folder / SUMMARY_JSON: as_json_text(summary),
        folder / SUMMARY_HTML: render("series.html", summary=summary, rows_in_order=_page_rows(summary), hidden=redact),
        folder / SUMMARY_MARKDOWN: _markdown(summary, ""),
    }
    if also_markdown is not None:
        files[also_markdown] = _markdown(summary, f"{relative_path(folder, also_markdown.parent)}/")
    for path, text in files.items():
        try:
            write = markdown.write_markdown if path == also_markdown else write_atomically
            write(path, text)
        except OSError as error:
            yield cannot_write(path, error)


def as_json_text(summary: SeriesSummary) -> str:
    return json.dumps(SUMMARY_FORMAT.stamp(redact_data(summary.data)), indent=2) + "\n"


def print_summary(summary: SeriesSummary, folder: Path, printer: Printer, *, as_json: bool) -> None:
    """The conclusion comes last, where a terminal still shows it."""
    if as_json:
        printer.write(as_json_text(summary))
        return
    width = shutil.get_terminal_size().columns if printer.is_terminal else 10**6
    for style, text in _console_lines(summary, folder, width):
        printer.out.print(printable_lines(redact(text)), style=style or None)


def _console_lines(summary: SeriesSummary, folder: Path, width: int) -> Iterator[tuple[str, str]]:
    def wrapped(label: str, text: str) -> str:
        wrapper = textwrap.TextWrapper(max(40, width - len(label)), break_long_words=False, break_on_hyphens=False)
        return label + f"\n{' ' * len(label)}".join(
            one for line in redact(text).splitlines() for one in wrapper.wrap(line)
        )

    if summary.rows:
        table = [[*summary.columns, "run"], *([*map(printable, row.cells), _run_name(row)] for row in summary.rows)]
        widths = [max(map(len, column)) for column in zip(*table, strict=True)]
        styles = ["bold", *("" if row.colour == "valid" else STYLE_OF_VERDICT[row.colour] for row in summary.rows)]
        yield "", ""
        for style, cells in zip(styles, table, strict=True):
            yield style, "  ".join(map(str.ljust, cells, widths)).rstrip()
    for heading, items in summary.lists:
        if items:
            yield "bold", f"\n{heading}"
            yield from (("", wrapped("- ", item)) for item in items)
    yield "", ""
    yield STYLE_OF_VERDICT[summary.colour], wrapped("result".ljust(_LABEL), f"{summary.headline}   {summary.lead}")
    for label, text in (*summary.facts, ("report", shown_path(folder / SUMMARY_HTML))):
        yield "", wrapped(f"{label} ".ljust(_LABEL), text)


def _run_name(row: TrialRow) -> str:
    return f"{row.trial.number:03}" + ("" if row.trial.link else " (removed)")


def _fact_lines(facts: Sequence[tuple[str, str]]) -> Iterator[str]:
    for label, text in facts:
        yield from (
            ("" if place else label).ljust(_LABEL) + line for place, line in enumerate(redact(text).splitlines())
        )


def _bulleted(items: Sequence[str]) -> Iterator[str]:
    for item in items:
        yield from (f"{'  ' if place else '- '}{line}" for place, line in enumerate(redact(item).splitlines()))


def _markdown(summary: SeriesSummary, to_folder: str) -> str:
    def text(value: str) -> str:
        return markdown.plain(redact(value))

    def link(row: TrialRow) -> str:
        return f"[{_run_name(row)}]({quote(to_folder + row.trial.link)})" if row.trial.link else _run_name(row)

    head, published = [*summary.columns, "run"], summary.published
    rows = [head, ["---"] * len(head), *([*map(text, row.cells), link(row)] for row in summary.rows)]
    parts = [
        f"### {text(summary.title)}: {text(summary.headline)}",
        markdown.fenced(_fact_lines([("result", published.lead), *published.facts])),
        "\n".join(f"| {' | '.join(cells)} |" for cells in rows) if summary.rows else "",
        *(f"#### {heading}\n\n{markdown.fenced(_bulleted(items))}" for heading, items in published.lists if items),
    ]
    return "\n\n".join(filter(None, parts)) + "\n"
