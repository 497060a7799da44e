"""The table of changes and its sentences, for simulated requests whose times are known."""

import json
import random
import re
import shlex
from collections import Counter
from dataclasses import asdict, replace

import pytest

from swarmproof.judge.case import Case
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.history import read_history
from swarmproof.records.measurements.latency import FAILED, NO_RESPONSE, OK, LatencyRecorder
from swarmproof.records.service.interruptions import Interruption, InterruptionEnd, InterruptionKind
from swarmproof.report.advice.suggestions import NOTHING_TO_FIX
from swarmproof.report.changes.cells import grid_of
from swarmproof.report.changes.detection import Measure
from swarmproof.report.changes.sentences import changes_text, most_slowed
from swarmproof.report.changes.subjects import Kind
from swarmproof.report.contents import Contents
from swarmproof.report.markdown import run_markdown
from swarmproof.report.summary import summary_of
from tests.report.changes.simulated import FAULT, LENGTH_S, ZERO, run_of, steady
from tests.report.made import render_html


def chat(**options) -> Contents:
    logins = steady("POST login", 6.8, until_s=3)
    return run_of(logins, steady("PUT send", 0.41, 5.7), steady("GET sync", 0.3, 0.6, every_s=0.1), **options)


def interrupt(contents, kind, name, **fields):
    row = Interruption("Member", kind, name, InterruptionEnd.OPEN, 1028, 1028, 1044, 1045, **fields)
    contents.latency.evidence.interruptions.add_ended(row)


def majors(contents):
    return [(row.name, change.measure) for row in contents.changes.rows if (change := row.major(*Measure))]


def test_slow_logins_do_not_hide_a_slowdown():
    contents = chat()
    send, sync, login = contents.changes.rows
    assert (send.name, sync.name, login.changes) == ("PUT send", "GET sync", ())
    for figures, time_us in zip(send.phases.values(), (410_000, 5_700_000, 410_000), strict=True):
        assert (figures.p50_us, figures.max_us) == pytest.approx((time_us, time_us), rel=0.002)
    assert (send.phases["before"].p99_us, sync.phases["before"].p99_us) == (None, 300_000)
    assert sum(figures.count for figures in send.phases.values()) == 176
    assert re.search("PUT send.* 14 .*5.70 s.*410 ms", summary_of(contents).rows[0].text)
    assert "410 ms → 5.70 s → 410 ms" in run_markdown(contents)


def test_the_advised_limit_is_missed_only_with_the_slowdown():
    step = summary_of(chat()).next_steps[0]
    left, right = shlex.split(re.search("--threshold ('.*')", step)[1])[0].split(" < ")
    for contents, holds in ((chat(), False), (run_of(steady("PUT send", 0.41)), True)):
        case = Case(read_history(()), latency=contents.latency, faults=contents.faults, facts={})
        assert thresholds.evaluate(case, left, f"< {right}")[1] is holds


@pytest.mark.parametrize("limit", ["p99", "p99{GET sync}", "p99 after faults", "recovery"])
def test_a_slowdown_within_the_limits_gets_the_same_advice(limit):
    (step,) = summary_of(chat(thresholds={limit: "< 10s"})).next_steps
    assert "PUT send" in step
    assert step == summary_of(chat()).next_steps[0]


def test_a_wait_in_an_accepted_outage_needs_no_step():
    contents = chat(thresholds={"recovery": "< 10s"})
    contents.faults[0].figures["recovery_s"] = 5.7
    assert summary_of(contents).next_steps[0].startswith(NOTHING_TO_FIX)


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("seed", range(3))
def test_chance_among_many_names_is_no_change(seed):
    rng = random.Random(seed)
    noise = [
        (f"GET /{number}", rng.uniform(0, 44), rng.lognormvariate(-3, 1), FAILED if rng.random() < 0.03 else OK)
        for number in range(200)
        for _ in range(rng.choice([3, 10, 40]))
    ]
    assert majors(run_of(noise, steady("PUT send", 0.1, 0.3))) == [("PUT send", "median")]


def test_rare_names_are_compared_together():
    contents = run_of(*(steady(f"GET /{number}", 0.1, 1.4, every_s=7) for number in range(30)))
    row, change = most_slowed(contents.changes)
    assert (row.kind, change.size) == ("combined", pytest.approx(14, rel=0.01))


def test_a_single_slow_request_is_stated_but_is_no_change():
    contents = run_of(steady("GET /", 0.05), [("GET /", 20, 3, OK)])
    assert majors(contents) == []
    assert "3.00 s" in summary_of(contents).rows[0].text


@pytest.mark.parametrize("outcome", [FAILED, NO_RESPONSE])
def test_failures_come_first_and_the_slowdown_is_named_too(outcome):
    contents = run_of(steady("GET a", 0.1, 1.4), steady("GET b", 0.1, 0.001, outcome))
    assert majors(contents) == [("GET b", "failures"), ("GET a", "median")]
    during = contents.changes.rows[0].phases["during"]
    assert (during.errors, during.undiluted_error_ratio, during.ok_per_s) == (48, 1, 0)
    assert re.search("GET b.*GET a", summary_of(contents).rows[0].text)


def test_harmless_faults_do_not_hide_a_harmful_one():
    contents = run_of(steady("GET /", 0.1, 1.4, fault=(35, 39)), faults=[(10, 20), (22, 32), (35, 39)])
    assert majors(contents) == [("GET /", "waits")]
    assert contents.changes.rows[0].phases["after"].max_us == pytest.approx(100_000, rel=0.002)


def test_requests_that_outlast_a_pause_count_beside_those_that_failed():
    healthy = (request for request in steady("GET /", 0.01) if not 15 <= request[1] < 28)
    met = [("GET /", 16, 11.5, OK)] * 15 + [("GET /", 16, 5, FAILED)] * 5
    assert run_of(healthy, met).changes.rows[0].phases["during"].undiluted_error_ratio == 0.25


def test_a_new_destination_is_a_change_and_the_usual_one_is_none():
    contents = run_of(steady("POST /notes", 0.1), steady("POST /orders", 0.1))
    evidence = contents.latency.evidence
    for name, page, first in (("POST /notes", "/login", 1028), ("POST /orders", "/thanks", 1000)):
        evidence.redirects.seconds[name, page] = Counter(dict.fromkeys(range(first, 1044), 4))
        interrupt(contents, InterruptionKind.REDIRECT, name, destination=page)
    assert majors(contents) == [("POST /notes", "redirects")]
    assert "64 of 64" in summary_of(contents).rows[0].text


def test_fewer_pushes_are_a_loss_only_if_somebody_missed_them():
    contents = run_of(*(steady(name, 0.1, until_s=15) for name in ("ws tick", "ws news")))
    interrupt(contents, InterruptionKind.PUSH, "ws tick")
    assert majors(contents) == [("ws tick", "rate")]


@pytest.mark.parametrize("is_lost", [False, True])
def test_a_name_that_did_not_recover_comes_first(is_lost):
    contents = run_of(steady("ws tick", 0.1), steady("PUT send", 0.41, 5.7))
    contents.faults[0].not_recovered = ["ws tick"] * is_lost
    marked = [line.name for line in grid_of(contents.changes).lines if line.is_major]
    assert marked == ["ws tick"] * is_lost + ["PUT send"]
    assert "14 times slower" in summary_of(contents).rows[0].text


@pytest.mark.parametrize(
    ("requests", "task", "is_shown"),
    [
        (["GET a"], {}, False),
        (["GET a", "GET b"], {}, True),
        (["GET a"], {"p50_us": 900_000}, True),
        (["GET a"], {"failed": 1}, True),
        (["GET a"], {"count": 7}, True),
    ],
)
def test_a_task_that_only_repeats_its_request_has_no_line(requests, task, is_shown):
    table = run_of(*(steady(name, 0.1, 0.5) for name in requests)).changes
    phases = {phase: replace(figures, **task) for phase, figures in table.rows[0].phases.items()}
    table = replace(table, rows=(*table.rows, replace(table.rows[0], name="browse", kind=Kind.TASK, phases=phases)))
    assert {line.name for line in grid_of(table).lines} == {*requests, *["browse"] * is_shown}


def test_work_that_ends_or_comes_in_waves_has_not_suffered():
    waves = [("GET wave", at_s, 0.1, OK) for at_s in (0, 14, 28, 42) for _ in range(100)]
    assert majors(run_of(steady("POST login", 0.1, until_s=15), waves, faults=[(15.4, 20)])) == []


def test_an_interval_between_pushes_is_no_slowdown():
    contents = run_of(steady("ws tick", 0.25, 2), steady("ws call", 0.01))
    contents.latency.evidence.intervals.add("ws tick")
    assert (contents.changes.rows[0].kind, most_slowed(contents.changes)) == ("intervals", None)


@pytest.mark.parametrize(
    ("faults", "phases"),
    [
        ([], "whole"),
        ([(50, 51)], "whole"),
        ([(0, 5)], "during after"),
        ([(15, None)], "before during"),
        ([(0, None)], "during"),
    ],
)
def test_only_the_phases_that_the_load_reached_are_shown(faults, phases):
    contents = chat(faults=faults)
    assert list(contents.changes.phases_s) == phases.split()
    assert sum(contents.changes.phases_s.values()) == LENGTH_S
    assert "failed" not in grid_of(contents.changes).titles
    assert json.dumps(asdict(contents.changes), allow_nan=False)
    assert "PUT send" in run_markdown(contents)


@pytest.mark.parametrize("faults", [[], [FAULT]])
def test_the_page_has_no_percentile_of_too_few_requests(faults):
    html = render_html(run_of(steady("GET /", 0.1, every_s=0.5), faults=faults))
    text, data = re.search(r'</style>(.*?)<script[^>]*id="data">(.*?)</script>', html, re.DOTALL).groups()
    assert set(re.findall(r"\b(p\d[\d.]*\d)(?:<| \d)", text)) == {"p50", "p90", "p95"}
    assert set(json.loads(data)["series"]["GET /"]["p99"]) == {None}
    assert 'id="service-times"' not in text


@pytest.mark.parametrize("outcome", [OK, FAILED])
def test_requests_that_a_stop_cut_off_are_not_said_to_have_failed(outcome):
    contents = run_of(steady("kv cas", 0.002, None, outcome, every_s=0.05, until_s=15.6), faults=((15.4, None),))
    recorder = LatencyRecorder()
    for _ in range(20):
        recorder.cancelled("kv cas", ZERO + 15_600_000_000, ZERO + 15_600_000_000, ZERO + 15_900_000_000)
    contents.latency.add(recorder.take())
    during = contents.changes.rows[0].phases["during"]
    assert (during.unknown, during.unanswered, bool(during.failed)) == (20, 20, outcome == FAILED)
    text = changes_text(contents.changes, 1)
    assert ("20 requests that had no reply" in text, "did not succeed" in text) == (True, outcome == FAILED)


def test_a_stated_wait_is_not_left_as_the_longest_if_another_name_had_a_longer_one():
    waiting = [*steady("kv put", 0.01), *(("kv put", 20 + number / 10, 0.521, OK) for number in range(12))]
    uneven = [*steady("kv get", 0.01), ("kv get", 5, 0.6, OK), ("kv get", 20, 0.626, OK)]
    text = changes_text(run_of(waiting, uneven).changes, 1)
    assert re.findall(r"(kv \w+) took up to (\d+) ms", text) == [("kv put", "521"), ("kv get", "626")]
