"""`explore` and `capacity` against a Kubernetes target, with their workers in the cluster."""

import json
from pathlib import Path

import pytest

from tests.supervisor.search.orders import command
from tests.systems.kubernetes.cases.order_service import PLAIN, manifests
from tests.systems.kubernetes.cluster import CONTEXT, NODE, apply, kubectl, objects

pytestmark = pytest.mark.kubernetes

ORDERS = """
from locust import HttpUser, constant, task
from swarmproof import Ledger

orders = Ledger("orders", read=lambda client: client.get("/orders").json())

class Customer(HttpUser):
    wait_time = constant(0.2)

    @task
    def buy(self):
        with orders.write() as ref:
            self.client.post("/orders", json={"ref": ref}, timeout=2)
"""


def write_plan(folder: Path, script: str, target: str, image: str) -> None:
    (folder / "locustfile.py").write_text(script)
    (folder / "plan.toml").write_text(
        f'[[target]]\nkind = "kubernetes"\ncontext = "{CONTEXT}"\n{target}\n'
        '[load]\nlocustfile = "locustfile.py"\nhost = "http://{web:80}"\nusers = 2\nworkers = 1\n'
        f'[load.kubernetes]\nimage = "{image}"\ncpu = "2m"\n'
    )


def test_explore_finds_the_orders_that_die_with_their_pod(image: str, python_image: str, tmp_path: Path) -> None:
    (tmp_path / "web.json").write_text(json.dumps(manifests(python_image)))
    write_plan(tmp_path, ORDERS, 'manifests = ["web.json"]', image)
    result = command(tmp_path, "explore", "plan.toml", "--kind=term", "--max-runs=3", "--fail-fast")
    healthy, faulty = result["rows"]
    assert (result["exit_code"], healthy["verdict"], faulty["service"]) == (1, "valid", "web"), result
    assert faulty["lost_writes"] > 0


def test_capacity_loads_an_existing_namespace(image: str, python_image: str, namespace: str, tmp_path: Path) -> None:
    apply(manifests(python_image), namespace)
    write_plan(tmp_path, PLAIN, f'namespace = "{namespace}"', image)
    result = command(tmp_path, "capacity", "plan.toml", "--threshold=p99 < 2s", "--max-users=2")
    assert (result["exit_code"], result["at_least"], result["capacity_users"]) == (0, True, 2), result
    assert 0 < result["capacity_per_s"] <= 2 / 0.2 + 1
    callers = {json.loads(line)["from"] for line in kubectl("logs", "deployment/web", namespace=namespace).splitlines()}
    assert callers
    assert NODE not in callers, "the load came from pods"
    assert not objects("jobs", namespace)
