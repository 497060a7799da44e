"""Readings of the monotonic and the wall clock, whose difference moves recorded times."""

import pytest

from swarmproof.records import clock
from swarmproof.records.clock import read_clock, shift_ns

WALL_NS = 1_700_000_000 * 10**9


class Clocks:
    """Each call takes 50 ns. The process is descheduled for 30 ms before one of them."""

    def __init__(self, delayed_call):
        self.now_ns, self.difference_ns, self.calls, self.delayed_call = 10**12, WALL_NS, 0, delayed_call

    def monotonic_ns(self):
        self.now_ns += 30_000_000 if self.calls == self.delayed_call else 50
        self.calls += 1
        return self.now_ns

    def time_ns(self):
        return self.monotonic_ns() + self.difference_ns


@pytest.fixture(autouse=True)
def new_process(monkeypatch):
    monkeypatch.setattr(clock, "_adopted_ns", None)
    monkeypatch.setattr(clock, "_difference_ns", 0)


def test_readings_of_one_process_shift_nothing():
    first = read_clock()
    assert {shift_ns(read_clock(), first) for _ in range(1000)} == {0}


@pytest.mark.parametrize("step_ns", [0, 5_000_000, -3600 * 10**9])
def test_readings_follow_a_step_of_the_wall_clock_and_ignore_a_delay(monkeypatch, step_ns):
    for delayed_call in range(60):
        monkeypatch.setattr(clock, "time", clocks := Clocks(delayed_call))
        for difference_ns in (WALL_NS, WALL_NS + step_ns):
            clocks.difference_ns = difference_ns
            for now_ns, wall_ns in (read_clock(), read_clock()):
                assert abs(wall_ns - now_ns - difference_ns) <= 100, delayed_call
