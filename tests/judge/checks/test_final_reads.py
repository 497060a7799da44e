"""Durability asks for the final read of every key at every node, also at one to which nothing could be sent."""

from pathlib import Path
from typing import Any

import pytest

from swarmproof.judge import INVALID, UNKNOWN, VALID, judge
from swarmproof.judge.verdict import Check
from tests.judge.build import append, get
from tests.judge.synthetic import simulate, write_run

START_NS = 10**12
KEYS = 12
FOUND = [(1, "1,2,"), (3, "1,")]  # at which node what was found in the end


def durability(root: Path, reads: Any, *, silent_node: int | None = None) -> Check:
    history = simulate(3, seconds=2.0, kills_s=(), start_ns=START_NS)
    assert len({op.key for op in history}) == KEYS
    history = [op for op in history if not (op.final and op.node == silent_node)]
    return judge(write_run(root, history, start_ns=START_NS, facts={"final_reads": reads})).check("durability")


def reads_of(**nodes: int) -> dict[str, Any]:
    return {"raft": {"keys": KEYS, "nodes": nodes}}


def test_a_node_that_refused_every_connection_leaves_durability_unknown(tmp_path: Path) -> None:
    check = durability(tmp_path, reads_of(n1=KEYS, n2=KEYS, n3=0), silent_node=3)
    assert (check.verdict, check.reason) == (UNKNOWN, "the final read reached 0 of 12 keys at n3")
    assert check.evidence["nodes_read_in_part"] == {"n3": 0}


def test_its_twin_in_which_every_node_answered_is_valid(tmp_path: Path) -> None:
    assert durability(tmp_path, reads_of(n1=KEYS, n2=KEYS, n3=KEYS)).verdict == VALID


@pytest.mark.parametrize("reads", [{}, None, 7, {"raft": 3}, {"raft": {"keys": "12", "nodes": {"n1": 0}}}])
def test_a_run_that_tells_nothing_of_its_nodes_is_judged_by_its_history(tmp_path: Path, reads: Any) -> None:
    assert durability(tmp_path, reads).verdict == VALID


@pytest.mark.parametrize(
    ("outdated", "verdict", "reason"),
    [
        ([3], UNKNOWN, "n3 had not caught up with the others before the final reads, which lack 1 of 2 acknowledged"),
        ([], INVALID, "1 of 2 acknowledged writes is missing from the final reads, on 1 of 1 key"),
    ],
)
def test_what_a_replica_lacks_that_had_not_caught_up_is_not_lost(
    outdated: list[int], verdict: str, reason: str, tmp_path: Path
) -> None:
    reads = {"nats": {"keys": 1, "nodes": {"n1": 1, "n3": 1}, "late": ["n3"], "outdated_nodes": outdated}}
    history = [append("1,", 0, 1), append("2,", 2, 3), *(get(out, 8, 9, final=True, node=n) for n, out in FOUND)]
    check = judge(write_run(tmp_path, history, start_ns=0, facts={"final_reads": reads})).check("durability")
    assert check.verdict == verdict
    assert check.reason.startswith(reason)
    assert ("logs of n3" in check.next_step) == bool(outdated)


def test_what_the_others_lack_is_lost_all_the_same(tmp_path: Path) -> None:
    reads = {"nats": {"keys": 1, "nodes": {"n1": 1, "n3": 1}, "late": ["n1"], "outdated_nodes": [1]}}
    history = [append("1,", 0, 1), append("2,", 2, 3), *(get(out, 8, 9, final=True, node=n) for n, out in FOUND)]
    check = judge(write_run(tmp_path, history, start_ns=0, facts={"final_reads": reads})).check("durability")
    assert check.verdict == INVALID
