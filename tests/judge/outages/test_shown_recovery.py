"""A pass needs evidence: neither a few successes among failures nor a silence show a recovery."""

import math

import pytest

from swarmproof.judge.outages.baseline import Counts, shows_recovery
from swarmproof.records.measurements.latency import FAILED, OK
from tests.judge.outages.cases.bounds import holds
from tests.judge.outages.simulator.sketch import Sketch
from tests.judge.outages.simulator.world import checked


@pytest.mark.parametrize(
    ("baseline", "closing", "expected"),
    [
        ((10, 0), (1, 0), True),
        ((0, 0), (1, 0), True),
        ((1000, 0), (990, 10), True),
        ((90, 0), (282, 12), False),
        ((87, 3), (282, 12), True),
        ((90, 10), (17, 3), True),
        ((10, 0), (0, 0), False),
        ((10, 0), (4, 1), False),
        ((0, 0), (0, 50), False),
        ((0, 9), (0, 9), False),
        ((100, 0), (90, 10), False),
        ((100, 0), (10, 10), False),
    ],
)
def test_counts_are_compared_with_the_baseline(
    baseline: tuple[int, int], closing: tuple[int, int], expected: bool
) -> None:
    assert shows_recovery(Counts(*baseline), Counts(*closing)) is expected


@pytest.mark.parametrize("baseline", [0, 5, 500])
def test_a_server_that_fails_at_the_toss_of_a_coin_rarely_passes(baseline: int) -> None:
    for sent in range(7, 40):
        passing = (ok for ok in range(sent + 1) if shows_recovery(Counts(baseline, 0), Counts(ok, sent - ok)))
        assert sum(math.comb(sent, ok) for ok in passing) / 2**sent < 0.012


def replay(world: Sketch, name: str, outcomes: str) -> Sketch:
    """Each character is one second, with a success (+), a failure (x) or no request."""
    for second, outcome in enumerate(outcomes):
        if outcome != " ":
            sent_ns = world.ns(second + 0.5)
            world.recorder.record(name, sent_ns, sent_ns, sent_ns + 10**7, OK if outcome == "+" else FAILED)
    return world


@pytest.mark.parametrize(
    ("outcomes", "verdict"),
    [
        ("+ + + x +", "unknown"),
        ("+ + + x +++++++", "valid"),
        ("+ + + x + x + x +", "unknown"),
        ("+ + + x + + + + + + x + x + +", "unknown"),
        ("+ + + x + + + + + + x++++++++", "valid"),
    ],
)
def test_a_few_requests_after_a_restart(outcomes: str, verdict: str) -> None:
    world = replay(Sketch(0, len(outcomes)).kill(6, 7), "GET /", outcomes)
    assert checked(world.case()).verdict == verdict


@pytest.mark.parametrize(("before", "verdict", "listed"), [("++++++", "unknown", False), ("++x+++", "valid", True)])
def test_one_failure_of_a_rare_name_after_the_deadline(before: str, verdict: str, listed: bool) -> None:
    world = replay(Sketch(0).kill(6, 7), "GET /", before + "+" * 24)
    check = checked(replay(world, "POST /rare", " +        +           x").case())
    assert (check.verdict, any("POST /rare" in line for line in check.not_checked)) == (verdict, listed)


@pytest.mark.parametrize(("tolerate", "verdict"), [([], "unknown"), (["failures{GET /late}"], "valid")])
def test_failures_that_begin_without_a_fault_and_go_on(tolerate: list[str], verdict: str) -> None:
    world = replay(replay(Sketch(0), "GET /", "+" * 30), "GET /late", " " * 12 + "x     x      x")
    world.facts["tolerate"] = tolerate
    assert checked(world.case()).verdict == verdict


def test_an_outage_of_rare_names_that_passes_the_deadline_is_not_valid() -> None:
    world = Sketch(0, 40).kill(10, 11)
    for name in "abcdefgh":
        replay(world, f"GET /{name}", "  +  +  +    x    x    x   +  +  +  +")
    assert checked(world.case()).verdict != "valid"


@pytest.mark.parametrize("is_planned", [False, True])
@pytest.mark.parametrize(
    ("tolerate", "limit_s", "expected"),
    [([], 12, None), (["outages{sdk ask}"], 12, True), (["outages{sdk ask}"], 3, None)],
)
def test_a_silence_passes_a_limit_only_if_it_is_expected(
    is_planned: bool, tolerate: list[str], limit_s: float, expected: bool | None
) -> None:
    world = Sketch(0, 20).breaks("vanishes", 6, 12).users("sdk ask", 2, lambda: 0.2)
    world.facts["tolerate"] = tolerate
    assert holds(world.kill(6, 12) if is_planned else world, limit_s) is expected


@pytest.mark.parametrize(("outcomes", "verdict"), [("x" * 40, "valid"), ("+" * 10 + "x" * 30, "invalid")])
def test_urls_with_random_ids_share_their_baseline(outcomes, verdict):
    world = Sketch(0, 40).kill(10, 11)
    for number in range(5):
        replay(world, "GET /", "+" * 10 + "x" + "+" * 29)
        for second, outcome in enumerate(outcomes):
            replay(world, f"GET /items/{second}{number}", " " * second + outcome)
    assert checked(world.case()).verdict == verdict
