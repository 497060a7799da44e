"""A locustfile whose load is a shape of rates, as docs/guides/load.md shows it. The stages come from the test."""

import os

from locust import task

from swarmproof.load.api.rate_shape import RateShape
from swarmproof.load.process import always_record  # noqa: F401
from swarmproof.users.envelope.user import EnvelopeUser


class Echo(EnvelopeUser):
    @task
    def echo(self) -> None:
        self.client.echo(self.random_payload())


class Rush(RateShape):
    stages = os.environ.get("RATE_STAGES", "0..100 in 2s, 100 for 1s, 50 for 1s")
    users = 4
