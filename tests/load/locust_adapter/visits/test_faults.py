"""Visitors with a ledger, while their server is killed."""

import sys
from pathlib import Path

import pytest

from swarmproof.judge.kinds import FEWER_USERS
from tests.load.locust_adapter.visits.orders_server import SERVER
from tests.support.real_runs import RealRun, count_in

SCRIPT = """
from locust import HttpUser, task
from swarmproof import Ledger, Load

orders = Ledger("orders", read=lambda client: client.get("/orders").json())

class Customer(HttpUser):
    load = Load(rate=10, fresh_session=True)

    def on_start(self):
        self.client.get("/login").raise_for_status()

    @task
    def buy(self):
        with orders.write() as ref:
            self.client.post("/buy", data=ref)
"""


@pytest.mark.extended
@pytest.mark.parametrize(("server", "exit_code"), [("healthy", 0), ("lossy", 1)])
def test_a_fault_explains_failed_logins_but_no_loss(tmp_path: Path, server: str, exit_code: int) -> None:
    plan = f"""
        target = [{{kind = "command", name = "app", command = "{sys.executable} {tmp_path}/app.py {{port}} {server}"}}]
        load = {{locustfile = "script.py"}}
    """
    for name, text in {"plan.toml": plan, "app.py": SERVER, "script.py": SCRIPT}.items():
        (tmp_path / name).write_text(text)
    served = count_in(tmp_path / "orders.log")
    with RealRun(tmp_path) as run:
        run.start("plan.toml", rate=None, until_stopped=True)
        run.after(40, served)
        run.fault("kill app", for_s=2)
        run.wait_for_heals()
        run.after(60, served)
        result = run.stop()
    (customers,) = result.check("load")["evidence"]["classes"]
    visits = customers["visits"]
    assert 0 < visits["ended_early"] <= visits["begun"] - served()
    assert (customers["gave_up"], result.returncode) == (0, exit_code)
    assert FEWER_USERS not in str(result.verdict)
