"""The faults check knows the faults by the names that the engine gives them."""

from pathlib import Path

import pytest

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.judge import UNKNOWN, VALID, judge
from swarmproof.records.run.fault_traits import BUILT_IN
from tests.judge.synthetic import MS, fault, simulate, write_run

START_NS = 10**12
KILL_S = 4.0
DEADLY = {name for name, kind in BUILT_IN.items() if kind.traits.is_deadly}


def test_every_deadly_kind_is_one_of_the_engine_and_no_kill_is_forgotten() -> None:
    assert {name for name, kind in CATALOGUE.items() if kind.is_deadly} >= DEADLY
    assert all(kind.is_deadly for name, kind in CATALOGUE.items() if "kill" in name)


@pytest.mark.further
@pytest.mark.parametrize("kind", [*sorted(DEADLY), "plugin-crash"])
def test_any_kind_of_kill_must_meet_writes(kind: str, tmp_path: Path) -> None:
    kill = fault(1, KILL_S, START_NS)
    kill.kind = kind
    kill.is_deadly = kind not in DEADLY
    history = simulate(3, start_ns=START_NS, seconds=8.0)
    assert judge(write_run(tmp_path, history, faults=[kill], start_ns=START_NS)).verdict == VALID
    quiet = [
        op
        for op in history
        if op.op == "get" or op.return_ns is None or not -500 * MS < op.return_ns - kill.requested_ns < 500 * MS
    ]
    check = judge(write_run(tmp_path, quiet, faults=[kill], start_ns=START_NS)).check("faults")
    assert check.verdict == UNKNOWN
    assert "no write was acknowledged in the 100 ms before it" in check.reason


def test_of_many_gaps_the_first_are_told_and_all_are_evidence(tmp_path: Path) -> None:
    faults = [fault(number, KILL_S, START_NS) for number in range(1, 11)]
    for record in faults:
        record.took_effect = False
    check = judge(write_run(tmp_path, simulate(3, start_ns=START_NS, seconds=8.0), faults=faults)).check("faults")
    assert check.reason.count("did not take effect") == 3
    assert check.reason.endswith("and 7 more")
    assert len(check.evidence["gaps"]) == 10


def test_a_fault_that_was_not_healed_makes_the_run_unknown(tmp_path: Path) -> None:
    kill = fault(1, KILL_S, START_NS)
    history = simulate(3, start_ns=START_NS, seconds=8.0)
    assert judge(write_run(tmp_path, history, faults=[kill], start_ns=START_NS)).check("faults").verdict == VALID
    kill.error = "n1 did not come back: it ended with exit code 1"
    check = judge(write_run(tmp_path, history, faults=[kill], start_ns=START_NS)).check("faults")
    assert check.verdict == UNKNOWN
    assert "was not undone as planned: n1 did not come back" in check.reason


@pytest.mark.further
@pytest.mark.parametrize(("victim", "needs", "verdict"), [("a", [], VALID), ("b", [], UNKNOWN), ("b", ["b"], VALID)])
def test_a_fault_on_an_unused_cluster_proves_nothing(
    victim: str, needs: list[str], verdict: str, tmp_path: Path
) -> None:
    kill = fault(1, KILL_S, START_NS)
    kill.chosen = f"{victim}-n1"
    run = write_run(tmp_path, simulate(3, start_ns=START_NS, seconds=8.0), faults=[kill], start_ns=START_NS)
    a, b = ({"name": name, "cluster": True, "members": [{"name": f"{name}-n1"}]} for name in "ab")
    reads = {"a": {"keys": 1, "nodes": {"a-n1": 1}}}
    run.update_json("run.json", {"targets": [{**a, "depends_on": needs}, b], "final_reads": reads})
    assert judge(run).check("faults").verdict == verdict
    run.update_json("run.json", {"targets": [a, {**b, "in_load_env": True}]})
    assert judge(run).check("faults").verdict == VALID


@pytest.mark.further
@pytest.mark.parametrize(("port", "quiet_ms", "verdict"), [(1, 500, UNKNOWN), (2, 500, VALID), (2, 2500, UNKNOWN)])
def test_a_store_behind_an_application_needs_only_recent_writes(
    port: int, quiet_ms: int, verdict: str, tmp_path: Path
) -> None:
    kill = fault(1, KILL_S, START_NS)
    history = [
        op
        for op in simulate(3, start_ns=START_NS, seconds=8.0)
        if op.op == "get" or op.return_ns is None or abs(op.return_ns - kill.requested_ns) > quiet_ms * MS
    ]
    targets = [
        {"name": "db", "kind": "raft", "address": "kv://127.0.0.1:1", "members": [{"name": kill.chosen}]},
        {"name": "app", "kind": "command", "address": "http://127.0.0.1:2", "members": [{"name": "app"}]},
    ]
    facts = {"targets": targets, "load": {"host": f"http://127.0.0.1:{port}"}}
    run = write_run(tmp_path, history, faults=[kill], start_ns=START_NS, facts=facts)
    assert judge(run).check("faults").verdict == verdict
