"""Users as Locust has them, beside one of ours, and an event that is fired by hand. PAGES and ENVELOPE are where."""

import os

from locust import FastHttpUser, HttpUser, constant, task

from swarmproof.load.process import always_record  # noqa: F401
from swarmproof.users.envelope.user import EnvelopeUser


class Page(HttpUser):
    host = os.environ["PAGES"]
    wait_time = constant(0.01)

    @task
    def read(self) -> None:
        self.client.get("/slow")

    @task
    def by_hand(self) -> None:
        self.environment.events.request.fire(
            request_type="own", name="thing", response_time=1234.5, response_length=0, exception=None, context={}
        )


class Fast(FastHttpUser):
    host = os.environ["PAGES"]
    wait_time = constant(0.01)

    @task
    def read(self) -> None:
        self.client.get("/missing")


class Echo(EnvelopeUser):
    host = os.environ["ENVELOPE"]
    wait_time = constant(0.01)

    @task
    def echo(self) -> None:
        self.client.echo(b"hello")
