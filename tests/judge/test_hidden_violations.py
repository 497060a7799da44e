"""Violations that a later write, an idle lock, a range or an unread append could hide, each with a healthy twin."""

from pathlib import Path
from typing import Any

import pytest

from swarmproof.judge import INVALID, UNKNOWN, VALID, check_history
from swarmproof.judge.case import Case
from swarmproof.judge.checks.consistency import durability
from swarmproof.judge.claims import NO_LOST_WRITES
from swarmproof.judge.history import read_history
from swarmproof.records.histories.operations import Operation
from swarmproof.records.run.faults import FaultRecord
from tests.judge.build import append, delete, get, put
from tests.judge.models.histories import Line, judged, op


@pytest.mark.parametrize(
    ("between", "verdict"),
    [
        ([get(None, 10, 11, node=1)], UNKNOWN),
        ([put("b", 2, 3, node=1), get("a", 10, 11, node=1)], UNKNOWN),
        ([put("a", 2, 3, node=1), get(None, 10, 11, node=1)], UNKNOWN),
        ([get(None, 10, 11, node=1), put("b", 12, 13, node=1), get("b", 14, 15, node=1)], UNKNOWN),
        ([get(None, 10, 11, node=1), get("a", 12, 13, node=1)], VALID),
        ([get(None, 2, 3, node=1), get("a", 4, 5, node=1), put("b", 6, 7, node=1), get("a", 10, 11, node=1)], VALID),
        ([get(None, 10, 11, node=2)], VALID),
        ([delete(2, 3, node=1), get(None, 10, 11, node=1)], VALID),
        ([get("a", 10, 11, node=1)], VALID),
    ],
)
def test_a_write_that_vanished_before_it_was_overwritten_is_no_pass(between: list[Operation], verdict: str) -> None:
    history = [put("a", 0, 1, node=1), *between, put("z", 20, 21, node=1), get("z", 30, 31, node=1, final=True)]
    assert check_history(history, claims=NO_LOST_WRITES).verdict == verdict


@pytest.mark.parametrize(
    ("reads", "verdict"),
    [
        ([], UNKNOWN),
        ([get("a", 2, 3, node=1)], UNKNOWN),
        ([get("a", 8, 9, node=1), get(None, 10, 11, node=2)], UNKNOWN),
        ([get("a", 8, 9, node=1), get(None, 10, 11, node=3)], VALID),
        ([get("a", 10, 11, node=2)], VALID),
    ],
)
def test_a_write_must_be_seen_to_survive_a_failover(reads: list[Operation], verdict: str) -> None:
    history = [put("a", 0, 1, node=1), *reads, put("z", 20, 21, node=2), get("z", 30, 31, node=2, final=True)]
    kill = FaultRecord(1, "kill", "n1", took_effect=True, effect_ns=5)
    assert durability.assess(Case(read_history(history), faults=[kill], claim=NO_LOST_WRITES)).verdict == verdict


def test_sequential_appends_are_no_lost_update() -> None:
    history = [append("1,", 0, 1), append("11,", 2, 3), get("11,", 4, 5, final=True)]
    for lost in (history, [append("x,", 0, 1), append("x,", 2, 3), append("x,", 4, 5), get("x,", 6, 7, final=True)]):
        losses = check_history(lost).check("durability").evidence["losses"]
        assert "lost update" not in [loss["why"] for loss in losses]


@pytest.mark.parametrize(
    ("second", "verdict"),
    [
        (op("acquire", True, 30, 31, client=1), UNKNOWN),
        (op("acquire", True, 10, 11, client=1), INVALID),
        (op("acquire", True, 10, 25, client=1), VALID),
        (op("acquire", False, 10, 11, client=1), VALID),
        (op("acquire", False, 30, 31, client=1), INVALID),
        (op("acquire", None, 10, 11, client=1) | {"status": "fail", "error": "the lock is taken"}, VALID),
        (op("acquire", None, 10, 11, client=1) | {"status": "fail", "error": "connection refused"}, UNKNOWN),
    ],
)
def test_a_lock_passes_only_under_contention(tmp_path: Path, second: Line, verdict: str) -> None:
    assert judged(tmp_path, [op("acquire", True, 0, 5), op("release", None, 20, 21), second])[1] == verdict


@pytest.mark.parametrize(
    ("between", "claims", "verdict"),
    [
        ([op("receive", None, 10, 11)], "linearizable", INVALID),
        ([op("drain", [], 10, 11)], "linearizable", INVALID),
        ([op("receive", None, 10, 11)], NO_LOST_WRITES, VALID),
        ([op("receive", None, 4, 11, client=1)], "linearizable", VALID),
        ([op("receive", None, 10, 21, client=1)], "linearizable", VALID),
        ([op("receive", None, 7, None, client=1), op("receive", None, 10, 11)], "linearizable", VALID),
    ],
)
def test_a_queue_is_not_empty_while_it_holds_a_message(
    tmp_path: Path, between: list[Line], claims: str, verdict: str
) -> None:
    lines = [op("send", "a", 0, 5), *between, op("receive", "a", 20, 25), op("drain", [], 30, 31)]
    assert judged(tmp_path, lines, claims=claims)[1] == verdict


@pytest.mark.parametrize(("value", "verdict"), [(1, VALID), (3, INVALID), (6, VALID), (1.5, INVALID)])
def test_a_counter_holds_the_sum_of_some_of_its_adds(tmp_path: Path, value: float, verdict: str) -> None:
    lines = [op("add", 5, 0, None, client=1), op("add", 1, 10, 11), op("read", value, 20, 21)]
    assert judged(tmp_path, lines)[1] == verdict


@pytest.mark.parametrize(("read", "verdict"), [([["r", "x", []]], INVALID), ([], VALID)])
def test_unread_appends_need_an_order_under_snapshot_isolation(tmp_path: Path, read: list[Any], verdict: str) -> None:
    first = op("txn", [["append", "x", 1], ["r", "y", []], ["append", "y", 1]], 0, 10)
    second = op("txn", [["append", "y", 2], *read], 1, 9, client=1)

    assert judged(tmp_path, [first, second], claims="read committed")[1] == VALID
    assert judged(tmp_path, [first, second], claims="snapshot isolation")[1] == verdict
