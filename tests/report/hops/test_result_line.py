"""Which results get the line `waiting`, for a run whose requests and hops are given."""

import pytest

from swarmproof.judge import judge
from swarmproof.records.hops import HopLog, HopRow, ServiceLayout
from swarmproof.records.measurements.latency import FAILED, OK, LatencyLog, LatencyRecorder
from swarmproof.report.contents import read_contents
from swarmproof.report.summary import summary_of
from swarmproof.report.topics import waiting
from tests.judge.checks.test_evidence import NOW
from tests.judge.synthetic import write_run
from tests.report.hops.sketches import S, calls, hop

LENGTH_S = 10


def contents_of(folder, thresholds, *, hop_s=2.0, failures=0, hops=("load>app", "app>db"), load_facts=None):
    """Each request takes 2 s. The hops show them waiting for `hop_s`."""
    load = {"start_ns": NOW, "end_ns": NOW + LENGTH_S * S} | (load_facts or {})
    run = write_run(folder, [], start_ns=NOW, facts={"load": load, "thresholds": thresholds})
    recorder = LatencyRecorder()
    for number in range(40, 20 * LENGTH_S):
        end_ns = NOW + number * S // 20
        recorder.record("GET /", end_ns - 2 * S, end_ns - 2 * S, end_ns, FAILED if number % 40 < failures else OK)
    latencies = LatencyLog(run.latency_dir / "w.msgpack", "w")
    latencies.append(recorder.take())
    latencies.close()
    log = HopLog(run, ServiceLayout({"app": "command", "db": "command"}))
    for at_s in range(LENGTH_S):
        log.append(HopRow(NOW + at_s * S, NOW + (at_s + 1) * S, {hop(one): calls(20, hop_s) for one in hops}))
    return read_contents(run, judge(run))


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
    assert bool(summary_of(contents).waiting) == is_shown


def test_an_error_in_the_search_is_shown_and_changes_no_result(tmp_path, monkeypatch):
    contents = contents_of(tmp_path, {"p95": "< 500ms"})
    before = summary_of(contents)
    monkeypatch.setattr(waiting, "find_waiting", lambda *_: 1 / 0)
    after = summary_of(contents)
    assert (after.headline, after.reason, after.rows) == (before.headline, before.reason, before.rows)
    assert ZeroDivisionError.__name__ in after.waiting
