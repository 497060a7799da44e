"""How a load is divided into steps, and its seconds among them."""

from itertools import accumulate, pairwise

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.records.breakdown.steps import Step, bounded, first_seconds, planned_steps, shape_steps, with_absences
from swarmproof.records.derived.shape_classes import Absence
from swarmproof.records.loads.profile import LoadGroup, stored
from swarmproof.records.rates import parse_stages


@pytest.mark.parametrize(
    ("rate", "period", "expected"),
    [
        ("10 for 5s, 20", (0, 30), [(0, 5, 10, 10), (5, 30, 20, 20)]),
        ("10 for 5s, 20 for 5s", (0, 30), [(0, 5, 10, 10), (5, 30, 20, 20)]),
        ("10 for 5s, 20 for 5s, 0", (0, 12), [(0, 5, 10, 10), (5, 10, 20, 20)]),
        ("0..10 in 10s", (0, 30), [(0, 10, 0, 10), (10, 30, 10, 10)]),
        ("0..10 in 10s", (0, 10.02), [(0, 10, 0, 10)]),
        ("0..10 in 10s, 20 for 9s", (4, 8), [(4, 8, 4, 8)]),
        ("10 for 5s, 20 for 5s, 30", (5, 12), [(5, 10, 20, 20), (10, 12, 30, 30)]),
    ],
)
def test_stages_are_cut_to_the_measured_period(rate, period, expected):
    steps = planned_steps(LoadGroup(rate=stored(parse_stages(rate))), *period)
    assert [step[:4] for step in steps] == expected


@pytest.mark.parametrize(
    ("users", "expected"),
    [
        ([2, 2, 2, 4, 6, 6, 6, 3], [(2, 2), (6, 6)]),
        ([9, 9, 9, 6, 3, 3, 3], [(9, 9), (3, 3)]),
        ([1, 2, 3, 4, 5, 6, 6, 6], [(1, 5), (6, 6)]),
        ([2, 2, 2, 50, 2, 2, 2], [(2, 2), (50, 50), (2, 2)]),
        ([1, 3, 5, 3, 1], [(1, 5)]),
        ([], []),
    ],
)
def test_a_shape_has_a_step_for_each_level_and_each_long_ramp(users, expected):
    steps = shape_steps(dict(enumerate(users, 100)), 100.3, 0.0, len(users))
    assert [(step.first, step.last) for step in steps] == expected
    assert all(earlier.end_s == pytest.approx(later.begin_s) for earlier, later in pairwise(steps))


def test_a_shared_second_goes_to_the_heavier_step():
    steps = [Step(0, 5, 10, 10), Step(5, 10, 99, 99), Step(10, 15, 10, 10)]
    assert first_seconds(steps, 100.5) == [100, 105, 111, 116]


@settings(max_examples=100, derandomize=True, deadline=None)
@given(
    st.lists(st.tuples(st.floats(0.05, 4), st.integers(0, 9)), min_size=1, max_size=40),
    st.integers(2, 20),
    st.floats(100, 101),
)
def test_steps_are_bounded_and_share_out_all_seconds(stages, most, start_s):
    times_s = list(accumulate((length_s for length_s, _ in stages), initial=0.0))
    steps = bounded([Step(*at, n, n) for at, (_, n) in zip(pairwise(times_s), stages, strict=True)], most)
    assert len(steps) <= most
    assert sum(step.joined for step in steps) == len(stages)
    edges = first_seconds(steps, start_s)
    assert all(earlier < later for earlier, later in pairwise(edges))
    assert all(abs(edge - start_s - step.begin_s) <= 1.001 for edge, step in zip(edges, steps, strict=False))


def test_a_level_is_divided_where_a_class_was_absent():
    levels = shape_steps({100 + second: 4 if second < 8 else 6 for second in range(12)}, 100.0, 0.0, 12.0)
    absence = Absence(4.0, 8.0, ["B"], ["B"])
    found = [(step.begin_s, step.end_s, step.first, step.absence) for step in with_absences(levels, [absence])]
    assert found == [(0, 4, 4, None), (4, 8, 4, absence), (8, 12, 6, None)]
