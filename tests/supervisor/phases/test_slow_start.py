"""Faults wait for a system that listens before it can serve."""

import sys

import pytest

from swarmproof import run_plan
from swarmproof.judge.outages.baseline import Counts
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.phases.slow_start import BASELINE_S, FIRST_SUCCESS_WITHIN_S, SlowStart

SERVER = """
import http.server, pathlib, sys, time

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        first = pathlib.Path(sys.argv[2], "first-request")
        if not first.exists():
            first.touch()
        self.send_response(200 if time.time() > first.stat().st_mtime + 6 else 503)
        self.end_headers()

http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""
VISITOR = """
from locust import HttpUser, constant, task

class Visitor(HttpUser):
    wait_time = constant(0.2)

    @task
    def home(self):
        self.client.get("/")
"""
PLAN = f"""
[[target]]
kind = "command"
name = "app"
command = "{sys.executable} app.py {{port}} {{data}}"
[load]
locustfile = "visitor.py"
users = 4
[evidence]
recovery_within_s = 2
"""


@pytest.mark.parametrize(
    ("failed", "works_from_s", "waits_s"),
    [(3, 0, 0), (0, 99, 0), (3, 7, 7 + BASELINE_S), (3, FIRST_SUCCESS_WITHIN_S + 2, FIRST_SUCCESS_WITHIN_S)],
    ids=["works", "nothing-ended", "late", "too-late"],
)
def test_faults_wait_once_and_for_a_limited_time(failed, works_from_s, waits_s):
    now_s = 0
    start = SlowStart(lambda: Counts(int(now_s >= works_from_s), failed), lambda: now_s)
    waiting = []
    while now_s < 60:
        waiting += [now_s] if start.why_faults_wait() else []
        now_s += 1
    assert waiting == list(range(int(waits_s)))


@pytest.mark.extended
@pytest.mark.parametrize(("options", "code"), [({}, 0), ({"run_time": "14s"}, 2)], ids=["waits", "fixed-run-time"])
def test_a_kill_that_is_due_before_the_first_success(tmp_path, options, code):
    for name, text in {"app.py": SERVER, "visitor.py": VISITOR, "plan.toml": PLAN}.items():
        (tmp_path / name).write_text(text)
    faults = ["kill app @4s restart 0.2s"]
    options = options | {"tolerate": ["failures"]}  # those before the first success
    result = run_plan(tmp_path / "plan.toml", faults=faults, out=tmp_path / "runs", timeout=200, **options)
    assert result.exit_code == code, result.output
    (kill,) = read_faults(RunDirectory.open(tmp_path / "runs/latest"))
    assert (kill.elapsed_s > 6 + BASELINE_S) == (code == 0)
