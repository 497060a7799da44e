"""A fault explains the arrivals that its outage dropped, and no others."""

from collections import Counter

import pytest

from swarmproof.judge.checks import generator
from swarmproof.judge.kinds import DROPPED_IN_OUTAGE, GENERATOR_TROUBLE
from swarmproof.records.measurements.evidence import DROPPED_ARRIVALS
from tests.judge.outages.simulator.sketch import Sketch
from tests.judge.outages.truth.restarting import write_plan
from tests.support.real_runs import count_in, real_run

RATE, MAX_LATENESS_S = 20, 10
SCRIPT = """
import locust
from swarmproof import Ledger

orders = Ledger("orders", read=lambda client: client.get("/").text.split())

class Buyer(locust.HttpUser):
    @locust.task
    def buy(self):
        with orders.write() as ref:
            self.client.post("/", data=str(ref))
"""


def simulate(seed, *, hang=(20, 35), kill=(20, 34), before_s=0.01, after_s=0.01, end_s=60):
    """One user takes the arrivals in order. A request takes `before_s` before the hang, and `after_s` after it."""
    world, free_s, counts, dropped = Sketch(seed, end_s), 0.0, Counter(), Counter()
    for due_s in (number / RATE for number in range(end_s * RATE)):
        sent_s = max(due_s, free_s)
        if min(sent_s, end_s) - due_s > MAX_LATENESS_S:
            dropped[int(world.start_s + due_s)] += 1
        elif sent_s >= end_s:
            counts["unissued"] += 1
        else:
            counts["issued"] += 1
            free_s = sent_s + before_s if sent_s < hang[0] else max(sent_s, hang[1]) + after_s
            record = world.recorder.record if free_s < end_s else world.recorder.cancelled
            record("GET /", world.ns(due_s), world.ns(sent_s), world.ns(min(free_s, end_s)))
    assert dropped
    world.evidence.activity[DROPPED_ARRIVALS] = dropped
    world.load |= {"rate": str(RATE), "users": 1, "dropped": dropped.total(), **counts}
    return world.kill(*kill) if kill else world


@pytest.mark.parametrize("seed", range(3))
def test_a_slow_restart_explains_its_drops(seed):
    world = simulate(seed)
    world.facts["thresholds"] = {"recovery": "< 20s"}
    check = generator.assess(world.case())
    assert check.verdict == "valid"
    assert [(found.kind, found.count) for found in check.rulings] == [(DROPPED_IN_OUTAGE, world.load["dropped"])]


OTHER_CAUSES = {
    "no fault": {"kill": None},
    "an earlier fault": {"kill": (3, 4)},
    "a late recovery": {"kill": (20, 21)},
    "no recovery": {"hang": (20, 99)},
    "an overload before": {"before_s": 0.06},
    "an overload afterwards": {"after_s": 0.06},
    "an overload that the end cuts short": {"after_s": 0.06, "end_s": 42},
    "an overload around a brief outage": {"before_s": 0.07, "after_s": 0.07, "hang": (20, 22), "kill": (20, 22)},
}


@pytest.mark.parametrize("cause", OTHER_CAUSES)
def test_other_drops_remain_unknown(cause):
    for seed in range(3):
        assert generator.assess(simulate(seed, **OTHER_CAUSES[cause]).case()).verdict == "unknown", seed


@pytest.mark.parametrize("limit", [{"p99": "< 20s"}, {"fail_ratio": "< 1%"}])
def test_no_limit_passes_without_the_dropped_arrivals(limit):
    world = simulate(0)
    world.facts["thresholds"] = limit
    assert generator.assess(world.case()).verdict == "unknown"


def test_a_drop_without_a_time_is_not_explained():
    world = simulate(0)
    world.load["dropped"] += 1
    assert generator.assess(world.case()).verdict == "unknown"


@pytest.mark.further
@pytest.mark.extended(keep=["healthy", "overloaded"])
@pytest.mark.parametrize(
    ("after_restart", "workers", "code", "kind"),
    [("replays", 0, 0, DROPPED_IN_OUTAGE), ("loses", 2, 1, DROPPED_IN_OUTAGE), ("crawls", 0, 1, GENERATOR_TROUBLE)],
    ids=["healthy", "lossy", "overloaded"],
)
def test_a_restart_that_outlasts_the_lateness(tmp_path, after_restart, workers, code, kind):
    write_plan(tmp_path, SCRIPT, after_restart, rate=RATE, max_lateness="3s")
    result = real_run(tmp_path, "plan.toml", users=4, rate=None, workers=workers)
    load, orders = result.directory.read_json("run.json")["load"], result.check("ledger orders")["evidence"]
    counts = {found["kind"]: found["count"] for found in result.verdict["observations"]}
    assert (result.returncode, counts.keys() & {DROPPED_IN_OUTAGE, GENERATOR_TROUBLE}) == (code, {kind})
    assert kind == GENERATOR_TROUBLE or counts[kind] == load["dropped"] > 0
    assert (orders["found"], orders["lost"]) == (count_in(tmp_path / "served")(), after_restart == "loses")
