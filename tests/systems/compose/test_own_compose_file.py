"""The repository's docker-compose.yml and Dockerfile, unchanged: a test survives a leader kill and worker restarts."""

import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
import requests

from tests.servers.clients import metric
from tests.support.processes import ROOT, wait_until
from tests.systems.compose import stand_ins
from tests.systems.compose.engine import docker

pytestmark = [pytest.mark.containers, pytest.mark.timeout(900)]

MASTER = "http://127.0.0.1:8089"
NODES = ("raft1", "raft2", "raft3")
DEADLINE_S = 120
#: Without a limit, the containers would take all CPU time from the tests that run beside this one.
RATE_PER_S = 100


def compose(*arguments: str | Path) -> str:
    return docker("compose", "--project-name=own", *arguments, cwd=ROOT)


@pytest.fixture
def stack(nothing_left: None) -> Iterator[None]:
    """Every service that runs our image."""
    stand_ins.python_as(re.search(r"^FROM (\S+)", (ROOT / "Dockerfile").read_text(), re.M)[1])
    services = json.loads(compose("config", "--format=json"))["services"]
    ours = [name for name, service in services.items() if service["image"] == "swarmproof"]
    try:
        compose("up", "--build", "--wait", "--scale=worker=2", *ours)
        yield
    finally:
        print(compose("logs", "--tail=40"))
        compose("down", "--volumes", "--timeout=0")


def sample(service: str, name: str, port: int = 9300) -> float:
    """Read where Prometheus would."""
    return metric(docker("exec", "own-envelope-1", "wget", "-qO-", f"http://{service}:{port}/metrics"), name)


def leader_among(nodes: set[str]) -> str:
    return wait_until(
        lambda: [one for one in nodes if sample(one, 'raft_role{role="leader"}')], "a leader", DEADLINE_S
    )[0]


def wait_for_commits(node: str, leader: str) -> None:
    wanted = sample(leader, "raft_commit_index") + 100
    wait_until(lambda: sample(node, "raft_commit_index") > wanted, f"new commits at {node}", DEADLINE_S)


def ask_master(path: str) -> dict:
    return requests.get(MASTER + path, timeout=DEADLINE_S).json()


def workers_with_half_of_the_users() -> set[str]:
    return {worker["id"] for worker in ask_master("/stats/requests")["workers"] if worker["user_count"] == 4}


def restart_workers(*numbers: int) -> None:
    before = workers_with_half_of_the_users()
    docker("restart", f"--time={DEADLINE_S}", *(f"own-worker-{number}" for number in numbers))
    wait_until(lambda: len(workers_with_half_of_the_users() - before) == len(numbers), "their users", DEADLINE_S)
    wait_until(lambda: len(workers_with_half_of_the_users()) == 2, "balanced users", DEADLINE_S)


def stop(folder: Path) -> dict:
    """Stop the test, check that its data is correct, and return its verdict."""
    requests.post(f"{MASTER}/stop", timeout=DEADLINE_S).raise_for_status()
    wait_until(lambda: requests.get(f"{MASTER}/swarmproof/report", timeout=DEADLINE_S).ok, "the report", DEADLINE_S)
    compose("cp", "master:/app/runs", folder)
    verdict = json.loads((folder / "runs/latest/verdict.json").read_text())
    assert {"linearizability", "durability"} <= {one["name"] for one in verdict["checks"] if one["verdict"] == "valid"}
    return verdict


def test_a_leader_kill_and_restarted_workers_are_valid(stack: None, tmp_path: Path) -> None:
    wait_until(lambda: len(ask_master("/stats/requests")["workers"]) == 2, "two workers", DEADLINE_S)
    form = {"user_count": 8, "spawn_rate": 8, "rate": RATE_PER_S}
    assert requests.post(f"{MASTER}/swarm", form, timeout=DEADLINE_S).json()["success"]
    first = leader_among(set(NODES))
    wait_for_commits(first, first)
    assert [worker["user_count"] for worker in ask_master("/stats/requests")["workers"]] == [4, 4]

    old = leader_among(set(NODES))
    term = sample(old, "raft_term")
    compose("kill", old)
    new = leader_among(set(NODES) - {old})
    assert sample(new, "raft_term") > term
    wait_for_commits(new, new)
    compose("up", "--wait", "--no-deps", "--no-recreate", old)
    wait_for_commits(old, new)
    restart_workers(1)
    wait_for_commits(new, new)

    verdict = stop(tmp_path)
    assert verdict["verdict"] == "valid", verdict
    assert sample("master", f'swarmproof_verdict{{verdict="{verdict["verdict"]}"}}', 9646) == 1
