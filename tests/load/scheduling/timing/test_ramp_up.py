"""New users are frozen, within a budget, and released at the end."""

import gc
import mmap
import weakref
from contextlib import closing

import pytest

from swarmproof.load.scheduling.timing.ramp_up import BUDGET_BYTES, USERS_PER_FREEZE, RampUpFreezer


class Cycle:
    def __init__(self) -> None:
        self.itself = self


def abandoned_survivor() -> weakref.ref[Cycle]:
    cycle = Cycle()
    reference = weakref.ref(cycle)
    gc.collect(1)
    del cycle
    gc.collect()
    return reference


def test_only_a_new_peak_of_users_freezes_objects() -> None:
    users, frozen = 0, []
    gc.collect()
    with closing(RampUpFreezer(lambda: users)):
        for level in (0, 1, 1, 0, 1, 2):
            users = level * USERS_PER_FREEZE
            frozen.append(abandoned_survivor())
        assert [reference() is not None for reference in frozen] == [False, True, False, False, False, True]
    gc.collect()
    assert not any(reference() for reference in frozen)


@pytest.mark.further
def test_nothing_is_frozen_beyond_the_memory_budget() -> None:
    users = 0
    gc.collect()
    with closing(RampUpFreezer(lambda: users)), mmap.mmap(-1, 2 * BUDGET_BYTES) as ballast:
        for offset in range(0, len(ballast), mmap.PAGESIZE):
            ballast[offset] = 1
        users = 100
        assert abandoned_survivor()() is None
