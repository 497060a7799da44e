"""The first screen of report.html: what it shows, and where Chromium puts it."""

import shutil
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from swarmproof.judge import judge
from swarmproof.records.histories.operations import Operation
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder, LatencyStore
from swarmproof.records.prometheus import Answers, QueryAnswer, Series, write_answers
from swarmproof.records.run.leadership import Leader
from swarmproof.records.run.phases import PHASES, phases_between
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import Contents
from swarmproof.report.pages import html
from swarmproof.report.pages.run_timeline import run_timeline, write_lanes
from swarmproof.report.reading import read_contents
from swarmproof.report.stored_verdict import StoredCheck, StoredVerdict
from swarmproof.report.summary import summary_of
from swarmproof.report.topics.queries import queries_view
from swarmproof.report.topics.remarks import Remark
from tests.judge.synthetic import MS, S, fault, simulate, write_run
from tests.report.made import render_html
from tests.stored.releases import WITH_FIGURES
from tests.support.browser import Chromium, chromium, keep, nameless

WIDTH, HEIGHT = 1366, 768
MARKUP = '<a href="x">a</a><img src=x>'


@pytest.fixture(scope="module")
def loss(tmp_path_factory: pytest.TempPathFactory) -> tuple[RunDirectory, list[float]]:
    """A run that lost three appends, and when they were acknowledged."""
    start_ns = time.monotonic_ns() // S * S
    history = simulate(4, seconds=8.0, start_ns=start_ns)
    appends = [op for op in history if op.op == "append" and op.status == "ok"]
    lost: list[Operation] = [next(op for op in appends if op.call_ns > start_ns + at_s * S) for at_s in (1, 2, 3.5)]
    for write in lost:
        for op in history:
            if op.op == "get" and op.key == write.key and op.out:
                op.out = op.out.replace(write.value, "") or None
    phases = phases_between(start_ns, [start_ns + at_s * S for at_s in (1, 4, 6, 7)], start_ns + 8 * S)
    facts = {"phases": [phase.to_json() for phase in phases]}
    root = tmp_path_factory.mktemp("loss")
    run = write_run(root, history, faults=[fault(1, 4.0, start_ns)], start_ns=start_ns, facts=facts)
    judge(run)
    return run, [(write.return_ns - start_ns) / S for write in lost]


@pytest.fixture(scope="module")
def browser(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Chromium]:
    with chromium(tmp_path_factory.mktemp("profile"), viewport={"width": WIDTH, "height": HEIGHT}) as browser:
        yield browser


@pytest.fixture
def page(browser: Chromium) -> Iterator[Page]:
    browser.complaints.clear()
    page = browser.page()
    yield page
    page.close()
    assert browser.complaints == []


def boxes(page: Page, selector: str) -> list[dict[str, float]]:
    return page.eval_on_selector_all(selector, "nodes => nodes.map(node => node.getBoundingClientRect().toJSON())")


def show(page: Page, contents: Contents, folder: Path) -> None:
    """Open the report, whose verdict, five answers, next step, timeline and percentiles must be on the first screen."""
    path = folder / "report.html"
    path.write_text(render_html(contents), encoding="utf-8")
    page.goto(path.as_uri(), timeout=200_000)
    keep(page, f"report-{folder.name}", whole=False)
    parts = boxes(page, "h1, .lead, .answer, #next, #overview")
    assert len(parts) == 9
    ticks = [box for box in boxes(page, "#timeline .xtick") if box["height"]]  # Plotly hides those at the edge
    for box in parts + ticks + boxes(page, "#first-screen .figures"):
        assert 0 <= box["top"] < box["bottom"] <= HEIGHT
    assert page.evaluate("document.documentElement.scrollWidth") <= WIDTH


def refuse_from_4_to_7(contents: Contents, names: list[str]) -> None:
    recorder, start_ns = LatencyRecorder(), contents.start_ns
    for name in names:
        for at_ms in range(50, 8000, 100):
            took_ms, outcome = (1, FAILED) if 4000 < at_ms < 7000 else (20, OK)
            sent_ns = start_ns + at_ms * MS
            recorder.record(name, sent_ns, sent_ns, sent_ns + took_ms * MS, outcome)
    contents.latency = LatencyStore(start_ns=start_ns, end_ns=start_ns + 8 * S)
    contents.latency.add(recorder.take())


def test_the_timeline_has_the_phases_and_the_lost_writes(loss):
    run, acknowledged_s = loss
    data = run_timeline(read_contents(run))
    assert [(phase["name"], phase["to"]) for phase in data["phases"]] == list(zip(PHASES, (1, 4, 6, 7, 8), strict=True))
    (lane,) = data["writes"]
    assert [mark["at_s"] for mark in lane["marks"]] == pytest.approx(acknowledged_s, abs=0.0006)


@pytest.mark.parametrize(
    ("verdict", "evidence", "lanes"),
    [
        ("invalid", {"marks": [{"kind": "lost_edits", "at_s": 1, "acknowledged_s": 6}]}, {"lost writes": [6]}),
        ("invalid", {"marks": [{"kind": "duplicated", "at_s": 1}, None]}, {"wrong data": [1]}),
        ("invalid", {"lost_writes": 4}, {"lost writes": []}),
        ("unknown", {"marks": [{"kind": "lost", "at_s": 1}]}, {}),
    ],
)
def test_only_proved_violations_are_marked(verdict, evidence, lanes):
    found = write_lanes(StoredVerdict(checks=[StoredCheck(verdict=verdict, evidence=evidence)]))
    assert {lane["name"]: [mark["at_s"] for mark in lane["marks"]] for lane in found} == lanes


@pytest.mark.extended
def test_marks_are_drawn_at_their_times(page, loss, tmp_path):
    run, acknowledged_s = loss
    contents = read_contents(run)
    refuse_from_4_to_7(contents, ["GET /"])
    show(page, contents, tmp_path)
    zero, four = (boxes(page, f'#timeline .xtick :text-is("{at_s} s")')[0] for at_s in (0, 4))
    zero_x, per_s = zero["x"] + zero["width"] / 2, (four["x"] - zero["x"]) / 4

    def periods(selector: str) -> list[tuple[float, float]]:
        return [((box["left"] - zero_x) / per_s, (box["right"] - zero_x) / per_s) for box in boxes(page, selector)]

    crosses = periods("#timeline .xy3 .scatterlayer .point")
    assert [sum(cross) / 2 for cross in crosses] == pytest.approx(acknowledged_s, abs=0.02)
    assert periods("#timeline .xy3 .barlayer .trace:nth-child(3) .point") == [pytest.approx((4, 7), abs=0.02)]
    curve = periods("#timeline .xy .scatterlayer :is(.point, .js-line)")
    assert {(end_s < 4, begin_s > 7) for begin_s, end_s in curve} == {(True, False), (False, True)}
    expect(page.locator("#failed .badge").first).to_be_visible()
    expect(page.locator("#passed .badge").first).to_be_hidden()
    expect(page.locator("#full-text")).to_be_hidden()
    expect(page.locator("#curve .trace").first).to_be_attached()
    assert nameless(page) == []

    cross = boxes(page, "#timeline .xy3 .scatterlayer .point")[0]
    page.mouse.move(cross["x"] + 3, cross["y"] + 3)
    expect(page.locator("#timeline .hovertext")).to_contain_text(f"{acknowledged_s[0]:.3f} s")
    page.mouse.down()
    page.mouse.move(four["x"], cross["y"], steps=3)
    page.mouse.up()
    expect(page.locator("#whole-run")).to_be_visible()
    assert page.evaluate("timeline.layout.xaxis.range") == pytest.approx([1, 4], abs=0.2)
    page.locator("#whole-run").click()
    assert page.evaluate("timeline.layout.xaxis.range") == pytest.approx([0, 8], abs=0.2)


@pytest.mark.extended
def test_a_crowded_run_fits_and_its_text_stays_text(page, loss, tmp_path, monkeypatch):
    contents, long = read_contents(loss[0]), f"{MARKUP} {'W' * 300} {'word ' * 300}"
    start_ns, summary = contents.start_ns, summary_of(read_contents(loss[0]))
    refuse_from_4_to_7(contents, [f"GET /{number}/{MARKUP * 8}" for number in range(60)])
    contents.facts["title"] = long
    contents.faults = [replace(fault(number, number / 100, start_ns), chosen=MARKUP) for number in range(100, 400)]
    contents.leaders = [Leader(start_ns + at_s * S, name, MARKUP, at_s) for name in "abcde" for at_s in (0, 4)]
    crowded = replace(
        summary,
        headline="THRESHOLD MISSED",
        reason=long,
        rows=tuple(replace(row, text=long) for row in summary.rows),
        next_steps=(long,) * 9,
        remarks=(Remark("problem", long),) * 9,
    )
    contents.faults[0].chosen = "n" * 100
    contents.faults[0].healed_ns = start_ns + 3 * S // 2  # too short for that label
    monkeypatch.setattr(html, "summary_of", lambda *_: crowded)
    show(page, contents, tmp_path)
    assert page.locator("img, a:not(.losses)").count() == 0
    expect(page.locator("#timeline")).to_contain_text(f"kill {MARKUP}")
    expect(page.locator('#timeline .annotation-text:text-is("kill")').first).to_be_visible()
    page.select_option("#operation", index=1)
    assert page.evaluate("Math.max(...timeline.data.find(trace => trace.name === 'succeeded').y)") == 10
    expect(page.locator("#changes tbody tr")).to_have_count(60)
    page.locator("#full-text").click()
    assert page.locator(".lead").evaluate("node => node.scrollHeight <= node.clientHeight + 1")


@pytest.mark.extended
@pytest.mark.parametrize("missing", ["latency", "faults verdict facts", "latency faults verdict facts"])
def test_a_partial_run_fits(page, loss, tmp_path, missing):
    contents, empty = read_contents(loss[0]), Contents(loss[0])
    show(page, replace(contents, **{name: getattr(empty, name) for name in missing.split()}), tmp_path)
    assert page.locator("#timeline .xy3 .scatterlayer .point").count() == (3 if missing == "latency" else 0)


@pytest.mark.further
def test_the_main_job_has_its_protocols_and_its_election_on_the_first_screen(page, tmp_path):
    next(release for release in WITH_FIGURES if release.version == "0.7.0").unpack(tmp_path)
    show(page, read_contents(RunDirectory(tmp_path / "main")), tmp_path)
    names = page.locator("#percentiles td:first-child").all_inner_texts()
    assert sorted(names) == ["all requests", "election at 5.3 s", "envelope", "f00d", "kv", "rpc", "websocket"]
    assert {"p50", "p95", "p99"} <= set(page.locator("#percentiles th").all_inner_texts())
    assert page.locator("#percentiles .table").evaluate("box => box.scrollHeight <= box.clientHeight + 1")


def with_queries(run: RunDirectory, folder: Path, **values: tuple[list[float], float]) -> Contents:
    """A copy without faults. Each query has its values before the load, and one throughout it."""
    copy, answers = RunDirectory(shutil.copytree(run.path, folder / "run")), {}
    for name, (before, during) in values.items():
        points = tuple(enumerate([*before, *[during] * 8], -len(before)))
        answers[name] = QueryAnswer(name, (Series({}, points, 1.0),))
    write_answers(copy, Answers(answers))
    contents = replace(read_contents(copy), faults=[])
    refuse_from_4_to_7(contents, [f"GET /{number}" for number in range(15)])
    return contents


@pytest.mark.extended
def test_the_rows_of_the_servers_are_not_hidden_with_those_of_the_requests(page, loss, tmp_path):
    contents, path = with_queries(loss[0], tmp_path, a=([0] * 9, 5), b=([0] * 9, 0)), tmp_path / "report.html"
    path.write_text(render_html(contents), encoding="utf-8")
    page.goto(path.as_uri(), timeout=200_000)
    expect(page.locator("#changes input")).to_have_attribute("placeholder", "Filter 15 rows")
    expect(page.locator("#queries tbody tr:visible")).to_have_count(2)


def test_an_earlier_load_does_not_hide_the_change_of_a_query(loss, tmp_path):
    contents = with_queries(loss[0], tmp_path, misses=([0] * 9 + [2], 1.5), idle=([0] * 9, 0), level=([4, 6] * 5, 5.5))
    changes = {line.name: line.change for line in queries_view(contents).grid.lines}
    assert "from 0.2 to 1.5" in changes["misses"]
    assert changes["idle"] == changes["level"] == "no clear change"
