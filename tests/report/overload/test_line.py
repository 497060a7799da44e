"""Every output has the line `overload` and its next step, and the result stays as it is."""

import sys

import pytest

from swarmproof.commands.runs import report_runs
from swarmproof.conclusion.summary import print_summary
from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.judge import judge
from swarmproof.judge.judging import write_verdict
from swarmproof.report.causes import search
from swarmproof.report.causes.search import causes_of
from swarmproof.report.conclusion import conclude
from swarmproof.report.outcome import check_path
from swarmproof.report.overload import wording
from swarmproof.report.published.lines import answer_lines
from swarmproof.report.reading import read_contents, read_figures
from swarmproof.report.summary import summary_of
from swarmproof.report.text.closing import WIDTH, load_test_lines, summary_lines
from swarmproof.report.text.printer import Printer
from swarmproof.web.live_run import LiveRun
from tests.judge.synthetic import write_run
from tests.report.made import render_html
from tests.report.overload.simulated import Server, Simulation, run_users, together
from tests.web.extensions import extension_of


def contents_of(folder, server, thresholds):
    simulation = Simulation(server, 20, seed=0)
    simulated, load = simulation.result(run_users(simulation, together(50)))
    run = write_run(folder, [], start_ns=load.start_ns, facts={"load": load.to_json(), "thresholds": thresholds})
    simulation.write(run)
    contents = read_figures(run, judge(run))
    contents.latency.evidence.load = simulated.evidence.load
    return contents


def test_the_next_step_of_a_missed_limit_is_the_capacity(tmp_path):
    contents = contents_of(tmp_path, Server(0.1), {"p95": "< 500ms"})
    summary, published = summary_of(contents), answer_lines(contents)
    assert f"{causes_of(contents).overload.found.per_s:.1f} requests/s" in summary.overload
    assert ("overload", summary.overload) in published
    for (step,) in summary.next_steps, [text for label, text in published if label == "next"]:
        assert ("swarmproof capacity" in step, "server's log" in step) == (True, False)
    assert 'id="overload"' in render_html(contents)
    for lines in summary_lines(summary), load_test_lines(contents, "runs/1"):
        assert sum(text.startswith("overload ") for _, text in lines) == 1
        assert max(len(text) for _, text in lines) <= WIDTH


def test_the_web_ui_and_a_test_without_a_verdict_show_it(tmp_path, capsys):
    contents = contents_of(tmp_path, Server(0.1), {})
    write_verdict(contents.run, judge(contents.run))
    live = LiveRun(extension_of(contents.run, "stopped", store=contents.latency))
    assert live.answers().overload == summary_of(contents).overload != ""
    print_summary(contents.run, contents.latency, sys.stdout)
    assert "\noverload " in capsys.readouterr().out


def test_a_test_without_a_verdict_shows_an_error_in_the_search(tmp_path, monkeypatch, capsys):
    contents = contents_of(tmp_path, Server(0.1), {})
    monkeypatch.setattr(search, "overload_at_peak", lambda *_: 1 / 0)
    print_summary(contents.run, contents.latency, sys.stdout)
    assert ZeroDivisionError.__name__ in capsys.readouterr().out


def test_a_limit_that_only_outliers_miss_keeps_its_step(tmp_path):
    own, of_overload = summary_of(contents_of(tmp_path, Server(0.1), {"max": "< 4500ms"})).next_steps
    assert ("server's log" in own, "swarmproof capacity" in of_overload) == (True, True)


def test_a_run_that_passes_is_told_too(tmp_path):
    contents = contents_of(tmp_path, Server(0.1), {})
    (step,) = summary_of(contents).next_steps
    assert (contents.result.exit_code, "swarmproof capacity" in step) == (0, True)


def test_a_fixed_delay_keeps_the_search_in_the_log(tmp_path):
    summary = summary_of(contents_of(tmp_path, Server(3, 1000), {"p95": "< 500ms"}))
    (step,) = summary.next_steps
    assert (summary.overload, "server's log" in step) == ("", True)


@pytest.mark.parametrize(
    ("module", "name", "thresholds"),
    [
        (search, "overload_at_peak", {}),
        (search, "overload_at_peak", {"p95": "< 500ms"}),
        (wording, "overload_text", {}),
        (wording, "stored_limits", {}),
    ],
)
def test_an_error_is_shown_beside_the_verdict_and_is_no_pass(tmp_path, monkeypatch, capsys, module, name, thresholds):  # noqa: PLR0917
    contents = contents_of(tmp_path, Server(0.1), thresholds)
    run, found = contents.run, causes_of(contents).overload.found
    monkeypatch.setattr(search, "overload_at_peak", lambda *_: found)  # the files lack the users
    monkeypatch.setattr(module, name, lambda *_: 1 / 0)
    for command in (
        lambda: check_path(run.path, Printer()),
        lambda: report_runs([run.path], Printer(), html=None, as_json=False),
        lambda: conclude(run, Printer()).exit_code,
    ):
        assert command() == EXIT_HARNESS
        output = capsys.readouterr().out
        assert ("verdict HARNESS ERROR" in output, "ZeroDivisionError" in output) == (True, True)
    stored = read_contents(run)
    assert (stored.result.exit_code, stored.checks) == (EXIT_HARNESS, contents.checks)
