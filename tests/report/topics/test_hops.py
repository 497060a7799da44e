"""The map of the services: its figures and marks, and where the outputs have it and the line `waiting`."""

from dataclasses import replace
from itertools import pairwise

import pytest
from playwright.sync_api import expect

from swarmproof.records.hops import HopFigures, HopLog, HopRecord, HopRow, ServiceLayout
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.store_activity import StoreActivity
from swarmproof.report.pages import html
from swarmproof.report.pages.hop_map import LiveHopMap, hop_section, map_parts
from swarmproof.report.reading import read_contents
from swarmproof.report.summary import summary_of
from swarmproof.report.text.closing import summary_lines
from swarmproof.report.topics.hops import MAX_HOPS, MAX_POINTS, hop_map, hop_series, why_no_hops
from swarmproof.report.topics.remarks import Remark
from swarmproof.report.topics.waiting import load_period
from tests.report.hops.sketches import PERIOD, S, calls, hop, record_of
from tests.report.made import render_html
from tests.support.browser import chromium, keep

FAULTS = [(110 * S, 120 * S)]
CALM = {"load>app": calls(20, 0.1), "app>db": calls(20, 0.05)}
STORM = {"load>app": calls(20, 2), "app>db": calls(60, 8, gone=400, unaccepted=7)}
MARKUP = "<b id=markup </script "


def views_of(record):
    return {view.hop: view for view in hop_map(record, PERIOD, FAULTS).hops}


def column(view, name):
    return [period.values[name] and round(period.values[name]) for period in view.periods]


def test_the_hop_that_changed_most_is_marked_and_each_has_three_periods():
    found = hop_map(record_of(CALM, STORM, CALM), PERIOD, FAULTS, waited_at="db")
    assert [(view.hop, view.is_marked) for view in found.hops] == [(hop("load>app"), False), (hop("app>db"), True)]
    assert [service.name for service in found.services if service.is_waited_at] == ["db"]
    expected = {"calls_per_s": [20, 60, 20], "unanswered": [1, 480, 1], "gone": [0, 400, 0], "unaccepted": [0, 7, 0]}
    assert {name: column(found.marked, name) for name in expected} == expected
    assert found.has_trouble


def test_the_hop_into_the_named_place_is_marked_whatever_changed_most():
    job = {"job>app": calls(10, 9)}
    record = record_of(CALM | job, STORM | job, CALM | job)
    named, unnamed = (hop_map(record, PERIOD, FAULTS, waited_at=place).marked for place in ("app", ""))
    assert (named.hop, named.has_changed_most) == (hop("load>app"), False)
    assert (unnamed.hop, unnamed.has_changed_most) == (hop("app>db"), True)


def test_of_equal_hops_in_a_row_the_last_is_marked():
    stalled = {"load>app": calls(20, 2.1), "app>db": calls(20, 2)}
    assert hop_map(record_of(CALM, stalled, CALM), PERIOD, FAULTS).marked.hop == hop("app>db")


def test_a_fault_at_the_start_leaves_no_baseline():
    found = hop_map(record_of(STORM, CALM), PERIOD, [(100 * S, 115 * S)])
    assert (found.has_baseline, found.marked, len(found.hops[0].periods)) == (False, None, 2)


def test_a_steady_run_has_no_mark_and_a_rising_load_is_no_trouble():
    steady = hop_map(record_of(CALM), PERIOD, FAULTS)
    assert (steady.marked, steady.has_trouble) == (None, False)
    rising = hop_map(record_of({"load>app": calls(5, 0.01)}, {"load>app": calls(50, 0.01)}), PERIOD, [])
    assert (rising.marked.hop, rising.has_trouble) == (hop("load>app"), False)


def test_what_sockets_cannot_tell_has_no_figure_and_no_mark():
    multiplexed = calls(20, 3, connections=1, busy=1, irregular=1)
    unix = {"app>cache": HopFigures(unix_connections=3)}
    record = record_of(CALM | unix, {"load>app": calls(20, 2), "app>db": multiplexed} | unix)
    views = views_of(record)
    db, cache = views[hop("app>db")], views[hop("app>cache")]
    assert (db.is_multiplexed, db.is_marked, column(db, "unanswered")[-1]) == (True, False, None)
    assert column(db, "calls_per_s")[-1] is None
    assert cache.has_unix_sockets
    assert (column(cache, "calls_per_s"), column(cache, "connections")) == ([None] * 3, [3] * 3)
    assert ["unanswered" in one for one in hop_series(record, list(views.values()), 100)["hops"]] == [
        True,
        False,
        False,
    ]


def test_a_store_is_shown_beside_its_hop_and_is_never_multiplexed():
    uneven = {"load>app": calls(20, 2), "app>db": calls(2, 2, irregular=5)}
    stores = {"db": StoreActivity({"active": 4}, {"orders": 3})}
    view = views_of(record_of(CALM, uneven, uneven, stores=stores))[hop("app>db")]
    assert ["3 on orders" in period.store for period in view.periods] == [False, False, True]
    assert column(view, "unanswered") == [1, 4, 4]


def test_inferred_callers_and_thinned_rows_are_marked():
    record = replace(record_of(CALM), inferred=frozenset({hop("app>db")}))
    record.rows[15].is_thinned = True
    views = list(views_of(record).values())
    assert [view.is_inferred for view in views] == [False, True]
    assert [period.is_thinned for period in views[0].periods] == [False, True, False]
    assert hop_series(record, views, 100)["thinned"] == [[13, 14]]


def test_the_map_and_its_charts_are_bounded():
    many = hop_map(record_of({f"load>s{number}": calls(number + 1, 0.1) for number in range(70)}), PERIOD, [])
    assert (len(many.hops), many.omitted) == (MAX_HOPS, 70 - MAX_HOPS)
    rows = [HopRow(at * S, (at + 1) * S, {hop("load>app"): calls(20, 0.1)}) for at in range(100, 1100)]
    record = HopRecord.of(ServiceLayout(), rows)
    series = hop_series(record, hop_map(record, PERIOD, []).hops, 100)
    assert len(series["hops"][0]["unanswered"]) == len(series["edges"]) - 1 <= MAX_POINTS
    assert (series["edges"][0], series["edges"][-1]) == (0, 1000)


def test_names_stay_text():
    stores = {MARKUP: StoreActivity({MARKUP: 1}, {MARKUP: 1})}
    parts = map_parts(hop_map(record_of({f"load>{MARKUP}": calls(20, 0.1)}, stores=stores), PERIOD, []))
    for name in ("drawing", "table"):
        assert "&lt;b id=markup" in parts[name]
        assert "<b " not in parts[name]


def with_hops(run, *phases, stores=None):
    """Return the contents of a run, with these phases stretched over its load."""
    contents, record = read_contents(run), record_of(*phases, stores=stores)
    begin_ns, end_ns = load_period(contents)
    edges = pairwise(begin_ns + (end_ns - begin_ns) * place // 30 for place in range(-2, 31))
    rows = [replace(row, begin_ns=begin, end_ns=end) for row, (begin, end) in zip(record.rows, edges, strict=True)]
    contents.hops, contents.causes = replace(record, rows=rows), None
    return contents


def test_only_a_run_that_passed_has_it_folded(valid, invalid):
    for run, tag in ((valid, "<details>"), (invalid, "<details open>")):
        contents = with_hops(run, CALM)
        assert tag in hop_section(contents, summary_of(contents)).html


@pytest.mark.parametrize(
    ("kinds", "system", "record", "word"),
    [
        ([], "Linux", None, "did not start"),
        (["compose"], "Linux", None, "containers"),
        (["kubernetes"], "Linux", None, "Kubernetes"),
        (["command"], "macOS-14", None, "Linux"),
        (["command"], "Linux", None, "releases"),
        (["command"], "Linux", HopRecord(ServiceLayout(unavailable="the reason")), "the reason"),
    ],
)
def test_a_run_without_hops_has_one_line(valid, kinds, system, record, word):
    contents = read_contents(valid)
    contents.facts |= {"targets": [{"kind": kind} for kind in kinds], "host": {"system": system}}
    contents.hops = record
    assert word in why_no_hops(contents)
    section = hop_section(contents, summary_of(contents))
    assert (len(section.html.strip().splitlines()), section.series) == (1, None)


def test_the_line_follows_the_verdict(invalid):
    contents = read_contents(invalid)
    remarks = tuple(Remark("observed", "remark " * 30) for _ in range(9))
    summary = replace(summary_of(contents), waiting="at db: " + "many calls; " * 90, remarks=remarks)
    assert summary_lines(summary, is_complete=True)[1][1].endswith(summary.waiting)


def test_the_live_map_is_that_of_the_current_test(tmp_path):
    live = LiveHopMap()
    for name, phases in {"first": (CALM, STORM), "second": (CALM,)}.items():
        run, record = RunDirectory.create(tmp_path, name), record_of(*phases)
        assert live.parts(run, PERIOD[0], None, "") == {}
        log = HopLog(run, record.layout)
        for row in record.rows:
            log.append(row)
        assert live.parts(run, *PERIOD, "")["has_trouble"] == (name == "first")


@pytest.mark.further
def test_a_browser_shows_many_services_and_zooms_their_charts_with_the_timeline(invalid, tmp_path, monkeypatch):
    long = "recommendations-and-personalisation-service"
    names = "load>nginx nginx>web nginx>api web>api api>auth api>cart api>orders cart>redis auth>redis orders>db"
    names += f" orders>payments payments>api payments>10.0.0.7:443 worker>db worker>mail web>{long} {long}>db db>auth"
    calm = dict.fromkeys([*names.split(), f"api>{MARKUP}"], calls(20, 0.05))
    storm = calm | {"orders>db": calls(60, 8), "api>orders": calls(20, 2)}
    contents = with_hops(invalid, calm, calm, storm, stores={"db": StoreActivity({"active": 9, "idle": 1}, {"a": 8})})
    summary = replace(summary_of(contents), waiting="at db: 480 calls are unanswered", waiting_place="db")
    monkeypatch.setattr(html, "summary_of", lambda *_: summary)
    (path := tmp_path / "report.html").write_text(render_html(contents), encoding="utf-8")
    with chromium(tmp_path / "profile") as browser:
        page = browser.page()
        page.goto(path.as_uri())
        expect(page.locator(".verdict + #waiting")).to_contain_text(summary.waiting)
        expect(page.locator(".hop-service")).to_have_count(15)
        expect(page.locator(".hop-label.marked title")).to_have_text("orders → db")
        expect(page.locator("#markup")).to_have_count(0)
        page.evaluate("zoom([2, 5])")
        assert page.evaluate("document.getElementById('hop-chart').layout.xaxis.range") == [2, 5]
        overflowing = """groups => groups.filter(group => [...group.querySelectorAll("text")].some(
            text => text.getBBox().width > group.querySelector("rect").getBBox().width)).length"""
        assert page.eval_on_selector_all(".hop-map g", overflowing) == 0
        keep(page, "hops-wide")
        page.set_viewport_size({"width": 390, "height": 800})
        page.wait_for_function("document.getElementById('hops').scrollWidth <= 390")
        keep(page, "hops-narrow")
        assert browser.complaints == []


def test_a_unix_socket_shows_its_queue_and_no_rate():
    queue = HopFigures(unanswered=7, unread=7, unaccepted=7, connections=7, unix_connections=2, uncounted=9)
    view = views_of(record_of(CALM | {"app>db": queue}))[hop("app>db")]
    assert [column(view, name)[0] for name in ("calls_per_s", "connections", "unaccepted")] == [None, 9, 7]
    assert view.periods[0].cells[2] == "≥ 7"
