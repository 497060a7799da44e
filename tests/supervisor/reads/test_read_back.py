"""A plan with a cluster, whose users write somewhere else."""

import sys
from pathlib import Path

import pytest

from swarmproof.judge import judge
from swarmproof.records.histories.operations import read_operations
from swarmproof.records.run_directory import RUN_JSON
from tests.end_to_end.small_user import SMALL_USER, latest
from tests.support.programs import swarmproof
from tests.users.store import small_store


@pytest.mark.extended
def test_the_users_store_is_read_and_an_instance_without_load_is_named(tmp_path: Path) -> None:
    command = f'kind = "command"\ncommand = ["{sys.executable}", "{small_store.__file__}", "{{port}}"]'
    (tmp_path / "plan.toml").write_text(
        f'[[target]]\nkind = "raft"\nnodes = 1\n[[target]]\nname = "app1"\n{command}\n'
        f'[[target]]\nname = "app2"\n{command}\n'
        f'[load]\nlocustfile = "{SMALL_USER}"\nusers = 2\nrate = 50\nrun_time = "2s"\n'
    )
    done = swarmproof("run", "plan.toml", directory=tmp_path)
    run = latest(tmp_path)
    (found,) = (run.read_json(RUN_JSON) or {})["final_reads"].values()
    keys = {one.key for one in read_operations(run) if one.process != "supervisor"}
    assert (found["nodes"], list(found["unread"])) == ({"app1": len(keys)}, ["app2"]), done.stdout
    verdict = run.read_json("verdict.json") or {}
    assert verdict["losses"]["acknowledged"] > verdict["losses"]["lost"] == 0
    assert any("app2" in line for line in verdict["not_checked"])


TWO_CLUSTERS = """
from locust import task
from swarmproof import RaftKvUser
from swarmproof.protocols.host import parse_host

class First(RaftKvUser):
    keyspace, place = "first", 0

    @classmethod
    def target(cls, environment):
        host = parse_host(environment.host)
        return host._replace(addresses=[host.addresses[cls.place]])

    @task
    def write(self):
        self.client.append(f"{self.keys.prefix}/k", f"{self.client.new_id():016x},")

class Second(First):
    keyspace, place = %r, 1
"""


@pytest.mark.extended
@pytest.mark.parametrize(("keyspace", "expected"), [("second", "valid"), ("first", "unknown")])
def test_each_cluster_is_read_and_shared_keys_decide_nothing(tmp_path: Path, keyspace: str, expected: str) -> None:
    (tmp_path / "two.py").write_text(TWO_CLUSTERS % keyspace)
    (tmp_path / "plan.toml").write_text(
        '[[target]]\nkind = "raft"\nname = "a"\nnodes = 1\n[[target]]\nkind = "raft"\nname = "b"\nnodes = 1\n'
        '[load]\nlocustfile = "two.py"\nhost = "kv://127.0.0.1:{a.port},127.0.0.1:{b.port}"\n'
        'users = 2\nrate = 50\nrun_time = "2s"\n'
    )
    done = swarmproof("run", "plan.toml", directory=tmp_path)
    assert done.returncode == {"valid": 0, "unknown": 2}[expected], done.stdout + done.stderr
    run = latest(tmp_path)
    reads = (run.read_json(RUN_JSON) or {})["final_reads"]
    assert {name: list(found["nodes"].values()) for name, found in reads.items()} == {"a": [1], "b": [1]}
    assert judge(run).check("durability").verdict == expected
