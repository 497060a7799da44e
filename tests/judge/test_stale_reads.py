"""Stale reads: all of them are counted, each with the write that it lacked, and nothing else is."""

import random

import pytest

from swarmproof.judge.case import Case
from swarmproof.judge.history import read_history
from swarmproof.records.histories.operations import Operation
from tests.judge.build import append, cas, delete, get, put
from tests.judge.lagging_store import lagging_history

KINDS = {
    "puts": ("put", "get", "get"),
    "registers": ("put", "cas", "get", "get"),
    "deletes": ("put", "cas", "delete", "get", "get"),
    "lists": ("append", "get", "get"),
}


def stale(history: list[Operation]) -> dict[int, tuple[int, int]]:
    """By id of each stale read: the id of the write that it lacked, and for how long that had been acknowledged."""
    case = Case(read_history(history))
    found = case.stale
    ids = case.history.id
    return {
        int(ids[read]): (int(ids[newer]), int(age))
        for read, newer, age in zip(found.read, found.newer, found.age_ns, strict=True)
    }


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("kinds", KINDS.values(), ids=KINDS)
def test_every_stale_read_is_counted_where_nothing_overlaps(kinds: tuple[str, ...]) -> None:
    counted = 0
    for seed in range(100):
        told = lagging_history(random.Random(seed), kinds=kinds)
        # "Absent" without a version may be the state before the first write or after any delete: nothing proves it old.
        calls = {op.id: op.call_ns for op in told.history if op.out or op.version or "delete" not in kinds}
        ages = {read: calls[read] - since for read, since in told.lacked_since.items() if read in calls}
        assert {read: age for read, (_, age) in stale(told.history).items()} == ages, seed
        counted += len(ages)
    assert counted > 100


@pytest.mark.further
@pytest.mark.parametrize("kinds", KINDS.values(), ids=KINDS)
def test_no_other_read_is_ever_counted(kinds: tuple[str, ...]) -> None:
    found = true = 0
    for seed in range(120):
        told = lagging_history(random.Random(seed), kinds=kinds, clients=4)
        judged = stale(told.history)
        assert judged.keys() <= told.lacked_since.keys(), seed
        found, true = found + len(judged), true + len(told.lacked_since)
    assert found > 0.7 * true


def test_a_read_that_lacks_only_what_was_lost_is_not_stale() -> None:
    kept, gone = append("1,", 0, 1), append("2,", 2, 3)
    early, late = get("1,2,", 4, 5), get("1,", 6, 7)
    history = [kept, gone, early, late, get("1,", 8, 9, final=True)]
    case = Case(read_history(history))
    assert [rows.tolist() for rows, _ in case.lost.values()] == [[1]]
    assert len(case.stale) == 0


def test_lists_that_disagree_are_held_against_the_one_that_remained() -> None:
    first, gone, other = append("1,", 0, 1), append("2,", 2, 3), append("3,", 2, 4)
    behind, fine = get("1,2,", 7, 8), get("1,3,", 7, 8)
    assert stale([first, gone, other, behind, fine, get("1,3,", 9, 10, final=True)]) == {behind.id: (other.id, 3)}


def test_of_several_keys_each_has_its_own() -> None:
    ones = [put("a", 0, 1, key="x"), cas("a", "b", 2, 3, key="x"), get("a", 10, 11, key="x")]
    others = [put("a", 0, 1, key="y"), delete(4, 5, key="y", version=7), get("a", 10, 11, key="y")]
    fine = [put("a", 0, 1, key="z"), get("a", 10, 11, key="z")]
    assert stale([*ones, *fine, *others, get("b", 12, 13, key="x"), get(None, 12, 13, key="y", version=7)]) == {
        ones[2].id: (ones[1].id, 7),
        others[2].id: (others[1].id, 5),
    }
