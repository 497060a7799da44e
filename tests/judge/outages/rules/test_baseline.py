"""Which counts of successes and failures show a recovery."""

import math

import pytest

from swarmproof.judge.outages.baseline import Counts, chance_of, shows_recovery


@pytest.mark.parametrize(
    ("before", "after", "has_recovered"),
    [
        ((100, 0), (95, 5), False),  # persistent failures are new
        ((100, 0), (96, 4), True),
        ((99, 1), (94, 6), True),
        ((10, 0), (95, 5), True),  # so short a baseline may have missed them
        ((990, 10), (940, 60), False),  # six times as many
        ((5000, 5000), (4600, 5400), True),  # a certain rise, but a small one
        ((5000, 5000), (3800, 6200), False),  # more than a fifth of the successes is lost
        ((8, 2), (7, 3), True),
        ((9, 1), (3, 1), False),  # a server that fails every second request could do as well
        ((40, 2), (30, 8), False),  # it fits the loss of a fifth far better
    ],
)
def test_the_closing_window_is_compared_with_the_baseline(before, after, has_recovered):
    assert shows_recovery(Counts(*before), Counts(*after)) == has_recovered


def test_only_a_rise_of_failures_is_unlikely():
    assert chance_of(Counts(5, 5), Counts(5, 5)) == 1
    assert chance_of(Counts(5, 0), Counts(0, 3)) == pytest.approx(1 / math.comb(8, 3))
