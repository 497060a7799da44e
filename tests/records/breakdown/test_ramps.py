"""The parts of long ramps, against the requests that were recorded."""

import json
import random

import pytest

from swarmproof.records.breakdown.ramps import MAX_PARTS
from swarmproof.records.breakdown.table import breakdown_of
from swarmproof.records.exports import write_tables
from swarmproof.records.loads.profile import REQUESTS, TASKS, LoadGroup, LoadProfile, stored
from swarmproof.records.measurements.latency import FAILED, OK
from swarmproof.records.rates import parse_stages
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.report.markdown import run_markdown
from swarmproof.report.topics.breakdown import BRIEF_PARTS, BRIEF_ROWS, console_tables
from swarmproof.supervisor.api.from_records import result
from tests.records.breakdown.recorded_loads import contents_of, group, played, quick
from tests.report.made import render_html


@pytest.mark.parametrize("unit", [TASKS, REQUESTS])
@pytest.mark.parametrize("start_s", [100.0, 100.1, 100.5, 100.9])
def test_a_single_ramp_shows_its_knee(start_s, unit):
    ramp = group("", "0..100 in 30s", unit)
    store, load = played([ramp], lambda _, at_s: (0, 0.1, FAILED) if at_s >= 18 else quick(), start_s)
    (stage,) = breakdown_of(store, load).stages
    levels = [(level, level + 10) for level in range(0, 100, 10)]
    assert [(part.step.first, part.step.last) for part in stage.parts] == levels
    assert [part.asked for part in stage.parts] == pytest.approx(range(5, 100, 10), abs=2)
    assert [part.sent for part in stage.parts] == pytest.approx([part.asked for part in stage.parts], rel=0.05, abs=0.5)
    assert [part.figures.summary.failed > 0 for part in stage.parts] == [False] * 6 + [True] * 4
    assert [part.figures.summary.max_us for part in stage.parts] == [5000] * 6 + [100_000] * 4
    assert (stage.asked, stage.figures.summary.count) == (50, store.summary().count)


@pytest.mark.parametrize("start_s", [100.1, 100.5])
def test_a_backlog_does_not_raise_the_rate_of_the_last_part(start_s):
    free_s = 0.0

    def ten_a_second(_, at_s):
        nonlocal free_s
        free_s = max(free_s, at_s) + 0.1
        return 0, free_s - at_s, OK

    (stage,) = breakdown_of(*played([group("", "0..20 in 20s")], ten_a_second, start_s)).stages
    assert [part.figures.summary.rate for part in stage.parts[-4:]] == pytest.approx([10] * 4, abs=0.6)


@pytest.mark.parametrize(
    ("rate", "counts"),
    [
        ("0..9 in 9s, 9 for 20s", [0, 0]),
        ("0..9 in 10s, 9 for 20s", [5, 0]),
        ("0..9 in 30s, 9 for 5s, 9..0 in 30s", [5, 0, 5]),
        ("0..3 in 200s, 3..0 in 10s", [10, 0]),
        (", ".join(["0..3 in 10s"] * 8), [0] * 8),
    ],
)
def test_the_ramps_share_the_rows_by_their_length(rate, counts):
    assert [len(stage.parts) for stage in breakdown_of(*played([group("", rate)], quick)).stages] == counts


@pytest.mark.parametrize(
    ("users", "levels"),
    [("0..10 in 20s", range(11)), ("0..7 in 20s", [0, 1, 2, 4, 5, 7]), ("3..1 in 20s", [3, 2, 1]), ("1..2 in 20s", [])],
)
def test_the_parts_of_users_have_whole_levels(users, levels):
    store, load = played([group("A", "5 for 20s")], quick)
    ramp = LoadGroup(name="A", classes=["A"], users=stored(parse_stages(users)), end_s=20)
    store.evidence.load.classes["A"].running.update({at_s: ramp.users_at(at_s - 99.6) for at_s in range(100, 121)})
    parts = breakdown_of(store, load | LoadInfo(profile=LoadProfile(groups=[ramp]))).ramp_parts
    assert [part.step.first for part in parts] == list(levels[:-1])
    assert [part.step.last for part in parts] == list(levels[1:])
    assert all(part.sent == part.asked for part in parts)


@pytest.mark.parametrize("seed", range(20))
def test_the_parts_add_up_to_their_stage(seed):
    chance = random.Random(seed)
    texts = ("{0} for 0.4s", "0 for 2s", "{0} for 3s", "0..{0} in {1}s", "{0}..0 in {1}s")
    stages = [text.format(chance.randint(1, 30), chance.randint(100, 250) / 10) for text in texts]
    chance.shuffle(stages)

    def respond(*_):
        return chance.random(), chance.expovariate(1), chance.choice([OK, OK, FAILED])

    found = breakdown_of(*played([group("", ", ".join(stages))], respond, 100 + chance.random()))
    assert 0 < len(found.ramp_parts) <= MAX_PARTS
    for stage in (stage for stage in found.stages if stage.parts):
        whole, parts = stage.figures.summary, [part.figures.summary for part in stage.parts]
        assert (sum(part.count for part in parts), sum(part.failed for part in parts)) == (whole.count, whole.failed)
        assert sum(part.figures.timed for part in stage.parts) == stage.figures.timed
        assert all(part.count >= part.failed for part in parts)


def test_the_rows_keep_the_numbers_of_the_declared_stages():
    found = breakdown_of(*played([group("", "5 for 2s, 5..9 in 10s, 9 for 3s")], quick, warm_up_s=2))
    assert [(stage.number, {part.number for part in stage.parts}) for stage in found.stages] == [(2, {2}), (3, set())]


@pytest.mark.usefixtures("without_details")
def test_the_console_stays_short():
    found = breakdown_of(*played([group(f"C{number}", "0..3 in 20s, 3..0 in 20s") for number in range(9)], quick))
    _, (_, *rows, _, note) = console_tables(found)
    assert len(rows) == BRIEF_ROWS + BRIEF_PARTS
    assert f"{18 + 90 - len(rows)} of {18 + 90}" in note


def test_all_outputs_have_the_parts(tmp_path):
    store, load = played([group("", "0..50 in 10s")], quick)
    contents = contents_of(tmp_path, store, load)
    write_tables(contents.run, store)
    fields = result(0, contents)
    for name, stages in (("stages", fields.stages), ("ramp_parts", fields.ramp_parts)):
        exported = json.loads(contents.run.file(f"{name}.json").read_text())
        assert [(row["number"], row["count"]) for row in exported] == [(1, one.requests.count) for one in stages]
        assert sum(row["count"] for row in exported) == 250
    for text in render_html(contents), run_markdown(contents), "\n".join(console_tables(contents.breakdown)[0]):
        assert "ramp 0 to 50" in text
        assert "ramp 30 to 40" in text
