"""What a task computes is not in its own response times. Without a think time, what others make it wait is."""

from time import monotonic_ns
from types import SimpleNamespace
from typing import Any

import gevent
import pytest

from swarmproof.load.scheduling.timing import own_work
from swarmproof.load.scheduling.timing.open_load import OpenPace
from swarmproof.load.scheduling.timing.pace import Pace
from swarmproof.load.scheduling.timing.row_shortage import RowShortage
from swarmproof.load.tracking.recorder import recorder

MS = 1_000_000


@pytest.fixture(autouse=True)
def overloaded_machine(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(own_work, "_MIN_CPU_SHARE", 0.01)


def compute() -> int:
    """Uses 20 ms of CPU; returns how long that took."""
    began_ns, until_ns = monotonic_ns(), own_work.thread_time_ns() + 20 * MS
    while own_work.thread_time_ns() < until_ns:
        pass
    return monotonic_ns() - began_ns


def test_computing_postpones_the_request_and_earlier_lateness_remains() -> None:
    pace, thought_ns = Pace(follows_replies=True), recorder.think_ns
    replied_ns = monotonic_ns() - 50 * MS
    pace.returned(replied_ns)
    worked_ns = compute()
    intended_ns = pace.intended()
    assert replied_ns + worked_ns <= intended_ns <= monotonic_ns() - 50 * MS
    assert recorder.think_ns - thought_ns == intended_ns - replied_ns, "Little's law needs all of a user's time"


@pytest.mark.extended
@pytest.mark.parametrize("thinks", [False, True])
def test_around_a_turn_of_the_others_own_computing_is_left_out_and_theirs_counts(thinks: bool) -> None:
    def task() -> None:
        pace, replied_ns = Pace(follows_replies=True), monotonic_ns()
        pace.returned(replied_ns)
        worked_ns = compute()
        other = gevent.spawn(compute)
        (pace.think if thinks else gevent.sleep)(0)
        waited_ns = other.value or 0
        worked_ns += compute()
        assert replied_ns + worked_ns <= pace.intended() <= monotonic_ns() - waited_ns + 2 * MS
        other.join()

    gevent.spawn(task).get()


def test_in_open_load_only_the_work_for_a_held_arrival_is_left_out() -> None:
    due_ns = monotonic_ns() - 50 * MS
    load: Any = SimpleNamespace(take=lambda: [due_ns], row_shortage=RowShortage())
    pace = OpenPace(load, None)
    pace.wait_for_turn()
    worked_ns = compute()
    assert due_ns + worked_ns <= pace.intended() <= monotonic_ns() - 50 * MS
    pace.returned(monotonic_ns())
    compute()
    assert pace.intended() == due_ns
