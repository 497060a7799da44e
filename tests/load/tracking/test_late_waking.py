"""What late waking costs a user, and when that is recorded."""

import time

import gevent
import pytest
from locust import TaskSet, User, constant, constant_pacing
from locust.env import Environment

from swarmproof.load.locust_adapter.users import pacing_s
from swarmproof.load.process.measuring import saturation
from swarmproof.load.scheduling.timing.pace import Pace
from swarmproof.load.tracking import own_lateness as module
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.own_lateness import LateWaking, own_lateness
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.user_life import TaskLane, UserLife
from swarmproof.load.tracking.user_service import UserService
from swarmproof.records.measurements.evidence import Evidence

MS = 1_000_000


@pytest.fixture(autouse=True)
def _fresh_evidence(monkeypatch):
    monkeypatch.setattr(recorder, "evidence", Evidence())


def overslept_ms():
    return recorder.evidence.load.classes["Caller"].overslept_us.total() / 1000


@pytest.mark.parametrize(
    ("task_ms", "late_ms", "lanes", "lost_ms"),
    [(10, 50, 1, 0), (10, 150, 1, 60), (10, 150, 4, 15), (500, 0, 1, 0), (500, 20, 1, 20)],
    ids=["made up for", "overrun", "one of four lanes", "frozen server", "slow server and late"],
)
def test_with_pacing_only_the_overrun_that_late_waking_causes_is_lost(monkeypatch, task_ms, late_ms, lanes, lost_ms):
    now_ms, waking, think_ms = 1000, LateWaking("Caller", 0.1), 90
    monkeypatch.setattr(module, "monotonic_ns", lambda: now_ms * MS)
    for _ in range(11):
        waking.begin_think_time(think_ms / 1000)
        waking.add(late_ms * MS, lanes)
        now_ms += think_ms + late_ms + task_ms
        think_ms = max(100 - late_ms - task_ms, 0)
    assert overslept_ms() == 10 * lost_ms


def run_as_user(work, wait_time, pace):
    user = type("Caller", (User,), {"wait_time": wait_time, "pace": pace})(Environment())

    def run():
        state = greenlet_state(gevent.getcurrent())
        state.life = UserLife("Caller", {}, UserService.unrecorded(), lanes=1)
        state.lane, state.runs_tasks = TaskLane(waking=LateWaking("Caller", pacing_s(user))), True
        if pace:
            pace.returned(time.monotonic_ns())
        work(TaskSet(user))

    gevent.spawn(run).get()


def late(wait):
    """Another greenlet keeps the process from waking the caller for 30 ms."""

    def work(tasks):
        gevent.spawn(time.sleep, 0.03)
        wait(tasks)

    return work


def read_late(tasks):
    tasks.user.pace.returned(time.monotonic_ns() - 30 * MS)
    tasks.user.pace.intended()


def in_spawned_greenlet(tasks):
    parent = greenlet_state(gevent.getcurrent())

    def run():
        greenlet_state(gevent.getcurrent()).inherit_from(parent)
        read_late(tasks)

    gevent.spawn(run).get()


def twice(tasks):
    late(TaskSet.wait)(tasks)
    tasks.wait()


@pytest.mark.parametrize(
    ("work", "wait_time", "new_pace", "is_lost"),
    [
        pytest.param(late(TaskSet.wait), constant(0.005), Pace, True, id="own"),
        pytest.param(late(TaskSet.wait), constant(0.005), lambda: None, True, id="stock"),
        pytest.param(late(TaskSet.wait), constant(0), lambda: None, False, id="stock without think time"),
        pytest.param(twice, constant_pacing(0.005), lambda: None, True, id="stock with pacing"),
        pytest.param(late(lambda _: gevent.sleep(0.005)), constant(0), Pace, True, id="sleep in a task"),
        pytest.param(read_late, constant(1), Pace, True, id="reply"),
        pytest.param(read_late, constant(0), lambda: Pace(follows_replies=True), False, id="reply without think time"),
        pytest.param(in_spawned_greenlet, constant(1), Pace, False, id="spawned greenlet"),
    ],
)
@pytest.mark.parametrize("is_saturated", [True, False])
def test_late_waking_is_recorded_only_while_saturated(monkeypatch, *, work, wait_time, new_pace, is_lost, is_saturated):
    monkeypatch.setattr(own_lateness, "is_saturated", is_saturated)
    run_as_user(work, wait_time, new_pace())
    assert overslept_ms() > 15 if is_lost and is_saturated else overslept_ms() == 0


@pytest.mark.parametrize(
    ("workers", "used", "queued", "is_saturated"),
    [(1, 0.95, 0, True), (1, 0.5, 0.5, False), (3, 0.6, 0.4, True), (3, 0.6, 0.1, False), (3, 0.2, 0.8, False)],
    ids=["whole core", "busy machine", "shared cores", "workers with idle time", "workers on a busy machine"],
)
def test_saturation_is_that_of_the_last_second(monkeypatch, workers, used, queued, is_saturated):
    """The process is idle for five seconds, and then has these shares of the time."""
    working_s = 0
    monkeypatch.setattr(saturation, "queued_s", lambda: queued * working_s)
    watch, found = saturation.Saturation(workers, 1000, 0), []
    for step in range(1, 126):
        working_s = max(step / 20 - 5, 0)
        found.append(watch.update(1000 + step / 20, used * working_s))
    assert (any(found[:110]), found[-1]) == (False, is_saturated)
