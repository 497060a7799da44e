"""The state in the line agrees with what the service has logged, and `next` follows from it."""

import os
import sys
from pathlib import Path

import pytest

from swarmproof.records.store_activity import WAL
from swarmproof.report.hops.advice import advice_for
from swarmproof.report.hops.state import CpuLimitKind
from swarmproof.report.reading import read_contents
from swarmproof.report.topics.waiting import waiting_of
from tests.support.components import require, require_postgres
from tests.support.real_runs import real_run

pytestmark = [pytest.mark.extended, pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")]

SCRIPT = """
from locust import FastHttpUser, constant, task

class Visitor(FastHttpUser):
    wait_time = constant(0.05)

    @task
    def visit(self):
        self.client.get("/{way}")
"""
SERVER = [sys.executable, "-m", "gunicorn", "--bind={host}:{port}", "--no-control-socket"]
NODE = """require("http").createServer((_, reply) => {
    const used = () => process.cpuUsage().user + process.cpuUsage().system, began = used();
    while (used() - began < 50000);
    require("fs").appendFileSync(process.env.CPU_LOG, process.hrtime.bigint() + " " + (used() - began) / 1e6 + "\\n");
    reply.end("ok");
}).listen(+process.argv[2], "127.0.0.1");"""


def gunicorn(*options):
    return [*SERVER, f"--pythonpath={Path(__file__).parent}", *options, "working:application"]


def run(folder, way, command, *, users=16, limit="200ms", stores=(), env=None):
    (folder / "users.py").write_text(SCRIPT.format(way=way))
    env = {"CPU_LOG": str(folder / "cpu.log"), **(env or {})}
    plan = {
        "target": [*stores, {"kind": "command", "name": "app", "command": command, "env": env}],
        "load": {"locustfile": str(folder / "users.py"), "host": "http://{app.host}:{app.port}", "spawn_rate": users},
    }
    result = real_run(folder, plan, "--threshold", f"p95 < {limit}", "--run-time", "8s", users=users, rate=None)
    return result, waiting_of(read_contents(result.directory))


def logged_cores(folder, rows):
    calls = (line.split() for line in (folder / "cpu.log").read_text().splitlines())
    used_s = sum(float(used) for at, used in calls if any(row.begin_ns <= int(at) < row.end_ns for row in rows))
    return used_s / sum(row.length_s for row in rows)


@pytest.mark.parametrize("name", ["worker", "threads", "children", "pinned", "node"])
def test_the_cpu_use_is_that_of_the_log(tmp_path, name):
    (tmp_path / "app.js").write_text(NODE)
    core = str(max(os.sched_getaffinity(0)))
    way, command, limit = {
        "worker": lambda: ("compute", gunicorn(), CpuLimitKind.THREAD),
        "threads": lambda: ("compute", gunicorn("--threads=8"), CpuLimitKind.PROCESS),
        "children": lambda: ("child", [require("taskset"), "-c", core, *gunicorn("--workers=3")], CpuLimitKind.CORES),
        "pinned": lambda: ("compute", [require("taskset"), "-c", core, *gunicorn("--workers=3")], CpuLimitKind.CORES),
        "node": lambda: ("", [require("node"), str(tmp_path / "app.js"), "{port}"], CpuLimitKind.THREAD),
    }[name]()
    result, waiting = run(tmp_path, way, command)
    assert waiting.service == "app"
    assert waiting.cpu.limit in (limit, CpuLimitKind.MACHINE)  # other tests may be running
    assert waiting.cpu.cores == pytest.approx(logged_cores(tmp_path, waiting.rows), abs=0.12)
    assert advice_for(waiting) in result.fields.next_steps[0]


def test_a_worker_that_sleeps_gets_no_clause_about_the_cpu(tmp_path):
    result, waiting = run(tmp_path, "sleep", gunicorn())
    assert (waiting.service, waiting.cpu) == ("app", None)
    assert "workers" in result.fields.next_steps[0]


def test_with_enough_workers_there_is_no_line(tmp_path):
    result, waiting = run(tmp_path, "sleep", gunicorn("--threads=16"), limit="600ms")
    assert (result.returncode, waiting) == (0, None)


def test_commits_wait_for_the_write_ahead_log(tmp_path):
    require_postgres()
    settings = {"commit_delay": 2000, "commit_siblings": 0}  # a disk that takes 2 ms, whatever this machine has
    db = {"kind": "postgres", "name": "db", "settings": settings}
    result, waiting = run(tmp_path, "commit", gunicorn("--threads=8"), users=8, stores=[db], env={"DB": "{db.url}"})
    assert (waiting.service, next(iter(waiting.active))) == ("db", WAL)
    assert sum(waiting.active.values()) == pytest.approx(8, abs=2.5)
    assert advice_for(waiting) in result.fields.next_steps[0]
