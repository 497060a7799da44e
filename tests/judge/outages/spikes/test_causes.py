"""What only came after an event is not blamed on it, and no peak is dropped in silence. The runs are simulated."""

import pytest

from swarmproof.judge.checks.availability import faults
from swarmproof.judge.checks.availability.spikes import with_unjudged_peaks
from swarmproof.judge.outages.recovery import RecoveryTime
from swarmproof.judge.outages.recovery import SlowdownDoubt as Doubt
from swarmproof.records.derived.spikes import unjudged_peaks
from swarmproof.records.measurements.evidence.activity import REQUESTS_ISSUED
from swarmproof.records.run.faults import DELIVERED, SPIKE_FACTOR, append_fault
from swarmproof.records.run_directory import RunDirectory
from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.scenario import READ, WRITE, Effect, Fault, Harm, Load, Scenario, Server
from tests.judge.outages.spikes.scheduled_loads import SPIKE, run_of, spikes_in

LIMIT = ("recovery<60s",)
SECOND_SPIKE = "4 for 10s, 20 for 4s, 4"


def slow(begin_s, end_s=float("inf"), delay_s=0.5):
    return Harm(Effect.SLOW, begin_s, end_s, delay_s=delay_s)


def recovery(run):
    return RecoveryTime.of(run.check.evidence)


def doubts(run):
    return {found.doubt for found in recovery(run).slowdowns if not found.is_in_time}


def peaks_in(case):
    return [round(case.seconds(peak.begin_s * 1e9)) for peak in unjudged_peaks(case.info.load, case.latency)]


@pytest.mark.parametrize("rate", [SPIKE, "1..4 in 10s, 20 for 5s, 4"])
@pytest.mark.parametrize(
    ("harm", "limits", "verdict"),
    [
        (slow(12), (), "unknown"),
        (slow(12, 33), (), "unknown"),
        (slow(12), ("fail_ratio<1%",), "unknown"),
        (slow(12), LIMIT, "invalid"),
        (slow(12, 18), (), "valid"),
        (Harm(Effect.FAIL, 12), (), "invalid"),
    ],
)
def test_only_a_recovery_limit_blames_a_peak_of_the_stages_for_slowness(rate, harm, limits, verdict):
    run = run_of(rate, harms=(harm,), limits=limits)
    assert (run.result.verdict, doubts(run) == {Doubt.INFERRED_SPIKE}) == (verdict, verdict == "unknown")


def test_a_list_that_grows_in_a_peak_is_not_invalid():
    load = Load(12, (0.15, 0.35), (WRITE, READ), stages="2 for 4s, 12 for 8s, 2")
    assert play(Scenario((load,), Server(grows_s=0.001), run_time_s=28)).result.verdict == "unknown"


@pytest.mark.parametrize(
    ("rate", "events", "begin_s", "doubt"),
    [
        ("4", [Fault(10, 15, "spike", factor=3)], 12, ""),
        ("4", [Fault(16, 17)], 16, ""),
        ("4", [Fault(16, 17)], 14, Doubt.EARLIER_BEGIN),
        ("4", [Fault(16, 17), Fault(20, 21)], 16, ""),
        ("4", [Fault(16, 17), Fault(20, 21)], 14, Doubt.EARLIER_BEGIN),
        (SPIKE, [Fault(5, 6)], 5, ""),
        (SPIKE, [Fault(5, 6)], 12, Doubt.INFERRED_SPIKE),
        (SPIKE, [Fault(20, 21)], 12, Doubt.EARLIER_BEGIN),
        (SPIKE, [Fault(20, 21)], 20, ""),
    ],
)
def test_a_fault_is_blamed_only_for_slowness_that_began_with_it(rate, events, begin_s, doubt):
    run = run_of(rate, harms=(slow(begin_s),), faults=tuple(events), run_time_s=45)
    assert (run.result.verdict, doubts(run)) == ("unknown" if doubt else "invalid", {doubt})


@pytest.mark.parametrize(("rate", "events"), [(SPIKE, ()), ("4", (Fault(10, 15),)), ("4", (Fault(10, None),))])
@pytest.mark.parametrize(
    ("harm", "final_s"),
    [(slow(12, delay_s=0.7), 0.9), (slow(12, delay_s=0.05), None), (slow(12, 37, delay_s=0.7), None)],
)
def test_a_median_that_ends_higher_is_stated_below_the_bound(rate, events, harm, final_s):
    run = run_of(rate, harms=(harm,), faults=events, server=Server(0.2, 0.05))
    expected = [pytest.approx((0.2, final_s), rel=0.1)] if final_s else []
    assert run.result.verdict == "valid"
    assert [(median.usual_s, median.final_s) for median in recovery(run).raised_medians] == expected


@pytest.mark.parametrize("timeout_s", [float("inf"), 2])
@pytest.mark.parametrize(("harm", "is_slower"), [(Harm(Effect.HOLD, 20), False), (slow(20, delay_s=0.7), True)])
def test_requests_without_a_reply_raise_no_median(timeout_s, harm, is_slower):
    run = run_of("4", timeout_s=timeout_s, harms=(harm,), faults=(Fault(18, 19),), server=Server(0.2, 0.05))
    assert bool(recovery(run).raised_medians) == is_slower


@pytest.mark.parametrize(
    ("rate", "spikes", "peaks"),
    [
        (f"1..4 in 8s, 4..30 in 1s, 30 for 2s, 30..4 in 1s, {SECOND_SPIKE}", [(8, 12), (22, 26)], []),
        ("1..4 in 4s, 8 for 10s, 20 for 4s, 8 for 15s, 4", [(14, 18)], []),
        (f"4 for 2s, 30 for 4s, {SECOND_SPIKE}", [(16, 20)], [2]),
        (f"30 for 6s, {SECOND_SPIKE}", [(16, 20)], [0]),
        ("4 for 10s, 20 for 5s, 10", [], [10]),
        ("4 for 10s, 20 for 5s, 4 for 10s, 12", [], [10]),
        ("0.2 for 10s, 4 for 5s, 0.2", [], [10]),
        ("8..4 in 10s, 20 for 5s, 4", [], [10]),
        ("0..8 in 10s, 8 for 20s, 8..0 in 10s", [], []),
        ("2 for 10s, 4 for 10s, 8", [], []),
        ("8 for 30s, 2", [], []),
    ],
)
def test_each_peak_is_judged_or_named(rate, spikes, peaks):
    run = run_of(rate)
    assert (spikes_in(run.case), peaks_in(run.case), run.result.verdict) == (spikes, peaks, "valid")
    assert any("peak" in phrase for phrase in run.check.not_checked) == bool(peaks)


@pytest.mark.parametrize(
    ("opening", "harm"),
    [
        pytest.param("1..4 in 6s, 30 for 4s", slow(7), id="the first peak follows a ramp"),
        pytest.param("4 for 2.5s, 30 for 7.5s", slow(4), id="its level is too short"),
        pytest.param("1 for 6s, 30 for 4s", slow(22), id="its level is lower, and the second does the harm"),
    ],
)
def test_an_earlier_peak_hides_no_slowdown(opening, harm):
    assert run_of(f"{opening}, {SECOND_SPIKE}", harms=(harm,)).result.verdict == "unknown"


def test_the_slow_seconds_of_an_opening_peak_are_no_baseline():
    run = run_of("30 for 14s, 4 for 5s, 20 for 4s, 4", harms=(slow(0, 13), slow(21)), limits=LIMIT)
    assert run.result.verdict == "invalid"


@pytest.mark.parametrize("rate", ["8", "8..1 in 16s, 1", "1..8 in 16s, 8", "0.3"])
@pytest.mark.parametrize("sent", [10, 1, 0])
def test_a_spike_must_raise_the_measured_rate(rate, sent):
    case = run_of(rate, faults=(Fault(10, 14, "spike", factor=sent or 10),)).case
    case.faults[0].figures |= {DELIVERED: 1.0, SPIKE_FACTOR: 10}
    if not sent:
        case.latency.evidence.activity[REQUESTS_ISSUED].clear()
        case.latency.evidence.load.classes["Shopper"].task_starts.clear()
    is_too_rare = rate == "0.3"
    assert faults.assess(case).verdict == ("valid" if sent == 10 or is_too_rare else "unknown")


@pytest.mark.parametrize(("rate", "verdict"), [(SPIKE, "valid"), ("0.2 for 10s, 20 for 5s, 0.2", "unknown")])
def test_a_stored_spike_whose_baseline_is_gone_is_unknown(tmp_path, rate, verdict):
    (stored,), case = run_of(SPIKE).case.faults_and_spikes, run_of(rate).case
    case.run = RunDirectory(tmp_path)
    append_fault(case.run, stored)
    assert with_unjudged_peaks(case, run_of(SPIKE).check).verdict == verdict
