from locust import HttpUser, constant, task

from swarmproof import Ledger

orders = Ledger("orders", read=lambda client: client.get("/orders").json())


class Customer(HttpUser):
    wait_time = constant(0.05)

    @task
    def buy(self):
        with orders.write() as ref:
            self.client.post("/orders", data=ref)
