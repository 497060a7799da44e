"""Users that ask before the load begins and after it has ended."""

from locust import task

from swarmproof.load.process import always_record  # noqa: F401
from swarmproof.users.envelope.user import EnvelopeUser


class Greeter(EnvelopeUser):
    def on_start(self) -> None:
        self.client.perform("hello", (0, b"x"))

    def on_stop(self) -> None:
        self.client.perform("goodbye", (0, b"x"))

    @task
    def ask(self) -> None:
        self.client.echo(b"x")
