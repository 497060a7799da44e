"""The repository's docker-compose.yml and Dockerfile, unchanged: the main job, started in the web UI.

The truth about the nodes comes from the engine's list of processes, and from the nodes' own metrics.
"""

import json
import re
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import requests
from playwright.sync_api import Page, expect

from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import VERDICT_JSON, RunDirectory
from tests.servers.clients import metric
from tests.support.browser import chromium, keep
from tests.support.processes import ROOT, wait_until
from tests.systems.compose import stand_ins
from tests.systems.compose.engine import SLOWLY, docker, inventory

pytestmark = [pytest.mark.containers, pytest.mark.timeout(900)]

MASTER = "http://127.0.0.1:8089"
PROMETHEUS = "http://127.0.0.1:9090"
#: The service of each node.
NODES = {"n1": "raft1", "n2": "raft2", "n3": "raft3"}
DEADLINE_S = 120
#: Without a limit, the containers would take all CPU time from the tests that run beside this one.
FORM = {"user_count": 8, "spawn_rate": 8, "rate": 100}
#: Sends a request that lacks only the right secret, from a container that may reach the agents' sockets.
WITHOUT_SECRET = """
import time
from swarmproof.targets.runtime.agent.folder import AgentFolder
from swarmproof.targets.runtime.control import ControlError, ask
request = {"command": "start", "arguments": ["--no-fsync"], "deadline_s": time.monotonic() + 60, "secret": "0" * 64}
try:
    print(ask(AgentFolder.of("raft1"), request))
except ControlError as error:
    print(error)
"""


def compose(*arguments: str | Path) -> str:
    return docker("compose", "--project-name=own", *arguments, cwd=ROOT)


def eventually(condition: Callable[[], Any], what: str) -> Any:
    return wait_until(condition, what, **SLOWLY)


@pytest.fixture(scope="module")
def stack() -> Iterator[None]:
    """Every service that runs our image, and Prometheus."""
    before = inventory()
    services = json.loads(compose("config", "--format=json"))["services"]
    stand_ins.python_as(re.search(r"^FROM (\S+)", (ROOT / "Dockerfile").read_text(), re.M)[1])
    stand_ins.prometheus_as(services["prometheus"]["image"])
    ours = [name for name, service in services.items() if service["image"] == "swarmproof"]
    try:
        compose("up", "--build", "--wait", "--scale=worker=2", *ours, "prometheus")
        yield
    finally:
        print(compose("logs", "--tail=80"))
        compose("down", "--volumes", "--timeout=0")
    assert inventory() == before


def sample(service: str, name: str, port: int = 9300) -> float:
    """Read where Prometheus does. NaN if the service does not answer."""
    command = ["docker", "exec", "own-prometheus-1", "timeout", "5", "wget", "-qO-", f"{service}:{port}/metrics"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return metric(done.stdout, name) if done.returncode == 0 else float("nan")


def server(service: str) -> tuple[int, str] | None:
    """Return the pid and the state of the server in a container."""
    rows = [line.split(None, 2) for line in docker("top", f"own-{service}-1", "-o", "pid,state,args").splitlines()]
    found = [(int(pid), state) for pid, state, command in rows if re.match(r"\S+ -m swarmproof\.servers", command)]
    return found[0] if found else None


def servers() -> dict[str, tuple[int, str] | None]:
    return {node: server(service) for node, service in NODES.items()}


def pids() -> dict[str, int | None]:
    return {node: found and found[0] for node, found in servers().items()}


def leader(*, without: str = "") -> str:
    def leaders() -> list[str]:
        return [node for node in NODES if node != without and sample(NODES[node], 'raft_role{role="leader"}') == 1]

    return eventually(leaders, "a leader")[0]


def wait_for_commits(node: str) -> None:
    wanted = sample(NODES[leader()], "raft_commit_index") + 100
    eventually(lambda: sample(NODES[node], "raft_commit_index") > wanted, f"new commits at {node}")


def assert_all_nodes_work() -> None:
    eventually(lambda: all(found and found[1] != "T" for found in servers().values()), "running nodes")

    def agree() -> bool:
        return len({(sample(one, "raft_term"), sample(one, "raft_commit_index")) for one in NODES.values()}) == 1

    eventually(agree, "the nodes to agree")
    leader()


def ask_master(path: str) -> dict:
    try:
        return requests.get(MASTER + path, timeout=DEADLINE_S).json()
    except requests.ConnectionError:
        return {}


def workers(users: int) -> set[str]:
    return {one["id"] for one in ask_master("/stats/requests").get("workers", ()) if one["user_count"] == users}


def start(**form: object) -> None:
    eventually(lambda: len(workers(0)) == 2, "two workers")
    assert requests.post(f"{MASTER}/swarm", FORM | form, timeout=DEADLINE_S).json()["success"]
    eventually(lambda: len(workers(4)) == 2, "users on both workers")


def judged(folder: Path, expected: tuple[str, ...] = ("valid",)) -> RunDirectory:
    """Wait for the verdict, check it and the nodes, and return a copy of the run."""
    name = eventually(lambda: (live := ask_master("/swarmproof/live"))["report"] and live["run"], "the verdict")
    compose("cp", f"master:/app/runs/{name}", folder)
    verdict = (run := RunDirectory(folder / name)).read_json(VERDICT_JSON)
    assert verdict["verdict"] in expected, verdict["summary"]
    valid = {one["name"] for one in verdict["checks"] if one["verdict"] == "valid"}
    assert {"linearizability", "durability"} <= valid
    assert ("liveness" in valid) == (verdict["verdict"] == "valid")
    assert_all_nodes_work()
    return run


def press(page: Page, action: str, target: str = "") -> None:
    if target:
        page.select_option("#target", target)
        page.select_option("#heal-after", "")
    button = page.locator(f"[data-action={action}]")
    expect(button).to_have_attribute("aria-disabled", "false")
    button.click()
    page.click("#confirm-yes")
    expect(page.locator("#said")).to_have_text(re.compile(r"^healed: " if action == "heal" else rf"^{action} \w+: "))


def panels_without_data() -> list[str]:
    """Return the queries of panels that have no data now, and those of annotations that have had none."""
    queries = []
    for path in (ROOT / "deploy/grafana/dashboards").glob("*.json"):
        dashboard = json.loads(path.read_text())
        queries += [target["expr"] for panel in dashboard["panels"] for target in panel["targets"]]
        queries += [f"max_over_time(({mark['expr']})[10m:1s])" for mark in dashboard["annotations"]["list"]]

    def has_data(query: str) -> bool:
        reply = requests.get(f"{PROMETHEUS}/api/v1/query", {"query": query}, timeout=DEADLINE_S).json()
        return any(series["value"][1] != "NaN" for series in reply["data"]["result"])

    return [query for query in queries if not has_data(query)]


def test_a_test_from_the_start_form_kills_the_leader_and_is_valid(stack: None, tmp_path: Path) -> None:
    eventually(lambda: len(workers(0)) == 2, "two workers")
    old, before = leader(), pids()
    term = sample(NODES[old], "raft_term")
    with chromium(tmp_path / "profile") as browser:
        page = browser.page()
        page.goto(MASTER)
        for name, value in {"userCount": 8, "spawnRate": 8, "rate": FORM["rate"]}.items():
            page.fill(f"input[name={name}]", str(value))
        keep(page, "compose-form")
        page.get_by_role("button", name="Start", exact=True).click()
        page.goto(f"{MASTER}/swarmproof")
        eventually(lambda: len(workers(4)) == 2, "users on both workers")
        eventually(lambda: pids()[old] not in (None, before[old]), "the leader's restart")
        assert {node for node, pid in pids().items() if pid != before[node]} == {old}
        wait_for_commits(old)
        new = leader()
        new_term = sample(NODES[new], "raft_term")
        assert new_term > term
        expect(page.locator("#faults")).to_contain_text(new)
        eventually(lambda: not panels_without_data(), "data in every panel")
        page.click("#stop")
        run = judged(tmp_path)
        expect(page.locator("#verdict")).to_have_text(re.compile("^valid$", re.I))
        keep(page, "compose-verdict")
    (kill,) = read_faults(run)
    assert (kill.kind, kill.chosen, kill.after["leader"], kill.after["term"]) == ("kill", old, new, new_term)
    assert sample("master", 'swarmproof_verdict{verdict="valid"}', 9646) == 1
    assert panels_without_data() == []


def test_the_fault_buttons_work_and_the_end_of_the_test_heals(stack: None, tmp_path: Path) -> None:
    start(run_time="1h")  # the planned kill is not reached
    with chromium(tmp_path / "profile") as browser:
        page = browser.page()
        page.goto(f"{MASTER}/swarmproof")
        for action in ("kill", "pause", "partition"):
            wait_for_commits(old := leader())
            press(page, action, "leader")
            new = leader(without=old)
            found = server(NODES[old])
            assert (found and found[1] == "T") == {"kill": None, "pause": True, "partition": False}[action]
            if action == "partition":
                assert sample(NODES[old], "raft_commit_index") < sample(NODES[new], "raft_commit_index")
                keep(page, "compose-partition")
            press(page, "heal")
            wait_for_commits(old)
        press(page, "kill", "envelope")
        assert server("envelope") is None
        press(page, "heal")
        wait_for_commits(old)
        follower = next(node for node in NODES if node != leader())
        press(page, "pause", follower)
        page.click("#stop")
        # Whether enough load follows the last fault to show a recovery depends on how soon Stop takes effect.
        faults = read_faults(judged(tmp_path, ("valid", "unknown")))
    assert [fault.kind for fault in faults if fault.took_effect] == ["kill", "pause", "partition", "kill", "pause"]


def test_a_killed_container_is_a_fault_and_a_worker_may_restart(stack: None, tmp_path: Path) -> None:
    start(run_time="1h")
    wait_for_commits(old := leader())
    compose("kill", NODES[old])
    wait_for_commits(leader(without=old))
    before = workers(4)
    docker("restart", f"--time={DEADLINE_S}", "own-worker-1")
    eventually(lambda: len(workers(4)) == 2 and workers(4) != before, "users on the restarted worker")
    compose("up", "--wait", "--no-deps", "--no-recreate", NODES[old])
    wait_for_commits(old)
    requests.post(f"{MASTER}/stop", timeout=DEADLINE_S).raise_for_status()
    assert [(one.kind, one.chosen) for one in read_faults(judged(tmp_path)) if one.took_effect] == [("kill", old)]


def test_the_form_cannot_send_the_load_away_from_the_faults(stack: None) -> None:
    eventually(lambda: len(workers(0)) == 2, "two workers")
    reply = requests.post(f"{MASTER}/swarm", FORM | {"kv_host": "etcd://etcd:2379"}, timeout=DEADLINE_S).json()
    assert (reply["success"], "--kv-host" in reply["message"]) == (False, True)


def test_the_master_warns_once_about_each_address_that_it_names(stack: None) -> None:
    eventually(lambda: len(workers(0)) == 2, "two workers")
    eventually(lambda: "--web-login" in compose("logs", "master"), "the warning about the web UI")
    log = compose("logs", "master")
    assert (log.count("SWARMPROOF_FLEET_KEY"), log.count("--web-login"), log.count("on loopback")) == (1, 1, 0)


def test_control_needs_the_secret_and_nobody_has_privileges(stack: None) -> None:
    before = pids()
    assert "secret" in docker("exec", "own-f00d-1", "python", "-c", WITHOUT_SECRET)
    assert pids() == before
    connect = "import socket, sys; print(socket.socket().connect_ex(('master', int(sys.argv[1]))) == 0)"
    reached = [docker("exec", "own-worker-1", "python", "-c", connect, port) for port in ("5557", "8089")]
    assert reached == ["True", "False"]
    for container in json.loads(docker("inspect", *docker("ps", "--quiet").split())):
        assert container["Config"]["User"] in ("swarm", "nobody")
        assert not any(container["HostConfig"][key] for key in ("Privileged", "CapAdd", "PidMode"))
        assert not any(mount["Source"].endswith(".sock") for mount in container["Mounts"])
        assert "worker" not in container["Name"] or not container["Mounts"]


def test_a_killed_master_leaves_nothing_paused_or_dead(stack: None, tmp_path: Path) -> None:
    start(run_time="1h")
    for action, target in (("pause", "n1"), ("kill", "envelope"), ("pause", "f00d")):
        fault = {"action": action, "target": target}
        requests.post(f"{MASTER}/swarmproof/act", json=fault, headers={"X-Swarmproof": "1"}).raise_for_status()
    assert (server("raft1")[1], server("envelope"), server("f00d")[1]) == ("T", None, "T")
    compose("kill", "master")
    eventually(lambda: all((found := server(one)) and found[1] != "T" for one in ("envelope", "f00d")), "the servers")
    compose("kill", "worker")  # the nodes can only agree without load
    assert_all_nodes_work()

    compose("up", "--wait", "--no-deps", "--no-recreate", "--scale=worker=2", "master", "worker")
    start(run_time="20s")
    assert [fault.took_effect for fault in read_faults(judged(tmp_path))] == [True]
