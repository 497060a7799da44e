"""The reductions and the shrinker, against simulated bugs."""

import itertools
import math
import random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.faults.schedule import parse_fault
from swarmproof.supervisor.api.result import CheckResult
from swarmproof.supervisor.search.shrink.cases import Reductions, ShrinkCase
from swarmproof.supervisor.search.shrink.shrinker import Shrinker
from swarmproof.supervisor.search.violations import violations_of

KINDS = ("kill follower", "pause follower", "partition leader", "kill leader", "pause leader", "partition follower")
LONG = ShrinkCase(tuple(parse_fault(f"{what} @{10 + 20 * place}s for 8s") for place, what in enumerate(KINDS)), 40, 150)


def shrunk(fails, original=LONG, suspect=None, runs=math.inf):
    tried = []
    shrinker = Shrinker(
        original, suspect, Reductions(), lambda case: tried.append(case) or fails(case), lambda _: runs - len(tried)
    )
    shrinker.search()
    return shrinker, tried


def whats(case):
    return [fault.what for fault in case.faults]


def test_only_what_the_bug_needs_remains():
    def fails(case):
        return case.users >= 4 and any(one.what == "pause leader" and one.heal_after_s >= 1.5 for one in case.faults)

    shrinker, _ = shrunk(fails)
    assert (whats(shrinker.best), shrinker.best.users, shrinker.is_reliable) == (["pause leader"], 4, True)
    assert shrinker.best.planned_s <= 4
    assert shrinker.best.run_time_s is None


def test_two_faults_that_are_needed_together_stay_in_order():
    def fails(case):
        return [what for what in whats(case) if what in (KINDS[0], KINDS[3])] == [KINDS[0], KINDS[3]]

    shrinker, _ = shrunk(fails)
    assert whats(shrinker.best) == [KINDS[0], KINDS[3]]
    assert shrinker.best.planned_s <= 12


def test_a_bug_that_needs_no_fault_loses_them_all():
    shrinker, _ = shrunk(lambda _: True)
    assert shrinker.best == ShrinkCase((), 1, 2)


def test_the_suspect_is_tried_first():
    _, tried = shrunk(lambda case: KINDS[4] in whats(case), suspect=LONG.faults[4])
    assert [whats(case) for case in tried[:2]] == [[], [KINDS[4]]]


def test_a_bug_that_depends_on_luck_gets_its_fault_repeated():
    def chance(case):
        return 1 - 0.5 ** whats(case).count("kill leader")

    original = ShrinkCase((parse_fault("kill leader @30s restart 1s"),), 10, 60)
    results = []
    for seed in range(40):
        rng = random.Random(seed)
        results.append(shrunk(lambda case, rng=rng: rng.random() < chance(case), original, original.faults[0])[0])
    assert sum(one.is_reliable and chance(one.best) > 0.8 and one.best.planned_s <= 15 for one in results) >= 30


def test_the_hit_rate_comes_from_runs_that_did_not_choose_the_case():
    answers = iter([False, *[True] * 2, *[False] * 1000])
    shrinker, _ = shrunk(lambda _: next(answers), ShrinkCase(LONG.faults[:1], 1, 30))
    tally = shrinker.measured[shrinker.best]
    assert (tally.hits, tally.runs, shrinker.is_reliable) == (0, 10, False)


def test_time_is_left_to_measure_the_result():
    shrinker, tried = shrunk(lambda case: KINDS[5] in whats(case), runs=24)
    assert (shrinker.is_reliable, shrinker.lacked_time) == (True, True)
    assert len(tried) <= 24


def test_an_unreliable_result_leaves_time_for_a_reliable_one():
    original = ShrinkCase((parse_fault("pause leader @3s for 4s"),), 10, 13)
    for runs in range(20, 45):
        luck = itertools.cycle([True] * 4 + [False] * 3)

        def fails(case, luck=luck):
            return bool(case.faults) and (case.faults[0].heal_after_s == 4 or next(luck))

        assert shrunk(fails, original, runs=runs)[0].is_reliable


FAULTS = st.lists(st.tuples(st.floats(0, 100), st.none() | st.floats(0.2, 30)), max_size=6).map(
    lambda times: tuple(
        parse_fault(f"pause n{place + 1} @{at_s:.1f}s" + (f" for {hold_s:.1f}s" if hold_s else ""))
        for place, (at_s, hold_s) in enumerate(sorted(times, key=lambda one: one[0]))
    )
)


@pytest.mark.further
@given(FAULTS, st.integers(1, 500))
def test_every_reduction_keeps_its_faults_in_order_and_within_the_run(faults, users):
    case, reductions = ShrinkCase(faults, users, 135), Reductions()
    for smaller in (
        *reductions.fewer_faults(case, None, 2),
        *reductions.shorter(case),
        *reductions.briefer_faults(case),
    ):
        times = [fault.at_s for fault in smaller.faults]
        assert times == sorted(times)
        assert all(0 <= at_s <= smaller.planned_s <= case.run_time_s for at_s in times)


def test_losses_and_duplicates_are_different_violations_and_precede_linearizability():
    checks = [
        CheckResult("linearizability", "invalid", ""),
        CheckResult("ledger orders", "invalid", "", {"lost_writes": 0, "duplicated_writes": 2}),
        CheckResult("durability", "valid", "", {"lost_writes": 0}),
        CheckResult("protocol", "invalid", "", {"violations_by_kind": {"payload mismatch": 3}}),
    ]
    assert list(violations_of(checks)) == [
        "ledger orders: duplicated writes",
        "protocol: payload mismatch",
        "linearizability",
    ]
