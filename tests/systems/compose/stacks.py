"""Runs of a compose file, and what they leave in the engine."""

from contextlib import contextmanager

from tests.support.processes import wait_until
from tests.support.programs import SWARMPROOF
from tests.systems.compose.engine import SLOWLY, docker, inventory

LOCUSTFILE = """
from locust import HttpUser, constant, task

class Reader(HttpUser):
    wait_time = constant(0.1)

    @task
    def read(self):
        self.client.get("/", timeout=2)
"""
PLAN = """
[[target]]
kind = "compose"
%s
[load]
locustfile = "locustfile.py"
host = "http://{web:8080}"
users = 2
run_time = "580s"
"""


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text)


def everything():
    return inventory(), sorted(docker("images", "--all", "--format={{.ID}}={{.Repository}}:{{.Tag}}").split())


def ours(service):
    return docker("ps", "-aq", "-f", "label=swarmproof.run", "-f", f"label=com.docker.compose.service={service}")


@contextmanager
def running(plan, folder):
    with (folder / "output").open("w") as output:
        run = SWARMPROOF.popen("run", plan, cwd=folder, stdout=output, stderr=output, start_new_session=True)
    try:
        yield run
    finally:
        run.terminate()
        run.wait()
        print((folder / "output").read_text())


def wait_for_load(run, folder):
    wait_until(lambda: run.poll() is not None or " users " in (folder / "output").read_text(), "the load", **SLOWLY)
    assert run.poll() is None
