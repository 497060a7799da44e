from locust import HttpUser, between, task

from swarmproof import Ledger

orders = Ledger(
    "orders", read=lambda client: [row["note"].removeprefix("ref-") for row in client.get("/orders").json()]
)


class Customer(HttpUser):
    wait_time = between(1, 3)

    @task
    def browse(self):
        self.client.get("/products")

    @task
    def buy(self):
        with orders.write() as ref:
            self.client.post("/orders", json={"product": 1, "note": f"ref-{ref}"})
