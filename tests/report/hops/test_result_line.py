"""Which results get the line `waiting`, for a run whose requests and hops are given."""

import pytest

from swarmproof.commands.runs import report_runs
from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.report.conclusion import conclude
from swarmproof.report.outcome import check_path
from swarmproof.report.summary import summary_of
from swarmproof.report.text.printer import Printer
from swarmproof.report.topics import waiting
from tests.report.hops.run_contents import contents_of


@pytest.mark.parametrize(
    ("thresholds", "service"),
    [
        ({"p95": "< 500ms"}, "db"),
        ({"p95{*}": "< 500ms"}, "db"),
        ({"count": "> 5", "max{GET /} over 2s": "< 1s"}, "db"),
        ({"p95": "< 5s"}, None),
        ({}, None),
        ({"p95": "> 5s"}, None),
        ({"p95{GET /typo}": "< 500ms"}, None),
        ({"fail_ratio": "< 1%"}, None),
    ],
)
def test_only_a_failed_time_limit_gets_the_line(tmp_path, thresholds, service):
    contents = contents_of(tmp_path, thresholds, failures=1)
    found = waiting.waiting_of(contents)
    assert (found and found.service, bool(summary_of(contents).waiting)) == (service, bool(service))


def test_a_miss_that_the_sockets_do_not_show_names_no_service(tmp_path):
    contents = contents_of(tmp_path, {"p95": "< 500ms"}, hop_s=0.01)
    assert (waiting.waiting_of(contents).service, summary_of(contents).waiting) == ("", waiting.NOWHERE)


@pytest.mark.parametrize(
    ("run", "has_sends", "is_shown"),
    [
        ({"hop_s": 8}, True, False),
        ({"hop_s": 8}, False, True),
        ({"hop_s": 8, "failures": 1}, True, True),
        ({"hop_s": 2}, True, True),
    ],
)
def test_messages_that_expect_no_reply_are_no_waiting_calls(tmp_path, run, has_sends, is_shown):
    contents = contents_of(tmp_path, {"p95": "< 500ms"}, hops=["load>app"], **run)
    if has_sends:
        contents.latency.evidence.one_way.add("rpc send")
    contents.causes = None
    assert bool(summary_of(contents).waiting) == is_shown


def test_an_error_in_the_search_is_no_pass(tmp_path, monkeypatch, capsys):
    contents = contents_of(tmp_path, {"p95": "< 5s"})
    assert contents.result.exit_code == 0
    monkeypatch.setattr(waiting, "stored_limits", lambda *_: 1 / 0)
    for command in (
        lambda: check_path(contents.run.path, Printer()),
        lambda: report_runs([contents.run.path], Printer(), html=None, as_json=False),
        lambda: conclude(contents.run, Printer()).exit_code,
    ):
        assert command() == EXIT_HARNESS
        output = capsys.readouterr().out
        assert ("verdict HARNESS ERROR" in output, "ZeroDivisionError" in output) == (True, True)


def test_an_error_in_the_search_is_shown_and_changes_no_failure(tmp_path, monkeypatch):
    contents = contents_of(tmp_path, {"p95": "< 500ms"})
    before = summary_of(contents)
    monkeypatch.setattr(waiting, "find_waiting", lambda *_: 1 / 0)
    contents.causes = None
    after = summary_of(contents)
    assert (after.headline, after.reason, after.rows) == (before.headline, before.reason, before.rows)
    assert ZeroDivisionError.__name__ in after.waiting
