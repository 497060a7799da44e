"""Visitors of `tests.users.http.servers.Pages`: tasks, and the same as a fixed mix for the engine."""

from locust import task

from swarmproof.load.process import always_record  # noqa: F401
from swarmproof.users.http import FastHttpUser, FixedRequest


class Visitor(FastHttpUser):
    engine_mix = {  # noqa: RUF012
        "/": 3,
        FixedRequest("POST", "/orders", "order", json={"item": 7}, expect={"method": "POST"}): 1,
        FixedRequest("GET", "/status?code=404", "absent", expect=404): 1,
    }

    def on_start(self) -> None:
        self.client.get("/cookie?name=session&value=7", name="log in")

    @task(3)
    def index(self) -> None:
        self.client.get("/")

    @task
    def order(self) -> None:
        self.client.post("/orders", json={"item": 7}, name="order", expect={"method": "POST"})

    @task
    def absent(self) -> None:
        self.client.get("/status?code=404", name="absent", expect=404)
