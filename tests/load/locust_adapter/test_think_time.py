"""The think time after a task is distinguished from a wait within one."""

import gevent
import pytest
from gevent.event import Event
from gevent.pool import Group
from locust import User, constant
from locust.env import Environment

from swarmproof.load.locust_adapter.users import is_between_tasks


@pytest.mark.parametrize(
    ("work", "is_between"), [(lambda _: None, True), (User.wait, False), (lambda _: gevent.sleep(600), False)]
)
def test_only_a_user_whose_task_has_returned_is_between_tasks(work, is_between):
    begun = Event()

    def run_task(user):
        begun.set()
        work(user)

    user = type("Reader", (User,), {"wait_time": constant(600), "tasks": [run_task]})(Environment())
    greenlet = user.start(Group())
    try:
        assert begun.wait(60)
        assert is_between_tasks(greenlet) == is_between
    finally:
        greenlet.kill()
