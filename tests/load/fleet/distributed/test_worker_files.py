"""A worker that has only a copy of some of the project's files, as in a pod, and a final read that TLS would hide."""

import json
import subprocess
import sys
from contextlib import closing

import pytest

from swarmproof.load.startup.jobs import COPY_VARIABLE, LOCUST_PROGRAM
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.programs import SWARMPROOF_CLI, module

SCRIPT = """
import gevent, glob, os
from pathlib import Path
from locust import User, constant, events, task
from swarmproof import Ledger, invariant

NEGATIVE = "negative" + os.extsep + "txt"
refs = Ledger("refs", read=lambda client: Path("refs").read_text().split() if Path("refs").exists() else [])

class Visitor(User):
    wait_time = constant(60)
    host = "http://127.0.0.1:1"

    @task
    def look(self):
        glob.glob("more/*.txt"), list(Path("cases").glob("*.url")), os.listdir("listed"), os.path.exists("flag")
        glob.glob("sent/*.txt"), list(Path("sent").glob("*.txt")), os.path.exists("nowhere")
        with open(NEGATIVE, "a") as file:
            file.write("x")
        with refs.write() as ref, open("refs", "a") as file:
            print(ref, file=file)
            self.environment.events.request.fire(request_type="PUT", name="a", response_time=1, response_length=0)
        self.environment.runner.send_message("done")

@events.init.add_listener
def end_after_one_task(environment, **_):
    if environment.runner:
        environment.runner.register_message("done", lambda **_: gevent.spawn(environment.runner.quit))

invariant("looks")(lambda: not os.path.exists(NEGATIVE))
invariant("matches")(lambda: not glob.glob("neg*"))
invariant("names")(lambda: os.system("test -e negative.txt") != 0)
invariant("unrelated")(lambda: os.path.exists("sent/a.txt"))
"""
UNSENT = ["cases/a.url", "flag", "listed/b", "more/a.txt"]
TLS_CLIENT = """
from gevent import monkey; monkey.patch_all()
import socket, ssl, struct, sys, gevent

def serve(resets):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("cert", "key")
    with context.wrap_socket(listener.accept()[0], server_side=True) as server:
        server.recv(1)
        server.sendall(b"body")
        server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", resets, 0))

listener = socket.create_server(("127.0.0.1", 0))
for resets in (False, True):
    gevent.spawn(serve, resets)
    client = ssl._create_unverified_context().wrap_socket(socket.create_connection(listener.getsockname()))
    client.sendall(b"?")
    try:
        print(client.makefile("rb").read().decode())
    except ConnectionResetError:
        print("reset")
"""


@pytest.mark.extended
def test_files_that_were_not_sent_or_not_fetched_do_not_pass(tmp_path):
    here, copy, sent = tmp_path / "here", tmp_path / "copy", ["locustfile.py", "sent/a.txt", "listed/a"]
    for file in [*(here / name for name in (*sent, *UNSENT, "sent/a.md")), *(copy / name for name in sent)]:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(SCRIPT)
    port = str(free_ports(1)[0])
    worker = module(LOCUST_PROGRAM).under("env", "-C", copy)
    master = ["run", "locustfile.py", "-u", "1", "-t", "60s"]
    master += ["--expect-workers", "1", "--master-bind-port", port]
    with closing(worker.start("--worker", "--master-port", port, env={COPY_VARIABLE: str(copy)})):
        done = SWARMPROOF_CLI.run(*master, cwd=here, timeout=90)
    assert done.returncode == 2, done.stdout + done.stderr
    info, verdict = (json.loads((here / "runs/latest" / name).read_text()) for name in ("run.json", "verdict.json"))
    assert set(info["load"]["unsent_files"]) - {"cases"} == set(UNSENT)
    assert info["load"]["unfetched_files"] == ["negative.txt", "refs"]
    outcomes = {one["name"]: one["outcome"] for one in info["invariants"]}
    assert outcomes == {"looks": "blind", "matches": "blind", "names": "blind", "unrelated": "held"}
    checks = {one["name"]: one for one in verdict["checks"]}
    assert checks["generator"]["verdict"] == "unknown"
    assert any("negative.txt" in text for text in verdict["not_checked"])
    assert any("reads refs" in one["reason"] for one in checks.values())


@pytest.mark.extended
def test_a_reset_under_tls_is_an_error_and_an_orderly_end_is_not(tmp_path):
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out cert -subj /CN=a"
    subprocess.run(request.split(), cwd=tmp_path, capture_output=True, check=True)
    output = subprocess.check_output([sys.executable, "-c", TLS_CLIENT], cwd=tmp_path, text=True, timeout=60)
    assert output.split() == ["body", "reset"]
