"""A supervisor in network namespaces, as seen from the machine."""

import json
import os
import signal
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

import psutil
import pytest

from swarmproof import run_plan
from swarmproof.supervisor.plan.toml import dump_toml
from swarmproof.targets.network.namespaces.relay import MAX_SENDERS
from swarmproof.targets.runtime.sockets.ports import free_ports, is_free
from tests.supervisor.fetching_server import exchange
from tests.support.components import require_clocks, require_disks, require_namespaces, require_rabbitmq
from tests.support.processes import Process, wait_until
from tests.support.programs import SWARMPROOF

SERVER = [sys.executable, "-IS", str(Path(__file__).with_name("fetching_server.py"))]
# An ordinary user id without capabilities, which can still read our files.
WITHOUT_ROOT = [] if os.geteuid() else ["unshare", "--map-user=1000", "--map-group=1000"]
WITHIN_S = 90
UDP_SERVER = """
import socket, sys
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind(("127.0.0.1", int(sys.argv[1])))
print("up", flush=True)
while True:
    data, sender = server.recvfrom(65536)
    server.sendto(data.upper(), sender)
"""
USERS = """
from locust import HttpUser, constant, task

class Fetching(HttpUser):
    wait_time = constant(0.1)

    @task
    def fetch(self):
        self.client.get("/1/2")
"""


def fetch(address: str, path: str = "/") -> str:
    host, _, port = address.rpartition("/")[2].partition(":")
    assert host == "127.0.0.1"
    with suppress(OSError), closing(HTTPConnection(host, int(port), timeout=20)) as connection:
        connection.request("GET", path)
        return connection.getresponse().read().decode()
    return ""


@pytest.fixture
def plan(tmp_path: Path) -> Iterator[dict[str, Any]]:
    """front -> a cluster -> back, and a server outside the plan."""
    require_namespaces()
    (port,) = free_ports(1)
    (tmp_path / "users.py").write_text(USERS)

    def target(name: str, *words: str) -> dict[str, Any]:
        return {"kind": "command", "name": name, "command": [*SERVER, "{host}", "{port}", *words]}

    front = target("front", "front", "{db.nodes:{n}={host}:{port}}")
    db = target("db", "{name}", "{nodes:{n}={host}:{port}}", "back={back.nodes}", f"out=127.0.0.1:{port}")
    db["env"] = {"DATA": "{data}"}
    with closing(Process([*SERVER, "127.0.0.1", str(port), "outside"])):
        wait_until(lambda: fetch(f"127.0.0.1:{port}"), "the outside server")
        yield {
            "target": [db | {"nodes": 2}, target("back", "back"), front],
            "load": {"locustfile": str(tmp_path / "users.py"), "host": "http://{front.nodes}", "users": 2},
        }


def command(folder: Path, *words: str) -> str:
    done = SWARMPROOF.run(*words, cwd=folder)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def inject(folder: Path, node: str, *fault: str) -> None:
    """With traffic, which is the evidence of its effect."""
    with ThreadPoolExecutor() as pool:
        injected = pool.submit(command, folder, "fault", *fault)
        while not wait([injected], 0.1).done:
            fetch(node, "/2")
        injected.result()


def written(folder: Path, plan: dict[str, Any]) -> list[str]:
    (folder / "plan.toml").write_text(dump_toml(plan))
    return [str(folder / "plan.toml"), "--out", str(folder / "runs")]


@contextmanager
def started(folder: Path, plan: dict[str, Any], *words: str) -> Iterator[tuple[Process, dict[str, Any]]]:
    """The supervisor and its rows by name. The block must end it, and nothing may be left then."""
    with closing(SWARMPROOF.under(*WITHOUT_ROOT).start(words[0], *written(folder, plan), *words[1:])) as process:
        while "Ctrl-C" not in process.read_line(WITHIN_S):
            pass
        status = json.loads(command(folder, "status", "--json"))
        assert status["pid"] == process.pid
        family = psutil.Process(process.pid).children(recursive=True)
        assert {row["pid"] for row in status["targets"]} <= {one.pid for one in family}
        yield process, {row["name"]: row for row in status["targets"]}
        wait_until(lambda: not any(map(is_alive, family)), "the end of all processes", WITHIN_S)
        assert str(folder) not in Path("/proc/mounts").read_text()


def is_alive(process: psutil.Process) -> bool:
    with suppress(psutil.NoSuchProcess):
        return process.status() != psutil.STATUS_ZOMBIE
    return False


@pytest.mark.extended
def test_up_is_reachable_both_ways_and_sigkill_leaves_nothing(tmp_path: Path, plan: dict[str, Any]) -> None:
    with started(tmp_path, plan, "up") as (process, rows):
        first, second, *_ = rows
        node, front = rows[first]["forwarded"], rows["front"]["address"]
        pids = os.getpid(), process.pid, rows[first]["pid"], rows[second]["pid"]
        assert len({os.readlink(f"/proc/{pid}/ns/net") for pid in pids}) == 4
        wait_until(lambda: fetch(front, "/1/2/back") == "back", "a service of the plan")
        wait_until(lambda: fetch(node, "/out") == "outside", "a service outside the plan")
        inject(tmp_path, node, "partition", first)
        assert (fetch(node), fetch(node, "/2")) == (first, "unreachable")
        command(tmp_path, "heal")
        wait_until(lambda: fetch(node, "/2") == second, "the healed route")
        process.signal(signal.SIGKILL)
    assert is_free(int(node.rpartition(":")[2]))


@pytest.mark.extended
def test_disks_and_clocks_need_no_root(tmp_path: Path, plan: dict[str, Any]) -> None:
    require_disks()
    require_clocks()
    with started(tmp_path, plan, "up", "--disks", "--clocks") as (process, rows):
        name, row = next(iter(rows.items()))
        data = psutil.Process(row["pid"]).environ()["DATA"]
        unsynced = Path(f"/proc/{process.pid}/root{data}/file")
        unsynced.write_text("lost")
        command(tmp_path, "fault", "power", name)
        command(tmp_path, "heal")
        assert not unsynced.exists() or not unsynced.read_text()
        wait_until(lambda: fetch(row["forwarded"]) == name, "the restarted node")
        inject(tmp_path, row["forwarded"], "clock", name, "jump=1h")
        command(tmp_path, "down")
        assert process.wait(WITHIN_S) == 0


@pytest.mark.extended
def test_nodes_reach_udp_services_and_only_the_listed_outside_ports(tmp_path: Path, plan: dict[str, Any]) -> None:
    listed, unlisted, udp = free_ports(3)
    server = [sys.executable, "-ISc", UDP_SERVER]
    plan["target"][2] = {"kind": "command", "name": "dns", "command": [*server, "{port}"], "ready": "log:^up"}
    plan["load"]["host"] = "http://{back.nodes}"
    plan["forward_ports"] = [listed, udp]
    words = [f"{key}=127.0.0.1:{port}" for key, port in [("listed", listed), ("unlisted", unlisted), ("udp2", udp)]]
    (tmp_path / "node.sh").write_text(f'exec "$@" {" ".join(words)}')  # the plan itself must not name these ports
    db = plan["target"][0]
    db["command"] = ["sh", str(tmp_path / "node.sh"), *db["command"], "udp={dns.nodes}"]
    with (
        closing(Process([*server, str(udp)])) as outside,
        closing(Process([*SERVER, "127.0.0.1", str(unlisted), "unlisted"])),
    ):
        outside.read_line(WITHIN_S)
        wait_until(lambda: fetch(f"127.0.0.1:{unlisted}"), "the unlisted server")
        with started(tmp_path, plan, "up") as (process, rows):
            node = rows["db-n1"]["forwarded"]
            assert "forwarded" not in rows["dns"]
            wait_until(lambda: fetch(node, "/udp/" + "a" * 60_000) == "A" * 60_000, "a UDP service of the plan")
            wait_until(lambda: fetch(node, "/2/udp2/b") == "B", "a UDP service outside the plan")
            for number in range(MAX_SENDERS + 50):
                assert exchange(rows["dns"]["address"].rpartition("/")[2], f"c{number}", WITHIN_S) == b"C%d" % number
            assert fetch(node, "/listed") == fetch(node, "/unlisted") == "unreachable"
            with closing(Process([*SERVER, "127.0.0.1", str(listed), "late"])):
                wait_until(lambda: fetch(node, "/listed") == "late", "a listed server that starts later")
            process.signal(signal.SIGINT)
            assert process.wait(WITHIN_S) == 0


@pytest.mark.extended
def test_sigkill_with_mounted_disks_leaves_nothing(tmp_path: Path, plan: dict[str, Any]) -> None:
    require_disks()
    db = plan["target"][0]
    db["command"] = ["sh", "-c", 'exec 3> "$DATA/open"; echo unsynced >&3; exec "$@"', "-", *db["command"]]
    with started(tmp_path, plan, "up", "--disks") as (process, rows):
        data = Path(psutil.Process(rows["db-n1"]["pid"]).environ()["DATA"])
        mounts = map(str.split, Path(f"/proc/{process.pid}/mounts").read_text().splitlines())
        (point,) = [Path(at) for _, at, kind, *_ in mounts if kind.startswith("fuse") and data.is_relative_to(at)]
        command(tmp_path, "fault", "pause", "db-n2")
        process.signal(signal.SIGKILL)
    for pid in psutil.pids():
        with suppress(OSError):
            assert str(point) not in Path(f"/proc/{pid}/mounts").read_text()
    assert os.listdir(data) == ["open"], "the run directory keeps the files of the node, and none of the disk"


@pytest.mark.extended
def test_a_node_that_exits_with_0_during_the_run_has_died(tmp_path: Path, plan: dict[str, Any]) -> None:
    db = plan["target"][0]
    script = f'"$@" & until [ -e {tmp_path}/exit{{n}} ]; do sleep 0.1; done'
    db["command"] = ["sh", "-c", script, "-", *db["command"]]
    (tmp_path / "users.py").write_text(USERS.replace("/1/2", "/1") + f"        open('{tmp_path}/exit2', 'w').close()")
    result = run_plan(plan | {"network": "namespaces"}, out=tmp_path, run_time="4s")
    assert result.verdict == "unknown", result.output
    assert "db-n2 died: it exited with code 0" in result.output


@pytest.mark.extended
def test_web_ui_and_metrics_are_forwarded(tmp_path: Path, plan: dict[str, Any]) -> None:
    web, metrics = map(str, free_ports(2))
    with started(tmp_path, plan, "run", "--web", "--web-port", web, "--metrics-port", metrics) as (process, rows):
        assert any("forwarded" in row for row in rows.values())
        wait_until(lambda: "<html" in fetch(f"127.0.0.1:{web}"), "the web UI", WITHIN_S)
        wait_until(lambda: "# TYPE" in fetch(f"127.0.0.1:{metrics}", "/metrics"), "metrics", WITHIN_S)
        process.signal(signal.SIGTERM)
        assert process.wait(WITHIN_S) == 128 + signal.SIGTERM


@pytest.mark.extended
def test_run_plan_with_workers_leaves_its_caller_in_place(tmp_path: Path, plan: dict[str, Any]) -> None:
    before = os.readlink("/proc/thread-self/ns/net")
    env = {"http_proxy": f"http://127.0.0.1:{free_ports(1)[0]}", "no_proxy": "127.0.0.1"}
    direct = "import sys, urllib.request; urllib.request.urlopen(sys.argv[1])"
    plan["target"][2]["before"] = [[sys.executable, "-c", direct, "http://{db.host}:{db.port}"]]
    result = run_plan(plan, env=env, out=tmp_path, run_time="6s", workers=2, faults=["reject node 1 @1s for 2s"])
    assert result.verdict == "valid", result.output
    assert os.readlink("/proc/thread-self/ns/net") == before


@pytest.mark.extended
def test_a_system_that_forbids_namespaces_is_refused_before_the_run(tmp_path: Path, plan: dict[str, Any]) -> None:
    # The limit belongs to the new user namespace.
    forbidding = ["unshare", "-Ur", "sh", "-c", 'echo 0 > /proc/sys/user/max_net_namespaces && exec "$@"', "-"]
    words = ["run", *written(tmp_path, plan), "-t", "5s", "--fault", "partition node 1 @1s"]
    with closing(SWARMPROOF.under(*forbidding).start(*words)) as process:
        assert process.wait(WITHIN_S) == 3
        assert "sysctl user.max_net_namespaces=" in process.log()
    assert not (tmp_path / "runs").exists()


@pytest.mark.stores
def test_rabbitmq_quorum_queues_survive_a_partition(tmp_path: Path) -> None:
    require_namespaces()
    require_rabbitmq()
    load = {"locustfile": "store_kv", "users": 4, "options": {"workload": "queue", "quorum_queues": True}}
    # Autoheal can decide before all nodes have reported the partition. It then restarts the wrong one, and stays split.
    target = {"kind": "rabbitmq", "settings": {"cluster_partition_handling": "pause_minority"}}
    plan = {"claims": "no lost writes", "target": [target], "load": load, "evidence": {"recovery_within_s": 30}}
    result = run_plan(plan, out=tmp_path, run_time="45s", rate=100, faults=["partition leader @3s for 10s"])
    assert result.verdict == "valid", result.output
    logs = [path.read_text() for path in result.directory.glob("nodes/n?/log")]
    assert any("net_tick_timeout" in log for log in logs), "the servers noticed it themselves"
