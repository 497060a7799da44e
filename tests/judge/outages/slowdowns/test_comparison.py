"""Stretches of slow seconds, from counts of normal and slow times."""

from swarmproof.judge.outages.baseline import Counts
from swarmproof.judge.outages.slowdowns.comparison import slow_stretches


def stretches(seconds: list[tuple[int, int]], usual: tuple[int, int] = (100, 0)):
    found = slow_stretches({at_s: Counts(*counts) for at_s, counts in enumerate(seconds)}, Counts(*usual))
    return [(stretch.seconds[0], stretch.normal_at) for stretch in found]


def test_a_few_normal_times_do_not_end_a_stretch_that_had_some() -> None:
    assert stretches([(1, 2)] * 9 + [(3, 0)]) == [(0, None)]
    assert stretches([(1, 2)] * 9 + [(3, 0)] * 2) == [(0, 9)]


def test_one_quick_second_does_not_outweigh_slow_ones() -> None:
    assert stretches([(0, 5)] * 3 + [(1000, 0)] + [(0, 5)] * 3) == [(0, None)]


def test_a_longer_normal_period_separates_two_stretches() -> None:
    assert stretches([(0, 5)] + [(5, 0)] * 2 + [(0, 5)] * 4) == [(0, 1), (3, None)]


def test_the_share_that_was_always_slow_does_not_count() -> None:
    assert stretches([(40, 60)] * 9, usual=(60, 40)) == []
