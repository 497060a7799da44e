"""A real server that never uses its cache again after a fault, and its fixed twin. Its log is the truth."""

import statistics
import sys

import pytest

from swarmproof.supervisor.search.summary import cost_cells
from swarmproof.supervisor.search.trial import SeriesTrial
from tests.support.real_runs import real_run

SERVER = """\
import http.server, signal, sys, time

delays_s = [0]
signal.signal(signal.SIGCONT, lambda *_: delays_s.append(float(sys.argv[2])))


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        began_s = time.monotonic()
        time.sleep(delays_s[-1])
        with open(sys.argv[3], "a") as log:
            print(time.monotonic() - began_s, file=log)
        self.send_response(204)
        self.end_headers()


http.server.ThreadingHTTPServer.request_queue_size = 128
http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""
SCRIPT = """\
from locust import FastHttpUser, between, task


class Visitor(FastHttpUser):
    wait_time = between(0.2, 0.8)

    @task
    def browse(self):
        self.client.get("/")
"""


@pytest.mark.parametrize(
    ("delay_s", "workers"),
    [
        pytest.param(0, 0, marks=pytest.mark.further, id="healthy"),
        pytest.param(0.5, 0, marks=pytest.mark.further, id="slow"),
        pytest.param(0.5, 2, marks=pytest.mark.extended, id="workers"),
    ],
)
def test_the_verdict_agrees_with_the_log(tmp_path, delay_s, workers) -> None:
    log, server, script = tmp_path / "access.log", tmp_path / "server.py", tmp_path / "visitor.py"
    server.write_text(SERVER)
    script.write_text(SCRIPT)
    command = f"{sys.executable} {server} {{port}} {delay_s} {log}"
    plan = {
        "target": [{"kind": "command", "name": "app", "command": command}],
        "load": {"locustfile": str(script), "host": "{app.url}", "users": 10, "spawn_rate": 10, "run_time": "16s"},
        "fault": [{"kind": "pause", "target": "app", "at": "5s", "for": "1s"}],
        "evidence": {"recovery_within_s": 4},
    }
    result = real_run(tmp_path, plan, rate=None, workers=workers)
    true_s = statistics.median(map(float, log.read_text().split()[-30:]))
    is_slow = true_s > 0.4
    assert (is_slow, result.returncode) == (bool(delay_s), int(is_slow))
    slowdowns = result.check("liveness")["evidence"]["recovery"]["slowdowns"]
    lasting_s = [slow["slow_s"] for slow in slowdowns if "after_s" not in slow]
    assert lasting_s == pytest.approx([true_s] * is_slow, abs=0.2)
    (outage,) = result.fields.outages
    assert (outage.not_recovered, outage.recovery_s is None) == (is_slow, is_slow)
    trial = SeriesTrial(number=1, label="", seed=1, directory=tmp_path, result=result.fields)
    assert ("stays slow" in cost_cells(trial)[0]) == is_slow
