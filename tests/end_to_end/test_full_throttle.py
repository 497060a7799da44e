"""Users without think time take their steps in turns (`Departures`), which must not mix up their writes."""

import pytest

from tests.end_to_end.counting_shop import ledgers_of, run_locust, shop  # noqa: F401

SCRIPT = """
import gevent
from locust import task
from swarmproof import FastHttpUser, Ledger

def reader(name):
    return lambda client: [order["ref"] for order in client.get("/" + name).json()]

ledgers = {name: Ledger(name, read=reader(name)) for name in ("healthy", "lossy")}
shared_body, finished = {}, []

class Customer(FastHttpUser):
    orders = 0

    @task
    def order(self):
        for name, ledger in ledgers.items():
            with ledger.write() as shared_body["ref"]:
                self.client.post("/" + name, json=shared_body)
        self.orders += 1
        if self.orders == 50:
            finished.append(self)
            if len(finished) == 4:
                gevent.spawn(self.environment.runner.quit)
            gevent.sleep(1000)
"""


@pytest.mark.further
def test_a_healthy_and_a_lossy_ledger_match_the_server(tmp_path, shop):  # noqa: F811
    (tmp_path / "locustfile.py").write_text(SCRIPT)
    code, run = run_locust(tmp_path, shop, "-u", "4", "-r", "4")
    assert [len({order["ref"] for order in orders}) for orders in shop.received.values()] == [200, 200]
    assert (code, ledgers_of(run)) == (1, {"ledger healthy": ("valid", 200, 0), "ledger lossy": ("invalid", 199, 40)})
