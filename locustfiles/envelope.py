"""Envelope echo: every user sends random payloads as fast as they come back.

python -m swarmproof.servers.envelope --port 9000
locust -f locustfiles/envelope.py --headless -u 20 -r 20 -t 10s --host tcp://127.0.0.1:9000
"""

from locust import constant, task

from swarmproof import EnvelopeUser


class Echo(EnvelopeUser):
    """A user that echoes random payloads without think time, with `--depth` requests in flight on one connection."""

    wait_time = constant(0)

    @task
    def echo(self) -> None:
        """Send one random payload and check its echo."""
        self.client.echo(self.random_payload())
