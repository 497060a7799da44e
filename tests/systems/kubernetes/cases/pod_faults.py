"""Runs with the faults that act inside pods."""

import json
import signal
from contextlib import contextmanager, suppress

import psutil

from tests.support.processes import wait_until
from tests.support.real_runs import RealRun
from tests.systems.kubernetes.cluster import CONTEXT, objects

LOCUSTFILE = """
from locust import FastHttpUser, constant, task
class Visitor(FastHttpUser):
    wait_time = constant(0.2)
    @task
    def visit(self):
        self.client.get("/call/db")
"""


def write_plan(folder, seconds, **target):
    folder.mkdir(exist_ok=True)
    (folder / "locustfile.py").write_text(LOCUSTFILE)
    target = {"kind": "kubernetes", "context": CONTEXT, "fault_image": "local/python:1", **target}
    table = "".join(f"{key} = {json.dumps(value)}\n" for key, value in target.items())
    load = 'locustfile = "locustfile.py"\nhost = "http://{web:8000}"\nusers = 2\n'
    load += f'run_time = "{seconds}s"\n' if seconds else ""
    (folder / "plan.toml").write_text(f"[[target]]\n{table}[load]\n{load}")


@contextmanager
def running(folder, *faults):
    with RealRun(folder, env={"PYTHONPATH": ""}) as run:  # it uses the installed wheel
        run.start("plan.toml", *(f"--fault={fault}" for fault in faults), rate=None)
        try:
            yield run
        finally:
            if run.main.running:
                kill_with_children(run.main)


def kill_with_children(parent):
    """The guard must not get the chance to help."""
    family = [psutil.Process(parent.pid), *psutil.Process(parent.pid).children(recursive=True)]
    for number in (signal.SIGSTOP, signal.SIGKILL):
        for process in family:
            with suppress(psutil.NoSuchProcess):
                process.send_signal(number)
    parent.wait()


def faults_in(folder):
    lines = [line for path in folder.glob("runs/*/faults.jsonl") for line in path.read_text().split("\n")[:-1]]
    return {record["kind"]: record for record in map(json.loads, lines)}


def wait_for_effect(folder, *kinds):
    wait_until(lambda: all(faults_in(folder).get(kind, {}).get("took_effect") for kind in kinds), kinds, 150)


def pods_of(app, namespace):
    return [pod for pod in objects("pods", namespace, f"-lapp={app}") if "deletionTimestamp" not in pod["metadata"]]
