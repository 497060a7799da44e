"""The figures by class and by stage, against the requests that were recorded."""

import csv
import json
import math
import random
import re
from collections import Counter
from dataclasses import asdict

import pytest

from swarmproof.core.details import DETAILS_VARIABLE
from swarmproof.records.breakdown.table import MAX_ROWS, MAX_STAGES, breakdown_of
from swarmproof.records.exports import write_tables
from swarmproof.records.loads.profile import REQUESTS, TASKS, LoadGroup, LoadProfile
from swarmproof.records.measurements.histogram import NO_TIMES
from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder, LatencyStore
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.report.markdown import run_markdown
from swarmproof.report.topics.breakdown import BRIEF_ROWS, NO_CLASSES, SHARED_SECONDS, console_tables
from swarmproof.supervisor.api.from_records import result
from tests.records.breakdown.recorded_loads import contents_of, group, played, quick
from tests.report.made import render_html


@pytest.mark.parametrize("unit", [TASKS, REQUESTS])
@pytest.mark.parametrize("start_s", [100.0, 100.1, 100.5, 100.9])
def test_the_knee_is_in_its_step_wherever_the_seconds_begin(start_s, unit):
    steps = group("", "10 for 5s, 20 for 5s, 40 for 5s, 10 for 5s", unit)
    store, load = played([steps], lambda _, at_s: (0, 0.1, FAILED) if 10 <= at_s < 14.85 else quick(), start_s)
    rows = breakdown_of(store, load).stages
    assert [row.asked for row in rows] == [10, 20, 40, 10]
    assert [row.sent for row in rows] == pytest.approx([10, 20, 40, 10], rel=0.05)
    assert [row.figures.summary.count for row in rows] == pytest.approx([50, 100, 200, 50], abs=2)
    assert [row.figures.summary.max_us for row in rows] == [5000, 5000, 100_000, 5000]
    assert [row.figures.summary.failed for row in rows] == [0, 0, store.summary().failed, 0]


@pytest.mark.parametrize("unit", [TASKS, REQUESTS])
def test_a_backlog_lowers_what_was_sent_and_ends_in_the_last_row(unit):
    store, load = played([group("", "10 for 5s, 40 for 5s", unit)], lambda _, at_s: (max(at_s - 5, 0), 0.005, OK))
    first, last = breakdown_of(store, load).stages
    assert (last.asked, last.sent) == (40, pytest.approx(20, rel=0.05))
    assert first.figures.summary.count + last.figures.summary.count == 250
    assert last.figures.summary.max_us > 4_900_000


@pytest.mark.parametrize("start_s", [100.0, 100.3, 100.7])
def test_the_seconds_at_the_edges_of_a_stage_count(start_s):
    def held_until_late_in_the_peak(_, at_s):
        return (6.9 - at_s if 5 <= at_s < 6.9 else 0), 0.005, OK

    store, load = played([group("", "0..10 in 3s, 40 for 4s, 8 for 5s")], held_until_late_in_the_peak, start_s)
    rows = breakdown_of(store, load).stages
    assert [row.asked for row in rows] == pytest.approx([5, 40, 8])
    assert rows[1].sent == pytest.approx(40, rel=0.25)


@pytest.mark.parametrize("scopes", [["function"], ["sequence", "step", "step"], ["visit", "function"]])
def test_tasks_that_pile_up_begin_on_time_but_end_more_slowly(tmp_path, scopes):
    store, load = played([group("", "4 for 5s, 16 for 5s")], quick, 100.0)
    assert [row.ended for row in breakdown_of(store, load).stages] == [None, None]
    ends = {second: (4, 0, 0, 0) if second < 105 else (6, 2, 1, 3) for second in range(100, 110)}
    rows = [["buy", *row, NO_TIMES, "User", scope, NO_TIMES, True] for row in ends.items() for scope in scopes]
    store.add(LatencyRecorder().take() | {"tasks": rows})
    contents = contents_of(tmp_path, store, load)
    assert [(row.sent, row.ended) for row in result(0, contents).stages] == [(4, 4), (16, 9)]
    assert "9.0 tasks/s" in console_tables(contents.breakdown)[0][-2]


def test_slow_replies_do_not_lower_what_was_sent():
    store, load = played([group("", "10 for 5s, 40 for 9s", REQUESTS)], lambda _, at_s: (0, 3 * (at_s >= 5), OK))
    last = breakdown_of(store, load).stages[-1]
    assert last.sent == pytest.approx(40, rel=0.05)
    assert last.figures.summary.rate < 30


@pytest.mark.parametrize("seed", range(10))
def test_the_stages_add_up_to_their_class_and_the_classes_to_the_run(seed):
    chance, counts = random.Random(seed), Counter()

    def stages():
        texts = ("{} for {}s", "0 for {1}s", "3..{} in {}s")
        later = (chance.choice(texts).format(chance.randint(1, 30), chance.randint(3, 30) / 10) for _ in range(6))
        return ", ".join(["5 for 4s", *later])

    def respond(name, at_s):
        outcome = chance.choice([OK, OK, FAILED])
        counts[name, outcome] += at_s >= seed % 3
        return chance.random(), chance.expovariate(1), outcome

    groups = [group(name, stages()) for name in ("A", "B", "")]
    found = breakdown_of(*played(groups, respond, 100 + chance.random(), warm_up_s=seed % 3))
    for name, schedule in (("A", "A"), ("B", "B"), ("User", "")):
        truth = counts[name, OK] + counts[name, FAILED], counts[name, FAILED]
        rows = [row.figures.summary for row in found.stages if row.schedule == schedule]
        assert (found.classes[name].summary.count, found.classes[name].summary.failed) == truth
        assert (sum(row.count for row in rows), sum(row.failed for row in rows)) == truth


@pytest.mark.parametrize("damage", [{"start_ns": 1}, {"start_ns": 10**18}, {"end_ns": 10**18}])
def test_damaged_times_of_the_load_cause_no_endless_work(damage):
    steps = group("", "10 for 3s, 20 for 3s")
    store, load = played([steps], quick, 10**8)
    load |= LoadInfo(profile=LoadProfile(groups=[steps | LoadGroup(end_s=None)]), **damage)
    store.start_ns, store.end_ns = load.start_ns, load.end_ns
    assert all(row.step.length_s < 10_000 for row in breakdown_of(store, load).stages)


def test_a_single_stage_has_no_rows():
    found = breakdown_of(*played([group("", "10 for 5s")], quick))
    assert (found.stages, list(found.classes), console_tables(found)) == ((), ["User"], [])


@pytest.mark.parametrize(("names", "tables"), [(("GET /a", "GET /a"), 1), (("GET /a", "GET /b"), 0)])
def test_classes_with_their_own_names_are_a_detail(monkeypatch, names, tables):
    recorder, store = LatencyRecorder(), LatencyStore()
    for sender, name in zip("AB", names, strict=True):
        recorder.record(name, 10**9, 10**9, 2 * 10**9, OK, sender=sender)
        store.evidence.load.classes[sender].count_request(name, OK)
    store.add(recorder.take())
    found = breakdown_of(store, LoadInfo())
    assert len(console_tables(found)) == 1
    monkeypatch.delenv(DETAILS_VARIABLE)
    assert len(console_tables(found)) == tables


@pytest.mark.usefixtures("without_details")
@pytest.mark.parametrize(("classes", "stages"), [(1, 200), (55, 40)])
def test_the_rows_are_bounded(classes, stages):
    rate = ", ".join(f"{1 + number % 2} for 1s" for number in range(stages))
    store, load = played([group(f"C{number}", rate) for number in range(classes)], quick)
    found = breakdown_of(store, load)
    assert len(found.stages) <= min(MAX_ROWS, classes * MAX_STAGES)
    assert sum(row.figures.summary.count for row in found.stages) == store.summary().count
    assert all(len(lines) - (SHARED_SECONDS in lines) == BRIEF_ROWS + 2 for lines in console_tables(found))


def test_records_without_classes_show_no_figures_of_a_class(tmp_path):
    store, load = played([group(name, "10 for 3s, 20 for 3s") for name in "AB"], quick, has_senders=False)
    contents = contents_of(tmp_path, store, load)
    assert (contents.breakdown.classes, contents.breakdown.stages) == ({}, ())
    assert NO_CLASSES in run_markdown(contents)
    store, load = played([group("", "10 for 3s, 20 for 3s")], quick, has_senders=False)
    assert len(breakdown_of(store, load).stages) == 2


def test_all_outputs_have_the_same_figures_and_names_stay_text(tmp_path):
    name = "=<img>|"
    groups = [group(name, "20 for 4s, 0 for 4s, 30 for 4s"), group("B", "5 for 12s")]
    store, load = played(groups, lambda who, at_s: (0, 0.81 if who == name and at_s > 8 else 0.005, OK))
    contents = contents_of(tmp_path, store, load)
    write_tables(contents.run, store)
    fields, exported = result(0, contents), json.loads(contents.run.file("stages.json").read_text())
    for stage, row in zip(fields.stages, exported, strict=True):
        schedule = asdict(stage)
        del schedule["requests"]
        assert schedule.items() <= row.items()
        assert row["count"] == stage.requests.count
    assert [row["p50_us"] for row in exported] == [5000, None, 810_000]
    assert math.isnan(fields.stages[1].requests.percentiles.p50_ms)
    assert {key: stats.count for key, stats in fields.classes.items()} == {name: 200, "B": 60}
    for file in "stages.csv", "classes.csv":
        with contents.run.file(file).open(encoding="utf-8", newline="") as lines:
            assert next(csv.DictReader(lines))["user_class"] == f"'{name}"
    page = re.search(r"</style>(.*?)<script", render_html(contents), re.DOTALL)[1]
    for text in page, run_markdown(contents), "\n".join(console_tables(contents.breakdown)[1]):
        assert re.search(r"30\.0 tasks/s.*30\.0 tasks/s.*810 ms", text)
        assert not re.search(r"\d(us|ms)\b", text)
    assert "<img>" not in page + run_markdown(contents).partition("```")[0]
    assert page.count("GET /<") == 1


@pytest.mark.parametrize("start_s", [100.0, 100.3, 100.9])
def test_a_stage_without_a_whole_second_has_its_own_level(start_s):
    store, load = played([group("", "50 for 1s, 300 for 1s, 500 for 1s, 450 for 1s")], quick, start_s)
    rows = breakdown_of(store, load).stages
    assert [row.asked for row in rows] == [50, 300, 500, 450]
    assert [row.sent for row in rows] == pytest.approx([50, 300, 500, 450], rel=0.03)
