"""Comparisons and trends begin with what changed, or say in one line that nothing did."""

import numpy as np
import pytest

from swarmproof.report.comparison.change import read_change
from swarmproof.report.comparison.drift import largest_spike, runs_since_jump
from swarmproof.report.comparison.estimates import HIGHER, LOWER, TOO_FEW
from swarmproof.report.comparison.outputs.console import comparison_lines, trend_lines
from swarmproof.report.comparison.outputs.markdown import comparison_markdown, trend_markdown
from swarmproof.report.comparison.outputs.pages import comparison_page, trend_page
from swarmproof.report.comparison.result.of_pair import result_of_pair
from swarmproof.report.comparison.result.of_trend import result_of_trend
from swarmproof.report.comparison.result.opening import Tone
from swarmproof.report.pages.html import times_table
from swarmproof.report.reading import read_contents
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
        assert (labels(result)[0], labels(result)[-1], result.opening.tone) == (label, "same", tone)
        assert "nothing" not in result.opening.lines[-1].text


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


@pytest.mark.parametrize("names", [10, 200])
@pytest.mark.parametrize(
    "noise",
    [
        lambda rng, size: 0.05 * rng.standard_t(3, size),
        lambda rng, size: rng.exponential(0.12, size),
        lambda rng, size: rng.normal(0, 0.04, size) + (rng.random(size) < 0.03) * rng.uniform(0.2, 0.8, size),
    ],
    ids=["heavy tails", "skewed", "outliers"],
)
@pytest.mark.further
def test_the_outliers_of_equal_builds_are_rarely_a_jump(names, noise):
    rng, trends = np.random.default_rng(1), 100

    def has_alarm():
        times = np.exp(noise(rng, (names, 10)))
        spike = largest_spike(times.tolist())
        highest = times[times.argmax(axis=1) >= 7]  # no other can have jumped
        return any(runs_since_jump(values, names, spike) for values in highest)

    assert sum(has_alarm() for _ in range(trends)) <= 0.05 * trends


def test_a_doubled_time_is_a_jump_among_many_names_and_few_runs():
    assert runs_since_jump([5, 5.4, 4.7, 5.1, 15], 400, spike=1.3) == 1


@pytest.mark.parametrize(("time_ms", "label"), [(7, "same"), (12, "unclear"), (30, "slower")])
def test_the_spike_of_another_name_hides_only_a_smaller_jump(tmp_path, time_ms, label):
    usual = {"GET /": 5, "GET /cart": 20}
    result = trend(tmp_path, usual, usual, usual | {"GET /cart": 60}, usual, usual, usual | {"GET /": time_ms})
    assert labels(result) == [label]


def test_a_headline_does_not_deny_a_change_that_is_too_small_for_a_line(tmp_path):
    runs = [build(tmp_path, at, {"GET /": 115 if at == 5 else 100}, per_s=40) for at in range(6)]
    for result in (result_of_pair(*runs[-2:]), result_of_trend(runs)):
        assert labels(result) == ["same"]
        assert "20%" in result.opening.headline


def test_failures_that_have_not_quite_doubled_are_shown(tmp_path):
    runs = (build(tmp_path, every, {"GET /": 10}, per_s=200, fails="GET /", every=every) for every in (20, 11))
    result = result_of_pair(*runs)
    assert (labels(result), result.opening.tone) == (["failed", "same"], Tone.DOUBTFUL)


def test_a_name_that_the_other_run_may_have_folded_is_neither_new_nor_missing(tmp_path):
    runs = [build(tmp_path, at, SHOP | {"GET (other names)": 5, f"GET /items/{at}": 5}) for at in range(2)]
    result = result_of_pair(*runs)
    assert (labels(result), result.opening.tone) == (["same", "folded", "folded"], Tone.GOOD)
    assert {"new", "missing"}.isdisjoint(labels(result_of_trend(runs)))


def test_the_total_of_a_comparison_is_not_among_the_rows_that_sort(tmp_path):
    runs = build(tmp_path, 1), build(tmp_path, 2, SLOW)
    rows, _, foot = comparison_page(result_of_pair(*runs), *runs).partition("<tfoot>")
    assert ">all requests</td>" not in rows
    assert foot.partition("</tfoot>")[0].count(">all requests</td>") > 1


def test_markdown_escapes_the_head_of_a_trend_once(tmp_path):
    runs = [build(tmp_path, at) for at in range(2)]
    for run, value in zip(runs, ("a|b", "c_d"), strict=True):
        run.facts["labels"] = {"build": value}
        run.run.write_json("run.json", run.facts)
    text = trend_markdown(result_of_trend([read_contents(run.run) for run in runs]))
    assert "| <code>a&#124;b</code> | <code>c&#95;d</code> |" in text


def test_the_folded_table_of_a_run_keeps_its_total_below(tmp_path):
    columns, rows, total = times_table(build(tmp_path, 1).latency, [*SHOP, None])
    assert ([row[0] for row in rows], total[0], len(total)) == (list(SHOP), "all", len(columns))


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
