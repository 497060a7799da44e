"""Summaries for GitHub and GitLab: tables that are tables, and users' text that stays text."""

import html
import re
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from markdown_it import MarkdownIt

from swarmproof.records.measurements.latency import LatencyRecorder, LatencyStore
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.gate import read_change
from swarmproof.report.comparison.outputs.markdown import comparison_markdown
from swarmproof.report.comparison.result.of_pair import result_of_pair
from swarmproof.report.contents import Contents
from swarmproof.report.markdown import MOST_OPERATIONS, fenced, inline, run_markdown

S = 10**9
READER = MarkdownIt("commonmark").enable("table")
NASTY = "GET /a|b `c` <img src=x> @everyone #1 [x](http://x.y) \n| --- |"


def run_with(*operations: str, title: str = "mine") -> Contents:
    recorder = LatencyRecorder()
    for second in range(12):
        for operation in operations:
            recorder.record(operation, second * S, second * S, second * S + 2_000_000)
    store = LatencyStore()
    store.add(recorder.take())
    facts = {
        "title": title,
        "load": {"errors": [{"type": "GET", "operation": "/```", "error": "```\n# no", "count": 2}]},
    }
    verdict = {"verdict": "valid", "summary": "```all``` is well", "checks": []}
    return Contents(RunDirectory(Path("run")), facts, verdict, latency=store)


def rows_of(text: str) -> list[list[str]]:
    """The cells of every table row, as a reader of GitHub-flavoured Markdown splits them."""
    return [re.split(r"(?<!\\)\|", line)[1:-1] for line in text.splitlines() if line.startswith("|")]


@settings(max_examples=200, deadline=None)
@given(st.text(max_size=40))
def test_any_text_is_itself_and_nothing_else(text: str) -> None:
    shown = inline(text)
    assert re.fullmatch(r"(<code>([0-9A-Za-z ]|&#[0-9]+;)+</code>)?", shown)
    if text.isascii() and text.isprintable():
        assert html.unescape(shown.removeprefix("<code>").removesuffix("</code>")) == text.strip()


@pytest.mark.parametrize("text", ["plain", "``` in it", "`````"])
def test_a_fence_is_longer_than_any_within_it(text: str) -> None:
    first, *middle, last = fenced([text]).splitlines()
    assert middle == [text]
    assert set(last) == {"`"}
    assert last not in text
    assert first == f"{last}text"


def test_a_run_is_a_heading_a_table_and_its_lines() -> None:
    text = run_markdown(run_with(NASTY, "GET /", title=NASTY))
    rows = rows_of(text)
    assert {len(row) for row in rows} == {9}  # too few requests for the three highest percentiles
    assert len(rows) == 2 + 3
    assert text.startswith("### <code>GET &#47;a&#124;b ")
    assert "```all```" not in text
    assert "2 × GET /```: other error" in text.partition("````text")[2]
    tokens = [inner for token in READER.parse(text) for inner in (token, *(token.children or ()))]
    assert {token.content for token in tokens if token.type.startswith("html")} == {"<code>", "</code>"}
    assert not {"link_open", "image", "code_inline", "em_open"} & {token.type for token in tokens}
    assert [token.type for token in tokens].count("fence") == 2


def test_a_comparison_begins_with_what_failed() -> None:
    a, b = run_with(NASTY), run_with(NASTY)
    text = comparison_markdown(result_of_pair(a, b, [read_change("rate < -5%"), read_change("p99 > +5%")]))
    assert "INCONCLUSIVE" in text.splitlines()[0]
    assert "0 of 2 limits failed, 1 inconclusive" in text
    assert {len(row) for row in rows_of(text)} == {3, 6}
    assert "@everyone" not in text


def test_a_table_of_thousands_is_cut_and_says_so() -> None:
    text = run_markdown(run_with(*(f"GET /{number}" for number in range(MOST_OPERATIONS + 7))))
    assert "and 7 more operations" in text
    assert len(rows_of(text)) == 2 + MOST_OPERATIONS + 1
