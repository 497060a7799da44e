"""Which scheduled loads have a spike, and how the judge treats one. The runs are simulated."""

from dataclasses import replace

import pytest

from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.availability import faults
from swarmproof.judge.checks.delivery.dropped import drops_in_outages
from swarmproof.judge.checks.delivery.schedules import why_throttled
from swarmproof.judge.limit_language.phases import stretches_of
from swarmproof.judge.outages.gathering.spike_stages import has_stray_failures
from swarmproof.records.measurements.evidence import DROPPED_ARRIVALS
from swarmproof.records.run.faults import DELIVERED
from swarmproof.report.topics.lowered_load import lowest_share_sent
from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.scenario import READ, WRITE, Effect, Fault, Harm, Load, Scenario, Server
from tests.judge.outages.spikes.scheduled_loads import QUEUE, SPIKE, run_of, spikes_in

OUTAGE = (Harm(Effect.FAIL, 12, 15),)


@pytest.mark.parametrize(
    ("rates", "expected"),
    [
        ([SPIKE], [(10, 15)]),
        (["1..4 in 4s, 4 for 6s, 4..20 in 2s, 20..4 in 3s, 4 for 20s, 4..0 in 5s"], [(10, 15)]),
        (["4 for 5s, 12 for 2s, 4 for 15s, 12 for 2s, 4"], [(5, 7), (22, 24)]),
        (["2 for 5s, 4 for 5s, 8 for 5s, 4 for 5s, 2"], [(5, 20)]),
        (["4", "0 for 10s, 16 for 5s"], [(10, 15)]),
        (["10", "0.5 for 10s, 2 for 5s, 0.5"], [(10, 15)]),
        (["10", "0 for 10s, 1 for 5s"], []),
        (["1..8 in 20s, 8..0 in 20s"], []),
        (["4 for 10s, 4..8 in 5s, 8..4 in 5s, 4..0 in 20s"], []),
        (["4 for 10s, 8 for 5s, 0.5"], []),
        (["4 for 10s, 12 for 5s, 8"], []),
        (["4 for 10s, 0 for 5s, 4"], []),
        (["4 for 10s, 8 for 28s, 4"], []),
        (["4 for 10s, 8 for 5s, 4 for 10s, 12"], []),
        (["0.2 for 10s, 4 for 5s, 0.2"], []),
    ],
    ids=str,
)
def test_a_spike_rises_from_a_level_and_returns_to_it(rates, expected):
    run = run_of(*rates)
    assert (spikes_in(run.case), run.result.verdict) == (expected, "valid")


@pytest.mark.parametrize("source", ["Load", "shape", "shape with a lost worker"])
def test_users_can_spike_too(source):
    run = play(Scenario((Load(users=20, stages=SPIKE),), run_time_s=30))
    if source != "Load":
        run.world.load |= {"has_shape": True, "profile": {"groups": [{"classes": ["Shopper"]}]}}
        account = run.case.latency.evidence.load.classes["Shopper"]
        account.asked = type(account.asked)({int(run.world.start_s) + t: 20 if 10 <= t < 15 else 4 for t in range(30)})
    if source == "shape with a lost worker":
        run.world.load["planned_users"] = [[int(run.world.start_s), 20]]
    assert len(spikes_in(run.case)) == (source != "shape with a lost worker")


def test_a_spike_in_the_warm_up_is_no_event():
    assert spikes_in(run_of(SPIKE, warm_up_s=16).case) == []


@pytest.mark.parametrize("timeout_s", [3, float("inf")])
@pytest.mark.parametrize(("server", "verdict"), [(QUEUE, "invalid"), (QUEUE._replace(sheds_after_s=1), "valid")])
def test_a_queue_that_stays_full_has_not_recovered(server, verdict, timeout_s):
    run = run_of(SPIKE, server=server, timeout_s=timeout_s, run_time_s=55, limits=("recovery<60s",))
    assert run.result.verdict == verdict


def test_a_tolerated_overload_still_passes():
    assert run_of(SPIKE, harms=(Harm(Effect.FAIL, 10),), tolerate=("overload",)).result.verdict == "valid"


@pytest.mark.parametrize(("rate", "end_s"), [(f"{SPIKE} for 4s", 19), ("0.3 for 30s, 1 for 2s, 0.3 for 4s", 36)])
def test_a_healthy_run_needs_no_long_time_after_the_spike(rate, end_s):
    run = run_of(rate, run_time_s=end_s)
    assert (len(spikes_in(run.case)), run.result.verdict) == (1, "valid")


def test_limits_have_phases_and_the_recovery_counts_from_the_outage():
    limits = (*(f"fail_ratio {phase} faults<=0" for phase in ("before", "during", "after")), "recovery<4s")
    assert run_of(SPIKE, harms=OUTAGE, limits=limits).result.limits == (True, False, True, True)


def test_a_fault_keeps_its_phases_and_its_window():
    assert spikes_in(run_of(SPIKE, faults=(Fault(12, 13),)).case) == []
    case = run_of(SPIKE, faults=(Fault(30, 31),)).case
    spike, fault = (replace(event, effect_ns=event.requested_ns) for event in case.faults_and_spikes)
    whole = int(case.latency.span().begin_s), int(case.latency.span().end_s)
    assert stretches_of([spike, fault], "during", whole) == stretches_of([fault], "during", whole)


def test_a_scheduled_spike_excuses_nothing():
    run = run_of(SPIKE, harms=OUTAGE)
    case = run.case
    run.world.load["outcomes"]["Shopper"] |= {"waited_at_limit": 55, "started": 240}
    case.latency.evidence.activity[DROPPED_ARRIVALS][int(run.world.start_s) + 13] = 5
    assert case.impacts[0].downtime
    assert (Accounting(case).windows, case.fault_periods, drops_in_outages(case)) == ([], [], [])
    assert why_throttled(case)


@pytest.mark.parametrize(("share", "verdict"), [(0.95, "valid"), (0.8, "unknown"), (None, "unknown")])
def test_an_injected_spike_must_be_delivered(share, verdict):
    run = run_of("4", faults=(Fault(10, 15, "spike"),))
    run.case.faults[0].figures[DELIVERED] = share
    assert faults.assess(run.case).verdict == verdict


def test_a_spike_concerns_the_requests_to_every_target():
    run = run_of(SPIKE, harms=OUTAGE)
    clients = type(run.case.clients)({"targets": [{"name": "app"}]}, [READ])
    assert clients.affected_by(run.case.impacts[0].fault).operations == (READ,)


@pytest.mark.parametrize(
    ("load", "effect", "is_lowered"),
    [
        (Load(users=20), Effect.HOLD, True),
        (Load(users=20), Effect.FAIL, False),
        (Load(users=200, rate="20"), Effect.HOLD, False),
        (Load(users=20, stages="20 for 10s, 4"), Effect.FAIL, False),
    ],
)
def test_only_waiting_users_lower_the_load(load, effect, is_lowered):
    case = play(Scenario((load,), faults=(Fault(10, 15),), harms=(Harm(effect, 10, 15),), run_time_s=20)).case
    fault = replace(case.faults[0], effect_ns=case.faults[0].requested_ns)
    assert (lowest_share_sent([fault], case.info.load, case.latency) is not None) == is_lowered


@pytest.mark.parametrize(
    ("harms", "has_fault", "end_s", "verdict"),
    [
        ([(Effect.FAIL, 10)], False, 23, "valid"),
        ([(Effect.FAIL, 10)], True, 23, "unknown"),
        ([(Effect.FAIL, 10)], False, 60, "invalid"),
        ([(Effect.FAIL, 10, 18), (Effect.HOLD, 18)], False, 24, "unknown"),
    ],
)
def test_two_failures_of_a_rare_request_do_not_fail_a_scheduled_spike(harms, has_fault, end_s, verdict):
    loads = Load(users=50, names=(READ,), rate=SPIKE), Load(names=(WRITE,), rate="0.24")
    harms = tuple(Harm(*harm, names=WRITE) for harm in harms)
    run = play(Scenario(loads, harms=harms, faults=(Fault(10, 15),) * has_fault, run_time_s=end_s))
    assert run.result.verdict == verdict


@pytest.mark.parametrize(("harm", "verdict"), [((31.5, 32.5), "valid"), ((22.5, 99), "unknown")])
def test_a_stray_failure_is_accepted_only_beside_successes(harm, verdict):
    end_s = 34 if verdict == "valid" else 25
    assert (
        run_of("1 for 20s, 2 for 2s, 1", harms=(Harm(Effect.FAIL, *harm),), run_time_s=end_s).result.verdict == verdict
    )


@pytest.mark.parametrize(
    ("failed", "end_s", "is_stray"), [(0, 35, False), (2, 35, True), (3, 35, False), (1, 27, False)]
)
def test_stray_failures_are_one_or_two_among_many_requests(failed, end_s, is_stray):
    run = run_of("1 for 20s, 2 for 2s, 1", harms=(Harm(Effect.FAIL, 24.5, 24.5 + failed),), run_time_s=end_s)
    assert has_stray_failures(READ, run.case.impacts, run.case.outages.requests) == is_stray


def test_neither_late_replies_nor_logins_are_a_baseline():
    assert spikes_in(run_of("8 for 2s, 0 for 8s, 8 for 2s, 0 for 20s", server=Server(takes_s=4)).case) == []
    idle = Load(users=20, think_s=(99, 99), stages="10 for 10s, 20 for 5s, 10", ramp_s=0)
    assert spikes_in(play(Scenario((idle,), run_time_s=30)).case) == []
