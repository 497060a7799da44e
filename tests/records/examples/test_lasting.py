"""A restart leaves a server with blank pages, and with another cause behind the same error."""

import sys

import pytest

from swarmproof.records.examples.logs import read_example_logs
from swarmproof.records.examples.stored import read_examples
from swarmproof.records.run.run_info import read_run_info
from swarmproof.report.failures import failures_from
from tests.support.real_runs import RealRun, count_in

SERVER = """
import os, sys, uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

is_faulty = sys.argv[2] != "healthy"
is_broken = is_faulty and (os.path.exists("served") or sys.argv[2] == "broken")

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        status, body = 200, f"blank for {self.headers['Cookie'] or ''}".replace("session=", "") if is_broken else "form"
        if self.path == "/send" and is_faulty:
            status, body = 500, f"internal error, trace {uuid.uuid4()}"
            sys.stderr.write("foreign key\\n" if is_broken else "busy\\n")
        with open("served", "a") as log:
            log.write(f"{status}\\n")
        self.send_response(status)
        self.send_header("Set-Cookie", "session=tulip")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_):
        pass

ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""
SCRIPT = """
import locust, swarmproof

def page(user):
    with user.client.get("/send", catch_response=True) as reply:
        if reply.status_code == 500:
            reply.failure(reply.text)
    reply = user.client.get(f"/{type(user).__name__}")
    return reply.text if reply.status_code and reply.text else "form"

class Stock(locust.HttpUser):
    wait_time = locust.constant(0.3)

    @locust.task
    def edit(self):
        page(self).index("form")

class Fast(locust.FastHttpUser):
    wait_time = locust.constant(0.3)

    @locust.task
    def edit(self):
        page(self).index("form")

class Ours(swarmproof.FastHttpUser):
    wait_time = locust.constant(0.3)

    @locust.task
    def edit(self):
        page(self).index("form")
"""
USERS = 3


def run_with_restart(folder, mode, workers=0):
    (folder / "server.py").write_text(SERVER)
    (folder / "script.py").write_text(SCRIPT)
    target = {"kind": "command", "name": "app", "command": [sys.executable, "server.py", "{port}", mode]}
    plan = {"target": [target], "load": {"locustfile": "script.py"}}
    served = count_in(folder / "served")
    with RealRun(folder) as run:
        run.start(plan, users=USERS, rate=None, workers=workers, until_stopped=True)
        run.after(60, served)
        run.fault("kill app", for_s=1)
        run.wait_for_heals()
        run.after(160, served)
        return run.stop()


@pytest.mark.further
def test_a_server_that_recovers_has_no_example_of_an_exception(tmp_path):
    result = run_with_restart(tmp_path, "healthy")
    assert result.returncode == 0
    assert {(one.is_exception, one.exchange.reply) for one in read_examples(result.directory)} == {(False, "")}


@pytest.mark.parametrize(
    "workers", [pytest.param(0, marks=pytest.mark.extended), pytest.param(1, marks=pytest.mark.further)]
)
def test_what_a_restart_breaks_has_examples(tmp_path, workers):
    result = run_with_restart(tmp_path, "breaks", workers)
    assert result.returncode == 2
    examples, logs = read_examples(result.directory), read_example_logs(result.directory)
    lasting = [one for one in examples if one.exchange.status == "500" and one.is_after_heal]
    assert len(lasting) == 2
    assert all("foreign key" in [line.text for line in logs[one.at_ns]["app"]] for one in lasting)

    raised = {
        (one.operation.partition(".")[0], one.exchange.request, one.exchange.reply)
        for one in examples
        if one.is_exception
    }
    assert raised == {(name, f"GET /{name}", "blank for ***") for name in ("Stock", "Fast", "Ours")}
    assert result.check("user code")["evidence"]["began_at_fault"] == "kill app"
    assert "blank for ***" in " ".join(result.console.split())

    rows = [row for row in read_run_info(result.directory).load.errors if "trace" in row.error]
    (reason,) = failures_from(rows, (), ())
    assert len(rows) <= 6
    # The kill and the end can each cut off a request of every user.
    assert 0 <= count_in(tmp_path / "served", "500")() - reason.count <= 2 * USERS


@pytest.mark.extended
def test_an_exception_from_the_start_is_not_attributed_to_the_fault(tmp_path):
    result = run_with_restart(tmp_path, "broken")
    assert (result.returncode, "began_at_fault" in result.check("user code")["evidence"]) == (2, False)
