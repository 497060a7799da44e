"""Which requests are kept, from a process's watch to the run's files."""

import random

import locust  # noqa: F401  # it patches the standard library
import pytest
from requests import Response

from swarmproof.core.units import NS_PER_MS, NS_PER_S
from swarmproof.load.script.slow_examples import prepare_slow_examples, start_watches, take_slow_examples
from swarmproof.load.script.split_times import SplitTimes
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.request_watches import WATCHES, Candidate
from swarmproof.records.breakdown.split import MAX_VALUES, SplitWriter
from swarmproof.records.examples.slowest import SlowestSelection, read_slowest, slowest_by_name
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.causes.split import split_lines, split_of


@pytest.fixture
def run(tmp_path, monkeypatch):
    monkeypatch.setattr(recorder, "run", RunDirectory(tmp_path))
    yield recorder.run
    start_watches(None)


def send(name, at_s, took_ns, value=None):
    """Return whether the request cost more than a comparison."""
    response, watch = Response(), WATCHES[name, "Shopper"]
    response.status_code, response.headers["X-Zone"] = 200, value
    if is_wanted := took_ns > watch.floor_ns:
        watch.add(at_s * NS_PER_S - took_ns, at_s * NS_PER_S - took_ns, at_s * NS_PER_S, response)
    return is_wanted


def test_a_long_run_keeps_the_slowest_of_each_name_and_some_of_its_quick_start(run):
    start_watches(None)
    times, selection, chance, wanted = (
        {f"GET /{name}": [] for name in "abcdef"},
        SlowestSelection(),
        random.Random(1),
        0,
    )
    for at_s in range(100, 220):
        for name, taken in times.items():
            for _ in range(100):
                taken.append(chance.randrange(NS_PER_S if at_s > 120 else NS_PER_MS))
                wanted += send(name, at_s, taken[-1])
        selection.add(take_slow_examples(None, of_all=at_s == 219))
    selection.write(run, is_private=False)
    kept = read_slowest(run)
    assert {name: [one.took_ns for one in examples] for name, examples in slowest_by_name(kept).items()} == {
        name: sorted(taken, reverse=True)[:3] for name, taken in times.items()
    }
    assert {one.operation for one in kept if one.at_ns <= 120 * NS_PER_S} == times.keys()
    assert len(kept) < 320
    assert wanted < 0.05 * 120 * 600


def test_each_part_of_a_tick_redacts_one_example_and_later_requests_still_count(run):
    def candidates():
        return sum(isinstance(one, Candidate) for watch in WATCHES.values() for one in watch.waiting)

    start_watches(None)
    for name in ("GET /a", "GET /b"):
        for took_ms in (1, 2):
            send(name, 100, took_ms * NS_PER_MS)
    assert [*(candidates() for _ in prepare_slow_examples()), candidates()] == [4, 3, 2, 1, 0]
    send("GET /a", 100, 3 * NS_PER_MS)
    selection = SlowestSelection()
    selection.add(take_slow_examples(None, of_all=False))
    selection.write(run, is_private=False)
    kept = slowest_by_name(read_slowest(run))
    assert [[one.took_ns // NS_PER_MS for one in kept[name]] for name in ("GET /a", "GET /b")] == [[3, 2, 1], [2, 1]]


def test_the_values_of_two_processes_are_bounded_and_stay_text(run):
    writer = SplitWriter("X-Zone")
    for process in "ab":
        start_watches(split := SplitTimes("X-Zone"))
        for number in range(400):
            send("GET /", 100, NS_PER_MS, f"\x1b[2J{process} {number % 100} " + "long " * 100)
        writer.add(split.take())
    writer.write(run)
    values = split_of(run).to_json()["values"]
    assert (len(values), sum(row["count"] for row in values.values())) == (MAX_VALUES + 1, 800)
    assert all(len(line) < 120 and line.isprintable() for line in split_lines(run))
