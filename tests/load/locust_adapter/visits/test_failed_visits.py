"""Failed visits are counted once each, and apart from ordinary users. The server's log has the complete ones."""

import sys
from collections import defaultdict

import gevent
import pytest

from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.task_runs import TaskRuns
from swarmproof.load.tracking.user_life import UserLife, fail_task
from swarmproof.load.tracking.user_service import UserService
from tests.load.locust_adapter.visits.orders_server import SERVER
from tests.support.real_runs import RealRun, count_in

SCRIPT = """
import itertools
from locust import HttpUser, constant, task
from swarmproof import FastHttpUser, Load

numbers = itertools.count(1)

class Visitor({client}):
    load = Load(rate="5 for 24s", fresh_session=True)

    def on_start(self):
        self.number = next(numbers)
        if self.number == {raising}:
            raise ValueError
        self.is_in = self.client.get("/login").status_code == 200

    @task
    def buy(self):
        if self.number == 2 * {raising}:
            raise ValueError
        self.client.post("/buy", data="order" * self.is_in)

class Member(HttpUser):
    load = Load(users="4 for 24s")
    wait_time = constant(0.5)

    @task
    def read(self):
        self.client.get("/news")
"""


@pytest.mark.parametrize("is_visit", [False, True])
def test_a_visit_fails_only_once(is_visit):
    def user():
        life = UserLife("Guest", defaultdict(TaskRuns), UserService.unrecorded(), is_intact_visit=is_visit)
        greenlet_state(gevent.getcurrent()).life = life
        fail_task()
        fail_task()

    account = recorder.evidence.load.classes["Guest"]
    gevent.spawn(user).get()
    del recorder.evidence.load.classes["Guest"]
    assert account.failed_visits.total() == is_visit


@pytest.mark.extended
@pytest.mark.parametrize(("client", "workers", "raising"), [("HttpUser", 0, 2), ("FastHttpUser", 2, 0)])
def test_the_failed_visits_are_those_that_the_server_did_not_complete(tmp_path, client, workers, raising):
    (tmp_path / "app.py").write_text(SERVER)
    (tmp_path / "script.py").write_text(SCRIPT.format(client=client, raising=raising))
    plan = {
        "target": [{"kind": "command", "name": "app", "command": f"{sys.executable} app.py {{port}} healthy"}],
        "load": {"locustfile": "script.py"},
        "fault": [{"kind": "kill", "target": "app", "at": "5s", "restart_after": "2s"}],
    }
    with RealRun(tmp_path) as run:
        run.start(plan, rate=None, users=None, workers=workers)
        fields = run.finish().fields
    visitors, users = fields.users["Visitor"], fields.outages[0].users
    incomplete = 120 - count_in(tmp_path / "orders.log")()
    assert 5 < incomplete <= visitors.failed_visits <= incomplete + 1  # the kill may cut off a logged order's reply
    assert (users.visits, users.failed_visits) == (120, visitors.failed_visits - 2 * bool(raising))
    assert (users.present, users.affected, users.served_again) == (4, 4, 4)
    assert f"{users.failed_visits} of 120 visits failed" in fields.report.read_text()
