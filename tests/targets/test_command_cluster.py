"""A command with `nodes`, with real processes."""

import json
import random
import subprocess
from pathlib import Path
from typing import Any

import pytest

from swarmproof.faults.selection import choose
from swarmproof.records.run.existing_clusters import read_clusters
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.systems.command.config import CommandTable
from swarmproof.systems.command.placeholders import passes_host
from swarmproof.targets.runtime.errors import NoSuchTarget, TargetError
from tests.supervisor.application_runs import RUN, supervisor
from tests.support.components import require_namespaces
from tests.support.processes import wait_until
from tests.targets.lock_cluster import CLUSTER, LOCUSTFILE, NODE, plan


def run(folder: Path, network: str = "", users: str = LOCUSTFILE, **keys: Any) -> subprocess.CompletedProcess[str]:
    if network:
        require_namespaces()
    (folder / "lines.py").write_text(users)
    (folder / "plan.toml").write_text(plan(network, **keys))
    return RUN.run(cwd=folder, timeout=180)


@pytest.mark.extended
@pytest.mark.parametrize("leader", [r"log:{name} leads term (\d+)", "log:leads", "cat leader | grep -qx $ME"])
def test_the_leader_is_the_holder_of_the_lock(tmp_path: Path, leader: str) -> None:
    with supervisor(tmp_path, db={**CLUSTER, "leader": leader, "env": {"ME": "{name}"}}) as running:
        running.start()
        (cluster,), terms = running.clusters, []
        for _ in range(2):
            terms.append(cluster.wait_for_leader(60).term)
            (member,) = choose(running.targets, "leader", random.Random(1)).members
            assert member.name == (tmp_path / "leader").read_text()
            member.process.pause()
            assert cluster.leader() is None
            member.process.kill()
            assert cluster.member_of(cluster.wait_for_leader(60).node) is not member
            member.start()
            wait_until(
                lambda: sorted(row.role for row in cluster.rows()) == ["follower", "follower", "leader"],
                "the expected state of the cluster",
                60,
            )
        assert terms == ([10, 20] if "term" in leader else [1, 2])


@pytest.mark.extended
def test_placeholders_and_references(tmp_path: Path) -> None:
    (tmp_path / "conf").write_text(
        '{"own": {port2}, "others": [{others:{"{name}": {port2}}}], "as is": "{{nodes}} ${n}"}'
    )
    command = ["sh", "-c", 'cp {files}/conf {data}; exec "$@"', "-", *CLUSTER["command"]]
    init = "sh -c 'echo {nodes:{n}={port}} >> joined'"
    db = {
        "nodes": 3,
        "command": command,
        "init": init,
        "files": ["conf"],
        "leader": "log:leads",
        "host": "x://{nodes}/d",
    }
    app = {"command": "sh -c 'echo {db.url} {db.port} {db.nodes:{name}={port2}}; sleep 99'", "ready": "log:n3"}
    with supervisor(tmp_path, app=app, db=db) as running:
        running.start()
        nodes = {node.name: node for node in running.clusters[0].members}
        seen = {name: json.loads((node.data / "conf").read_text()) for name, node in nodes.items()}
        assert len({*(one["own"] for one in seen.values()), *(node.port for node in nodes.values())}) == 6
        assert seen["db-n2"]["others"] == [{name: seen[name]["own"]} for name in ("db-n1", "db-n3")]
        assert seen["db-n2"]["as is"] == "{nodes} ${n}"
        ports = [node.port for node in nodes.values()]
        assert (tmp_path / "joined").read_text() == "1={},2={},3={}\n".format(*ports)
        url = "x://127.0.0.1:{},127.0.0.1:{},127.0.0.1:{}/d".format(*ports)
        leader = nodes[(tmp_path / "leader").read_text()]
        further = ",".join(f"{name}={conf['own']}" for name, conf in seen.items())
        assert running.targets[0].members[0].process.last_lines() == [f"{url} {leader.port} {further}"]


@pytest.mark.parametrize("nodes", [1, pytest.param(25, marks=pytest.mark.extended)])
def test_a_cluster_without_a_leader(tmp_path: Path, nodes: int) -> None:
    with supervisor(tmp_path, db={**CLUSTER, "nodes": nodes}) as running:
        running.start()
        assert len(choose(running.targets, "majority", random.Random(1)).members) == nodes // 2 + 1
        with pytest.raises(NoSuchTarget):
            choose(running.targets, "leader", random.Random(1))


@pytest.mark.extended
@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ({"init": "sh -c 'echo no $0; exit 4' quorum"}, "`init`.*code 4.*no quorum"),
        ({"init": [], "leader": "log:leads", "leader_within": 0.1, "ready": "log:init"}, "no leader.*waiting for init"),
        ({"leader": "./missing {port}"}, "`leader`.*127.*missing"),
        pytest.param({"leader": "true", "leader_within": 5}, "several.*db-n1, db-n2", marks=pytest.mark.extended),
    ],
)
def test_a_failed_start_says_why_and_leaves_nothing(tmp_path: Path, keys: dict[str, Any], message: str) -> None:
    with supervisor(tmp_path, db=CLUSTER | keys) as running:
        with pytest.raises(TargetError, match=message):
            running.start()
        assert [member.process.pid for member in running.targets[0].members] == [None] * 3


@pytest.mark.parametrize(
    "keys",
    [
        *({"nodes": count} for count in (0, 26)),
        *({"leader": value} for value in (True, False, "", [], 1, "log:", "log:(", "x {nobody.port}")),
        *({"command": text} for text in ("x {nodes:{host} {port}}", "x {others:a}")),
        {"instances": 2},
        {"port": 9000},
        {"init": "a && b"},
    ],
    ids=str,
)
def test_bad_keys_are_refused(keys: dict[str, Any]) -> None:
    assert parse_plan(plan(), "plan")
    with pytest.raises(PlanError):
        parse_plan(plan(**keys), "plan")


@pytest.mark.parametrize(
    ("command", "init", "expected"),
    [
        ("x {others}", [], True),
        ("x {others:{host}:{port2}} {nodes}", "join {nodes}", True),
        ("x {others}", "join {nodes}", False),
        ("x {others} {nodes:{port2}}", [], False),
        ("x {others:{host}}", [], False),
        ("x {port}", "join {others}", False),
    ],
)
def test_the_proxy_serves_only_peers_that_cannot_bypass_it(command: str, init: Any, expected: bool) -> None:
    assert CommandTable(kind="command", nodes=3, command=command, init=init).proxies_peers is expected


@pytest.mark.extended
@pytest.mark.parametrize("network", ["", pytest.param("namespaces", marks=pytest.mark.extended)])
def test_the_users_standing_finds_the_leader(tmp_path: Path, network: str) -> None:
    done = run(tmp_path, network)
    assert done.returncode == 0, done.stdout + done.stderr
    records = RunDirectory.open(tmp_path / "runs" / "latest")
    assert not read_clusters(records)  # it was not taken for an existing cluster
    (fault,) = read_faults(records)
    assert "leads term 10" in (records.nodes_dir / fault.chosen / "log").read_text()
    assert fault.after["leader"] == (tmp_path / "leader").read_text()
    assert fault.figures["new_leader_s"] >= 0.3
    assert sorted(records.read_json(RUN_JSON)["final_reads"]["command"]["nodes"]) == ["n1", "n2", "n3"]


@pytest.mark.extended
def test_a_leader_fault_needs_a_way_to_find_the_leader(tmp_path: Path) -> None:
    done = run(tmp_path, users=LOCUSTFILE.replace("def standing", "def other"))
    assert done.returncode == 3
    assert "standing()" in done.stderr


@pytest.mark.extended
@pytest.mark.parametrize("ready", ["tcp", "log:init"])
def test_a_program_bound_to_loopback_in_a_namespace(tmp_path: Path, ready: str) -> None:
    done = run(tmp_path, "namespaces", command=[*NODE, "127.0.0.1", "{port}"], ready=ready)
    assert done.returncode == 3
    assert "{host}" in done.stderr
    assert "waiting for init" in done.stderr


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        (["sh", "-c", "exec pen {host}:{port} {db.nodes:{host}:{port} }"], True),
        (["/bin/bash", "-ec", "cd app && exec ./serve --bind={host}"], True),
        (["sh", "-c", "exec serve ${host} {port}"], False),
        (["sh", "-c", "exec python -c 'host = 1; print(f\"{host}:{port}\")'"], False),
        (["python", "-c", "host = 1; print( {host} )"], False),
        (["sh", "-c", "echo 'unclosed {host}"], False),
    ],
)
def test_the_words_of_a_shell_script_can_pass_the_host(words, expected):
    assert passes_host(words) is expected
