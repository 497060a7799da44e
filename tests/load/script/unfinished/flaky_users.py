"""Every tenth `GET /flaky` fails, within the task `pay`, the sequence `Journey` and the group `cart`."""

from locust import HttpUser, SequentialTaskSet, constant, task

from swarmproof import group


class Journey(SequentialTaskSet):
    @task
    def look(self):
        with group("shelf"):
            self.client.get("/fine")

    @task
    def pay(self):
        with group("cart"):
            self.client.get("/flaky")


class Shopper(HttpUser):
    wait_time = constant(0.05)
    tasks = (Journey,)
