"""What failed, and why, stands in the console, in report.html and in junit.xml, as text."""

import io
from pathlib import Path
from xml.etree import ElementTree

import pytest
from rich.console import Console

from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from swarmproof.report import print_report, render_report
from swarmproof.report.junit import render_junit
from swarmproof.report.reading import read_contents
from tests.report import made
from tests.report.made import render_html

REFUSED = "ConnectionRefusedError(111, 'Connection refused')"
HOSTILE = "\x1b[2J[bold]<script>alert(1)</script>"


@pytest.fixture
def failing(tmp_path: Path) -> RunDirectory:
    run = made.without_effect_run(tmp_path)
    facts = run.read_json(RUN_JSON)
    facts["load"] = {**facts.get("load", {}), "locustfile": "mine"}
    facts["load"]["errors"] = [
        {"type": "envelope", "operation": "echo", "error": HOSTILE, "count": 2},
        {"type": "envelope", "operation": "connect", "error": REFUSED, "count": 1405},
    ]
    run.write_json(RUN_JSON, facts)
    return run


def test_the_console_says_why(failing: RunDirectory) -> None:
    lines = [line for line in render_report(failing).splitlines() if line.startswith("failed")]
    assert lines == [
        f"failed  1 405 × envelope connect: {REFUSED}",
        r"failed      2 × envelope echo: \x1b[2J[bold]<script>alert(1)</script>",
    ]


@pytest.mark.further
def test_a_terminal_shows_markup_and_control_characters_as_text(failing: RunDirectory) -> None:
    screen = io.StringIO()
    print_report(failing, Console(file=screen, force_terminal=True, color_system=None, width=200))
    assert r"\x1b[2J[bold]<script>" in screen.getvalue()
    assert "\x1b[2J" not in screen.getvalue()


@pytest.mark.further
def test_the_page_has_them_escaped(failing: RunDirectory) -> None:
    page = render_html(read_contents(failing))
    assert 'id="failures"' in page
    assert "<td>1 405</td><td>envelope connect</td>" in page
    assert "&lt;script&gt;alert(1)&lt;/script&gt;" in page
    assert "<script>alert" not in page


@pytest.mark.extended
def test_a_run_without_failures_has_no_such_part(valid: RunDirectory) -> None:
    assert 'id="failures"' not in render_html(read_contents(valid))
    assert "\nfailed" not in render_report(valid)
    assert "what failed" not in render_junit(read_contents(valid))


@pytest.mark.further
def test_junit_has_them_with_the_suite_and_where_a_case_is_not_green(failing: RunDirectory) -> None:
    suite = ElementTree.fromstring(render_junit(read_contents(failing)))[0]
    told = suite.findtext("system-out") or ""
    assert told.splitlines()[:2] == ["what failed:", "1 405 × envelope connect: ConnectionRefusedError"]
    (error,) = suite.findall("testcase/error")
    assert error.text.startswith(error.get("message"))
    assert error.text.endswith(told)
    assert {skipped.text for skipped in suite.findall("testcase/skipped")} == {None}
