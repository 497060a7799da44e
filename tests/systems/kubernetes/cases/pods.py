"""What kubectl says about the pods of a run."""

import re
from pathlib import Path

from tests.support.processes import ROOT
from tests.systems.kubernetes.cluster import kubectl, objects
from tests.systems.kubernetes.target_runs import lines_of

ROLE = ROOT / "deploy/kubernetes/target-role.yaml"
PASSWORD = "tr0ub4dor-and-3-horses"
ORDERING = """
from locust import HttpUser, constant, task
from swarmproof import Ledger

notes = Ledger("notes", read=lambda client: client.get("/notes").text.split(), complete=True)

class Writer(HttpUser):
    wait_time = constant(0.2)

    @task
    def write(self):
        with notes.write() as ref:
            self.client.post("/notes", data=ref, headers={"Connection": "close"}, timeout=2)
"""


def created_by(output: str) -> str:
    return re.search(r"swarmproof-[0-9a-f]{10}", output)[0]


def pods_of(namespace: str, app: str) -> list[dict]:
    return objects("pods", namespace, f"--selector=app={app}")


def observed(folder: Path) -> set[tuple[str, str]]:
    return {(one["kind"], one["subject"]) for one in lines_of(folder, "observations.jsonl")}


def cluster_ip(namespace: str, name: str) -> str:
    return kubectl("get", "service", name, "--output=jsonpath={.spec.clusterIP}", namespace=namespace)
