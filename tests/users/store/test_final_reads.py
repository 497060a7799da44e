"""The final read through the users' own class: replicas that are late, differ, are gone, or serve nobody."""

import time
from pathlib import Path
from typing import Any

import pytest

from swarmproof.records.histories.operations import Operation, OperationLog, read_operations
from swarmproof.users.kv import final_reads
from tests.load.in_process import in_process
from tests.users.store.small_store import Node, serving
from tests.users.store.small_user import Small

KEYS = ["a", "b", "c"]


class Late(Node):
    """A replica that takes over one more key whenever it is asked."""

    def __init__(self, leader: Node) -> None:
        super().__init__(follows=True)
        self.leader = leader

    def answer(self, request: list[Any]) -> dict[str, Any] | None:
        answer = super().answer(request)
        behind = [key for key, value in self.leader.data.items() if self.data.get(key) != value]
        for key in behind[:1]:
            self.data[key] = self.leader.data[key]
        return answer


class ServesNobody(Node):
    def answer(self, request: list[Any]) -> dict[str, Any] | None:
        return {"refused": "ask the leader"}


def leader() -> Node:
    node = Node()
    node.data = dict(zip(KEYS, "123", strict=True))
    return node


def read(host: str, folder: Path) -> tuple[dict[str, Any], list[Operation]]:
    log = OperationLog(folder / "final.msgpack", "final")
    with in_process(Small, host, timeout=0.1) as (user, _):
        answer = final_reads.read_everything(user.client, KEYS, log)
    log.close()
    operations = list(read_operations(folder))
    assert all(operation.final and operation.op == "get" for operation in operations)
    return answer, operations


@pytest.fixture(autouse=True)
def short_limits(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("BACK_WITHIN_S", "REFUSES_S", "UNCHANGED_S"):
        monkeypatch.setattr(final_reads, name, 0.2)
    monkeypatch.setattr(final_reads, "CAUGHT_UP_WITHIN_S", 2.0)
    monkeypatch.setattr(final_reads, "LOOK_AGAIN_S", 0.01)


def test_a_replica_that_is_late_is_waited_for(tmp_path: Path) -> None:
    first = leader()
    with serving(first, Late(first)) as host:
        answer, operations = read(host, tmp_path)
    assert answer == {"nodes": {"n1": 3, "n2": 3}, "refusing": []}
    shown = {(operation.node, operation.key): operation.out for operation in operations}
    assert shown == {(node, key): value for node in (1, 2) for key, value in first.data.items()}


def test_a_failed_read_is_repeated_however_long_the_others_took(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(final_reads, "READ_WITHIN_S", 0.4)
    answers = iter([True, False, True])

    class Slow(final_reads.Reader):
        def read(self, key: str) -> bool:
            time.sleep(0.5 if key == "a" else 0)
            return next(answers)

    reader = Slow(None, 1, ["a", "b"])
    reader.is_up = True
    reader.read_all()
    assert reader.answered == 2


def test_one_that_stays_behind_is_written_down_as_it_is(tmp_path: Path) -> None:
    behind = Node()
    behind.data["a"] = "1"
    with serving(leader(), behind) as host:
        _, operations = read(host, tmp_path)
    assert [operation.out for operation in operations if operation.node == 2] == ["1", None, None]


def test_a_node_that_is_gone_answers_for_no_key(tmp_path: Path) -> None:
    gone = Node()
    with serving(leader(), gone) as host:
        gone.server_close()
        answer, operations = read(host, tmp_path)
    assert answer == {"nodes": {"n1": 3, "n2": 0}, "refusing": []}
    assert [operation.status for operation in operations if operation.node == 2] == ["fail"] * 3


def test_a_node_that_serves_no_reads_is_left_out(tmp_path: Path) -> None:
    with serving(leader(), ServesNobody()) as host:
        answer, operations = read(host, tmp_path)
    assert answer == {"nodes": {"n1": 3}, "refusing": ["n2"]}
    assert {operation.node for operation in operations} == {1}


def test_where_nobody_serves_reads_the_history_says_so(tmp_path: Path) -> None:
    with serving(ServesNobody()) as host:
        answer, operations = read(host, tmp_path)
    assert answer == {"nodes": {"n1": 0}, "refusing": []}
    assert [operation.status for operation in operations] == ["fail"] * 3
