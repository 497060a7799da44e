"""Two runs side by side, several in a row: what is said, and what is not."""

import itertools
import json
from html.parser import HTMLParser
from pathlib import Path

import pytest

from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.comparing import compare
from swarmproof.report.comparison.estimates import HIGHER, LOWER, TOO_FEW, WITHIN
from swarmproof.report.comparison.outputs.console import comparison_lines, trend_lines
from swarmproof.report.comparison.outputs.pages import comparison_page, trend_page
from swarmproof.report.comparison.result.of_pair import result_of_pair
from swarmproof.report.comparison.result.of_trend import result_of_trend
from swarmproof.report.reading import read_contents
from tests.report.comparison.loaded_runs import S, loaded_run


def says(a: RunDirectory, b: RunDirectory, figure: str) -> str:
    (pair,) = compare(read_contents(a), read_contents(b)).operations
    (one,) = [percentile for percentile in pair.percentiles if percentile.name == figure]
    return one.says


def test_a_real_difference_is_called_one_in_both_directions(tmp_path: Path) -> None:
    fast, slow = loaded_run(tmp_path, 1), loaded_run(tmp_path, 2, mean_ms=3.0)
    assert says(fast, slow, "p50") == HIGHER
    assert says(slow, fast, "p50") == LOWER
    (pair,) = compare(read_contents(fast), read_contents(slow)).operations
    assert pair.percentiles[0].ratio == pytest.approx(1.4, abs=0.2)


def test_chance_is_not_called_a_difference(tmp_path: Path) -> None:
    runs = [loaded_run(tmp_path, seed, per_s=100) for seed in range(1, 6)]
    words = [says(a, b, "p50") for a, b in itertools.combinations(runs, 2)]
    assert words.count(WITHIN) >= 9


def test_a_percentile_that_few_samples_reach_is_not_judged(tmp_path: Path) -> None:
    a, b = loaded_run(tmp_path, 1), loaded_run(tmp_path, 2, mean_ms=9.0)
    assert says(a, b, "p99.9") == TOO_FEW
    short = loaded_run(tmp_path, 3, seconds=6)
    assert says(a, short, "p50") == TOO_FEW


def test_what_differed_is_named_and_what_always_differs_is_not(tmp_path: Path) -> None:
    a, b = loaded_run(tmp_path, 1), loaded_run(tmp_path, 2)
    b.update_json("run.json", {"plan": {"load": {"users": 50}}, "versions": {"python": "3.13"}})
    found = {entry.what: (entry.a, entry.b) for entry in compare(read_contents(a), read_contents(b)).differences}
    assert found == {"seed": ("1", "2"), "plan load.users": ("20", "50"), "versions python": ("3.12", "3.13")}


def plain_run(root: Path, **load: object) -> RunDirectory:
    """A run of plain Locust, which has no plan and no seed."""
    run = RunDirectory.create(root, "plain")
    usual = {"users": 20, "rate": "100", "run_time_s": 6, "start_ns": S, "end_ns": 7 * S, "options": {}}
    stored = {key: value for key, value in (usual | load).items() if value is not None}
    run.write_json("run.json", {"load": stored, "invocation": {"way": "locust"}})
    return run


@pytest.mark.parametrize(
    ("load", "expected"),
    [
        ({}, {}),
        ({"rate": "50", "users": 5}, {"rate": ("100", "50"), "users": ("20", "5")}),
        ({"run_time_s": 15, "end_ns": 16 * S}, {"run time": ("6 s", "15 s")}),
        ({"end_ns": 3 * S}, {"run time": ("6 s", "ended after 2 s")}),
        ({"options": {"--tags": "read"}}, {"--tags": ("–", "read")}),
        ({"worker_counts": {"w": {}}}, {"workers": ("0", "1")}),
    ],
)
def test_the_loads_of_runs_without_a_plan_are_compared(tmp_path: Path, load: dict, expected: dict) -> None:
    found = compare(read_contents(plain_run(tmp_path / "a")), read_contents(plain_run(tmp_path / "b", **load)))
    assert {entry.what: (entry.a, entry.b) for entry in found.differences} == expected


def test_only_what_both_runs_recorded_is_called_the_same(tmp_path: Path) -> None:
    new, old = (read_contents(plain_run(tmp_path / n, options=o)) for n, o in (("a", {"--pin": "***"}), ("b", None)))
    found = compare(new, old)
    assert not found.differences
    assert "rate" in found.compared
    assert not {"plan", "seed", "classes", "load options"} & set(found.compared)
    assert found.sameness in "\n".join(comparison_lines(result_of_pair(new, old)))
    assert "load options (except --pin)" in compare(new, new).compared


def test_a_comparison_reads_as_lines(tmp_path: Path) -> None:
    a, b = loaded_run(tmp_path, 1), loaded_run(tmp_path, 2, mean_ms=3.0)
    figures = {"first_ack_s": {"min": 0.4, "median": 0.5, "max": 0.6, "count": 3}}
    a.update_json("run.json", {"recovery": figures})
    b.write_json("verdict.json", {"verdict": "invalid", "checks": [{"name": "durability", "verdict": "invalid"}]})
    text = "\n".join(comparison_lines(result_of_pair(read_contents(a), read_contents(b))))
    assert "VALID  demo, seed 1" in text
    assert "first acknowledged write       0.40 / 0.50 / 0.60 s (3 faults)  –" in text
    assert "durability  –  invalid" in text
    assert "90% intervals" in text


class _Tags(HTMLParser):
    def __init__(self, page: str) -> None:
        super().__init__()
        self.tags: list[str] = []
        self.feed(page)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.append(tag)
        assert not [name for name, _ in attrs if name in ("src", "href", "onload", "onerror")]


def test_the_pages_are_small_and_nobody_writes_into_them(tmp_path: Path) -> None:
    a, b = loaded_run(tmp_path, 1), loaded_run(tmp_path, 2)
    evil = "</title><script>alert(1)</script><img src=x>"
    b.update_json("run.json", {"title": evil, "name": evil, "versions": {"x": evil}})
    contents = [read_contents(a), read_contents(b)]
    for page in (comparison_page(result_of_pair(*contents), *contents), trend_page(result_of_trend(contents))):
        assert len(page) < 100_000
        tags = _Tags(page).tags
        assert "<script>alert" not in page
        assert "img" not in tags
        assert "svg" in tags


def test_a_trend_says_where_the_newest_run_stands(tmp_path: Path) -> None:
    runs = [loaded_run(tmp_path, seed, seconds=4, mean_ms=2 + 0.1 * seed) for seed in (3, 1, 2, 4)]
    runs.append(loaded_run(tmp_path, 9, seconds=4, mean_ms=9.0))
    result = result_of_trend([read_contents(run) for run in runs])
    trend = result.trend
    assert [row.seed for row in trend.runs] == [1, 2, 3, 4, 9]
    (p99,) = [sentence for sentence in trend.sentences if sentence.startswith("p99")]
    assert ", above " in p99
    assert len(trend_lines(result)) >= 6
    json.dumps(result.to_json())


def test_two_runs_are_no_trend_and_two_plans_neither(tmp_path: Path) -> None:
    runs = [read_contents(loaded_run(tmp_path, seed, seconds=2)) for seed in (1, 2)]
    assert "at least 5" in result_of_trend(runs).opening.lines[-1].text
    other = read_contents(loaded_run(tmp_path, 3, seconds=2, name="other"))
    (mixed,) = result_of_trend([*runs, other]).opening.lines
    assert "(demo, other)" in mixed.text


def test_an_invalid_run_in_a_trend_is_said_first(tmp_path: Path) -> None:
    a, b = loaded_run(tmp_path, 1, seconds=2), loaded_run(tmp_path, 2, seconds=2)
    b.write_json("verdict.json", {"verdict": "invalid"})
    opening = result_of_trend([read_contents(a), read_contents(b)]).opening
    assert (opening.headline.startswith("the newest run is INVALID"), opening.tone) == (True, "invalid")
