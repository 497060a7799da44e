"""The recovery of users that only listen, against the server's log of its pushes."""

import sys
from pathlib import Path

import pytest

from swarmproof.records.run.faults import read_faults
from tests.support.real_runs import RealRun, count_in

USERS = 6
SERVER = Path(__file__).with_name("ticker_server.py")
SCRIPT = """
import itertools
from locust import task
from swarmproof import JsonRpcUser

numbers = itertools.count()

class Watcher(JsonRpcUser):
    def on_start(self):
        self.number = next(numbers)

    def on_connect(self):
        self.client.call("subscribe", [self.number], expect=True)

    @task
    def watch(self):
        self.client.listen(5)
"""


@pytest.mark.further
@pytest.mark.parametrize(("deaf", "exit_code"), [(0, 0), (2, 2)], ids=["healthy", "deaf"])
def test_the_users_that_get_pushes_again_are_those_in_the_log(tmp_path, deaf, exit_code):
    log = tmp_path / "ticks.log"
    (tmp_path / "watchers.py").write_text(SCRIPT)
    command = f"{sys.executable} {SERVER} {{port}} {log} {deaf}"
    plan = {
        "target": [{"kind": "command", "name": "app", "command": command, "host": "tcp://127.0.0.1:{port}"}],
        "load": {"locustfile": "watchers.py"},
    }
    with RealRun(tmp_path) as run:
        run.start(plan, users=USERS, rate=None, until_stopped=True)
        run.after(25 * USERS, count_in(log))
        run.fault("kill app", for_s=2)
        run.wait_for_heals()
        run.after(40 * USERS, count_in(log))
        result = run.stop()

    (fault,), (outage,) = read_faults(result.directory), result.fields.outages
    back_s = {}
    for user, at_s in map(str.split, log.read_text().splitlines()):
        if float(at_s) > fault.effect_ns / 1e9:
            back_s.setdefault(user, float(at_s) - fault.requested_ns / 1e9)
    users = outage.users
    assert result.returncode == exit_code
    assert (users.present, users.affected, users.served_again, users.unserved) == (USERS, USERS, len(back_s), deaf)
    assert users.after_s == pytest.approx(max(back_s.values()), abs=1)
    assert outage.recovery_s == (None if deaf else pytest.approx(users.after_s, abs=1))
