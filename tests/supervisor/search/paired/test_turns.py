"""The plan of turns, and the users' time beside it."""

from itertools import pairwise

import pytest

from swarmproof.core.units import NS_PER_S
from swarmproof.records.derived.planned_work import PlannedWork
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.pairing import PairOrders, without_pauses
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.supervisor.search.paired.turns import Turns


def planned(response_s: float, calls_s=range(100, 160)) -> Turns:
    turns = Turns(round(100.3 * NS_PER_S))
    for now_s in calls_s:
        turns.extend(now_s * NS_PER_S, round(response_s * NS_PER_S))
    return turns


def is_paused(pauses_ns, at_ns: int) -> bool:
    return any(begin_ns <= at_ns < end_ns for begin_ns, end_ns in pauses_ns)


@pytest.mark.parametrize("response_s", [0, 0.02, 0.3, 2.5])
def test_a_request_of_usual_length_ends_in_its_own_turn(response_s):
    turns = planned(response_s)
    for at_ns in range(round(100.3 * NS_PER_S), 160 * NS_PER_S, NS_PER_S // 50):
        working = [side for side in (0, 1) if not is_paused(turns.pauses_ns[side], at_ns)]
        assert len(working) <= 1
        for side in working:
            assert any(begin <= at_ns < end - response_s * NS_PER_S for begin, end in turns.turns_ns[side])


def test_the_turns_of_a_pair_are_equal_whole_seconds_and_each_side_is_first_as_often():
    first, second = planned(0.3).turns_ns
    assert all(at_ns % NS_PER_S == 0 for turn in (*first, *second) for at_ns in turn)
    assert all(
        a[1] - a[0] == b[1] - b[0] and (a[1] == b[0] or b[1] == a[0]) for a, b in zip(first, second, strict=True)
    )
    assert all(one != following for one, following in pairwise(a < b for a, b in zip(first, second, strict=True)))


def test_a_time_for_which_no_order_came_is_nobodys_turn():
    turns = planned(0.02, calls_s=(100, 120))
    assert not [turn for side in turns.turns_ns for turn in side if 106 * NS_PER_S < turn[1] <= 121 * NS_PER_S]


def test_only_the_turns_that_have_ended_are_stored():
    orders = PairOrders(id="x", in_turns=True, turns_ns=[(1, 2), (4, 5)])
    assert list(orders.pairing_until(4).turns_ns) == [(1, 2)]


@pytest.mark.parametrize(
    ("from_ns", "length_ns", "end_ns"),
    [(0, 5, 5), (0, 10, 30), (5, 8, 33), (12, 0, 30), (12, 3, 33), (5, 20, 55), (60, 5, 65)],
)
def test_think_time_stands_still_in_a_pause(from_ns, length_ns, end_ns):
    assert without_pauses([(10, 20), (20, 30), (40, 50)], from_ns, length_ns) == end_ns


def test_the_pauses_are_planned_silences():
    pauses_ns = [(begin_s * NS_PER_S, end_s * NS_PER_S) for begin_s, end_s in ((11, 12), (12, 13), (15, 17))]
    work = PlannedWork(LoadInfo(start_ns=10 * NS_PER_S, pauses_ns=pauses_ns), LatencyStore())
    assert work.silences() == [(11, 13), (15, 17)]
