"""A locustfile in which a refused write of a ledger makes the master fetch the pages of an invariant."""

from locust import HttpUser, constant, task

from swarmproof import Ledger, invariant
from tests.workloads.invariants.load import task_done

orders = Ledger("orders", read=lambda client: [], refused=[400])

invariant("reads")(lambda client: client.get("/sales").ok and client.get(f"/status/{200}").ok)
invariant("writes")(lambda client: client.post("/once").ok)


class Customer(HttpUser):
    wait_time = constant(0.1)

    @task
    def order(self) -> None:
        with orders.write() as ref:
            self.client.post("/status/400", json={"ref": ref})
        task_done(self)
