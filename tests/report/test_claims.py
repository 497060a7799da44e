"""A claim that is less than linearizability, and a loss in the store's own words: in everything that a run leaves."""

import re
from pathlib import Path
from xml.etree import ElementTree

import pytest

from swarmproof.judge import judge
from swarmproof.records.histories.operations import Operation
from swarmproof.records.run.leadership import Leader, append_leader
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report import render_report
from swarmproof.report.junit import render_junit
from swarmproof.report.reading import read_contents
from tests.judge.build import append, get
from tests.judge.synthetic import S, fault, write_run
from tests.report.made import render_html

PAGE = "https://store.example/a?b&c"
TARGET = {"words": {"append": "INSERT"}, "advice": {"lost write": {"setting": "sync = 'ANY 1 (n1)'", "page": PAGE}}}
GONE = "1 acknowledged INSERT is gone: it was committed on n1 and never reached n2, which was promoted after 0.7 s."


def finals(value: str) -> list[Operation]:
    return [get(value, (20 + node) * S, (21 + node) * S, key="k", node=node, final=True, client=90) for node in (1, 2)]


@pytest.fixture
def late(tmp_path: Path) -> RunDirectory:
    """No write is lost, one read was late."""
    history = [
        append("1;", 0, S),
        append("2;", 2 * S, 3 * S),
        get("1;", 4 * S, 5 * S, client=2, node=2),
        *finals("1;2;"),
    ]
    advice = {"advice": {"stale read": {"setting": "sync", "page": PAGE}}}
    run = write_run(tmp_path, history, start_ns=0, facts={"claims": "no lost writes", "targets": [advice]})
    judge(run)
    return run


@pytest.fixture
def lost(tmp_path: Path) -> RunDirectory:
    history = [append("1;", 0, S, node=1), append("2;", 2 * S, 3 * S, node=1), *finals("1;")]
    run = write_run(tmp_path, history, start_ns=0, facts={"targets": [TARGET]}, faults=[fault(1, 4.0, 0)])
    append_leader(run, Leader(0, "db", "n1", 1))
    append_leader(run, Leader(int(4.7 * S), "db", "n2", 2))
    judge(run)
    return run


def test_the_console_says_what_was_claimed_and_what_is_stronger(late: RunDirectory) -> None:
    (line,) = [line for line in render_report(late).splitlines() if line.startswith("verdict")]
    assert re.fullmatch(r"verdict VALID   .* all found.* \(claim: no lost writes\)", line)
    assert re.search(r"linearizability +not claimed .*1 read was stale, by 1.00 s", render_report(late))


def test_what_is_not_claimed_fails_no_build(late: RunDirectory) -> None:
    suite = ElementTree.fromstring(render_junit(read_contents(late)))[0]
    assert (suite.get("failures"), suite.get("errors")) == ("0", "0")
    case = next(case for case in suite if case.get("name") == "linearizability")
    assert (case[0].tag, case[0].get("message", "")[:11]) == ("skipped", "not claimed")


def test_the_page_says_the_same(late: RunDirectory) -> None:
    page = render_html(read_contents(late))
    assert '<h1 class="valid">VALID</h1>' in page
    assert "not linearizable" in page
    assert '<span class="badge none">not claimed</span>' in page
    assert "prevents it" not in page  # nothing that was promised is broken


def test_a_loss_is_told_in_the_stores_words(lost: RunDirectory) -> None:
    (line,) = [line for line in render_report(lost).splitlines() if line.startswith("detail")]
    assert line == f"detail  {GONE} `sync = 'ANY 1 (n1)'` prevents it. See {PAGE}"
    page = render_html(read_contents(lost))
    assert f'<p class="explanation">{GONE} `sync = ' in page
    assert re.search(r'<a href="https://store.example/a\?b&amp;c">', page)


def test_only_a_web_address_becomes_a_link(lost: RunDirectory) -> None:
    contents = read_contents(lost)
    told = next(check["explanation"] for check in contents.checks if "explanation" in check)
    told |= {"page": "javascript:alert(1)", "sentence": "<b>gone</b>"}
    page = render_html(contents)
    assert "javascript:alert" not in page
    assert "<b>gone" not in page
