"""A whole run against etcd: the same workload, faults and verdict as with our own cluster."""

from pathlib import Path

import pytest

from swarmproof.records.histories.operations import read_operations
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import RunDirectory
from tests.support.components import require
from tests.support.console import assert_exit
from tests.support.real_runs import real_run

PLAN = """
seed = 3
[[target]]
kind = "etcd"
[load]
locustfile = "raft_kv"
users = 8
rate = 60  # which etcd sustains on a busy machine
options = {{ stale-reads = {stale} }}
[[fault]]
kind = "kill"
target = "leader"
after_operations = 180
restart_after = "2s"
"""
WIPED = """
[[target]]
kind = "etcd"
name = "db"
nodes = 1
[load]
locustfile = "raft_kv"
users = 4
rate = 60
[[fault]]
kind = "command"
target = "db"
command = "curl -sf --noproxy '*' -d @all-keys.json http://{db.nodes}/v3/kv/deleterange"
after_operations = 60
[evidence]
recovery_within_s = 2
"""


@pytest.mark.further
@pytest.mark.extended(keep=["20"])
@pytest.mark.timeout(300)
@pytest.mark.parametrize("stale", [0, 20])
def test_a_killed_etcd_leader_costs_time_and_no_write(stale: int, tmp_path: Path) -> None:
    require("etcd")
    (tmp_path / "mine.toml").write_text(PLAN.format(stale=stale))
    done = real_run(tmp_path, "mine.toml", rate=None)
    assert_exit(done, 0)
    run = RunDirectory.open(tmp_path / "runs" / "latest")
    (fault,) = read_faults(run)
    assert fault.took_effect
    assert min(fault.figures["new_leader_s"], fault.figures["first_ack_s"]) > 0
    # The supervisor polls for the leader, so it is this prompt only with a free core, which the extended case has.
    assert stale or fault.figures["new_leader_s"] <= fault.figures["first_ack_s"] + 0.1
    assert fault.after["term"] > fault.before["term"]
    operations = list(read_operations(run))
    assert {operation.op for operation in operations if not operation.final} == {"put", "get", "append", "cas"}
    assert {operation.node for operation in operations if operation.final} == {1, 2, 3}
    assert any(operation.stale for operation in operations) == (stale > 0), "stale reads are recorded as such"


def test_without_etcd_a_plan_is_refused_in_one_sentence(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    (tmp_path / "mine.toml").write_text(PLAN.format(stale=0))
    done = real_run(tmp_path, "mine.toml", rate=None)
    assert done.returncode == 3
    assert done.stderr.startswith(
        "error: cannot start etcd: there is no program 'etcd'; install the package etcd-server"
    )


@pytest.mark.further
def test_keys_that_another_client_deletes_are_lost(tmp_path: Path) -> None:
    require("etcd")
    require("curl")
    (tmp_path / "mine.toml").write_text(WIPED)
    (tmp_path / "all-keys.json").write_text('{"key": "AA==", "range_end": "AA=="}')
    assert_exit(real_run(tmp_path, "mine.toml", rate=None), 1)
    assert RunDirectory.open(tmp_path / "runs" / "latest").read_json("verdict.json")["losses"]["lost"] > 0
