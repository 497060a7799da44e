"""What the timeline shows besides the load: clock times, stages and missed limits."""

import time
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import expect

from swarmproof.judge import judge
from swarmproof.records.measurements.latency import LatencyRecorder, LatencyStore
from swarmproof.records.run.phases import BASELINE, WARM_UP, phases_between
from swarmproof.report.contents import Contents
from swarmproof.report.pages.run_timeline import run_timeline
from swarmproof.report.reading import read_contents
from tests.judge.synthetic import MS, S, fault, simulate, write_run
from tests.report.made import render_html
from tests.support.browser import chromium

#: 2026-01-31 23:59:55.25 UTC
START_TIME = 1_769_903_995.25
LIST, NOTE = "GET list", "GET <b>note</b>"


def slow_after_4_s(folder: Path, *limits: str, requests: tuple[str, ...] = ()) -> Contents:
    """Each name has ten requests a second. Those of `LIST` go from 20 to 200 ms, and all limits were missed."""
    start_ns, recorder = time.monotonic_ns() // S * S, LatencyRecorder()
    run = write_run(folder, simulate(1, seconds=8.0, start_ns=start_ns), start_ns=start_ns)
    judge(run)
    contents = read_contents(run)
    for at_ms in range(50, 8000, 100):
        for name, took_ms in ((LIST, 200 if at_ms > 4000 else 20), (NOTE, 5)):
            end_ns = start_ns + at_ms * MS
            recorder.record(name, end_ns - took_ms * MS, end_ns - took_ms * MS, end_ns)
    contents.latency = LatencyStore(start_ns=start_ns, end_ns=start_ns + 8 * S)
    contents.latency.add(recorder.take())
    phases = [phase.to_json() for phase in phases_between(start_ns, [start_ns + S, None, None, None], start_ns + 8 * S)]
    load = {"start_ns": start_ns, "start_time": START_TIME}
    contents.facts |= {"start_time": START_TIME - 2, "load": load, "phases": phases}
    rows = [{"limit": limit, "measured": 0.2, "holds": False, "requests": list(requests)} for limit in limits]
    rows.append({"limit": "max < 9s", "measured": 0.2, "holds": True})
    contents.verdict["checks"] = [{"name": "thresholds", "verdict": "missed", "evidence": {"results": rows}}]
    return contents


def rounded(limit: dict[str, Any]) -> list[tuple[int, ...]]:
    return [tuple(map(round, step)) for step in limit["steps"]]


@pytest.mark.parametrize(
    ("limit", "steps"),
    [
        ("p95{list} < 100ms", [(0, 2, 20), (2, 4, 20), (4, 6, 200), (6, 8, 200)]),
        ("p99{list} < 100ms", [(0, 8, 200)]),
        ("max{list} < 100ms", [(at_s, at_s + 1, 200 if at_s >= 4 else 20) for at_s in range(8)]),
        ("mean{list} over 4s < 100ms", [(3, 4, 20), (4, 5, 65), (5, 6, 110), (6, 7, 155), (7, 8, 200)]),
    ],
)
def test_a_missed_limit_has_its_own_figure_over_time(tmp_path, limit, steps):
    (found,) = run_timeline(slow_after_4_s(tmp_path, limit, "fail_ratio < 1%", "the locustfile's own"))["limits"]
    assert (found["request"], found["ms"], found["periods"]) == (LIST, 100, [[0, 8]])
    assert list(dict.fromkeys(rounded(found))) == [pytest.approx(step, rel=0.01) for step in steps]


def test_a_limit_on_each_name_shows_the_names_that_missed_it(tmp_path):
    found = run_timeline(slow_after_4_s(tmp_path, "p50{*} < 1ms", requests=(LIST, NOTE)))["limits"]
    assert [(limit["request"], rounded(limit)[-1][2]) for limit in found] == [(LIST, 200), (NOTE, 5)]


def test_only_the_time_before_a_fault_is_a_baseline(tmp_path):
    contents = slow_after_4_s(tmp_path)
    assert [phase["name"] for phase in run_timeline(contents)["phases"]] == [WARM_UP]
    contents.faults = [fault(1, 4.0, contents.start_ns)]
    assert [(phase["name"], phase["to"]) for phase in run_timeline(contents)["phases"]] == [(WARM_UP, 1), (BASELINE, 4)]


@pytest.mark.parametrize(
    ("load", "clock", "header"),
    [
        ({"start_ns": 1, "start_time": START_TIME}, START_TIME, "load started 2026-01-31 23:59:55 UTC"),
        ({}, START_TIME - 2, "run started 2026-01-31 23:59:53 UTC"),
        ({"start_ns": 1}, None, "run started 2026-01-31 23:59:53 UTC"),
        ({"start_ns": 1, "start_time": 1e15}, None, "run started 2026-01-31 23:59:53 UTC"),
    ],
)
def test_the_clock_is_that_of_second_0(tmp_path, load, clock, header):
    contents = slow_after_4_s(tmp_path)
    contents.facts |= {"start_ns": contents.start_ns, "load": load | {"start_ns": contents.start_ns} if load else {}}
    assert run_timeline(contents)["clock"] == clock
    assert header in render_html(contents)


@pytest.mark.extended
def test_a_browser_in_another_zone_shows_utc_and_each_missed_limit(tmp_path):
    path = tmp_path / "report.html"
    path.write_text(render_html(slow_after_4_s(tmp_path, "p50{*} < 1ms", requests=(LIST, NOTE))), encoding="utf-8")
    with chromium(tmp_path / "profile", timezone_id="Asia/Kolkata") as browser:
        page = browser.page()
        page.goto(path.as_uri())
        ticks = page.evaluate("timeline.layout.xaxis.ticktext")
        assert {"0 s<br>23:59:55 UTC", "6 s<br>00:00:01"} <= set(ticks)
        expect(page.locator("#timeline")).to_contain_text(f"p50{{{LIST}}}")
        page.select_option("#operation", NOTE)
        expect(page.locator("#timeline")).to_contain_text(f"p50{{{NOTE}}}")
        page.select_option("#missed-limit", index=0)
        expect(page.locator("#timeline")).to_contain_text(f"p50{{{LIST}}}")
        assert browser.complaints == []
