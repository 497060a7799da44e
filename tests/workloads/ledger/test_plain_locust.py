"""Importing Ledger is all that a locustfile needs under plain `locust`."""

import json

import pytest

from swarmproof.records.run_directory import VERDICT_JSON
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.load.script.pages import pages
from tests.support.programs import LOCUST

SHOP = """
from swarmproof import Ledger
from pathlib import Path
import random
from locust import User, constant, task

random.seed(1)
orders = Ledger("orders", read=lambda client: Path("stored").read_text().split())

class Customer(User):
    abstract = True
    wait_time = constant(0.1)

    @task
    def order(self, file="stored"):
        with orders.write() as ref, self.environment.events.request.measure("FILE", "order"), open(file, "a") as out:
            out.write(ref + " ")

    def on_start(self):
        self.order()
        self.order("dropped")

    def on_stop(self):
        self.order()
"""
USERS = """
from pathlib import Path
import gevent
from locust import events
from locust.runners import WorkerRunner
import shop

class Buyer(shop.Customer): pass

def quit_after_orders(runner):
    while len(Path("stored").read_text().split()) < 20:
        gevent.sleep(0.1)
    runner.quit()

@events.test_start.add_listener
def limit(environment, **_):
    if not isinstance(environment.runner, WorkerRunner):
        gevent.spawn(quit_after_orders, environment.runner)
"""


@pytest.mark.extended
@pytest.mark.parametrize("options", [[], pytest.param(["--processes", "2"], marks=pytest.mark.extended)])
def test_counts_equal_the_files(tmp_path, options):
    (tmp_path / "shop.py").write_text(SHOP)
    (tmp_path / "buyers.py").write_text(USERS)
    (tmp_path / "stored").touch()
    # Locust runs shop.py again after buyers.py has imported it.
    arguments = ["-f", "buyers.py,shop.py", "--headless", "-u2", "-r9"]
    if options:
        port = str(free_ports(1)[0])
        options = [*options, "--master-bind-host", "127.0.0.1", "--master-bind-port", port, "--master-port", port]
    arguments += ["--run-dir", "run", *options]
    done = LOCUST.run(*arguments, cwd=tmp_path, timeout=120)
    assert (tmp_path / "run" / VERDICT_JSON).exists(), done.stderr
    checks = json.loads((tmp_path / "run" / VERDICT_JSON).read_text())["checks"]
    (counts,) = [check["evidence"] for check in checks if check["name"] == "ledger orders"]
    stored, dropped = (len((tmp_path / name).read_text().split()) for name in ("stored", "dropped"))
    assert (counts["acknowledged"], counts["lost"], done.returncode) == (stored + dropped, dropped, 1), done.stdout


UNDECIDED = """
from locust import User, constant, task
from swarmproof import invariant

@invariant
def stock():
    raise OSError("no database")

class Customer(User):
    wait_time = constant(0.1)

    @task
    def order(self):
        with self.environment.events.request.measure("FILE", "order"):
            pass
"""


@pytest.mark.extended
def test_an_unknown_verdict_sets_the_exit_code(tmp_path):
    (tmp_path / "locustfile.py").write_text(UNDECIDED)
    arguments = ["--headless", "-u1", "-t1", "--run-dir", "run"]
    done = LOCUST.run(*arguments, cwd=tmp_path, timeout=120)
    assert (json.loads((tmp_path / "run" / VERDICT_JSON).read_text())["verdict"], done.returncode) == ("unknown", 2)


BY_GET = """
from locust import HttpUser, constant, task
from swarmproof import Ledger

orders = Ledger("orders", read=lambda client: [])

class Customer(HttpUser):
    wait_time = constant(0.05)

    @task
    def order(self):
        with orders.write() as ref:
            self.client.get("/slow", headers={"Order": ref})
"""


@pytest.mark.extended
def test_a_write_by_get_is_unknown_and_names_the_remedy(tmp_path):
    (tmp_path / "shop.py").write_text(BY_GET)
    with pages() as address:
        arguments = ["-f", "shop.py", "--headless", "-t2", "-H", address]
        done = LOCUST.run(*arguments, "--run-dir", "run", cwd=tmp_path, timeout=120, text=False)
    checks = {one["name"]: one for one in json.loads((tmp_path / "run" / VERDICT_JSON).read_text())["checks"]}
    assert done.returncode == 2
    assert "ref.acknowledge()" in checks["ledger orders"]["reason"]
