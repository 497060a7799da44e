"""The released time models still answer as they did, although they are views of the one timeline now."""

from dataclasses import replace
from importlib import import_module

import numpy as np
import pytest

from swarmproof.judge.checks.availability import liveness
from swarmproof.judge.outages import costs
from swarmproof.judge.outages.impact import Impact, Outage, State, impacts_of
from swarmproof.load.web.live_run import Live
from tests.judge.outages import test_exact_figures as history
from tests.judge.outages import test_whole_seconds as seconds
from tests.judge.outages.test_impact import Load, between
from tests.judge.outages.test_outages import HISTORY, MS, START, kill
from tests.load.web.test_view import extension_of


def test_moments_and_whole_seconds() -> None:
    operations = history.steady(-5000, 0) + history.steady(500, 1000, took_ms=200) + history.steady(1000, 4000)
    moments = import_module("swarmproof.phases").Moments(operations)
    period = history.STRIKE, history.STRIKE + 500 * MS
    assert (moments.back_after_s(*period), moments.detected_after_s(*period)) == (1.0, 0.09)
    assert moments.lost_operations(*period) == 50
    store = seconds.seconds_of(seconds.KILL).latency
    whole = import_module("swarmproof.outages.whole_seconds").WholeSeconds(store, [seconds.ECHO], seconds.LOAD_END)
    period = seconds.STRIKE, seconds.HEAL
    assert (whole.figures(*period)["failed"], whole.delayed_at_least(*period)) == (15, 2)
    assert whole.percentiles(*period)["p50_before_us"] == 2000


def test_costs_of_a_list_of_operations() -> None:
    assert costs.Costs({}, HISTORY, costs.LatencyStore()).of(kill(first_ack_s=0.4))["worst_key_gap_s"] == 4.71
    charged: set[int] = set()
    assert [costs.figures_of(HISTORY, START, START + 400 * MS, charged)["failed"] for _ in range(2)] == [1, 0]


def test_timeline_exact_and_liveness() -> None:
    load = Load(0).send("kv put", 20, between(5, 9))
    case = load.case()
    (impact,) = liveness.impacts_in(case)
    line = import_module("swarmproof.outages.timeline").Timeline(
        case.latency, "kv put", impact.first, load.start_s + 25
    )
    failures, outage = list(line.failures(impact.first, impact.stop)), impact.outages["kv put"]
    assert line.counts(impact.first, impact.stop).failed == load.failed
    assert (
        import_module("swarmproof.outages.downtime").split(outage.periods[0], line, failures, None) == outage.downtime
    )

    times = np.array([load.ns(n / 20) for n in range(500)])
    is_ok = (times < load.ns(5)) | (times >= load.ns(9))
    exact = import_module("swarmproof.outages.exact").Exact({"kv"}, times, times, is_ok, is_ok)
    assert exact.first_write_ns(load.faults[0]) == load.ns(9)
    assert impacts_of(load.faults, case.latency, load.facts, exact)[0].outage_s == pytest.approx(4, abs=0.05)

    assert import_module("swarmproof.judge.checks.write_liveness").check(case, 10) is None
    assert import_module("swarmproof.judge.checks.ledger_liveness").unrecovered_ledgers(case, [impact]) == []
    live = Live(extension_of(None, "stopped", store=case.latency))
    assert sum(second.failed for second in live.seconds()) == load.failed


@pytest.mark.parametrize("state", State)
def test_an_outage_takes_the_released_fields(state: State) -> None:
    outage = Outage(state, 3, [(1.0, 2.5)], True, False, [(1.0, 2.5)], reason="failed twice", chance=0.5)
    for found in (outage, replace(outage, timed_out_s=1)):
        assert (found.state, found.failed, found.is_exact, found.has_ended) == (state, 3, True, False)
        assert (found.longest_s, found.reason, found.chance, found.has_ceased) == (1.5, "failed twice", 0.5, False)
    assert Impact(kill(), 0, 9, 2.0, {"GET /": outage}).unrecovered == ["GET /"]
    changed = replace(Outage(state=state, failed=0, periods=[]), state=State.FAILS)
    assert (changed.is_late, changed.reason) == (True, "")
    changed.has_ended = False
    assert not changed.is_late
