"""Data that a key held before the run is no violation, and excuses no other."""

import json
from pathlib import Path

import pytest

from swarmproof.core.network.addresses import Host
from swarmproof.judge import INVALID, UNKNOWN, VALID, judge
from swarmproof.judge.exports import write_export
from swarmproof.judge.files import judge_file
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.operations import OperationLog
from swarmproof.records.histories.writers import Writer
from swarmproof.records.run.existing_clusters import UNSUPPORTED, ExistingCluster, write_clusters
from swarmproof.records.run_directory import RunDirectory

MARK = "0123abcd"
OLDER = "append cart a,; get cart old,a,"


@pytest.mark.parametrize(
    ("steps", "is_existing", "expected", "invalid_keys"),
    [
        (OLDER, True, UNKNOWN, []),
        ("get cart x; put cart x", True, UNKNOWN, []),
        ("append cart a,; get cart a,a,", True, UNKNOWN, []),
        ("append cart a,; get cart a,", True, VALID, []),
        (OLDER, False, INVALID, ["cart"]),
        (OLDER.replace("cart", f"{MARK}/a"), True, INVALID, [f"{MARK}/a"]),
        ("put cart new; get cart old", True, INVALID, ["cart"]),
        ("append cart a,; get cart a,; get cart old,a,", True, INVALID, ["cart"]),
        (f"{OLDER}; put k new; get k old", True, INVALID, ["k"]),
    ],
)
def test_older_data(tmp_path: Path, steps: str, is_existing: bool, expected: str, invalid_keys: list[str]) -> None:
    run = RunDirectory(tmp_path)
    run.write_json("run.json", {})
    run.operations_dir.mkdir(exist_ok=True)
    log = OperationLog(run.operations_dir / "p.msgpack", "p")
    for op, key, value in map(str.split, steps.split(";")):
        log.complete(log.invoke(0, op, key, None if op == "get" else value), "ok", out=value if op == "get" else None)
    log.close()
    if is_existing:
        writer = Writer("Cart", Host("tcp", (("127.0.0.1", 1),), ""), built_in=False)
        write_clusters(run, [ExistingCluster(writer, "", MARK, UNSUPPORTED)])
    with (tmp_path / "export.jsonl").open("w") as file:
        write_export(run, file)
    for verdict in (judge(run, write=False), judge_file(tmp_path / "export.jsonl")):
        assert next(check.verdict for check in verdict.checks if check.name == "linearizability") == expected
        assert verdict.invalid_keys == invalid_keys
        assert (verdict.verdict == INVALID) == (expected == INVALID)


@pytest.mark.parametrize(
    ("workload", "steps", "expected"),
    [
        ("set", "add s 1; read s [7,1]", UNKNOWN),
        ("set", "add s 1; read s [1]; read s [7,1]", INVALID),
        ("set", "add s 1; read s []", INVALID),
        ("set", "add s 1; read s [7,1]; add t 1; read t []", INVALID),
        ("set", f"add {MARK}/s 1; read {MARK}/s [7,1]", INVALID),
        ("counter", "add c 1; read c 8", UNKNOWN),
        ("counter", "read c 0; add c 1; read c 8", INVALID),
        ("counter", "add c 1; add c 1; read c 1", INVALID),
        ("queue", 'send q "a"; receive q "old"; receive q "a"; receive q null', UNKNOWN),
        ("queue", 'receive q null; send q "a"; receive q "old"', INVALID),
    ],
)
def test_older_data_in_other_workloads(tmp_path: Path, workload: str, steps: str, expected: str) -> None:
    run = RunDirectory(tmp_path)
    run.write_json("run.json", {})
    run.events_dir.mkdir(exist_ok=True)
    log = EventLog(run.events_dir / "p.msgpack", "p")
    for what, name, text in map(str.split, steps.split(";")):
        sent, answer = (json.loads(text), None) if what in ("add", "send") else (None, json.loads(text))
        log.complete(log.invoke(0, workload, what, name, sent), "ok", value=answer)
    log.close()
    writer = Writer("Cart", Host("tcp", (("127.0.0.1", 1),), ""), built_in=False)
    write_clusters(run, [ExistingCluster(writer, "", MARK, UNSUPPORTED)])
    with (tmp_path / "export.jsonl").open("w") as file:
        write_export(run, file)
    for verdict in (judge(run, write=False), judge_file(tmp_path / "export.jsonl")):
        (check,) = (check for check in verdict.checks if check.name == workload)
        assert (check.verdict, verdict.verdict) == (expected, expected)
        assert expected == INVALID or check.evidence["keys_with_older_data"] == 1
