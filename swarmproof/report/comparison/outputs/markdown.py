"""Comparisons and trends as Markdown. CI servers publish it, so it has no sentence that a run has recorded."""

from collections.abc import Sequence
from typing import Final

from swarmproof.core.labels import labels_text
from swarmproof.core.listing import and_more, name_some, some_clauses
from swarmproof.judge.limit_language.selector_syntax import parse_selector
from swarmproof.report.comparison.change import FAILED, KEPT, UNKNOWN, NameOutcome, Objection, Outcome, read_change
from swarmproof.report.comparison.comparing import Comparison
from swarmproof.report.comparison.figures import beside_baseline, shown_figure
from swarmproof.report.comparison.outputs.tables import (
    MOST_SUBJECTS,
    Table,
    footnotes,
    names_table,
    pair_tables,
    runs_table,
)
from swarmproof.report.comparison.result.of_pair import PairResult
from swarmproof.report.comparison.result.of_trend import TrendResult
from swarmproof.report.comparison.result.opening import Opening
from swarmproof.report.markdown import fenced, inline, joined, labelled_block, table, verbatim_table
from swarmproof.report.numbers import some, utc_time
from swarmproof.report.published.lines import public

#: A limit has the figures of so many names.
_MOST_NAMES: Final = 5


def comparison_markdown(result: PairResult) -> str:
    found, outcomes = result.comparison, result.outcomes
    asked = f"{sum(one.outcome == FAILED for one in outcomes)} of {len(outcomes)} limits failed" * bool(outcomes)
    if untold := sum(one.outcome == UNKNOWN for one in outcomes):
        asked += f", {untold} inconclusive. The output of `swarmproof compare` says why."
    limits = [[one.limit, one.label, _measured(one, found)] for one in outcomes]
    runs = []
    for side, run in (("A", found.a), ("B", found.b)):
        facts = run["name"], labels_text(run["labels"]), run["headline"], utc_time(run["start_time"])
        runs.append(f"{side}: {', '.join(filter(None, map(inline, facts)))}")
    notes = found.published_notes
    parts = [
        *_opening(found.b["title"], result.opening),
        verbatim_table(("limit", "outcome", "measured"), limits),
        asked,
        labelled_block(("next", public(step)) for step in result.steps),
        "  \n".join(runs),
        *_tables(pair_tables(result)),
        fenced([*notes[:MOST_SUBJECTS], and_more(len(notes) - MOST_SUBJECTS)]),
        "  \n".join(footnotes(result)),
    ]
    return joined(parts)


def trend_markdown(result: TrendResult) -> str:
    trend = result.trend
    tables = _tables([names_table(result, MOST_SUBJECTS), runs_table(trend)])
    return joined([*_opening(some(len(trend.runs), "run"), result.opening), *tables, fenced(trend.sentences)])


def _opening(title: str, opening: Opening) -> list[str]:
    lines = labelled_block((line.label, public(line.published or line.text)) for line in opening.lines)
    return [f"### {inline(title)}: {inline(public(opening.headline))}", lines]


def _tables(tables: Sequence[Table]) -> list[str]:
    shown = [one.shortened() for one in tables if one.is_public]
    return [part for one in shown for part in (table(one.head, one.rows), one.more)]


def _measured(outcome: Outcome, found: Comparison) -> str:
    """The figures of a limit, and of the names that did not pass it. Its own text may quote a run's verdict."""
    if isinstance(outcome, Objection):
        return outcome.text
    change = read_change(outcome.limit)
    selector = parse_selector(change.operation)
    names = change.operation, selector and selector.name
    is_time = all(metric.is_time for metric in found.metrics if metric.name in names)

    def figures(of: Outcome | NameOutcome) -> str:
        if of.base is None or of.run is None:
            return "not measured in both runs"
        compared = beside_baseline(change, of.base, of.run, of.interval, is_time=is_time)
        return f"{shown_figure(change, of.run, is_time=is_time)}, {compared}"

    if not (selector and selector.is_each and outcome.names):
        worse = name_some([public(one.name) for one in outcome.names], _MOST_NAMES)
        return figures(outcome) + f"; clearly worse: {worse}" * bool(worse)
    unmet = [one for one in outcome.worst_names() if one.outcome in (FAILED, UNKNOWN)]
    clauses = [f"{public(one.name)}: {figures(one)}" for one in unmet]
    kept = sum(one.outcome == KEPT for one in outcome.names)
    return "; ".join(filter(None, [some_clauses(clauses, _MOST_NAMES), f"{kept} of {len(outcome.names)} names passed"]))
