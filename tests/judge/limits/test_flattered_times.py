"""Time limits that only quick failures, or users that were kept waiting, let a server meet."""

import pytest

from swarmproof.judge.checks.performance import thresholds
from swarmproof.judge.limit_language.limits import split_limits
from swarmproof.records.measurements.latency import FAILED, OK
from swarmproof.records.run.faults import FaultRecord
from tests.judge.outages.simulator.sketch import Sketch

SEEDS = range(3)


def holds(world, limits):
    """Return the result of the first limit."""
    world.facts["thresholds"] = split_limits(limits)
    return thresholds.assess(world.case()).evidence["results"][0]["holds"]


def shedding(success_s, failure_s, successes):
    """Of each 100 requests in a second, so many succeed."""
    world = Sketch(0, 10)
    for number in range(900):
        is_ok, at_s = number % 100 < successes, number / 100
        end_s = at_s + (success_s if is_ok else failure_s)
        world.recorder.record("GET /", world.ns(at_s), world.ns(at_s), world.ns(end_s), OK if is_ok else FAILED)
    return world


@pytest.mark.parametrize("limit", ["p95", "mean", "p95{GET /}", "p95{*}", "p90 over 3s"])
@pytest.mark.parametrize(
    ("success_s", "failure_s", "successes", "expected"),
    [
        (0.9, 0.002, 3, False),
        (0.9, 0.15, 3, False),
        (0.32, 0.002, 3, False),
        (0.28, 0.002, 3, True),
        (0.1, 0.002, 3, True),
        (0.1, 0.002, 99, True),
        (0.9, 0.002, 99, False),
    ],
)
def test_the_successes_must_keep_a_time_limit_too(limit, success_s, failure_s, successes, expected):
    assert holds(shedding(success_s, failure_s, successes), f"{limit} < 300ms") is expected


def test_a_miss_by_the_successes_has_their_figure():
    world = shedding(0.9, 0.002, 3)
    world.facts["thresholds"] = split_limits("p95 < 300ms")
    (result,) = thresholds.assess(world.case()).evidence["results"]
    assert (result["holds"], result["measured"]) == (False, pytest.approx(0.9, rel=0.01))


@pytest.mark.parametrize(("success_s", "failure_s"), [(0.2, 0.002), (0.002, 0.2)])
def test_quick_successes_cannot_be_told_from_failures_and_prove_no_miss(success_s, failure_s):
    assert holds(shedding(success_s, failure_s, 3 if success_s > failure_s else 97), "p95 < 100ms") is not False


def test_a_stall_of_the_generator_may_explain_a_slow_success():
    world = Sketch(0, 10)
    world.stalls = [(4, 5)]
    for number in range(900):
        if not 400 <= number < 500:
            world.recorder.record("GET /", *map(world.ns, (number / 100, number / 100, number / 100 + 0.002)), FAILED)
    world.recorder.record("GET /", world.ns(3.99), world.ns(3.99), world.ns(5.01), OK)
    assert holds(world, "p95 < 300ms") is None


def test_slow_failures_do_not_count_as_quick_ones():
    assert holds(shedding(0.01, 0.9, 60), "p50 < 300ms") is True


def pages(seed, *, freeze_s=0.0):
    """Five users think for 0.1 s between pages of 20 ms. From second 10 of 30, the server freezes for a while."""
    return Sketch(seed).breaks("hangs", 10, 10 + freeze_s).users("GET /page", 5, lambda: 0.1, lambda: 0.02)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(
    ("freeze_s", "limits", "expected"),
    [
        (9, "p95 < 300ms", None),
        (9, "p95{/page} < 300ms", None),
        (9, "p95{*} < 300ms; max{/other} < 20s", None),
        (9, "p50 < 300ms", True),
        (0, "p95 < 300ms", True),
        (1.5, "p95 < 300ms", True),
        (9, "p95 < 300ms; max < 20s", True),
        (9, "p95{/page} < 300ms; max{/page} < 20s", True),
        (9, "p95 < 300ms; recovery < 20s", True),
    ],
)
def test_long_waits_must_fit_into_the_share_that_a_percentile_leaves_out(seed, freeze_s, limits, expected):
    assert holds(pages(seed, freeze_s=freeze_s), limits) is expected


@pytest.mark.parametrize(("fault_s", "expected"), [((10, 19), True), ((1, 3), None), ((24, 26), None)])
def test_a_planned_pause_explains_only_its_own_waits(fault_s, expected):
    world = pages(0, freeze_s=9)
    begin_ns, end_ns = map(world.ns, fault_s)
    times = {"requested_ns": begin_ns, "effect_ns": begin_ns, "healed_ns": end_ns}
    world.faults.append(FaultRecord(1, "pause", "app", "app", took_effect=True, **times))
    assert holds(world, "p95 < 300ms") is expected


@pytest.mark.parametrize("seed", SEEDS)
def test_a_slow_export_among_quick_pages_is_no_long_wait(seed):
    world = pages(seed)
    world.users("GET /export", 3, lambda: 0.1, lambda: world.rng.lognormvariate(1, 0.4))
    assert holds(world, "p95 < 300ms") is True


def test_a_stall_of_the_generator_is_no_long_wait():
    world = Sketch(0)
    world.stalls = [(10, 15)]
    assert holds(world.users("GET /page", 5, lambda: 0.1, lambda: 0.02), "p95 < 300ms") is True
