"""Power cuts between rare writes, compared with the application's journal and the client's own log."""

import sys

import pytest

from swarmproof.core.exit_codes import EXIT_INVALID, EXIT_UNKNOWN, EXIT_VALID
from swarmproof.records.run.faults import read_faults
from swarmproof.records.run_directory import RunDirectory
from tests.support.components import require_disks
from tests.support.programs import swarmproof

APP = """
import os, sys, threading, time
from http.server import BaseHTTPRequestHandler, HTTPServer
port, how, path = sys.argv[1:]

def sync():
    with open(path, "ab") as file:
        os.fsync(file)

def sync_often():
    while how == "timer" and not time.sleep(0.2):
        sync()

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        body = open(path, "rb").read()
        self.send_response(200)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self):
        with open(path, "a") as file:
            print(self.path[1:], file=file)
        how == "before" and sync()
        self.do_GET()
        how == "after" and sync()

sync()
threading.Thread(target=sync_often, daemon=True).start()
HTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()
"""
SCRIPT = """
from locust import HttpUser, constant, task
from swarmproof import Ledger

notes = Ledger("notes", read=lambda client: client.get("/").text.split())

class Writer(HttpUser):
    wait_time = constant({pause_s})

    @task
    def write(self):
        with notes.write() as ref:
            if self.client.post(f"/{{ref}}", name="/ref").status_code == 200:
                with open("acknowledged", "a") as log:
                    print(ref, file=log)

class Reader(HttpUser):
    wait_time = constant(0.1)

    @task
    def read(self):
        self.client.get("/")
"""
PLAN = """
[[target]]
kind = "command"
name = "app"
command = "{python} -S app.py {{port}} {how} {path}"
data = "data"
[load]
locustfile = "script.py"
host = "http://127.0.0.1:{{app.port}}"
users = 2
run_time = "18s"
[[fault]]
kind = "power"
target = "app"
at = "2.5s"
restart_after = "1s"
[evidence]
recovery_within_s = 2
"""


@pytest.mark.extended
@pytest.mark.parametrize(
    ("how", "path", "pause_s", "code"),
    [
        ("before", "data/journal", 1, EXIT_VALID),
        ("before", "data/journal", 12, EXIT_VALID),  # the cut gives up waiting
        ("never", "data/journal", 1, EXIT_INVALID),
        ("after", "data/journal", 1, EXIT_INVALID),
        ("timer", "data/journal", 2, EXIT_INVALID),
        ("never", "journal", 1, EXIT_UNKNOWN),
    ],
)
def test_only_a_sync_before_the_reply_is_valid(tmp_path, how, path, pause_s, code):
    require_disks()
    (tmp_path / "data").mkdir()
    (tmp_path / "app.py").write_text(APP)
    (tmp_path / "script.py").write_text(SCRIPT.format(pause_s=pause_s))
    (tmp_path / "plan.toml").write_text(PLAN.format(python=sys.executable, how=how, path=path))
    done, run = swarmproof("run", "plan.toml", directory=tmp_path), RunDirectory(tmp_path / "runs/latest")
    print(done.stdout, done.stderr)
    lost = set((tmp_path / "acknowledged").read_text().split()) - set((tmp_path / path).read_text().split())
    assert (done.returncode, bool(lost)) == (code, code == EXIT_INVALID)
    assert read_faults(run)[0].figures["away_s"] >= 1
    if code == EXIT_UNKNOWN:
        assert "{data}" in run.read_json("verdict.json")["findings"][0]["next_step"]
