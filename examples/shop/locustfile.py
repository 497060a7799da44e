"""Customers place orders. Every confirmed order must be stored once, and every stored order shipped once."""

import os

from locust import HttpUser, between, task
from locust.clients import HttpSession

from swarmproof import Ledger, invariant

THINK_SECONDS = float(os.environ.get("THINK_SECONDS", "0.5"))
TIMEOUT_SECONDS = float(os.environ.get("TIMEOUT_SECONDS", "30"))
ATTEMPTS = int(os.environ.get("ATTEMPTS", "1"))

orders = Ledger("orders", read=lambda client: client.get("/orders").json())
if within := os.environ.get("SHIPPED_WITHIN"):
    Ledger("shipments", follows=orders, within=within, read=lambda client: client.get("/shipments").json())


@invariant("stock plus sold is constant")
def stock_adds_up(client: HttpSession) -> None:
    stock = client.get("/stock").json()
    assert stock["units"] + stock["sold"] == 1_000_000, stock


class Customer(HttpUser):
    wait_time = between(0.5 * THINK_SECONDS, 1.5 * THINK_SECONDS)

    @task
    def buy(self) -> None:
        with orders.write() as ref:
            for _ in range(ATTEMPTS):
                response = self.client.post(
                    "/orders", json={"ref": ref}, headers={"Idempotency-Key": ref}, timeout=TIMEOUT_SECONDS
                )
                if response.status_code == 201:
                    break
