"""Healthy users with unusual habits. LOSS names a way in which the script or our code silently drops a record."""

import os

import gevent
import locust
from locust import TaskSet, events, task
from locust.clients import HttpSession
from locust.event import EventHook
from locust.exception import RescheduleTask, StopUser

import swarmproof
from swarmproof import Load
from swarmproof.client.recording.statistics import Tally
from swarmproof.load.tracking.task_runs import TaskRuns
from swarmproof.records.measurements.evidence import Evidence

LOSS = os.environ["LOSS"].split(",")

if "reason" in LOSS:
    Evidence.add_raised = lambda *_: None
if "end" in LOSS:
    TaskRuns.end = lambda *_: None
if "batch" in LOSS:
    Tally.record_few = lambda *_: 0
    Tally.parts = lambda _: iter(())
if "interrupting listeners" in LOSS:

    @events.request.add_listener
    def leave_task(exception, **_):
        if exception:
            raise RescheduleTask

    @events.user_error.add_listener
    def stop_user(**_):
        raise StopUser


def browse(user):
    if "background" in LOSS:
        gevent.spawn(user.client.get, "/background?sleep=300")
    user.client.get("/plain")
    with user.client.get("/checked", catch_response=True):
        pass
    user.client.get("/withheld", catch_response=True)
    if "no block" in LOSS:
        user.client.post("/refused", catch_response=True)
    if "interrupting listeners" in LOSS:
        user.client.post("/refused")


class Stock(locust.HttpUser):
    load = Load(users=2, iterations=4)
    tasks = (browse,)

    def on_start(self):
        HttpSession(self.host, EventHook(), self).get("/private")
        self.client.request("GET", "/withheld", None, True)


class StockFast(locust.FastHttpUser):
    load = Load(users=2, iterations=4)
    tasks = (browse,)


class Ours(swarmproof.FastHttpUser):
    load = Load(users=2, iterations=4)
    tasks = (browse,)


class Catching(TaskSet):
    def execute_task(self, task):
        try:
            super().execute_task(task)
        except LookupError as error:
            if "swallowed" not in LOSS:
                events.request.fire(request_type="T", name="look", response_time=1, response_length=0, exception=error)

    @task
    def look(self):
        self.client.get("/plain")
        assert {"reason", "interrupting listeners"}.isdisjoint(LOSS)
        raise LookupError


class Wrapped(locust.HttpUser):
    load = Load(users=1, iterations=1)
    tasks = (Catching,)
