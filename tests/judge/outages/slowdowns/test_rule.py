"""Simulated servers that are slow after a fault from 10 s to 12 s, so the deadline is at 22 s."""

import math
import random

import pytest

from swarmproof.judge.outages.ending import LATE_WATCH_S, MIN_CLOSING_S, Wait, awaited
from swarmproof.judge.outages.recovery import Imprecision, RecoveryTime
from swarmproof.judge.outages.recovery import SlowdownDoubt as Doubt
from swarmproof.judge.outages.slowdowns.normal import Baseline, ResponseTimes
from swarmproof.judge.outages.subjects import RARE_NAMES
from swarmproof.report.changes.table import change_table
from tests.judge.outages.simulator.play import Run
from tests.judge.outages.simulator.scenario import READ, WRITE, Effect, Fault, Harm, Load, Server
from tests.judge.outages.simulator.world import checked
from tests.judge.outages.slowdowns.slow_servers import PAUSE, RATE, USERS, case, played, slow, slowdowns

BOTH = USERS._replace(names=(READ, WRITE))
#: It can serve 11 requests a second.
NEARLY_FULL = Server(takes_s=1 / 11, spread=0, workers=1)


@pytest.mark.parametrize(
    ("harms", "more"),
    [
        case("fixed users", slow()),
        case("a rate, which adds users", slow(delay_s=0.6), load=RATE),
        case("one of two names", slow(names=WRITE), load=BOTH),
        case("most requests", slow(share=0.8)),
        case("slow first requests", slow(0, 6.5), slow()),
        case("a long warm-up", slow(0, 17.5), slow(20), warm_up_s=18, faults=(Fault(20, 21),), load=RATE),
        case("from shortly before the deadline", slow(18)),
        case("the load rises only later", slow(delay_s=0.4), load=USERS._replace(stages="10 for 29s, 15")),
        case("a limit that is missed", slow(), limits=("p50<1s", "max<220ms")),
        case("a limit on another name", slow(names=WRITE), load=BOTH, limits=("p95{GET /}<1s",)),
        case("a limit during faults", slow(), limits=("p95 during faults<1s",)),
        case("a limit on the rate", slow(), limits=("rate<100",)),
        case("another name is tolerated", slow(), load=BOTH, tolerate=("unrecovered{GET /}",)),
        case("a brief stall", slow(), stalls=((25, 25.5),)),
        case("slow first requests of many users", slow(0, 5), slow(share=0.7), load=RATE._replace(rate="40 for 5s, 9")),
        case("a slow tail before", slow(0, 10, share=0.1), slow(), load=USERS._replace(users=2, think_s=(1.2, 1.2))),
        case("a warm-up that outlasts the fault", slow(0, 6.5), slow(), warm_up_s=15, load=USERS._replace(users=4)),
        case("one more user of twenty", slow(), load=USERS._replace(stages="20 for 11s, 21")),
        case("a small rise before", slow(5, 10, 0.008), slow()),
        case("a slight rise before", slow(5, 10, 0.03), slow(delay_s=0.6), server=Server(0.1, 0), run_time_s=60),
        case("after an outage that ended late", Harm(Effect.FAIL, 10, 25), slow(25)),
        case("a short stall at its begin", slow(delay_s=0.8), stalls=((12, 12.3),)),
        case("a machine that was always busy", slow(), stalls=[(at / 3, at / 3 + 0.03) for at in range(105)]),
        case("a later fault stays", slow(), faults=(PAUSE, Fault(30, None))),
        case("most requests fall into a quick moment", slow(10, 20), slow(24), load=Load(1, (0.01, 0.01), (READ,))),
        case("two faults", slow(), faults=(PAUSE, Fault(17, 18))),
    ],
)
def test_a_request_that_stays_slow_has_not_recovered(harms, more) -> None:
    result = played(*harms, **more | {"limits": (*more.get("limits", ()), "recovery<60s")}).result
    assert (result.verdict, result.after_s) == ("invalid", None)
    assert "lasting slowdown: invalid" in result.kinds
    assert not result.limits[-1]


@pytest.mark.parametrize(
    ("harms", "more"),
    [
        case("one slow second", slow(10, 13), faults=(Fault(10, 12, "cpu-limit"),)),
        case("1 ms to 30 ms", slow(delay_s=0.03), server=Server(takes_s=0.001)),
        case("three times as slow", slow(), server=Server(takes_s=0.1)),
        case("a slow tail", slow(share=0.1)),
        case("often slow at all times", slow(0, share=0.4), load=USERS._replace(users=2)),
        case("a brief slowdown before the deadline", slow(19, 25)),
        case("a slowdown after the deadline that ends", slow(24, 37), run_time_s=42),
        case("the last two seconds", slow(33)),
        case("long after the deadline", slow(55), run_time_s=62),
        case("a percentile holds", slow(), limits=("p95<500ms",)),
        case("a mean holds", slow(), limits=("mean{/} after faults<220ms",)),
        case("a limit holds only at the end", slow(10, 11, 0.8), slow(), limits=("max<500ms",)),
        case("a node stays down", slow(), faults=(Fault(10, None),)),
        case("more users", slow(), load=USERS._replace(stages="5 for 11s, 15")),
        case("a rate begins", slow(), loads=(USERS, RATE._replace(rate="0 for 11s, 10"))),
        case("no baseline", slow(names=WRITE), loads=(USERS, Load(names=(WRITE,), stages="0 for 12s, 1"))),
        case("a rare name that was slow before", slow(7, names=WRITE), loads=(USERS, Load(1, (3.5, 3.5), (WRITE,)))),
        case("a higher rate", slow(), load=RATE._replace(rate="5 for 11s, 15")),
    ],
)
def test_these_times_are_normal(harms, more) -> None:
    run = played(*harms, **more)
    assert (run.result.verdict, slowdowns(run)) == ("valid", [])


@pytest.mark.parametrize(
    ("doubt", "harms", "more"),
    [
        (Doubt.EARLY_END, [slow()], {"run_time_s": 20}),
        (Doubt.LATE_BEGIN, [slow(27)], {}),
        (Doubt.FEW_REQUESTS, [slow(names=WRITE)], {"loads": (USERS, Load(1, (6, 6), (WRITE,)))}),
        (Doubt.HIGHER_LOAD, [slow(delay_s=0.4)], {"load": USERS._replace(stages="10 for 11s, 15")}),
        (Doubt.HIGHER_LOAD, [slow(delay_s=0.4)], {"load": USERS._replace(stages="10 for 23s, 15")}),
        (Doubt.HIGHER_LOAD, [slow(10, 21), slow(27)], {"load": USERS._replace(stages="10 for 27s, 13")}),
        (Doubt.EARLIER_RISE, [slow(at_s, at_s + 1, at_s / 100) for at_s in range(60)], {"run_time_s": 60}),
        (Doubt.BUSY_MACHINE, [slow(delay_s=0.5)], {"stalls": [(at / 3, at / 3 + 0.05) for at in range(36, 105)]}),
        (Doubt.BUSY_MACHINE, [], {"stalls": [(14, 15.5)], "load": RATE._replace(rate="11"), "server": NEARLY_FULL}),
        (Doubt.BUSY_MACHINE, [slow(delay_s=0.105)], {"stalls": [(at / 3, at / 3 + 0.03) for at in range(105)]}),
        (Doubt.UNSENT, [Harm(Effect.HOLD, 10, 12)], {"load": Load(1, rate="11"), "server": NEARLY_FULL}),
    ],
)
def test_a_doubt_is_unknown(doubt, harms, more) -> None:
    run = played(*harms, limits=("recovery<15s",), **more)
    assert (run.result.verdict, run.result.limits) == ("unknown", (None,))
    assert {found.doubt for found in slowdowns(run)} == {doubt}


def spiked(rate: str, *harms: Harm, **more) -> Run:
    """The server can serve 39 requests a second."""
    server = Server(takes_s=4 / 39, spread=0.02, workers=4)
    return played(*harms, load=RATE._replace(rate=rate, users=300), server=server, faults=(), run_time_s=30, **more)


def test_times_that_were_rising_before_a_spike_do_not_show_what_is_normal() -> None:
    run = spiked("41 for 10s, 60 for 2s, 41", limits=("recovery<60s",))
    assert (run.result.verdict, run.result.limits) == ("unknown", (None,))
    (found,) = slowdowns(run)
    assert (found.doubt, found.after_s) == (Doubt.EARLIER_RISE, None)
    assert found.slow_s > 5 * found.usual_s


@pytest.mark.parametrize(
    ("rate", "harms", "more"),
    [
        pytest.param("30 for 10s, 60 for 2s, 30", [], {}, id="below the capacity"),
        pytest.param("30 for 10s, 60 for 2s, 30", [slow(0, 2, 0.1)], {}, id="a cold start"),
        pytest.param("41 for 10s, 60 for 2s, 25", [], {}, id="the backlog drains"),
        pytest.param("41 for 10s, 60 for 2s, 41", [], {"limits": ("p95<5s",)}, id="a limit holds"),
    ],
)
def test_a_spike_passes_if_the_last_times_are_normal(rate, harms, more) -> None:
    run = spiked(rate, *harms, **more)
    assert (run.result.verdict, len(run.case.impacts)) == ("valid", 1)


def test_long_waits_that_outlast_a_spike_are_reported_with_only_their_begin() -> None:
    run = spiked("20 for 8s, 70 for 4s, 20", Harm(Effect.HOLD, 9, 10))
    (ruling,) = run.check.rulings
    assert slowdowns(run)[0].after_s > 8
    assert (ruling.count, ruling.to_s) == (1, ruling.from_s)


@pytest.mark.parametrize(
    ("server", "rate", "imprecision"),
    [(Server(0.1, 1.2), "30", Imprecision.LONG_REQUESTS), (Server(), "0.5", Imprecision.RARE_REQUESTS)],
)
def test_frequent_requests_are_not_called_too_few(server, rate, imprecision) -> None:
    run = played(Harm(Effect.FAIL, 10, 10.4), load=RATE._replace(rate=rate), server=server, faults=(Fault(10, 11),))
    assert [found.imprecision for found in RecoveryTime.of(run.check.evidence).faults] == [imprecision]


@pytest.mark.parametrize(
    ("verdict", "delay_s", "load"),
    [
        pytest.param("valid", 0.3, USERS, id="they have stopped rising"),
        pytest.param("unknown", 0.9, USERS, id="they rise further"),
        pytest.param("valid", 0.9, USERS._replace(stages="8 for 7s, 10"), id="a ramp explains the rise"),
    ],
)
def test_a_rise_before_the_fault_never_convicts_by_the_lower_bound(verdict, delay_s, load) -> None:
    """Most requests before the fault took 10 ms, but those of its later half 310 ms."""
    run = played(slow(5, 10, 0.3), slow(delay_s=delay_s), load=load._replace(think_s=(0.1, 0.3)))
    assert run.result.verdict == verdict


@pytest.mark.parametrize(("begin_s", "end_s", "verdict"), [(10, 18, "valid"), (10, 28, "invalid"), (18, 31, "invalid")])
def test_the_recovery_time_lasts_until_times_are_normal(begin_s, end_s, verdict) -> None:
    result = played(slow(begin_s, end_s), limits=("recovery<5s", "recovery<25s")).result
    assert (result.verdict, result.limits) == (verdict, (False, True))
    assert end_s - 12 < result.at_least_s <= end_s - 10 <= result.after_s < end_s - 8


@pytest.mark.parametrize(("next_s", "verdict"), [(17, "valid"), (27, "invalid")])
def test_the_next_fault_may_end_a_slowdown(next_s, verdict) -> None:
    result = played(slow(10, next_s), faults=(PAUSE, Fault(next_s, next_s + 1)), run_time_s=42).result
    assert (result.verdict, result.after_s) == (verdict, next_s + 1 - 10)


def test_a_name_that_is_no_longer_sent_is_not_slow() -> None:
    run = played(slow(10, 16), load=USERS._replace(names=("GET /{phase}",), phase_s=16))
    assert run.result.verdict == "valid"
    assert 6 <= run.result.after_s < 8


def test_a_name_that_was_last_seen_slow_after_the_deadline_has_not_recovered() -> None:
    load = USERS._replace(names=("GET /{phase}",), phase_s=26)
    assert [found.after_s for found in slowdowns(played(slow(10, 26), load=load, run_time_s=45))] == [None]


def test_a_pause_of_a_name_does_not_prolong_its_slowdown() -> None:
    pausing = RATE._replace(names=(WRITE,), rate="10 for 16s, 0 for 12s, 10")
    assert played(slow(10, 16, names=WRITE), loads=(USERS, pausing)).result.after_s < 8


def test_a_slowdown_can_end_within_a_second() -> None:
    assert played(slow(10, 18.3), load=RATE).result.after_s >= 8.3


@pytest.mark.parametrize("tolerate", [(), ("unrecovered{PUT /}",), ("overload{PUT /}",)])
def test_rare_names_show_it_together_beside_a_quick_one(tolerate) -> None:
    rare = Load(3, names=tuple(f"POST /{letter}" for letter in "abcdefghijkl"), weights=(1,) * 12)
    run = played(slow(names="P"), loads=(USERS, rare, *[Load(names=("PUT /",))] * len(tolerate)), tolerate=tolerate)
    assert [found.name for found in slowdowns(run) if found.misses_deadline and found.name != "PUT /"] == [RARE_NAMES]


def test_requests_that_still_wait_at_the_end_are_slow() -> None:
    run = played(slow(10, 15), Harm(Effect.HOLD, 15, share=0.7), load=RATE, run_time_s=21)
    assert [found.after_s for found in slowdowns(run)] == [None]


def test_requests_that_hung_before_the_heal_do_not_move_the_begin_of_a_slowdown() -> None:
    run = played(Harm(Effect.HOLD, 10, sessions=3), slow(14.5, 19), load=USERS._replace(users=20))
    assert len(slowdowns(run)) == 1


def test_failures_and_hangs_are_no_slowdown() -> None:
    assert not slowdowns(played(Harm(Effect.HOLD, 10, 18), load=RATE._replace(timeout_s=0.5)))
    assert not slowdowns(played(Harm(Effect.HOLD, 14), load=RATE, run_time_s=20))
    assert not slowdowns(played(slow(10, 16), Harm(Effect.FAIL, 16)))


@pytest.mark.parametrize("tolerance", ["unrecovered", "unrecovered{POST /orders}", "overload{POST /orders}"])
def test_a_tolerated_slowdown_passes_and_does_not_prolong_the_load(tolerance) -> None:
    load = BOTH._replace(weights=(1, 3))
    result = played(slow(names=WRITE), load=load, tolerate=(tolerance,), run_time_s=0).result
    assert (result.verdict, result.after_s) == ("valid", None)
    assert result.end_s < 22 + LATE_WATCH_S


@pytest.mark.parametrize(("factor", "verdict"), [(2, "invalid"), (4, "valid"), (math.inf, "valid")])
def test_the_plan_sets_the_bound(factor, verdict) -> None:
    world = played(slow(), server=Server(takes_s=0.1)).world
    world.facts["evidence"]["slowdown_factor"] = factor
    assert checked(world.case()).verdict == verdict


def test_intervals_of_pushes_are_no_response_times() -> None:
    run = played(slow())
    run.case.latency.evidence.intervals.add(READ)
    assert not slowdowns(run)


def test_a_poll_that_is_held_as_long_as_before_is_not_slow() -> None:
    assert not slowdowns(played(slow(0, 10, 2, share=0.3), slow(delay_s=2)))


def test_a_time_that_a_stall_explains_is_not_slow() -> None:
    assert not slowdowns(played(load=RATE, stalls=[(at_s, at_s + 0.8) for at_s in range(12, 35)]))


def test_the_load_goes_on_while_a_backlog_drains() -> None:
    """A pause of 5 s leaves 50 requests, of which one goes each second. About five are a normal time."""
    run = played(Harm(Effect.HOLD, 7, 12), faults=(Fault(7, 12, "pause"),), load=RATE, server=NEARLY_FULL, run_time_s=0)
    assert run.result.verdict == "invalid"
    assert run.result.after_s == pytest.approx(5 + 45, abs=3)
    assert run.result.end_s > 7 + run.result.after_s + MIN_CLOSING_S


def test_the_load_does_not_wait_long_for_times_that_stay_the_same() -> None:
    run = played(slow(), run_time_s=0)
    assert run.is_decided
    assert run.result.end_s == pytest.approx(22 + LATE_WATCH_S, abs=3)


def test_the_load_waits_only_for_what_it_still_lacks() -> None:
    def wait(*harms, **more):
        found = played(*harms, **more).case
        return awaited(found.outages.requests, found.faults)

    assert wait(slow(10, 32)).what is Wait.NORMAL_TIMES
    draining = (slow(at_s, at_s + 1, 0.8 - at_s / 1000) for at_s in range(10, 55))
    assert wait(*draining, run_time_s=55).what is Wait.NORMAL_TIMES
    assert not wait(slow(10, 28), loads=(USERS, Load(1, (6, 6), (WRITE,))))
    assert not wait(slow(10, 25), faults=(PAUSE, Fault(27, 28)), run_time_s=44)
    assert not wait(slow(10, 22), run_time_s=27.05)


def test_users_that_are_still_stopping_are_no_higher_load() -> None:
    run = played(slow())
    for account in run.case.latency.evidence.load.classes.values():
        for at_s in range(12, 36):
            account.running[int(run.world.start_s) + at_s] = 30
    assert run.result.verdict == "invalid"


def test_a_slowdown_that_outlasts_the_next_fault_has_no_end() -> None:
    assert [found.after_s for found in slowdowns(played(slow(), faults=(PAUSE, Fault(17, 18))))] == [None, None]


def test_a_slowdown_that_ends_without_replies_has_the_median_of_its_earlier_ones() -> None:
    load = RATE._replace(rate="10 for 22s, 0 for 9s, 10")
    (found,) = slowdowns(played(slow(10, 15), Harm(Effect.HOLD, 15), load=load, within_s=20, run_time_s=26))
    assert found.slow_s == pytest.approx(0.21, abs=0.02)


def times_of(run: Run) -> ResponseTimes:
    requests = run.case.outages.requests
    return ResponseTimes(requests, [READ], Baseline(requests, run.case.impacts[0].first))


@pytest.mark.parametrize(("harm", "rate"), [(slow(), "10"), (slow(0, 1), "10 for 4s, 0 for 8s, 10")])
def test_the_first_requests_count_if_they_were_normal_or_the_only_ones(harm, rate) -> None:
    times = times_of(played(harm, load=RATE._replace(rate=rate)))
    assert times.usual_s == pytest.approx(0.01, abs=0.003)
    assert sum(times.usual) == times.before.total


def test_a_request_that_had_only_just_been_sent_at_the_end_is_not_slow() -> None:
    times = times_of(played(slow(10, 12, 3), load=RATE, server=Server(takes_s=0.5)))
    assert not list(times.unanswered(0, 2**31))


def test_the_table_of_changes_takes_the_final_median_from_the_verdict() -> None:
    run = played(slow(names=WRITE), slow(10, 18, names=READ), load=BOTH)
    run.case.faults[0].effect_ns = run.case.faults[0].requested_ns
    rows = change_table(run.case.latency, run.case.faults, slowdowns(run)).rows
    assert {row.name: row.final_p50_us for row in rows if row.final_p50_us} == {WRITE: pytest.approx(210e3, rel=0.05)}
    assert {row["name"]: row["recovered"] for row in run.check.evidence["requests"]} == {READ: True, WRITE: False}


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("fall_per_s", [0.0, 0.03])
def test_only_a_fall_beyond_the_scatter_counts(fall_per_s, seed):
    rng, begins_s = random.Random(seed), [10 + step / 16 for step in range(25 * 16)]
    harms = [slow(at_s, at_s + 1 / 16, rng.uniform(0.55, 0.8) + fall_per_s * (35 - at_s)) for at_s in begins_s]
    assert [one.is_falling for one in slowdowns(played(*harms))] == [bool(fall_per_s)]
