"""What late waking costs a user, and when that is recorded."""

import time

import gevent
import pytest
from locust import TaskSet, User, constant, constant_pacing
from locust.env import Environment

from swarmproof.load.locust_adapter.users import paced_wait, pacing_s
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.load.process.measuring import saturation
from swarmproof.load.scheduling.timing.pace import Pace
from swarmproof.load.tracking import own_lateness as module
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.own_lateness import LateWaking, PacedWait, own_lateness
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.user_life import TaskLane, UserLife, note_late_waking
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
@pytest.mark.parametrize("pacing_s", [0.1, 0], ids=["declared", "observed"])
def test_with_pacing_only_the_overrun_is_lost(monkeypatch, *, task_ms, late_ms, lanes, lost_ms, pacing_s):
    now_ms, waking, think_ms = 1000, LateWaking("Caller", pacing_s, PacedWait(0.99)), 90
    monkeypatch.setattr(module, "monotonic_ns", lambda: now_ms * MS)
    for _ in range(11):
        waking.begin_think_time(PacedWait(now_ms / 1000, think_ms / 1000))
        waking.add(late_ms * MS, lanes)
        now_ms += think_ms + late_ms + task_ms
        think_ms = max(100 - late_ms - task_ms, 0)
    assert overslept_ms() == pytest.approx(10 * lost_ms, abs=0.1)


def run_as_user(work, wait_time, pace):
    user = type("Caller", (User,), {"wait_time": wait_time, "pace": pace})(Environment())

    def run():
        state = greenlet_state(gevent.getcurrent())
        state.life = UserLife("Caller", {}, UserService.unrecorded(), lanes=1)
        state.lane, state.runs_tasks = TaskLane(waking=LateWaking("Caller", pacing_s(user), paced_wait(user))), True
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


def wrapped(wait_time):
    return lambda user: wait_time(user)  # noqa: PLW0108


@pytest.mark.parametrize(
    ("of_class", "of_user", "of_tasks", "is_lost"),
    [
        pytest.param(constant_pacing(10), None, constant(0.005), True, id="task set without the user's pacing"),
        pytest.param(constant(0), constant_pacing(0.005), None, True, id="overrun pacing of the instance"),
        pytest.param(constant(0), constant_pacing(10), None, False, id="pacing of the instance"),
        pytest.param(wrapped(constant_pacing(10)), None, None, False, id="wrapped pacing"),
        pytest.param(constant(1), None, constant_pacing(10), False, id="pacing of the task set"),
    ],
)
def test_the_wait_that_ran_decides_whether_lateness_is_made_up_for(monkeypatch, of_class, of_user, of_tasks, is_lost):
    monkeypatch.setattr(own_lateness, "is_saturated", True)
    monkeypatch.setattr(Pace, "think", lambda *_: None)

    def work(tasks):
        if of_user:
            tasks.user.wait_time = lambda: of_user(tasks.user)
        if of_tasks:
            tasks.wait_time = lambda: of_tasks(tasks)
        tasks.wait()
        time.sleep(0.04)
        note_late_waking(gevent.getcurrent(), 30 * MS)
        tasks.wait()

    run_as_user(work, of_class, Pace(follows_replies=bool(of_user)))
    assert overslept_ms() > 15 if is_lost else overslept_ms() == 0


def test_only_the_workers_of_one_host_share_its_cores():
    settings = RunSettings(worker_ids=["load_a_01", "load_a_02", "load_03"])
    assert [settings.workers_on(host) for host in ("load_a", "load", "late")] == [2, 1, 1]


def test_a_burst_at_the_start_is_no_saturation(monkeypatch):
    monkeypatch.setattr(saturation, "quota_of", lambda _: None)
    watch = saturation.Saturation(1, 1000, 0)
    assert [watch.update(1000 + busy_s, busy_s) for busy_s in (0.05, 0.5, 1)] == [False, False, True]


@pytest.mark.parametrize(
    ("workers", "used", "queued", "quota", "is_saturated"),
    [
        pytest.param(1, 0.95, 0, None, True, id="whole core"),
        pytest.param(1, 0.5, 0.5, None, False, id="busy machine"),
        pytest.param(3, 0.6, 0.4, None, True, id="shared cores"),
        pytest.param(3, 0.6, 0.1, None, False, id="workers with idle time"),
        pytest.param(3, 0.2, 0.8, None, False, id="workers on a busy machine"),
        pytest.param(1, 0.49, 0, 0.5, True, id="whole quota"),
        pytest.param(1, 0.3, 0, 0.5, False, id="part of the quota"),
        pytest.param(4, 0.49, 0, 2, True, id="shared quota"),
        pytest.param(1, 0.95, 0, 4, True, id="whole core of a large quota"),
    ],
)
def test_saturation_is_that_of_the_last_second(monkeypatch, *, workers, used, queued, quota, is_saturated):
    """The process is idle for five seconds, and then has these shares of the time."""
    working_s = 0
    monkeypatch.setattr(saturation, "queued_s", lambda: queued * working_s)
    monkeypatch.setattr(saturation, "quota_of", lambda _: quota)
    watch, found = saturation.Saturation(workers, 1000, 0), []
    for step in range(1, 126):
        working_s = max(step / 20 - 5, 0)
        found.append(watch.update(1000 + step / 20, used * working_s))
    assert (any(found[:110]), found[-1]) == (False, is_saturated)
