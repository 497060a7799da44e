"""Whole runs against a server that logs every secret without its name. The truth is that log."""

import json
import re
import sys

import psutil
import pytest

from swarmproof.core.redaction.logs import UNSEARCHED
from tests.load.fleet.joining.machines import KEY, WITHIN_S
from tests.support.processes import wait_until

SECRET = re.compile(rb"zk9[0-9a-f]{24}")
SERVER = """
import http.server, os, re, sys

class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, log_message = "HTTP/1.1", lambda *_: None

    def do_POST(self):
        request = f"{self.path} {self.headers} {self.rfile.read(int(self.headers['Content-Length']))}"
        os.write(1, f"row ({', '.join(re.findall('zk9[0-9a-f]{24}', request))})\\n".encode())
        self.send_response(500 if "fails" in self.path else 200)
        self.send_header("Set-Cookie", "shop=zk9" + os.urandom(12).hex())
        self.send_header("Content-Length", "0")
        self.end_headers()

http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""
PLAN = f"""
[[target]]
kind = "command"
name = "app"
command = "{sys.executable} server.py {{port}}"

[load]
locustfile = "locustfile.py"
host = "http://127.0.0.1:{{app.port}}"
users = 3
run_time = "4s"

[thresholds]
fail_ratio = "< 1%"
"""
FAULT = '[[fault]]\nkind = "pause"\ntarget = "app"\nat = "3s"\nfor = "200ms"\n'
SCRIPT = """
import os, locust, swarmproof

def new():
    return "zk9" + os.urandom(12).hex()

def sign_up(user):
    for path in ("/works", "/works", "/fails"):
        user.client.post(f"{path}?token={new()}", json={"apiKey": new()}, headers={"X-Api-Key": new()}, name="sign up")

class Stock(locust.HttpUser):
    tasks, wait_time = [sign_up], locust.constant(0.2)

class Fast(locust.FastHttpUser):
    tasks, wait_time = [sign_up], locust.constant(0.2)

class Ours(swarmproof.FastHttpUser):
    tasks, wait_time = [sign_up], locust.constant(0.2)
"""
WITH_FILES = """
from pathlib import Path
DATA = Path(__file__).parent / "data"
accounts = swarmproof.Feed((DATA / "ACCOUNTS.CSV".lower()).resolve())
Ours.on_start = lambda _: (accounts.next(), (DATA / "body.json").read_text())
"""
HIDDEN_ROW = "row (***, ***, ***, ***)"


def start(machines, command, key=None, script=SCRIPT, plan=PLAN):
    machines.write("master", {"locustfile.py": script, "server.py": SERVER, "plan.toml": plan})
    if "--expect-workers" in command:
        command += f" --master-bind-port {machines.port}"
    return machines.start("master", f"swarmproof {command}", key)


def logged(machines):
    logs = machines.folder.glob("master/runs/latest/nodes/app*/log")
    return SECRET.findall(b"".join(log.read_bytes() for log in logs))


def quoted(machines, master):
    """Return all that the run has published, which has no secret."""
    run = machines.folder / "master/runs/latest"
    files = [file for file in run.rglob("*") if file.is_file() and "nodes" not in file.relative_to(run).parts]
    published = master.log().encode() + b"".join(file.read_bytes() for file in files)
    assert logged(machines)
    assert not SECRET.findall(published)
    assert not list(run.rglob("digests"))
    return published.decode(errors="replace")


@pytest.mark.extended
@pytest.mark.parametrize("options", ["", "--workers 2 --fast-requests"])
def test_log_lines_keep_all_but_the_secrets(machines, options):
    master = start(machines, f"run plan.toml {options}")
    assert master.wait(WITHIN_S) == 4
    text = quoted(machines, master)
    assert (HIDDEN_ROW in text, UNSEARCHED in text) == (True, False)


@pytest.mark.extended
def test_try_hides_them_too(machines):
    master = start(machines, "try plan.toml")
    assert master.wait(WITHIN_S) != 0
    assert HIDDEN_ROW in master.log()
    assert not SECRET.findall(master.log().encode())


@pytest.mark.further
def test_a_remote_worker_leaks_no_secret_and_gets_no_unread_file(machines):
    data = {"data/accounts.csv": "user\nann\n", "data/body.json": "", "data/dump.json": ""}
    machines.write("master", data | {".gitignore": "*.json"})
    machines.start("worker", f"swarmproof worker {machines.address}", KEY)
    master = start(machines, "run plan.toml --expect-workers 1", KEY, SCRIPT + WITH_FILES)
    wait_until(lambda: logged(machines), "the load", WITHIN_S)
    assert [file.name for file in machines.folder.glob("worker.tmp/**/data/*")] == ["body.json"]
    assert master.wait(WITHIN_S) == 4
    text, run = quoted(machines, master), machines.folder / "master/runs/latest"
    assert (HIDDEN_ROW in text, UNSEARCHED in text) == (True, False)
    assert set(data) < set((run / "worker-files.txt").read_text().split())
    assert not json.loads((run / "run.json").read_text())["load"].get("unsent_files")


@pytest.mark.extended
@pytest.mark.parametrize("is_killed", [False, True])
def test_lines_are_left_out_only_after_a_worker_is_lost(machines, is_killed):
    port, streams = machines.relay()
    worker = machines.start("worker", f"swarmproof worker 127.0.0.1:{port}")
    command = "run plan.toml --expect-workers 1 --workers 1 -t 10s"
    master = start(machines, command, script=SCRIPT.replace("/fails", "/works"), plan=PLAN + FAULT)
    wait_until(lambda: len(logged(machines)) > 300, "the load", WITHIN_S)
    for process in psutil.Process(worker.pid).children(recursive=True):
        if "--worker" in process.cmdline():
            (process.kill if is_killed else process.terminate)()
    assert master.wait(WITHIN_S) == (3 if is_killed else 0)
    text = quoted(machines, master)
    assert UNSEARCHED in text if is_killed else HIDDEN_ROW in text and UNSEARCHED not in text
    assert not any(map(SECRET.search, streams))
