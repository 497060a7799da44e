"""Runs of a scheduled load, with a server's log of arrivals."""

from collections.abc import Iterator
from itertools import accumulate
from pathlib import Path
from typing import NamedTuple

import pytest

from swarmproof.records.measurements.latency import RESPONSE, LatencyStore
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import read_run_info
from tests.support.processes import wait_until
from tests.support.real_runs import RealRun

SERVER = Path(__file__).parent / "timing" / "arrival_server.py"
SCRIPT = "script.py"
BASE = """
import itertools, os, time
import locust, swarmproof
from locust import LoadTestShape, constant, events, tag, task
from locust.exception import StopUser
from swarmproof import Load

numbers = itertools.count()

class Logged(locust.User):
    abstract = True
    task_s = login_s = 0

    def log(self, event):
        name = f"{type(self).__name__}/{event}"
        self.client.get(f"/{name}/{os.getpid()}/{self.number}", name=name)

    def on_start(self):
        self.number = next(numbers)
        time.sleep(self.login_s)

    def on_stop(self):
        self.log("stop")

    @task
    def work(self):
        self.log("begin")
        self.act()
        self.log("end")

    def act(self):
        time.sleep(self.task_s)

class Stock(Logged, locust.FastHttpUser):
    abstract = True

class Ours(Logged, swarmproof.FastHttpUser):
    abstract = True
"""


class Entry(NamedTuple):
    at_s: float
    event: str
    process: int
    user: str


class Run(RealRun):
    def begin(self, classes: str, *arguments: str, **options) -> None:
        server = self.python(str(SERVER), "log")
        self.host = f"http://127.0.0.1:{wait_until(lambda: self.stdout(server).strip(), 'the server', 60)}"
        (self.folder / SCRIPT).write_text(BASE + classes)
        self.start(SCRIPT, "-H", self.host, *arguments, **{"rate": None, "command": "locust"} | options)

    def log(self, name: str, *events: str) -> list[Entry]:
        rows = (line.split("/") for line in (self.folder / "log").read_text().split("\n")[:-1])
        return sorted(
            Entry(float(at), event, int(process), f"{process}/{user}")
            for at, user_class, event, process, user in rows
            if user_class == name and event in (events or ("begin",))
        )

    def count(self, name: str, event: str = "begin") -> int:
        return len(self.log(name, event))

    def concurrency(self, name: str) -> int:
        return max(accumulate(1 if entry.event == "begin" else -1 for entry in self.log(name, "begin", "end")))

    @property
    def load(self) -> LoadInfo:
        return read_run_info(self.directory).load

    def longest_s(self, name: str) -> float:
        return LatencyStore.load(self.directory).histogram(f"GET {name}/begin", RESPONSE).max_us / 1e6


@pytest.fixture
def run(tmp_path: Path) -> Iterator[Run]:
    with Run(tmp_path, cap_s=90) as started:
        yield started
