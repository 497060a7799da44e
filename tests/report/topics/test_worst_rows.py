"""Long tables begin with their worst rows. The console and Markdown keep those, and count the rest."""

from dataclasses import replace

from swarmproof.core.details import DETAILS_VARIABLE
from swarmproof.judge.verdict import Check, Verdict
from swarmproof.records.breakdown.figures import Figures
from swarmproof.records.measurements.histogram import Histogram
from swarmproof.report.failures import MOST_ROWS
from swarmproof.report.markdown import inline, run_markdown
from swarmproof.report.published.lines import answer_lines, detail_lines
from swarmproof.report.topics.table import MAX_ROWS, console_table, names_with_total, percentile_table
from swarmproof.report.topics.worst_rows import worst_names
from tests.report.made import render_html
from tests.report.pages.many_names import FAILING, LONG, NAMES, SLOW, many_names


def row(name, *, count=100, failed=0, p95_us=1000, max_us=2000):
    summary, timed = Figures.from_times(name, (count - failed, failed, 0, 0), 1.0, Histogram())
    return Figures(replace(summary, p95_us=p95_us, max_us=max_us), timed)


def test_no_kind_of_bad_row_displaces_another():
    rows = [row(f"missing {number}", count=1, failed=1) for number in range(100)]
    rows += [row("slow", p95_us=9000, max_us=9000), row("stalled", max_us=10**6), row("busy", count=900)]
    rows += [row("broken", failed=50)]
    assert worst_names(rows, 4) == ["broken", "slow", "stalled", "busy"]
    assert worst_names(rows, len(rows)) == [one.summary.operation for one in rows]


def test_the_console_has_the_worst_names_and_counts_the_rest(monkeypatch):
    monkeypatch.delenv(DETAILS_VARIABLE, raising=False)
    _, *rows, total, note = console_table(many_names().latency)
    assert [line.split("  ")[0] for line in rows[:2]] == [FAILING, SLOW]
    assert (len(rows), total.split()[0]) == (MAX_ROWS, "all")
    assert f"{len(NAMES) - MAX_ROWS} more names" in note


def test_a_long_table_of_percentiles_begins_with_the_worst():
    store = many_names().latency
    names = [cells[0] for cells in percentile_table(store, names_with_total(store))[1]]
    assert (names[:3], names[-1], len(names)) == ([FAILING, SLOW, LONG], "all", len(NAMES) + 1)


def test_markdown_has_the_worst_names_and_counts_the_rest():
    text = run_markdown(many_names())
    rows = [line for line in text.splitlines() if line.startswith("| <code>")]
    assert [line.split(" | ")[0] for line in rows[:2]] == [f"| {inline(name)}" for name in (FAILING, SLOW)]
    assert "and 160 more operations" in text
    assert max(map(len, rows)) < len(LONG) + 50
    assert len(text) < 8000


def test_published_lines_keep_the_last_of_many_limits_and_checks_if_it_failed():
    contents = many_names()
    results = [{"limit": f"p95{{{name}}} < 1s", "holds": name != SLOW} for name in NAMES]
    checks = [Check(f"invariant {name}", "invalid" if name == FAILING else "valid", "") for name in NAMES]
    contents.use_verdict(Verdict([Check("thresholds", "missed", "", {"results": results}), *checks]))
    limits = [text for label, text in answer_lines(contents) if label == "limit"]
    texts = [text for label, text in detail_lines(contents) if label == "check"]
    assert (len(limits), SLOW in limits[0], len(texts), FAILING in texts[1]) == (MOST_ROWS, True, MOST_ROWS, True)
    assert ("", "and 180 more") in answer_lines(contents)


def test_the_page_has_every_reason_of_failure():
    contents = many_names()
    errors = [{"type": "GET", "operation": name[4:], "error": "sold out", "count": 2} for name in NAMES]
    contents.facts["load"] = {"errors": errors}
    assert render_html(contents).count("<td>sold out</td>") == len(NAMES)
