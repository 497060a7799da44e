"""A run whose workers each have a network namespace, a folder and a clock, and the things that can happen to them."""

import json
import os
import random
import secrets
import signal
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple

import psutil

from swarmproof.records.run.progress import ProgressReader
from swarmproof.records.run_directory import RunDirectory
from tests.load.fleet.distributed.hosts import NODES, start_raft
from tests.load.fleet.network import Network, ip
from tests.support.processes import Process
from tests.support.programs import SWARMPROOF
from tests.support.real_runs import RealRun, count_in

WORKERS = ("w1", "w2", "w3", "w4")
HOSTS = ("master", "server", *WORKERS, *(f"raft{node}" for node in NODES))
CUSTOMERS, RATE = 12, 30
WITHIN_S = 90
_KEY = secrets.token_hex(32)

_PLAIN = f"""\
import locust
from swarmproof import Feed, Ledger

class Customer(locust.HttpUser):
    host = "SITE"
    fixed_count = {CUSTOMERS}
    wait_time = locust.constant(0.25)
    accounts = Feed("accounts.csv")

    def on_start(self):
        self.client.headers["Account"] = self.accounts.next()["name"]
        self.client.get("/login")

    @locust.task
    def browse(self):
        self.client.get("/page")
"""
_LEDGER = """
    @locust.task
    def buy(self):
        with orders.write() as ref:
            self.client.post("/orders", json=ref)

orders = Ledger("orders", read=lambda client: client.get("/orders", headers={"Account": ""}).json())
"""
_RAFT = """
from swarmproof.locustfiles import raft_kv

class Store(raft_kv.RaftKv):
    host = "STORE"
    wait_time = locust.constant(0.1)
"""


class Served(NamedTuple):
    at_s: float
    peer: str
    path: str
    account: str
    is_lost: bool


class Fleet:
    """`load` is "plain", "rate", "ledger" or "raft". Each step returns when the fleet is steady again."""

    def __init__(self, network: Network, folder: Path, load: str, seed: int, *options: str, prefix: str = "") -> None:
        self.random, self._network, self._folder, self._load = random.Random(seed), network, folder, load
        self._log, self._home = folder / "served", folder / "master"
        self._log.touch()
        self._home.mkdir()
        server, master = network.host("server"), network.host("master")
        server.start(
            [sys.executable, str(Path(__file__).with_name("server.py")), server.address, str(self._log)]
        ).read_line()
        script = prefix + _PLAIN.replace("SITE", f"http://{server.address}:8000") + _LEDGER * (load == "ledger")
        if load == "raft":
            script += _RAFT.replace("STORE", start_raft(network, folder))
        (self._home / "locustfile.py").write_text(script)
        (self._home / "accounts.csv").write_text("name\n" + "".join(f"a{number}\n" for number in range(500)))
        self._users = CUSTOMERS + 4 * (load == "raft")
        env = {"TMPDIR": str(self._home), "SWARMPROOF_FLEET_KEY": _KEY}
        self._live = network.stack.enter_context(RealRun(self._home, env=env))
        self._live.start(
            "locustfile.py",
            *("--stop-timeout", "20", "--threshold", "p50 < 10s"),
            *("--expect-workers", "2", "--master-bind-host", master.address, *options),
            users=self._users,
            rate=RATE if load == "rate" else None,
            until_stopped=True,
            prefix=["ip", "netns", "exec", master.namespace],
        )
        self.master = self._live.main
        self.run = RunDirectory(self._home / "runs" / "latest")
        self.workers: dict[str, Process] = {}
        self.killed = 0
        #: The periods in which workers could reach the server, but not the master.
        self.breaks: list[tuple[float, float]] = []
        for name in WORKERS[:2]:
            self._start(name)
        self._settle()

    def _start(self, name: str) -> None:
        (folder := self._folder / name).mkdir(exist_ok=True)
        program = SWARMPROOF.under("env", "-C", folder, f"TMPDIR={folder}", f"SWARMPROOF_FLEET_KEY={_KEY}")
        command = program.with_arguments("worker", self._network.host("master").address)
        clock_s = self.random.randrange(1, 100_000)
        self.workers[name] = self._network.host(name).start(command, clock_s=clock_s, own_disk=self._home)

    def served(self, from_s: float = 0.0, to_s: float = float("inf")) -> list[Served]:
        rows = (Served(*json.loads(line)) for line in self._log.read_text().split("\n")[:-1])
        return [row for row in rows if from_s <= row.at_s < to_s]

    def wait(self, condition: Callable[[], Any], what: str) -> None:
        self._live.wait_for(condition, what)

    def _wait_for_progress(self, **values: int) -> None:
        (progress := ProgressReader(self.run)).read_new()
        self.wait(lambda: any(values.items() <= line.items() for line in progress.read_new()), str(values))

    def _serve(self, count: int) -> list[Served]:
        since_s = time.monotonic()
        self._live.after(count, count_in(self._log))
        return self.served(since_s)

    def _settle(self) -> None:
        self._wait_for_progress(users=self._users, workers=len(self.workers), lost_workers=self.killed)
        peers = {self._network.host(name).address for name in self.workers}

        def is_steady() -> bool:
            rows = self._serve(3 * RATE)
            has_all_users = self._load == "rate" or len({row.account for row in rows}) == CUSTOMERS
            return has_all_users and {row.peer for row in rows} == peers

        self.wait(is_steady, "the requested users, on all workers")

    def _any(self) -> str:
        return self.random.choice(sorted(self.workers))

    def _signal(self, name: str, number: int) -> None:
        worker = self.workers.pop(name)
        if number == signal.SIGKILL:
            for pid in reversed(self._network.host(name).pids()):
                with suppress(ProcessLookupError):
                    os.kill(pid, number)
            worker.close()
            self.killed += 1
        else:
            psutil.Process(worker.pid).children()[0].send_signal(number)
            worker.wait(WITHIN_S)

    @contextmanager
    def without_master(self, *names: str) -> Iterator[None]:
        """Send the packets between these workers and the master to a hardware address that nobody has."""
        master, began_s = self._network.host("master"), time.monotonic()
        pairs = [pair for host in map(self._network.host, names) for pair in ((host, master), (master, host))]
        for host, peer in pairs:
            ip("-n", host.namespace, "neigh", "replace", peer.address, "lladdr", "02:00:00:00:00:01", "dev", "eth0")
        self._wait_for_progress(lost_workers=self.killed + len(names))
        self._serve(4 * RATE)
        self.breaks.append((began_s, time.monotonic()))
        yield
        for host, peer in pairs:
            ip("-n", host.namespace, "neigh", "del", peer.address, "dev", "eth0")

    def add(self) -> None:
        self._start(next(name for name in WORKERS if name not in self.workers))
        self._settle()

    def restart(self) -> None:
        self._signal(name := self._any(), signal.SIGTERM)
        self._settle()
        self._start(name)
        self._settle()

    def kill(self) -> None:
        self._signal(name := self._any(), signal.SIGKILL)
        self._start(name)
        self._settle()

    def kill_all(self) -> None:
        for name in list(self.workers):
            self._signal(name, signal.SIGKILL)
        self._wait_for_progress(users=0)

    def vanish(self) -> None:
        self._network.host(name := self._any()).cut()
        self._signal(name, signal.SIGKILL)
        self._settle()

    def cut(self) -> None:
        with self.without_master(self._any()):
            pass
        self._settle()

    def cut_all(self) -> None:
        with self.without_master(*self.workers):
            pass
        self._settle()

    def cut_and_add(self) -> None:
        with self.without_master(self._any()):
            self._start(name := next(name for name in WORKERS if name not in self.workers))
            self.wait(lambda: self._network.host(name).address in {row.peer for row in self.served()}, "its users")
            self._serve(2 * RATE)
            self.breaks.append((time.monotonic(), self._serve(4 * RATE)[-1].at_s))
        self._settle()

    def stall(self) -> None:
        children = psutil.Process(self.master.pid).children(recursive=True)
        (locust,) = (child for child in children if "--master" in child.cmdline())
        locust.suspend()
        self.breaks.append((time.monotonic(), self._serve(10 * RATE)[-1].at_s))
        locust.resume()
        self._settle()

    def lose_writes(self) -> None:
        if self._load == "raft":
            for node in NODES:
                self._network.host(f"raft{node}").processes[-1].close()
            (empty := self._folder / "empty").mkdir()
            start_raft(self._network, empty)
        else:
            (switch := self._log.with_suffix(".lossy")).touch()
            self.wait(lambda: sum(row.is_lost for row in self.served()) > 5, "lost orders")
            switch.unlink()
        self._settle()

    def result(self) -> tuple[int, dict[str, Any]]:
        """Wait for the run to end, and return its exit code and verdict."""
        result = self._live.finish()
        assert "Traceback" not in (self.run.nodes_dir / "locust" / "log").read_text()
        return result.returncode, result.verdict
