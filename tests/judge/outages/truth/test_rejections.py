"""A server that stops serving a request without a fault: its status says whom it blames."""

import http.server
import json
import threading
import time

import pytest

from swarmproof import run_plan
from swarmproof.judge.kinds import LASTING_OUTAGE, OPEN_OUTAGE

VISITOR = """
from locust import constant, task
from {} import {} as Base

class Visitor(Base):
    wait_time = constant(0.1)

    @task
    def comment(self):
        self.client.post("/comments")
"""
PLAN = '[load]\nlocustfile = "visitor.py"\nusers = 3\nrun_time = "7s"\n[evidence]\nrecovery_within_s = 2\n'


@pytest.mark.extended
@pytest.mark.parametrize(
    ("client", "workers", "status", "kind"),
    [
        ("locust.HttpUser", 0, 403, OPEN_OUTAGE),
        ("locust.FastHttpUser", 1, 429, OPEN_OUTAGE),
        ("swarmproof.FastHttpUser", 0, 429, OPEN_OUTAGE),
        ("swarmproof.FastHttpUser", 0, 500, LASTING_OUTAGE),
    ],
)
def test_requests_that_fail_from_some_time_on(tmp_path, client, workers, status, kind):
    times = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            times.append(time.monotonic())
            self.send_response(201 if times[-1] < times[0] + 2 else status)
            self.send_header("Content-Length", "0")
            self.send_header("Connection", "close")
            self.end_headers()

    (tmp_path / "visitor.py").write_text(VISITOR.format(*client.split(".")))
    (tmp_path / "plan.toml").write_text(PLAN)
    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        host = f"http://127.0.0.1:{server.server_port}"
        result = run_plan(tmp_path / "plan.toml", host=host, workers=workers, out=tmp_path / "runs", timeout=200)
        server.shutdown()
    findings = json.loads((result.directory / "verdict.json").read_text())["findings"]
    assert (result.exit_code, findings[0]["kind"]) == (2 if kind == OPEN_OUTAGE else 1, kind), result.output
