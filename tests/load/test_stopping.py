"""With a stop timeout, no task is cut off: a receive without an answer would leave a healthy queue undecided."""

import time

import gevent
import pytest
from locust import constant, task
from locust.env import Environment

from swarmproof import EnvelopeUser
from tests.support.processes import ServerProcess


@pytest.mark.further
def test_a_user_that_wakes_up_while_it_is_stopped_begins_no_task() -> None:
    steps: list[str] = []

    class Sleeper(EnvelopeUser):
        wait_time = constant(0.003)

        @task
        def work(self) -> None:
            steps.append("begin")
            gevent.sleep(0.003)
            steps.append("end")

    with ServerProcess("envelope") as server:
        environment = Environment(user_classes=[Sleeper], host=f"tcp://127.0.0.1:{server.port}", stop_timeout=20)
        runner = environment.create_local_runner()
        for attempt in range(30):
            runner.spawn_users({"Sleeper": 10})
            gevent.sleep(0.01 + attempt / 3000)
            gevent.spawn(time.sleep, 0.002)  # blocks the event loop, so that think times end together with the stop
            runner.stop_users({"Sleeper": 10})
        runner.quit()
    assert steps.count("begin") == steps.count("end") > 0
