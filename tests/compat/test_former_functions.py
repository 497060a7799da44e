"""Released functions that swarmproof no longer calls still give their results."""

import json
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from swarmproof.compat.aliases.final_reads import read_everything
from swarmproof.faults.scheduling.probe_history import SupervisorHistory
from swarmproof.judge import INVALID, UNKNOWN, VALID, check_history
from swarmproof.judge.checker import Asked
from swarmproof.judge.data.loss_checks import with_durability
from swarmproof.judge.verdict import Check
from swarmproof.plugins import Losses
from swarmproof.records.histories.operations import Operation, read_operations
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import read_contents
from swarmproof.report.pages.series import (
    slow_operations,
)
from swarmproof.targets.kv_client import KvConnection
from swarmproof.targets.runtime.process import State
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.judge.build import get, put
from tests.report import made


def test_released_functions_still_take_and_return_checks():
    checks = with_durability(Check("order", VALID, "fine"), lambda _: Losses("post", 9, 2), [], Asked("no lost writes"))
    assert [(type(check), check.verdict) for check in checks] == [(Check, VALID), (Check, INVALID)]


def test_a_released_check_still_converts_to_and_from_a_result():
    result = Check("order", INVALID, "7 before 6", not_checked=("8",)).to_result()
    check = Check.from_result(json.loads(json.dumps(result)))
    assert (check.name, check.verdict, check.reason, check.not_checked) == ("order", INVALID, "7 before 6", ("8",))


def test_slow_operations_are_those_beyond_the_p99(tmp_path: Path) -> None:
    contents = read_contents(made.valid_run(tmp_path))
    slow = slow_operations(contents)["kv put"]
    p99_ms = contents.latency.summary("kv put").p99_us / 1000
    assert min(slow["ms"]) > p99_ms * 0.999
    assert 0 < sum(slow["count"]) <= 0.011 * contents.latency.summary("kv put").count + 1


class _Member:
    """A node at `port`."""

    name, node_id = "n3", 3
    process = SimpleNamespace(state=State.RUNNING)

    def __init__(self, port: int) -> None:
        self._port = port

    def connect(self, timeout_s: float) -> KvConnection:
        return KvConnection("127.0.0.1", self._port, timeout_s)


def _read(root: Path, port: int) -> tuple[dict[str, Any], list[Operation]]:
    run = RunDirectory.create(root, "x")
    history = SupervisorHistory(run)
    cluster: Any = SimpleNamespace(members=[_Member(port)])
    reads = read_everything(cluster, ["a", "b"], history, within_s=0.2)
    history.close()
    return reads, list(read_operations(run))


def test_reads_that_a_node_refused_to_take_are_in_the_history(tmp_path: Path) -> None:
    reads, history = _read(tmp_path, free_ports(1)[0])
    assert reads == {"keys": 2, "nodes": {"n3": 0}, "unread": {"n3": "did not answer in 0.2 s"}}
    assert [(op.op, op.key, op.node, op.final, op.status) for op in history] == [
        ("get", key, 3, True, "fail") for key in ("a", "b")
    ]
    done = [put("v", 0, 1, key=key) for key in "ab"] + [get("v", 2, 3, key=key, node=1, final=True) for key in "ab"]
    assert check_history(done).check("durability").verdict == VALID
    assert check_history(done + history).check("durability").verdict == UNKNOWN
