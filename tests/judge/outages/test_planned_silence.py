"""The planned silence of a class is no outage and no recovery, and hides no real outage."""

from collections import Counter

import pytest

from swarmproof.judge.checks.performance.thresholds import evaluate
from swarmproof.judge.outages.ending import awaited
from swarmproof.load.control.abort_thresholds import AbortWatch
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, resolve
from swarmproof.records.measurements.latency import OK
from tests.judge.outages.simulator.sketch import Sketch
from tests.judge.outages.simulator.world import CLEAN, NOTED, checked, result_of

ADMIN = "GET /admin"
#: The arguments of a `Load`, and when its class then sends 20 requests a second.
STEADY = {"rate": 20}, [(0, 99)]
LATE = {"rate": 20, "start": 20}, [(20, 99)]
SHORT = {"rate": "20 for 12s"}, [(0, 12)]
LONG = {"rate": "20 for 30s"}, [(0, 30)]
PAUSED = {"rate": "20 for 12s, 0 for 18s, 20"}, [(0, 12), (30, 99)]
NO_USERS = {"users": "5 for 12s, 0 for 18s, 5"}, [(0, 12), (30, 99)]
TRICKLE = {"rate": "20 for 12s, 0.01"}, [(0, 12)]
COUNTED = {"users": 5, "iterations": 240}, [(0, 12)]


def run_of(world, admin, *, has_visitors=True):
    classes = {"Admin": (ADMIN, *admin)} | ({"Visitor": ("GET /", *STEADY)} if has_visitors else {})
    declared = [DeclaredClass(name=name, load=load) for name, (_, load, _) in classes.items()]
    world.load |= {"profile": resolve(declared, LoadOptions()).to_json(), "outcomes": {}}
    accounts = {}
    for name, (request, load, periods) in classes.items():
        starts = Counter()

        def script(at_s, _, request=request, periods=periods, starts=starts):
            if any(begin_s <= at_s < end_s for begin_s, end_s in periods):
                starts[int(world.start_s + at_s)] += 1
                return request
            return None

        world.users(script, 5, lambda: 0.24, lambda: 0.01, ramp_s=0.25)
        accounts[name] = {"task_starts": starts, "requests": {request: [starts.total(), 0, 0, 0]}}
        is_done = periods[-1][1] <= world.end_s and load != TRICKLE[0]
        done_s, ending = (periods[-1][1], "complete") if is_done else (world.end_s, "run time")
        world.load["outcomes"][name] = {"done_s": done_s, "ending": ending, "peak_users": 5}
    case = world.case()
    case.latency.evidence.load.add(accounts)
    return case


@pytest.fixture(params=range(3))
def world(request):
    return Sketch(request.param, end_s=50)


@pytest.mark.parametrize("admin", [LATE, SHORT, PAUSED, NO_USERS, TRICKLE, COUNTED])
@pytest.mark.parametrize("has_fault", [False, True])
def test_a_planned_silence_is_no_outage(world, admin, has_fault):
    case = run_of(world.kill(12, 14) if has_fault else world, admin)
    assert case.outages.incidents == []
    assert result_of(checked(case)) == CLEAN


@pytest.mark.parametrize(
    ("admin", "how", "period", "expected"),
    [
        (LATE, "fails", (25, 99), "invalid"),
        (LATE, "hangs", (25, 31), NOTED),
        (LONG, "fails", (10, 99), "invalid"),
        (SHORT, "fails", (8, 99), "unknown"),
        (LONG, "vanishes", (10, 99), NOTED),
        (PAUSED, "vanishes", (20, 99), NOTED),
        (PAUSED, "fails", (20, 99), "invalid"),
        (PAUSED, "fails", (14, 28), CLEAN),
    ],
)
def test_a_real_outage_of_such_a_class_is_found(world, admin, how, period, expected):
    assert result_of(checked(run_of(world.breaks(how, *period, ADMIN), admin))) == expected


def test_failures_on_both_sides_of_a_pause_do_not_prove_an_outage_during_it(world):
    case = run_of(world.breaks("fails", 9, 33, ADMIN), PAUSED)
    assert 2 < max(outage.at_least_s for outage in case.unplanned_outages) < 4


def test_a_class_was_not_down_before_its_start(world):
    case = run_of(world.breaks("fails", 0, 26), LATE, has_visitors=False)
    assert [round(outage.length_s) for outage in case.outages.incidents] == [6]


@pytest.mark.parametrize(("admin", "expected"), [(LONG, CLEAN), (SHORT, "unknown"), (PAUSED, "unknown")])
@pytest.mark.parametrize("hits", ["", ADMIN])
def test_a_request_that_failed_until_its_silence_shows_no_recovery(world, admin, hits, expected):
    assert result_of(checked(run_of(world.kill(10, 14).breaks("fails", 10, 14, hits), admin))) == expected


@pytest.mark.parametrize(("fault_s", "expected"), [(14, "unknown"), (32, CLEAN)])
def test_a_deadline_needs_some_load(world, fault_s, expected):
    world.kill(fault_s, fault_s + 2).breaks("fails", fault_s, fault_s + 2)
    assert result_of(checked(run_of(world, PAUSED, has_visitors=False))) == expected


@pytest.mark.parametrize(("end_s", "expected"), [(12, "unknown"), (20, CLEAN)])
def test_iterations_must_outlast_the_deadline(end_s, expected):
    world = Sketch(1, end_s).kill(4, 6).breaks("fails", 4, 6)
    counted = {"users": 5, "iterations": 20 * end_s}, [(0, end_s)]
    assert result_of(checked(run_of(world, counted, has_visitors=False))) == expected


@pytest.mark.parametrize("admin", [SHORT, ({"users": 5, "iterations": 235}, [(0, 12)])])
def test_a_running_load_does_not_wait_for_a_class_that_is_done(admin):
    world = Sketch(1, 32).kill(10, 14).breaks("fails", 10, 14)
    case = run_of(world, admin)
    world.load["outcomes"].clear()
    assert awaited(case.outages.requests, world.faults) is None


@pytest.mark.parametrize("admin", [LATE, SHORT, PAUSED, COUNTED])
@pytest.mark.parametrize("window", ["", " over 5s"])
def test_a_limit_on_the_rate_leaves_out_the_silence(world, admin, window):
    case = run_of(world, admin)
    assert [evaluate(case, f"rate{{{ADMIN}}}{window}", bound)[1] for bound in ("> 19", "> 21")] == [True, False]


def test_slow_responses_that_keep_up_do_not_lower_the_rate(world):
    for number in range(45):
        world.recorder.record(ADMIN, *[world.ns(number / 3)] * 2, world.ns(number / 3 + 1.8), OK)
    case = run_of(world, ({"rate": "3 for 15s"}, [(17, 17)]))
    case.latency.evidence.load.classes["Admin"].count_request(ADMIN, OK, 45)
    assert evaluate(case, f"rate{{{ADMIN}}}", "> 2.9")[0] == pytest.approx(3)


def test_a_backlog_that_is_served_in_the_silence_lowers_the_rate(world):
    case = run_of(world.breaks("hangs", 11.5, 24, ADMIN), SHORT)
    assert evaluate(case, f"rate{{{ADMIN}}}", "> 19")[0] == pytest.approx(10, abs=0.5)


@pytest.mark.parametrize(("admin", "down_s"), [(LATE, 99), (SHORT, 99), (PAUSED, 99), (PAUSED, 38)])
@pytest.mark.parametrize("window", ["", " over 5s"])
def test_only_an_unplanned_silence_aborts(world, admin, down_s, window):
    case = run_of(world.breaks("vanishes", down_s, 99, ADMIN), admin)
    watch = AbortWatch({"thresholds": {f"rate{{{ADMIN}}}{window}": "> 18 abort"}})
    watch.load = case.info.load
    aborts = [at_s for at_s in range(50) if watch.missed(case.latency, world.ns(at_s), world.ns(0), has_workers=False)]
    assert min(aborts, default=99) == pytest.approx(down_s + 2, abs=2)
