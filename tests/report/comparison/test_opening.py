"""Comparisons and trends begin with what changed, or say in one line that nothing did."""

import pytest

from swarmproof.report.comparison.change import read_change
from swarmproof.report.comparison.drift import runs_since_jump
from swarmproof.report.comparison.estimates import HIGHER, LOWER, TOO_FEW
from swarmproof.report.comparison.outputs.console import comparison_lines, trend_lines
from swarmproof.report.comparison.outputs.markdown import comparison_markdown, trend_markdown
from swarmproof.report.comparison.outputs.pages import comparison_page, trend_page
from swarmproof.report.comparison.result.of_pair import result_of_pair
from swarmproof.report.comparison.result.of_trend import result_of_trend
from swarmproof.report.comparison.result.opening import Tone
from tests.report.comparison.builds import SHOP, build

SLOW = SHOP | {"GET /cart": 60}
MANY = {f"GET /{number}": 10 for number in range(199)} | {"GET /" + "long/" * 39: 10}


def labels(result):
    return [line.label for line in result.opening.lines]


def first(result):
    shift = result.opening.shifts[0]
    assert result.opening.lines[0].text == shift.text
    return shift.name, shift.figure, round(shift.ratio), shift.says


def trend(root, *builds, **options):
    return result_of_trend([build(root, at, times, seconds=4, **options) for at, times in enumerate(builds)])


@pytest.mark.parametrize("times", [SHOP, SHOP | {"GET /cart": 22}], ids=["equal", "slightly slower"])
def test_no_change_takes_one_line(tmp_path, times):
    result = result_of_pair(build(tmp_path, 1), build(tmp_path, 2, times))
    assert (labels(result), result.opening.tone) == (["same"], Tone.GOOD)
    assert comparison_lines(result)[1] == ""


def test_a_change_that_fails_a_narrow_limit_is_named(tmp_path):
    runs = (build(tmp_path, at, {"GET /": ms}, per_s=40) for at, ms in enumerate((100, 115)))
    result = result_of_pair(*runs, [read_change("p50 > +5%")])
    assert (labels(result), result.exit_code, result.opening.tone) == (["slower"], 4, Tone.BAD)


def test_times_come_first_and_then_names_failures_and_lost_writes(tmp_path):
    before = build(tmp_path, 1, SHOP | {"GET /old": 5}, lost=0)
    after = build(tmp_path, 2, SLOW | {"GET /new": 5}, fails="GET /", lost=649)
    order = ["slower", "new", "missing", "failed", "lost", "lost", "verdict"]
    result = result_of_pair(before, after)
    assert (first(result), labels(result)) == (("GET /cart", "p50", 3, HIGHER), order)
    assert "649 of 700" in result.opening.lines[4].text
    assert [label for label in labels(result_of_trend([before, after])) if label != "unclear"] == order[1:]
    assert first(result_of_pair(after, before)) == ("GET /cart", "p50", 0, LOWER)


@pytest.mark.parametrize(
    ("damage", "label", "tone"),
    [({"lost": 1}, "lost", Tone.BAD), ({"fails": "GET /"}, "failed", Tone.BAD), ({"per_s": 3}, "rate", Tone.BAD)],
)
def test_equal_times_hide_no_other_change(tmp_path, damage, label, tone):
    runs = [*(build(tmp_path, at) for at in range(5)), build(tmp_path, 5, **damage)]
    for result in (result_of_pair(*runs[-2:]), result_of_trend(runs)):
        assert (labels(result)[:2], result.opening.tone) == (["same", label], tone)
        assert "nothing changed" not in result.opening.lines[0].text


def test_an_outage_that_moves_no_percentile_is_shown(tmp_path):
    runs = [*(build(tmp_path, at) for at in range(5)), build(tmp_path, 5, hangs="GET /cart")]
    for result in (result_of_pair(*runs[-2:]), result_of_trend(runs)):
        assert (first(result)[:2], labels(result)) == (("GET /cart", "max"), ["unclear"])


@pytest.mark.parametrize(
    ("load", "rule"), [({"seconds": 6}, "10 s or more of load"), ({"seconds": 14, "per_s": 0.6}, "10 for p50")]
)
def test_too_little_load_shows_the_largest_change_and_the_rule(tmp_path, load, rule):
    result = result_of_pair(*(build(tmp_path, ms, {"GET /cart": ms}, **load) for ms in (20, 60)))
    assert (first(result), result.opening.tone) == (("GET /cart", "p50", 3, TOO_FEW), Tone.DOUBTFUL)
    assert rule in result.opening.lines[-1].text
    assert not [line for line in comparison_lines(result) if " p99 " in line and " x " in line]


def test_runs_without_a_common_request_are_not_called_unchanged(tmp_path):
    runs = [*(build(tmp_path, at) for at in range(5)), build(tmp_path, 5, {})]
    for result in (result_of_pair(*runs[-2:]), result_of_trend(runs)):
        assert "same" not in labels(result)
        assert "missing" in labels(result)


@pytest.mark.parametrize("builds", [(SHOP, SLOW), (SHOP, SHOP, SLOW), (SHOP, SLOW, SLOW)], ids=["2", "3", "3 lasting"])
def test_a_short_trend_shows_the_largest_change_and_cannot_tell(tmp_path, builds):
    result = trend(tmp_path, *builds)
    assert first(result) == ("GET /cart", "p50", 3, TOO_FEW)
    assert "at least 5 runs" in result.opening.lines[-1].text


@pytest.mark.parametrize("slow_runs", [0, 1, 2, 3])
def test_a_trend_names_a_regression_from_its_first_run_on(tmp_path, slow_runs):
    result = trend(tmp_path, *[SHOP] * 5, *[SLOW] * slow_runs)
    assert labels(result) == ["slower" if slow_runs else "same"]
    assert not slow_runs or first(result) == ("GET /cart", "p50", 3, HIGHER)


def test_a_jump_must_exceed_the_scatter_of_the_earlier_runs():
    assert runs_since_jump([50, 51, 49, 50, 80], 3) == 1
    assert runs_since_jump([30, 60, 45, 50, 80], 3) == 0
    assert runs_since_jump([50, 50, 50, 50, 55], 3) == 0


def test_earlier_runs_say_nothing_of_a_newer_one_with_another_load(tmp_path):
    result = result_of_trend([*(build(tmp_path, at) for at in range(5)), build(tmp_path, 5, SLOW, users=50)])
    assert first(result) == ("GET /cart", "p50", 3, TOO_FEW)
    assert "users" in result.opening.lines[-1].text


@pytest.mark.further
def test_the_slow_one_of_200_names_is_first_and_the_outputs_stay_short(tmp_path):
    runs = [build(tmp_path, at, times, seconds=20, per_s=1) for at, times in enumerate((MANY, MANY | {"GET /150": 50}))]
    pair, both = result_of_pair(*runs), result_of_trend(runs)
    assert (first(pair), first(both)) == (("GET /150", "p50", 5, HIGHER), ("GET /150", "p50", 5, TOO_FEW))
    for lines in (comparison_lines(pair), trend_lines(both)):
        assert len(lines) < 80
        assert max(map(len, lines)) <= 120
        assert any(line.startswith("and 190 more") for line in lines)
    assert max(len(comparison_markdown(pair)), len(trend_markdown(both))) < 12_000
    for page in (comparison_page(pair, *runs), trend_page(both)):
        assert all(f">{name}<" in page for name in MANY)
