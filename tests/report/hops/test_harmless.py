"""The recording of hops never changes a verdict, and needs no privilege."""

import os
import sys
from importlib import import_module
from operator import attrgetter

import pytest

from swarmproof.records.hops import HOPS_JSONL, Hop, read_hops
from swarmproof.records.run.traffic import LOAD, read_traffic
from tests.support import jobs
from tests.support.processes import ROOT
from tests.support.real_runs import RealRun, count_in

pytestmark = [pytest.mark.extended, pytest.mark.skipif(sys.platform != "linux", reason="needs sock_diag")]

SCRIPT = """
from locust import FastHttpUser, task

class Visitor(FastHttpUser):
    @task
    def visit(self):
        self.client.get("/users.py")
"""
SERVER = ["sh", "-c", f"exec {sys.executable} -m http.server --bind 127.0.0.1 {{port}} 2>>app.log"]
PLAN = {
    "target": [{"kind": "command", "name": "app", "command": SERVER}],
    "load": {"locustfile": "users.py", "host": "{app.url}"},
}


def start(run, *arguments, **options):
    (run.folder / "users.py").write_text(SCRIPT)
    run.start(PLAN, "--tolerate=lag", *arguments, users=4, until_stopped=True, **options)


def serve(run):
    """The load lasts for several readings and rows."""
    run.after(100, count_in(run.folder / "app.log", "GET /users.py"))


def assert_as_usual(directory):
    """traffic.json has the calls that the server has logged."""
    traffic = read_traffic(directory)
    assert not traffic.unobserved
    assert sum(burst.connections for flow in traffic.flows for burst in flow.sent) >= 90


def planting(module, name, folder):
    """Return the environment in which this function raises."""
    function = attrgetter(name)(import_module(module))
    return {
        "PYTHONPATH": os.pathsep.join((str(ROOT / "tests/end_to_end/planted/hook"), str(ROOT))),
        "PLANTED": f"{module}:{function.__name__}:{function.__code__.co_firstlineno}",
        "PLANTED_CALLS": str(folder / "calls"),
    }


@pytest.mark.parametrize(
    ("module", "name"),
    [
        ("supervisor.watch.hops.connections", "ObservedConnection.count"),
        ("supervisor.watch.hops.counting", "HopCounter.__init__"),
        ("supervisor.watch.hops.counting", "HopCounter.end_reading"),
        ("supervisor.watch.hops.watch", "HopFinder.update"),
        ("supervisor.watch.hops.watch", "_callers"),
        ("supervisor.watch.hops.stores", "StorePoller.start"),
        ("records.hops", "HopLog.append"),
    ],
)
def test_an_error_only_makes_the_hops_unavailable(tmp_path, module, name):
    with RealRun(tmp_path, env=planting(f"swarmproof.{module}", name, tmp_path)) as run:
        start(run)
        serve(run)
        result = run.stop()
    assert (tmp_path / "calls").exists()
    assert result.returncode == 0
    assert_as_usual(result.directory)
    record = read_hops(result.directory)
    assert record.layout.unavailable
    assert not record.rows


@pytest.mark.parametrize("damage", ["unwritable", "garbage"])
def test_a_damaged_file_only_makes_the_hops_unavailable(tmp_path, damage):
    with RealRun(tmp_path) as run:
        start(run)
        serve(run)
        path = run.directory.file(HOPS_JSONL)
        if damage == "garbage":
            path.write_bytes(b"\xff{\n" + path.read_bytes())
        else:  # also for root
            (tmp_path / "folder").mkdir()
            (tmp_path / "link").symlink_to(tmp_path / "folder")
            (tmp_path / "link").replace(path)
        serve(run)
        result = run.stop()
    assert result.returncode == 0
    assert_as_usual(result.directory)
    assert read_hops(result.directory).layout.unavailable


@jobs.also_as_root
def test_each_test_in_the_web_ui_has_its_own_rows(tmp_path):
    directories = []
    with RealRun(tmp_path) as run:
        start(run, web=True)
        for _ in range(2):
            run.swarm(4)
            serve(run)
            run.press("stop")
            run.wait_for(lambda: "exit" in run.read_json("run.json"), "the verdict")
            directories.append(run.directory)
        assert run.finish().returncode == 0
    first, second = map(read_hops, directories)
    assert first.rows[-1].end_ns <= second.rows[0].begin_ns
    for directory, record in zip(directories, (first, second), strict=True):
        assert_as_usual(directory)
        calls = sum(row.hops[hop].calls_per_s * row.length_s for row in record.rows for hop in row.hops)
        assert 50 <= calls <= count_in(tmp_path / "app.log")() - 50
        assert Hop(LOAD, "app") in {hop for row in record.rows for hop in row.hops}
