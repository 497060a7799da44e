"""The requests of `test_start` and `test_stop` count in the limits that name them, and in no other."""

import pytest

from swarmproof.judge.limit_language.limits import parse
from swarmproof.load.control.abort_thresholds import AbortWatch
from swarmproof.records.clock import read_clock
from swarmproof.records.measurements.latency import FAILED, OK, UNKNOWN, LatencyStore
from swarmproof.supervisor.search.capacity.goal import Goal
from swarmproof.supervisor.search.capacity.sample_size import sample_size
from swarmproof.supervisor.search.capacity.window import MeasuredWindow
from tests.judge.limits.load import START_S, Load, facts_with, judged, ns


def with_listeners():
    load = Load().listener("POST seed", -30, took_s=2).listener("POST /items", -3, outcome=FAILED)
    for outcome in (OK, OK, FAILED, UNKNOWN):
        load.listener("GET final audit", 25, took_s=0.5, outcome=outcome)
    return load.listener("GET /cart", 26, took_s=3, outcome=FAILED)


@pytest.mark.parametrize(
    ("limit", "holds", "figure"),
    [
        ("fail_ratio{seed} < 1%", True, 0),
        ("fail_ratio{audit} < 1%", False, 0.25),
        ("fail_ratio{request:final audit} over 5s < 1%", False, 0.25),
        ("unknown_ratio{audit} < 1%", False, 0.25),
        ("count{GET final audit} >= 4", True, 4),
        ("rate{audit} > 1", False, 0.2),
        ("p95{audit} < 1s", True, 0.5),
        ("mean{seed} < 1s", False, 2),
        ("max{seed} over 5s < 1s", False, 2),
        ("max{/cart} < 1s", False, 3),
        ("fail_ratio{/cart} < 1%", True, 1 / 201),
        ("fail_ratio{/items} < 1%", True, 0),
        ("fail_ratio{POST /items} < 1%", False, 1),
        ("fail_ratio{audti} < 1%", False, None),
        ("fail_ratio < 0.1%", True, 0),
        ("max < 1s", True, 0.01),
        ("count <= 400", True, 400),
    ],
)
def test_a_limit_counts_what_it_names(limit, holds, figure):
    assert judged(with_listeners().store(), limit) == (holds, figure and pytest.approx(figure, rel=0.01))


@pytest.mark.parametrize("is_warm_up", [True, False])
def test_a_warm_up_neither_drops_nor_doubles_them(is_warm_up):
    store = LatencyStore(None, ns(0), ns(20))
    store.end_warm_up(ns(5))
    store.add(with_listeners().recorder.take() | {"warm_up": is_warm_up})
    assert judged(store, "count{seed} > 0") == (True, 1)


def test_records_without_times_decide_only_counts():
    store = Load().store()
    store.add({"clock": read_clock(), "operations": {}, "listeners": [["GET audit", OK, 3], ["GET audit", FAILED, 1]]})
    assert judged(store, "fail_ratio{audit} < 30%") == (True, 0.25)
    assert judged(store, "max{audit} < 1s") == (False, None)


@pytest.mark.parametrize(
    ("limit", "aborts"),
    [
        ("max{seed} < 1s", True),
        ("max{seed} over 3s < 1s", True),
        ("max{seed} < 3s", False),
        ("max < 1s", False),
        ("rate{seed} > 0.01", False),
    ],
)
def test_a_request_of_test_start_can_abort(limit, aborts):
    watch = AbortWatch(facts_with(f"{limit} abort"))
    assert bool(watch.missed(with_listeners().store(), ns(8), ns(0), has_workers=False)) is aborts


@pytest.mark.parametrize(("name", "passes"), [("seed", True), ("audit", False)])
def test_a_step_of_a_search_needs_no_more_of_them(name, passes):
    window = MeasuredWindow(with_listeners().store(), START_S + 1, START_S + 20, START_S + 21)
    goal = Goal((parse(f"fail_ratio{{{name}}}", "< 1%"),))
    breaches = list(window.breaches(goal, None))
    assert (not breaches, sample_size(window, goal, breaches)) == (passes, None)
