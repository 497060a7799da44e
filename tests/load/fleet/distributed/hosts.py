"""A fleet on hosts with their own addresses, disks and clocks."""

import secrets
import sys
from pathlib import Path
from typing import Any

from swarmproof.records.run.progress import ProgressReader
from swarmproof.records.run_directory import RunDirectory
from tests.load.fleet.network import Network
from tests.support.processes import Process, wait_until
from tests.support.programs import LOCUST

PYTHON = sys.executable
NODES = (1, 2, 3)
#: Two machines that were started at different times.
CLOCKS_S = {"worker1": 5_000, "worker2": 90_000}
MASTER_PORT, METRICS_PORT = 5557, 9646

SCENARIO = """\
import os
from locust import constant, task
from swarmproof.locustfiles.raft_kv import RaftKv
from swarmproof.load.process import always_record
from swarmproof.users.envelope.user import EnvelopeUser
class Store(RaftKv):
    host = os.environ["STORE"]
    weight = 3  # so many that each worker has some
    wait_time = constant(0.02)
class Echo(EnvelopeUser):
    host = os.environ["ECHO"]
    wait_time = constant(0.02)
    @task
    def echo(self):
        self.client.echo(self.random_payload())
RaftKv.abstract = True
"""


def start_raft(network: Network, folder: Path) -> str:
    secret = folder / "secret"
    secret.write_text(secrets.token_hex(32))
    secret.chmod(0o600)
    addresses = {node: network.host(f"raft{node}").address for node in NODES}
    peers = ",".join(f"{node}={address}:9100" for node, address in addresses.items())
    clients = ",".join(f"{node}={address}:9000" for node, address in addresses.items())
    for node, address in addresses.items():
        command = [PYTHON, "-m", "swarmproof.servers.raft", "--id", str(node), "--host", address, "--port", "9000"]
        command += ["--peer-port", "9100", "--peers", peers, "--clients", clients, "--cluster-id", "hosts"]
        command += ["--secret-file", str(secret), "--data-dir", str(folder / f"n{node}")]
        process = network.host(f"raft{node}").start(command)
        assert process.read_line() == f"raft listening on {address}:9000"
    return "kv://" + ",".join(f"{address}:9000" for address in addresses.values())


class Fleet:
    """Master and two workers, each on a host of its own."""

    def __init__(self, network: Network, folder: Path, *options: str) -> None:
        self.network = network
        self.run = RunDirectory(folder / "master" / "run")
        self.lines: list[dict[str, Any]] = []
        self._progress = ProgressReader(self.run)
        (folder / "master").mkdir()
        scenario = folder / "scenario.py"
        scenario.write_text(SCENARIO)
        store = start_raft(network, folder)
        address = network.host("servers").address
        echo = network.host("servers").start(
            [PYTHON, "-m", "swarmproof.servers.envelope", "--host", address, "--port", "9000"]
        )
        assert echo.read_line() == f"envelope listening on {address}:9000"
        environment = ["env", f"STORE={store}", f"ECHO=tcp://{address}:9000"]
        locust = LOCUST.under(*environment).with_arguments("-f", scenario)
        master = network.host("master")
        self.master: Process = master.start(
            locust.with_arguments(
                *("--master", "--master-bind-host", master.address, "--expect-workers", "2"),
                *("--enable-rebalancing", "--headless", "--only-summary", "-u", "8", "-r", "8"),
                *("--run-dir", str(self.run.path), "--metrics-host", master.address),
                *("--metrics-port", str(METRICS_PORT), *options),
            )
        )
        self.workers = {
            # The master's folder is empty there: nobody shares a disk with it.
            name: network.host(name).start(
                locust.with_arguments("--worker", "--master-host", master.address),
                clock_s=clock_s,
                own_disk=folder / "master",
            )
            for name, clock_s in CLOCKS_S.items()
        }

    def progress(self) -> dict[str, Any]:
        self.lines += self._progress.read_new()
        return self.lines[-1] if self.lines else {}

    def wait(self, what: str, **values: int) -> dict[str, Any]:
        def matches() -> dict[str, Any] | None:
            line = self.progress()
            assert self.master.running, "the master has ended"
            return line if line and all(line.get(key) == value for key, value in values.items()) else None

        try:
            return wait_until(matches, what, 60) or {}
        except AssertionError as error:
            raise AssertionError(f"{error}\nmaster:\n{self.master.log_tail()}") from None
