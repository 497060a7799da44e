"""Limits on metrics and groups: in thresholds, in `compare --fail-if` and in the goal of `capacity`."""

import random
from pathlib import Path

import pytest

from swarmproof.judge.case import Case
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.checks.performance.evidence import why_unended_waits_may_miss
from swarmproof.judge.checks.performance.measuring import Samples, measure, why_inapplicable
from swarmproof.judge.history import read_history
from swarmproof.judge.limit_language.limits import ThresholdError, split_limit
from swarmproof.records.measurements.during import Period
from swarmproof.records.measurements.latency import LatencyRecorder, LatencyStore
from swarmproof.records.measurements.metrics import COMPLETE, FAILED, GROUP, METRIC, TIME, UNFINISHED, MetricRecorder
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison import gate
from swarmproof.report.comparison.compared_metrics import compared_metrics
from swarmproof.report.comparison.comparing import compare
from swarmproof.report.comparison.estimates import Estimator
from swarmproof.report.comparison.outputs.console import comparison_lines
from swarmproof.report.comparison.outputs.markdown import comparison_markdown
from swarmproof.report.comparison.outputs.pages import comparison_page
from swarmproof.report.comparison.result.of_pair import result_of_pair
from swarmproof.report.contents import Contents
from swarmproof.report.topics.metrics import metric_lines
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.search.capacity.goal import Goal, combine_limits
from swarmproof.supervisor.search.capacity.window import MeasuredWindow
from tests.judge.checks.cases.metrics import SECONDS, S, add, contents, limit, run


def measured(store: LatencyStore, text: str) -> float | None:
    return measure(store, limit(text), [(SECONDS.start, SECONDS.stop)], store.span())


def test_figures_and_windows_of_a_metric_leave_the_requests_alone() -> None:
    store = add(add(run(), "x", range(1, 101), at=SECONDS[:-2]), "x", [-5], at=SECONDS[-2:])
    wanted = {"min{x}>-1": -5, "max{x}<1": 100, "p5{x}>1": 5, "p50{x} over 2s>1": -5, "rate{x}>1": 90.1}
    assert {text: measured(store, text) for text in wanted} == pytest.approx(wanted)
    assert (measured(store, "rate > 1"), measured(store, "max < 1s")) == pytest.approx((1, 0.001))
    assert measured(store, "p50{y} > 1") is None


@pytest.mark.parametrize("text", ["p95{number} < 2s", "p95{wait} < 200", "fail_ratio{number} < 1%", "min{/} > -1"])
def test_a_limit_that_does_not_fit_is_not_evaluated(text: str) -> None:
    store = add(add(run(), "number", [1]), "wait", [1], (TIME, METRIC, COMPLETE))
    assert why_inapplicable(store, limit(text))
    assert measured(store, text) is None


@pytest.mark.parametrize("text", ["p95{x} < 5%", "mean{x} > 20/s", "p95 > -1", "rate{x} > -1", "max{x} < 1e999"])
def test_a_limit_that_fits_nothing_is_refused(text: str) -> None:
    with pytest.raises(ThresholdError):
        limit(text)


@pytest.mark.parametrize("text", ["count{x} < 5ms", "count > 5/s", "sum < 5", "sum{x} < 5%", "count{x} > 9 abort"])
def test_a_total_that_cannot_be_meant_is_refused(text: str) -> None:
    with pytest.raises(ThresholdError):
        limit(text)


@pytest.mark.parametrize(
    ("values", "text", "verdict"),
    [
        ([0, 1], "rate{x} > 0.95", "unknown"),
        ([0], "rate{x} < 0.1", "unknown"),
        ([1], "rate{x} < 0.1", "unknown"),
        ([0, 1], "mean{x} > 0.95", "missed"),
        ([0, 1], "rate{x} > 0.95/s", "valid"),
        ([0, 1], "rate{x} > 1.5", "valid"),
        ([0, 1], "rate{x} over 5s > 0", "valid"),
        ([1], "rate{x} > 0.5", "valid"),
        ([0, 0.5], "rate{x} > 0.5", "valid"),
        ([0, 7], "rate{x} < 0.5", "missed"),
        ([0, 7], "sum{x} <= 140", "valid"),
        ([0, 7], "sum{x} < 140", "missed"),
        ([0, 7], "count{x} over 2s >= 4", "valid"),
        ([0, 7], "count{x} > 40", "missed"),
        ([0, 7], "count{x} after faults < 1", "missed"),
        ([1], "count{/} >= 20", "valid"),
        ([1], "count > 20", "missed"),
        ([1], "sum{/} < 5s", "unknown"),
        ([1], "count{unused} < 1", "valid"),
        ([1], "sum{unused} < 1", "valid"),
        ([1], "rate{unused} < 0.1/s", "valid"),
        ([1], "max{unused} < 1", "missed"),
        ([1], "count{misspelt} < 1", "missed"),
    ],
)
def test_rates_shares_and_totals(values: list[float], text: str, verdict: str) -> None:
    store, recorder = add(run(), "x", values), MetricRecorder(lambda _: True)
    recorder.of_script("unused", "", METRIC)
    store.metrics.add(recorder.take())
    case = Case(read_history(()), latency=store, facts={"thresholds": dict([split_limit(text)])})
    assert thresholds.assess(case).verdict == verdict


@pytest.mark.parametrize("text", ["mean{x} > 0.95", "p50{x} > 5", "rate{x} < 0.1/s", "count > 1000", "sum{x} > 1000"])
def test_a_missed_limit_in_an_ordinary_direction_is_not_to_be_reversed(text: str) -> None:
    case = Case(read_history(()), latency=add(run(), "x", [0, 1]), facts={"thresholds": dict([split_limit(text)])})
    (finding,) = thresholds.assess(case).findings
    assert thresholds.assess(case).verdict == "missed"
    assert "limit, write" not in finding.next_step


def test_an_abort_is_no_further_miss() -> None:
    facts = {"thresholds": dict([split_limit("max < 1us abort")])}
    plain, aborted = (
        thresholds.assess(Case(read_history(()), latency=run(), facts=facts | more)).findings[0]
        for more in ({}, {"load": {"aborted": "it was slow"}})
    )
    assert aborted.sentence == plain.sentence
    assert "it was slow" in aborted.details


def test_a_name_of_both_a_request_and_a_group_needs_a_prefix() -> None:
    store = add(run("POST checkout", "ws connect"), "checkout", [3], (TIME, GROUP, COMPLETE))
    add(store, "connect", [5], (TIME, "connect", COMPLETE))
    assert why_inapplicable(store, limit("max{checkout} < 1s"))
    wanted = {"checkout": None, "metric:checkout": 3, "request:checkout": 0.001, "POST checkout": 0.001}
    wanted |= {"connect": 0.001, "metric:connect": 5}
    assert {name: measured(store, f"max{{{name}}} < 1s") for name in wanted} == wanted


def test_quick_failures_hide_neither_slow_blocks_nor_timeouts() -> None:
    store = add(add(run(), "g", [1] * 10, (TIME, GROUP, COMPLETE)), "g", [0.001] * 1000, (TIME, GROUP, FAILED))
    assert [measured(store, f"{figure}{{g}} < 1s") for figure in ("p95", "mean")] == [1, 1]
    add(store, "g", [30] * 10, (TIME, GROUP, FAILED))
    assert [measured(store, f"{figure}{{g}} < 1s") for figure in ("p95", "mean")] == [30, 15.5]
    assert measured(store, "p95{g} > 2s") == 1
    assert measured(store, "fail_ratio{g} < 1%") == 1010 / 1020


def test_blocks_that_never_complete_can_only_miss_a_limit() -> None:
    store = add(run(), "g", [2], (TIME, GROUP, UNFINISHED))
    assert [measured(store, f"p95{{g}} {bound}") for bound in ("< 1s", "< 5s", "> 1s")] == [2, None, None]


def test_a_request_that_was_never_answered_leaves_its_first_byte_unknown() -> None:
    store, recorder = run("GET /", "GET /other"), LatencyRecorder()
    for name in ("first byte GET /", "first byte GET /other"):
        add(store, name, [0.001], (TIME, "first byte", COMPLETE))
    recorder.cancelled("GET /", 1010 * S, 1010 * S, 1019 * S)
    store.add(recorder.take())
    assert why_unended_waits_may_miss(contents(store), limit("max{first byte GET /} < 1s"))
    assert not why_unended_waits_may_miss(contents(store), limit("max{first byte GET /other} < 1s"))


@pytest.mark.parametrize(("senders", "is_undecided"), [(["Payer"], True), (["Payer", "Browser"], False)])
def test_a_hang_is_weighed_against_the_users_that_send_its_request(senders: list[str], is_undecided: bool) -> None:
    store, recorder = run("GET /", "pay"), LatencyRecorder()
    recorder.cancelled("pay", 1002 * S, 1002 * S, 1019 * S)
    store.add(recorder.take())
    for name, users in (("Payer", 1), ("Browser", 9)):
        account = store.evidence.load.classes[name]
        account.running.update(dict.fromkeys(SECONDS, users))
        account.requests["pay" if name in senders else "GET /"][0] = 20
    measured_run = Case(read_history(()), latency=store, facts={"load": {"users": 10}})
    assert bool(why_unended_waits_may_miss(measured_run, limit("p50{pay} < 1s"))) == is_undecided


def noisy(mean: float, seed: int, unit: str = "") -> Contents:
    store, rng = run(), random.Random(seed)
    for second in SECONDS:
        add(store, "<x>", [rng.gauss(mean, 2) for _ in range(50)], (unit, METRIC, COMPLETE), at=[second])
    return contents(store)


@pytest.mark.parametrize(
    ("text", "base", "other", "wanted"),
    [
        ("mean{<x>} < -10%", noisy(40, 1), noisy(40, 2), gate.KEPT),
        ("mean{<x>} < -10%", noisy(40, 1), noisy(30, 2), gate.FAILED),
        ("p5{<x>} < -10%", noisy(40, 1), noisy(30, 2), gate.FAILED),
        ("p95{<x>} > +10%", noisy(40, 1), noisy(50, 2), gate.FAILED),
        ("mean{<x>} > +10%", noisy(-40, 1), noisy(-40, 2), gate.KEPT),
        ("mean{<x>} > +10%", noisy(-40, 1), noisy(-30, 2), gate.FAILED),
        ("mean{<x>} > +10%", noisy(40, 1), noisy(40, 2, TIME), gate.UNKNOWN),
        ("mean{<x>} > +10%", noisy(40, 1), contents(run()), gate.UNKNOWN),
        ("mean{<x>} > +10%", noisy(40, 1), contents(add(run(), "<x>", [40], at=SECONDS[:5])), gate.UNKNOWN),
    ],
)
def test_fail_if_judges_a_metric(text: str, base: Contents, other: Contents, wanted: str) -> None:
    assert [one.outcome for one in gate.judge_changes([gate.read_change(text)], base, other)] == [wanted]


@pytest.mark.parametrize(
    ("before", "after", "wanted"), [(0, 0, gate.KEPT), (0, 5, gate.UNKNOWN), (5, 5, gate.KEPT), (5, 0, gate.KEPT)]
)
def test_fail_if_does_not_pass_on_more_streams_without_a_value(before: int, after: int, wanted: str) -> None:
    name, runs = "first event GET /", []
    for missing in (before, after):
        store = add(run(), name, [0.1] * 30, (TIME, "first event", COMPLETE))
        for second in list(SECONDS) * missing:
            store.evidence.streams.add_missing(name, float("inf"), second * S)
        runs.append(contents(store))
    assert gate.judge_changes([gate.read_change(f"mean{{{name}}} > +50%")], *runs)[0].outcome == wanted


@pytest.mark.parametrize(("took_s", "wanted"), [(7, 7), (1.5, 0.1)])
@pytest.mark.parametrize("outcome", [COMPLETE, FAILED])
def test_blocks_in_flight_at_the_heal_are_during_the_fault(took_s: float, wanted: float, outcome: int) -> None:
    store = add(run(), "x", [0.1], (TIME, GROUP, COMPLETE))
    add(store, "x", [took_s], (TIME, GROUP, outcome), at=[1011])
    periods, whole = [Period(1005 * S, 1005 * S, 1008 * S)], (SECONDS.start, SECONDS.stop)
    samples = Samples.of(store, limit("max{x} during faults < 5s"), [whole], store.span())
    assert samples.figure_during(periods, whole) == pytest.approx(wanted)


def test_a_comparison_shows_metrics_only_if_there_are_any() -> None:
    a, b = noisy(40, 1), noisy(20, 2)
    found = result_of_pair(a, b)
    mean = found.to_json()["metrics"][0]["figures"][0]
    assert (mean["ratio"], mean["says"]) == (pytest.approx(0.5, abs=0.02), "lower")
    assert any(line.startswith("<x>") for line in comparison_lines(found))
    assert "&lt;x&gt;" in comparison_page(found, a, b)
    assert "&#60;x&#62;" in comparison_markdown(found)
    assert "metrics" not in compare(contents(run()), contents(run())).to_json()


def test_built_in_metrics_do_not_flood_the_console() -> None:
    store = run()
    for number in range(40):
        add(store, f"first byte GET /{number}", [1], (TIME, "first byte", COMPLETE), at=[1000])
    assert metric_lines(store.metrics) == []
    for number in range(40):
        add(store, f"stream GET /{number}", [1], (TIME, "stream", COMPLETE), at=[1000])
    assert len(metric_lines(store.metrics)) == 1 + 5 + 1


def test_capacity_takes_limits_on_numbers() -> None:
    goal = Goal(combine_limits([], ["mean{x} > 20", "max{metric:x} < 100"])[0])
    assert goal.latency_limit is None
    broken = [
        [one.limit for one in MeasuredWindow(add(run(), "x", [value]), 1000, 1020, 1020).breaches(goal, None)]
        for value in (30, 10, 200)
    ]
    assert broken == [[], ["mean{x} > 20"], ["max{metric:x} < 100"]]
    with pytest.raises(PlanError, match="metric:x"):
        combine_limits([], ["max{x} < 100"])


@pytest.mark.parametrize(
    ("text", "value", "shown"),
    [
        ("max{x} <= 100000", 100004, "100004"),
        ("p5{x} >= 1", 0.99996, "0.99996"),
        ("p99 < 5ms", 0.0123456, "12.3 ms"),
        ("p99 < 1s", 1.0004, "1.0004 s"),
        ("p95 < 800ms", 1.81, "1.81 s"),
    ],
)
def test_rounding_does_not_hide_a_miss(text: str, value: float, shown: str) -> None:
    assert f" {shown}," in limit(text).show(value)


def test_slow_failures_do_not_make_a_group_look_faster() -> None:
    base = add(run(), "g", [1] * 50 + [3] * 50, (TIME, GROUP, COMPLETE))
    worse = add(add(run(), "g", [1] * 50, (TIME, GROUP, COMPLETE)), "g", [9] * 50, (TIME, GROUP, FAILED))
    (pair,), _ = compared_metrics(Estimator(contents(base), contents(worse)))
    assert (pair.figures[0].a, pair.figures[0].b) == (2, 5)


def test_no_limit_passes_on_a_name_that_redaction_may_have_merged() -> None:
    base, worse = (contents(add(run(), "key ***", [value] * 50)) for value in (40, 80))
    change = gate.read_change("mean{key ***} > +10%")
    assert [gate.judge_changes([change], base, one)[0].outcome for one in (base, worse)] == [gate.UNKNOWN, gate.FAILED]
    with pytest.raises(PlanError):
        combine_limits([], ["p99{key ***} < 1s"])


def test_a_group_outranks_the_last_word_of_a_request() -> None:
    store = add(run("POST start checkout"), "checkout", [2.0], (TIME, GROUP, COMPLETE))
    table = {"max{checkout}": "< 1s", "fail_ratio{checkout}": "< 5%"}
    case = Case(read_history([]), latency=store, facts={"thresholds": table})
    seconds, holds, text = thresholds.evaluate(case, "max{checkout}", "< 1s")
    assert (seconds, holds, "POST start checkout" in text) == (2.0, False, True)
    assert thresholds.limited_failures(case) == {"checkout"}


def test_a_last_word_does_not_replace_a_request_of_the_warm_up() -> None:
    store = run("POST login", "GET after login", "GET view books")
    store._measured = run("GET after login", "GET view books")
    case = Case(read_history([]), latency=store)
    assert [thresholds.evaluate(case, f"max{{{name}}}", "< 1s")[1] for name in ("login", "books")] == [False, True]


@pytest.mark.parametrize(("name", "expected"), [("GET view books", gate.KEPT), ("GET sell books", gate.UNKNOWN)])
def test_a_last_word_compares_only_the_same_request(name: str, expected: str) -> None:
    runs = [Contents(RunDirectory(Path("run")), latency=run(*[request] * 20)) for request in ("GET view books", name)]
    (found,) = gate.judge_changes([gate.read_change("p50{books} > +10%")], *runs)
    assert found.outcome == expected
