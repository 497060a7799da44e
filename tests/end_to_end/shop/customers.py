"""The shop's load."""

from locust import HttpUser, constant, task


class Customer(HttpUser):
    wait_time = constant(0.1)

    @task
    def buy(self) -> None:
        self.client.get("/visit")
        self.client.get("/order")
