"""Which users move when workers on this machine change. The server's log names each user, its class and its worker."""

import re
import signal
import sys
from collections import Counter
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

import pytest
import requests

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import VERDICT_JSON, RunDirectory
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.load.fleet.joining.machines import KEY, WITHIN_S, Machines
from tests.support.processes import Process, wait_until

USERS = """\
import time, uuid
from pathlib import Path
import locust
from swarmproof.fleet import extension
from swarmproof.load.process.processes import worker

worker.is_same_directory = lambda directory, token: False

class Reader(locust.FastHttpUser):
    wait_time = locust.constant(0.5)

    def on_start(self):
        self.me = f"{type(self).__name__}/{Path.cwd().name}/{uuid.uuid4().hex}"

    @locust.task
    def look(self):
        self.client.get(f"/?{self.me}", name="page")
        while Path("hold").exists():
            time.sleep(0.1)

class Buyer(Reader):
    pass

class Seeder(Reader):
    fixed_count = 2

    def on_start(self):
        super().on_start()
        self.look()
        raise locust.exception.StopUser
"""
SHAPE = """
class Stages(locust.LoadTestShape):
    def tick(self):
        match Path("stage").read_text().split():
            case users, rate, *names:
                return int(users), float(rate), [globals()[name] for name in names]
"""


class User(NamedTuple):
    name: str
    worker: str
    id: str


class Fleet(Machines):
    def begin(self, command, stage="", key=None):
        """Start a server, and a master that expects two workers. With a `stage`, a shape decides the users."""
        self.script, self.key, self.workers = USERS + SHAPE * bool(stage), key, {}
        self.write("master", {"locustfile.py": self.script, "stage": stage})
        (port,) = free_ports(1)
        self.site = self.start("site", f"http.server -b 127.0.0.1 {port}")
        options = f"-H http://127.0.0.1:{port} --expect-workers 2 --stop-timeout 60 --threshold fail_ratio<1%"
        role = f"--master-bind-host 127.0.0.1 --master-bind-port {self.port}"
        self.master = self.start("master", f"{command} {options} {role}", key)
        self.run = RunDirectory(self.folder / "master" / "runs" / "latest")

    def add(self, *names, port=None):
        for name in names:
            self.write(name, {"locustfile.py": self.script})
            self.workers[name] = self.start(name, f"locust --worker --master-port {port or self.port}", self.key)

    def stage(self, text):
        self.write("master", {"next": text})
        (self.folder / "master" / "next").replace(self.folder / "master" / "stage")

    def served(self):
        return [User(*found) for found in re.findall(r"GET /\?(\w+)/(\w+)/(\w+) ", self.site.log())]

    def wait(self, condition, what):
        def holds():
            assert self.master.running
            return condition()

        return wait_until(holds, what, WITHIN_S, poll_s=0.2)

    def steady(self, workers=None, **numbers):
        """Wait until the latest requests come from exactly so many users, on all workers. Return those users."""
        first, window = len(self.served()), 4 * sum(numbers.values())

        def users():
            found = set(rows := self.served()[first:][-window:])
            is_spread = len(rows) == window and {user.worker for user in found} == set(workers or self.workers)
            return is_spread and Counter(user.name for user in found) == numbers and found

        return self.wait(users, f"the users {numbers}")

    def result(self, code):
        """Return the check `load`."""
        assert self.master.wait(WITHIN_S) == code
        if not read_run_info(self.run).load.lost_workers:
            assert LatencyStore.load(self.run).summary("GET page").count == len(self.served())
        return next(check for check in self.run.read_json(VERDICT_JSON)["checks"] if check["name"] == "load")


RUN, PLAIN = "swarmproof run locustfile.py", "locust --master --headless --only-summary"


@pytest.fixture
def fleet(tmp_path):
    with Fleet(tmp_path) as fleet:
        yield fleet


def on(worker, users):
    return {user for user in users if user.worker == worker}


@pytest.mark.further
def test_staged_classes_and_finished_users_survive_a_join_and_a_departure(fleet):
    fleet.begin(RUN, "6 9 Buyer Seeder")
    fleet.add("a", "b")
    fleet.steady(Buyer=4)
    fleet.stage("8 9 Reader")  # as in plain Locust, this step replaces the two seeders
    first = fleet.steady(Buyer=4, Reader=2)
    fleet.add("c")
    second = fleet.steady(Buyer=4, Reader=2)
    assert second - first == on("c", second)
    fleet.workers.pop("a").stop(WITHIN_S)
    assert second - fleet.steady(Buyer=4, Reader=2) == on("a", second)
    fleet.stage("")
    rows = fleet.result(0)["evidence"]["classes"]
    assert len(set(fleet.served())) == 10 + 2 + 2
    assert {row["name"]: row["started"] for row in rows} == Counter(user.name for user in set(fleet.served()))
    assert [(row["asked"], row["finished"]) for row in rows] == [(4, 0), (2, 0), (2, 4)]


@pytest.mark.further
def test_only_the_running_users_of_a_killed_worker_start_again(fleet):
    fleet.begin(PLAIN, "8 9 Buyer Reader Seeder")
    fleet.add("a", "b")
    before = fleet.steady(Buyer=3, Reader=3)
    fleet.workers.pop("a").kill()
    assert before - fleet.steady(Buyer=3, Reader=3) == on("a", before)
    fleet.stage("")
    (shortfall,) = fleet.result(3)["evidence"]["deviations"]
    moved = Counter(user.name for user in on("a", before))
    assert len(set(fleet.served())) == 8 + 3
    assert dict(read_run_info(fleet.run).load.restarted_users) == moved
    assert set(shortfall["classes"]) >= moved.keys()


@pytest.mark.extended
def test_a_ramp_and_an_edit_go_on_while_the_workers_change(fleet):
    (port,) = free_ports(1)
    fleet.begin(f"locust Buyer Reader --master --autostart -u 10 -r 1 --web-host 127.0.0.1 --web-port {port}")
    fleet.add("a", "b")
    fleet.wait(lambda: on("a", fleet.served()), "a user to move")
    fleet.workers.pop("a").stop(WITHIN_S)
    fleet.add("c")
    before = fleet.steady(Buyer=5, Reader=5)
    for users in (14, 4):
        requests.post(f"http://127.0.0.1:{port}/swarm", {"user_count": users, "spawn_rate": 9}, timeout=WITHIN_S)
        after = fleet.steady(Buyer=users // 2, Reader=users // 2)
        assert len(before ^ after) == abs(users - len(before))
        assert len(on("c", after)) == users // 2
        before = after
    fleet.master.signal(signal.SIGINT)
    assert [row["asked"] for row in fleet.result(0)["evidence"]["classes"]] == [7, 7, 0]


@pytest.mark.extended
def test_users_return_to_a_worker_that_is_still_stopping_others(fleet):
    fleet.begin(f"{PLAIN} --tolerate lost-workers", "6 9 Buyer")
    fleet.add("a", "b")
    fleet.steady(Buyer=6)
    fleet.write("a", {"hold": ""})
    fleet.add("c")
    fleet.steady("bc", Buyer=4)
    fleet.workers.pop("c").stop(WITHIN_S)
    fleet.steady("b", Buyer=3)
    (fleet.folder / "a" / "hold").unlink()
    fleet.steady(Buyer=6)
    fleet.stage("")
    assert not any(row["finished"] for row in fleet.result(0)["evidence"]["classes"])


@pytest.mark.extended
@pytest.mark.parametrize(("key", "users"), [(None, 4), (KEY, 4), (None, 6)], ids=["open", "key", "lost-job"])
def test_a_worker_returns_while_its_old_connection_is_open(fleet, key, users):
    fleet.begin(RUN + " --tolerate lost-workers" * (users > 4), "4 9 Buyer", key)
    program = str(Path(__file__).with_name("tunnel.py"))
    tunnel = fleet.enter_context(closing(Process([sys.executable, program, str(fleet.port)])))
    fleet.add("a", port=int(tunnel.read_line()))
    fleet.add("b")
    fleet.steady(Buyer=4)
    tunnel.signal(signal.SIGUSR1)
    fleet.stage(f"{users} 9 Buyer")
    log = fleet.run.nodes_dir / "locust" / "log"
    fleet.wait(lambda: "no heartbeat" in log.read_text(), "the silence")
    tunnel.signal(signal.SIGUSR2)
    fleet.wait(lambda: "is back" in log.read_text() and len(set(fleet.served())) == users, "the return")
    fleet.stage("")  # too soon for the periodic reports to replace the lost ones
    fleet.result(0)
    load = read_run_info(fleet.run).load
    assert (len(set(fleet.served())), len(load.returned_workers), load.lost_workers) == (users, 1, ())
