"""Users whose process is stopped, on a simulated clock. The truth is what the server was made to do."""

import math
from contextlib import closing

import pytest

from swarmproof.judge.answers import decide
from swarmproof.judge.checks import generator
from swarmproof.judge.checks.availability.recovery_time import recovery_of
from swarmproof.judge.checks.delivery.lag import was_bottleneck
from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.limit_language.statistics import statistic_named
from swarmproof.judge.outages.charts import beside_stalls, stall_bands
from swarmproof.judge.stall_discount import possible_timeouts
from swarmproof.load.control.abort_thresholds import AbortWatch
from swarmproof.records.measurements.evidence import ERROR_REPLIES
from swarmproof.records.measurements.generator_stalls import Stall
from swarmproof.records.measurements.latency import FAILED, LatencyLog
from swarmproof.records.run.load_info import LoadInfo, StallTotals
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.gate import judge_changes, read_change
from swarmproof.report.comparison.stalled_runs import figure_without_stalls
from swarmproof.report.reading import read_contents
from tests.judge.limits.stalls.simulation import Stalling, held
from tests.judge.outages.simulator.world import CLEAN, NOTED, checked, result_of

SEEDS = range(6)


@pytest.mark.parametrize("timeout_s", [math.inf, 0.28])
def test_a_stall_is_no_outage_and_misses_no_limit(timeout_s):
    for seed in SEEDS:
        world = Stalling(seed, timeout_s=timeout_s).pause_at_random().busy(0.1)
        case = world.case("p50<150ms", "recovery<3s", "max<200ms", "p99 over 3s<200ms", "fail_ratio<=0", "rate>32.5")
        assert (result_of(checked(case)), case.unplanned_outages) == (CLEAN, []), seed
        assert held(case)[:3] == [True, True, None], seed
        assert False not in held(case), seed


def test_a_slow_server_misses_its_limits_despite_a_stall():
    for seed in SEEDS:
        world = Stalling(seed, end_s=6).pause_at_random(1, 4).busy(0.15)
        assert held(world.case("p50<140ms", "p99<140ms", "mean<140ms", "max<140ms", "rate>40")) == [False] * 5, seed


@pytest.mark.parametrize(("at_s", "took_s", "expected"), [(20, 0.8, False), (9.9, 3, False), (9.9, 1.3, None)])
def test_a_stall_explains_only_the_time_that_it_shares_with_a_request(at_s, took_s, expected):
    world = Stalling(0, (10, 11)).busy()
    world.recorder.record("GET /a", world.ns(at_s), world.ns(at_s), world.ns(at_s + took_s))
    assert held(world.case("max<500ms")) == [expected]


def test_the_backlog_of_a_stall_is_not_held_against_the_server():
    world, free_s = Stalling(0, (10, 11)), 0
    for due_s in (number / 50 for number in range(1450)):
        free_s = world.awake_s(max(world.awake_s(due_s), free_s) + 0.016)
        world.recorder.record("GET /", world.ns(due_s), world.ns(world.awake_s(due_s)), world.ns(free_s))
    case = world.case("p95<100ms", "p50<100ms", "rate over 2s<55")
    assert (held(case), result_of(checked(case))) == ([None, True, None], CLEAN)
    watch = AbortWatch({"thresholds": {"p95 over 1s": "< 100ms abort"}})
    assert not any(watch.missed(case.latency, world.ns(at_s), world.ns(0), has_workers=False) for at_s in range(9, 20))
    assert figure_without_stalls(case.latency, statistic_named("p95"), None, 0.7) == pytest.approx(0.016, abs=0.002)


def test_only_the_failures_in_a_stall_are_counted_as_its_timeouts():
    for seed in SEEDS:
        world = Stalling(seed, (10, 11), timeout_s=0.5).breaks("fails", 20, 22).busy(0.2)
        store = world.case().latency
        timed_out = store.outcomes(None, 0, int(world.start_s) + 15)[FAILED]
        assert 0 < possible_timeouts(store).total() == timed_out < store.outcomes()[FAILED], seed


@pytest.mark.parametrize("has_status", [False, True])
def test_an_error_reply_in_a_stall_remains_a_failure(has_status):
    case = Stalling(0, (10, 11), timeout_s=0.5).busy(0.2).case("fail_ratio<=0")
    if has_status:
        failed = {at_s: counts[FAILED] for at_s, _, counts in case.latency.counts_by_second()}
        case.latency.evidence.activity[ERROR_REPLIES].update(failed)
    assert held(case) == [False if has_status else None]


@pytest.mark.parametrize("how", ["fails", "hangs"])
@pytest.mark.parametrize("is_planned", [True, False])
def test_the_bounds_of_a_recovery_contain_the_truth(how, is_planned):
    for seed in SEEDS:
        world = Stalling(seed, end_s=20).breaks(how, 8, 12).pause_at_random(5, 13).busy()
        case = (world.kill(8, 12) if is_planned else world).case("recovery<3.8s", "recovery<4.2s", "recovery<7s")
        at_most_s, _, at_least_s = recovery_of(case)
        assert at_least_s <= 4.05, seed
        assert at_most_s >= 3.9, seed
        assert result_of(checked(case)) == (CLEAN if is_planned else NOTED), seed
        too_low, tight, generous = held(case)
        assert (too_low is not True, tight is not False, generous) == (True, True, True), seed


def test_a_stall_in_the_baseline_does_not_make_a_hang_look_usual():
    world = Stalling(0, (2, 3)).kill(6, 8).breaks("hangs", 6, 8).busy()
    assert held(world.case("recovery<1.5s")) == [False]


@pytest.mark.parametrize(("hang_s", "expected"), [(0, {True}), (2.3, {None, False})])
def test_a_few_slow_replies_do_not_make_a_hang_look_usual(hang_s, expected):
    world = Stalling(0, end_s=11).breaks("hangs", 6, 6 + hang_s).busy()
    for _ in range(6):
        world.recorder.record(f"GET /{world.rng.choice('ab')}", world.ns(2), world.ns(2), world.ns(2.3))
    assert held(world.case("recovery<1.5s"))[0] in expected


def test_a_hang_that_a_stall_mostly_hides_meets_no_limit():
    case = Stalling(0, (10, 11)).breaks("hangs", 10, 11.8).busy().case("recovery<1.5s")
    assert held(case) == [None]
    assert decide(thresholds.assess(case).findings).answers["recovery"] != decide([]).answers["recovery"]


@pytest.mark.parametrize("how", ["fails", "hangs"])
@pytest.mark.parametrize("took_s", [0.02, 0.25])
def test_an_outage_whose_edges_lie_in_stalls_meets_no_shorter_limit(how, took_s):
    class LikeLocusts(Stalling):
        def _send(self, name, at_s, took_s):
            return super()._send(name, self.awake_s(at_s), took_s)

    for seed in SEEDS:
        world = LikeLocusts(seed, (10, 11), (12, 13), end_s=16).breaks(how, 10.1, 12.9).busy(took_s)
        assert held(world.case("recovery<2.7s", "recovery<4s")) == [None, True], seed


def test_constant_short_stalls_of_one_worker_hide_no_outage():
    case = Stalling(0).breaks("hangs", 10, 15).busy().case("recovery<3s", "max<3s")
    case.latency.evidence.stalls.record(Stall(1000, 1031, 0.3))
    assert (result_of(checked(case)), held(case)) == (NOTED, [False, False])


@pytest.mark.parametrize("how", ["fails", "hangs"])
@pytest.mark.parametrize(("back_s", "expected"), [(13, CLEAN), (14.8, "unknown"), (15.3, "unknown"), (18, "invalid")])
def test_a_deadline_within_a_stall(how, back_s, expected):
    world = Stalling(0, (14.5, 15.5)).kill(4, 5).breaks(how, 4, back_s).busy()
    assert result_of(checked(world.case())) == expected


@pytest.mark.parametrize(("pause", "band"), [((9.5, 10.5), (8, 9.5)), ((8.7, 9.3), (8, 10)), ((7.5, 8.5), (8.5, 10))])
def test_the_band_of_an_outage_covers_no_time_that_only_a_stall_shows(pause, band):
    world = Stalling(0, pause).kill(8, 10).breaks("hangs", 8, 10).busy()
    case = world.case()
    outages = [(8 + begin_s, 8 + end_s) for begin_s, end_s in case.impacts[0].downtime]
    assert beside_stalls(outages, stall_bands(case.latency, world.start_s)) == [pytest.approx(band, abs=0.1)]


@pytest.mark.parametrize(("took_s", "aborts"), [(0.02, False), (0.6, True)])
def test_a_stall_aborts_no_run(took_s, aborts):
    world = Stalling(0, (10, 11)).busy(took_s)
    store = world.case("max<500ms abort").latency
    assert bool(AbortWatch(world.facts).missed(store, world.ns(13), world.ns(0), has_workers=False)) == aborts


@pytest.mark.parametrize(
    ("totals", "expected"),
    [
        (StallTotals(share=0.4, long_share=0.4, long_s=2.1), False),
        (StallTotals(share=0.1, long_share=0.05, long_s=30), False),
        (StallTotals(share=0.2, long_share=0.2, long_s=6), True),
        (StallTotals(share=0.9, long_share=0.02, long_s=0.6), True),
        (StallTotals(share=0.03, long_share=0.03, long_s=1, blocking_call="ask (a.py:1)"), True),
        (None, True),
    ],
)
def test_which_lag_is_more_than_a_brief_stall(totals, expected):
    assert was_bottleneck(LoadInfo(hub_lag_p99_s=0.5, stalls=totals)) == expected


def stored(folder, world):
    """Return the contents of a run directory with the records of this world."""
    run = RunDirectory(folder)
    run.prepare()
    delta = world.recorder.take()
    stalls = [[world.start_s + begin, world.start_s + end, end - begin, False] for begin, end in world.stalls]
    with closing(LatencyLog(run.latency_dir / "worker.msgpack", "worker")) as log:
        log.append(delta | {"evidence": {"stalls": stalls}})
    run.write_json("run.json", {"load": world.load | {"clock": delta["clock"]}})
    return read_contents(run)


@pytest.mark.parametrize(
    ("stalled", "took_s", "expected"),
    [("run", 0.02, "unknown"), ("run", 0.04, "FAILED"), ("base", 0.024, "unknown"), ("base", 0.02, "kept")],
)
def test_a_stall_decides_no_comparison(tmp_path, stalled, took_s, expected):
    base = stored(tmp_path / "base", Stalling(0, *[(10, 11)] * (stalled == "base")).busy())
    run = stored(tmp_path / "run", Stalling(1, *[(10, 11)] * (stalled == "run")).busy(took_s))
    assert [found.outcome for found in judge_changes([read_change("mean > +10%")], base, run)] == [expected]


def test_the_tolerance_accepts_lag_but_no_dropped_arrival():
    for dropped, verdict in ((0, "valid"), (3, "unknown")):
        world = Stalling(0, end_s=3).busy()
        world.load |= {"hub_lag_p99_s": 0.9, "dropped": dropped}
        world.facts["tolerate"] = ["lag"]
        assert generator.assess(world.case()).verdict == verdict
