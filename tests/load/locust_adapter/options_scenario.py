"""A stock locustfile for test_common_options.py. With EXTENSION=1 it imports the extension, for plain `locust`."""

import os
import time

from locust import HttpUser, constant, tag, task

if os.environ.get("EXTENSION"):
    from swarmproof.load.process import always_record  # noqa: F401


class Visitor(HttpUser):
    wait_time = constant(0.05)

    @tag("good")
    @task
    def good(self) -> None:
        self.client.get("/good", name="=good")  # a spreadsheet would take this name for a formula

    @tag("missing")
    @task
    def missing(self) -> None:
        self.client.get("/missing")


class Finisher(HttpUser):
    """Its first task lasts until after the test has been told to stop."""

    @task
    def finish(self) -> None:
        self.client.get("/first")
        stopping: list[bool] = []
        self.environment.events.test_stopping.add_listener(lambda **_: stopping.append(True))
        while not stopping:
            self.client.get("/meanwhile")
            time.sleep(0.05)
        time.sleep(0.5)
        self.client.get("/last")
