"""The bounds of an outage contain the time for which a simulated server was down."""

import pytest

from swarmproof.judge.checks.availability import liveness
from swarmproof.judge.checks.availability.recovery_time import recovery_of
from swarmproof.judge.outages.recovery import RecoveryTime
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.latency import FAILED, OK
from tests.judge.outages.cases.bounds import holds
from tests.judge.outages.cases.curves import Load, between
from tests.judge.outages.simulator.sketch import STOP, Sketch
from tests.judge.outages.simulator.world import CLEAN, checked, result_of


@pytest.mark.parametrize("how", ["fails", "hangs"])
@pytest.mark.parametrize("is_planned", [True, False])
@pytest.mark.parametrize(("is_old", "error_s"), [(False, 0.2), (True, 3)])
def test_fifty_requests_a_second_over_several_names(how: str, is_planned: bool, is_old: bool, error_s: float) -> None:
    world = Sketch(1, 12).breaks(how, 4, 7.3)
    world.users(lambda *_: f"GET /{world.rng.choice('abcdefgh')}", 10, lambda: world.rng.uniform(0.1, 0.28))
    at_most_s, _, at_least_s = recovery_of((world.kill(4, 7.3) if is_planned else world).case(is_old=is_old))
    assert 3.3 - error_s <= at_least_s <= 3.32
    assert 3.28 <= at_most_s <= 3.3 + error_s


@pytest.mark.parametrize(("limit_s", "expected"), [(1, False), (4, None), (7, True)])
def test_a_limit_between_the_bounds_is_unknown(limit_s: float, expected: bool | None) -> None:
    world = Sketch(0, 45).kill(10, 13).breaks("fails", 10, 13).users("GET /", 1, lambda: 4)  # asks at 12 s and at 16 s
    assert holds(world, limit_s) is expected


@pytest.mark.parametrize(("hits", "expected"), [("", True), ("POST", None)])
def test_only_names_that_were_down_too_end_the_outage_of_a_rare_one(hits: str, expected: bool | None) -> None:
    world = Sketch(0).kill(10, 13).breaks("fails", 10, 13, hits)
    assert holds(world.users("GET /", 2, lambda: 0.3).users("POST /", 1, lambda: 11), 5) is expected


@pytest.mark.parametrize(("broken", "expected"), [("", CLEAN), ("fgh", "unknown")])
def test_later_steps_show_a_recovery_unless_they_fail(broken: str, expected: str) -> None:
    world = Sketch(0).kill(10, 12).breaks("fails", 10, 12)
    world.failing = {f"GET /{step}": 1 for step in broken}
    world.users(lambda _, n: f"GET /{'abcdefgh'[n]}", 20, lambda: world.rng.uniform(4, 6))
    assert result_of(checked(world.case())) == expected


@pytest.mark.parametrize(("took_s", "has_recovered"), [(0.7, True), (2, True), (12, False)])
def test_a_slow_success_does_not_prolong_the_outage_of_a_rare_name(took_s: float, has_recovered: bool) -> None:
    world = Sketch(0, 45).kill(10, 13).breaks("fails", 10, 13).users("GET /", 3, lambda: 0.3)
    for sent_s in (2, 5, 8, 10.5, 22.5, 38):  # the deadline is at 23 s
        ended_ns = world.ns(sent_s + (took_s if sent_s == 22.5 else 0.01))
        world.recorder.record("POST /", world.ns(sent_s), world.ns(sent_s), ended_ns, FAILED if sent_s == 10.5 else OK)
    assert checked(case := world.case()).verdict == ("valid" if has_recovered else "invalid")
    assert (3 <= recovery_of(case).seconds <= 3.3) is has_recovered


def test_timeouts_beside_many_successes_delay_the_recovery() -> None:
    world = Sketch(0, 14).kill(3, 10).users("GET /", 10, lambda: 0.1)
    for sent_s in (3.5, 6.8):
        world.recorder.record("GET /", world.ns(sent_s), world.ns(sent_s), world.ns(sent_s + 3), FAILED)
    assert holds(world, 3) is False


@pytest.mark.parametrize("how", ["hangs", "fails"])
def test_a_few_successes_keep_an_outage_apart_from_the_next_fault(how: str) -> None:
    def page(at_s: float, _: int) -> str:
        world.breaks(*(("fails", 15, 21) if at_s > 14.5 else (how, 8, 14)))
        return f"GET /{world.rng.choice('abcdef')}"

    world = Sketch(0).kill(15, 21)
    case = world.users(page, 10, lambda: world.rng.uniform(0.5, 1.5)).case()
    assert max(outage.length_s for outage in case.unplanned_outages) == pytest.approx(6, abs=0.6)
    assert case.impacts[0].outage_s == pytest.approx(6, abs=0.6)


def test_responses_that_break_off_later_are_no_successes() -> None:
    world = Sketch(0, 20).users(lambda at_s, _: "GET /" if at_s < 4 else STOP, 2, lambda: 0.2)
    for at_ns in range(world.ns(4), world.ns(19), 200_000_000):
        world.recorder.record("GET /", at_ns - 5000, at_ns - 5000, at_ns)
        world.recorder.fail_afterwards("GET /", at_ns, at_ns + 50_000_000)
    (outage,) = world.case().unplanned_outages
    assert (outage.has_ended, outage.is_partial) == (False, False)


@pytest.mark.parametrize(
    ("name", "is_queue", "blocked_s"), [("GET /", True, 0), ("GET /", False, 5), ("ws ask", True, 5)]
)
def test_the_scripts_queue_hides_no_http_request(name: str, is_queue: bool, blocked_s: float) -> None:
    worker, run = Evidence(), Evidence()
    worker.heard.add(name)
    worker.add_blocked("shop.py:9", 1, 5)
    worker.waits_of_script.update(["shop.py:9"] * is_queue)
    run.add(worker.take())
    assert run.longest_blocked_s == blocked_s


@pytest.mark.parametrize(("answered_s", "limit_s", "expected"), [(10, 3, None), (10, 8, True), (6.01, 3, True)])
def test_a_name_that_is_first_requested_during_a_fault(
    answered_s: float, limit_s: float, expected: bool | None
) -> None:
    world = Sketch(0, 14).kill(3, 10).users("GET /", 10, lambda: 0.1)
    world.recorder.record("GET /rare", world.ns(6), world.ns(6), world.ns(answered_s))
    assert holds(world, limit_s) is expected


@pytest.mark.parametrize(("waited_s", "recovery_s"), [(0.4, 0.6), (3, 6)], ids=["backoff", "held"])
def test_only_a_long_wait_is_released_by_the_heal(waited_s, recovery_s):
    world = Sketch(1).kill(10, 16).breaks("hangs", 10, 10.6).users("kv get", 20, lambda: 0.2)
    sent_ns = world.ns(16 - waited_s)
    world.recorder.record("kv get", sent_ns, sent_ns, world.ns(16), OK)
    assert world.case().impacts[0].recovery_s == pytest.approx(recovery_s, abs=0.2)


@pytest.mark.parametrize("late_per_s", [1, 40])
def test_late_replies_are_no_recovery(late_per_s: int) -> None:
    """An election lasts from 5 s to 6 s. From the heal at 12 s until 18 s, replies take 2 s."""
    load = Load(0, 30, [(5, 12)]).send("GET /", 40, between(5, 6), until_s=12)
    late = [(12 + number / late_per_s, 2.0) for number in range(4 * late_per_s + 1)]
    for sent_s, took_s in [*late, *((18 + number / 40, 0.005) for number in range(480))]:
        load.recorder.record("GET /", load.ns(sent_s), load.ns(sent_s), load.ns(sent_s + took_s), OK)
    recovery = RecoveryTime.of(liveness.assess(load.case()).evidence)
    assert (recovery.first_after_s, recovery.after_s) == pytest.approx((1, 13), abs=0.2)
