"""The capacity search against simulated systems, whose capacity the test knows."""

import math
from dataclasses import dataclass

from hypothesis import given
from hypothesis import strategies as st

from swarmproof.supervisor.search.capacity.bracket import Bracket

CAPACITIES = st.floats(1, 200_000)


@dataclass
class Probe:
    level: float
    passed: bool
    estimate: float | None = None
    ceiling: float = math.inf
    doubt: str = ""
    growth: float = 4
    is_hopeless: bool = False

    @property
    def throughput_per_s(self):
        return self.level


def searched(measure, start=20, whole=False):
    levels = []
    bracket = Bracket(lambda level, confirming: levels.append(level) or measure(level, confirming), whole)
    bracket.search(start)
    return bracket, levels


@given(CAPACITIES, st.none() | st.floats(0.05, 3))
def test_the_capacity_is_enclosed_however_wrong_the_estimate(capacity, bias):
    bracket, levels = searched(lambda level, _: Probe(level, level <= capacity, bias and capacity * bias))
    assert bracket.is_confirmed
    assert bracket.passing.level <= capacity < bracket.failing.level <= 1.032 * bracket.passing.level
    assert len(levels) <= 24


@given(st.floats(50, 20_000))
def test_a_right_estimate_needs_two_steps_after_the_first_failure(capacity):
    _, levels = searched(lambda level, _: Probe(level, level <= capacity, capacity))
    first_failure = next(place for place, level in enumerate(levels) if level > capacity)
    assert len(levels) - first_failure <= 4


@given(st.integers(1, 5000))
def test_users_are_whole(most):
    bracket, levels = searched(lambda level, _: Probe(level, level <= most), start=4, whole=True)
    assert all(level == int(level) for level in levels)
    assert bracket.passing.level <= most < bracket.failing.level <= max(1.032 * most, most + 1)


@given(st.floats(20, 100_000))
def test_the_ceiling_is_never_exceeded(ceiling):
    bracket, levels = searched(lambda level, _: Probe(level, True, ceiling=ceiling))
    assert (bracket.failing, bracket.is_confirmed) == (None, True)
    assert 0.999 * ceiling <= max(levels) <= ceiling * (1 + 1e-9)


def test_one_stall_does_not_cap_the_search():
    stalls = [320]
    bracket, _ = searched(lambda level, _: Probe(level, level <= 3000 and not (level in stalls and stalls.pop())))
    assert bracket.passing.level > 2900


def test_a_load_that_passes_only_briefly_is_not_the_result():
    bracket, _ = searched(lambda level, confirming: Probe(level, level <= (900 if confirming else 1000)))
    assert bracket.is_confirmed
    assert 800 <= bracket.passing.level <= 900 < bracket.failing.level


def test_no_lower_load_is_tried_if_even_the_quickest_reply_is_too_slow():
    assert searched(lambda level, _: Probe(level, False, is_hopeless=True))[1] == [20]


def test_a_system_that_always_fails_has_no_result():
    for whole in (False, True):
        bracket, levels = searched(lambda level, _: Probe(level, False), whole=whole)
        assert (bracket.passing, bracket.is_confirmed) == (None, False)
        assert len(levels) <= 8
