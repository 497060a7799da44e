"""Every output has the headline of the exit code."""

import io
import itertools
import re
from xml.etree import ElementTree

import pytest
from rich.console import Console

from swarmproof.judge.verdict import Check, Verdict
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report import print_report, render_report, write_html
from swarmproof.report.comparison.comparing import identity
from swarmproof.report.comparison.trend_of_runs import row_of
from swarmproof.report.conclusion import judge_and_publish
from swarmproof.report.junit import render_junit
from swarmproof.report.markdown import run_markdown
from swarmproof.report.reading import read_contents
from swarmproof.report.result import result_of
from swarmproof.report.stored_verdict import StoredVerdict
from swarmproof.report.text.printer import Printer
from tests.report import made
from tests.report.made import render_html

HEADLINES = ["VALID", "INVALID", "UNKNOWN", "HARNESS ERROR", "THRESHOLD MISSED"]
GREEN = "\x1b[1;32m"


def on_a_terminal(run, problems=()):
    out, contents = io.StringIO(), read_contents(run)
    contents.problems += problems
    print_report(run, Console(file=out, force_terminal=True, color_system="standard"), contents)
    return out.getvalue()


@pytest.mark.parametrize(
    ("answer", "missed", "broken"),
    list(itertools.product(["valid", "invalid", "unknown", "not applicable"], [False, True], [False, True])),
)
def test_only_exit_code_zero_is_green(tmp_path, answer, missed, broken):
    checks = [Check("protocol", answer, "replies"), *[Check("thresholds", "missed", "slow")] * missed]
    verdict = Verdict(checks, harness_problems=["a worker died"] * broken)
    run = RunDirectory.create(tmp_path, "run")
    run.write_json("verdict.json", verdict.to_json())
    contents, headline, ok = read_contents(run), HEADLINES[verdict.exit_code], verdict.exit_code == 0

    assert contents.result.exit_code == verdict.exit_code
    assert f"\nverdict {headline}   " in render_report(run)
    assert (GREEN in on_a_terminal(run)) == ok
    colour, shown = re.search('<h1 class="(.*?)">(.*?)</h1>', render_html(contents)).groups()
    assert (colour == "valid", shown) == (ok, headline)
    assert run_markdown(contents).splitlines()[0].endswith(f"<code>{headline}</code>")
    suite = ElementTree.fromstring(render_junit(contents))[0]
    assert (suite.get("failures") == suite.get("errors") == "0") == ok
    assert identity(contents)["headline"] == row_of(contents).headline == headline


def test_an_error_after_the_verdict_changes_the_headline(valid):
    assert GREEN in on_a_terminal(valid)
    assert "HARNESS ERROR" in on_a_terminal(valid, ["cannot write report.html"])


@pytest.mark.further
@pytest.mark.slow
def test_a_summary_that_cannot_be_written_is_a_harness_error_in_the_other_outputs(tmp_path, capsys):
    run = made.valid_run(tmp_path)
    assert judge_and_publish(run, Printer(quiet=True), (), markdown=run.file("run.json") / "summary.md").exit_code == 3
    assert "verdict HARNESS ERROR" in capsys.readouterr().out
    assert ">HARNESS ERROR</h1>" in run.file("report.html").read_text()
    assert ElementTree.parse(run.file("junit.xml")).find(".//testcase[@name='harness']/error") is not None


def test_the_console_ends_with_the_closing_block(invalid):
    write_html(invalid)
    block = render_report(invalid).rpartition("\n\n")[2].splitlines()
    labels = [line.split()[0] for line in block if not line.startswith("not checked")]
    assert labels == ["verdict", "clients", "lost", "recovery", "limits", "test", "next", "repair", "report"]


@pytest.mark.parametrize(
    ("losses", "begins"),
    [
        (None, "not checked"),
        ({"acknowledged": 9, "lost": 0}, "0 of 9"),
        ({"acknowledged": 9, "lost": 2, "at_least": True}, "at least 2 of 9"),
        ({"acknowledged": 9, "lost": 0, "at_least": True}, "unknown"),
    ],
)
def test_zero_losses_are_stated_only_when_they_were_counted(losses, begins):
    verdict = StoredVerdict.from_json({"verdict": "valid", "not_checked": [], "losses": losses})
    assert result_of(verdict).lost.startswith(begins)
