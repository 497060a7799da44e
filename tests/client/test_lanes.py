"""`--stop-timeout` covers every lane of a user with `--depth`."""

from argparse import Namespace

import gevent
import pytest
from gevent.event import Event
from locust import constant, task
from locust.env import Environment

from swarmproof import EnvelopeUser


@pytest.mark.parametrize("first_lane", ["thinks", "works"])
@pytest.mark.parametrize(
    ("stop_timeout_s", "task_s", "is_finished"), [(30, 0.2, True), (0.2, 600, False), (0, 600, False)]
)
def test_a_further_lane_gets_the_stop_timeout(first_lane, stop_timeout_s, task_s, is_finished):
    has_begun, finished = Event(), []

    class Caller(EnvelopeUser):
        wait_time = constant(600)

        @task
        def call(self):
            if self.lane_greenlet is not None:
                has_begun.set()
                gevent.sleep(task_s)
                finished.append(self)
            elif first_lane == "works":
                gevent.sleep(0.1)

    options = Namespace(depth=2, headless=True)
    environment = Environment(
        user_classes=[Caller], host="tcp://127.0.0.1:1", parsed_options=options, stop_timeout=stop_timeout_s
    )
    runner = environment.create_local_runner()
    with gevent.Timeout(60):
        runner.spawn_users({"Caller": 1})
        has_begun.wait()
        runner.stop_users({"Caller": 1})
        runner.quit()
    assert (bool(finished), runner.user_count) == (is_finished, 0)
