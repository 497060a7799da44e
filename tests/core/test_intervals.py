"""Joined intervals cover the same points as their parts."""

from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.core.intervals import joined

PERIODS = st.lists(st.builds(lambda begin, length: (begin, begin + length), st.integers(-20, 20), st.integers(1, 8)))


def points(periods: list[tuple[int, int]], with_ends: bool) -> set[int]:
    """The covered points in half units, so that a gap between two whole numbers shows."""
    inner = {point for begin, end in periods for point in range(2 * begin + 1, 2 * end)}
    return inner | {2 * edge for period in periods for edge in period if with_ends}


@pytest.mark.further
@given(PERIODS, st.booleans())
def test_the_result_is_sorted_disjoint_and_covers_the_same(periods: list[tuple[int, int]], touching: bool) -> None:
    result = joined(iter(periods), touching=touching)
    assert points(result, touching) == points(periods, touching)
    assert all(end < begin if touching else end <= begin for (_, end), (begin, _) in pairwise(result))


def test_touching_periods_are_joined_by_default_and_an_instant_is_kept() -> None:
    assert joined([(4.0, 4.0), (1.5, 2.0), (0.0, 1.5)]) == [(0.0, 2.0), (4.0, 4.0)]
