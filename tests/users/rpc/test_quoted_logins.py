"""A server that quotes a declared login puts it into no output."""

import sys

import pytest

from tests.support.real_runs import RealRun, count_in

SERVER = """
import json, os, re, sys
from websockets.sync.server import serve

def refuse(ws):
    if not ws.subprotocol:
        ws.send('0{"sid":"s"}')
    quoted = re.findall(r"Canary\\w+", ws.recv() + str(ws.request.headers))
    os.write(1, f"ERROR refused {' '.join(quoted)}\\n".encode())  # `print` could mix the lines of two threads
    if ws.subprotocol:
        ws.close(4403, f"graphql dislikes {' '.join(quoted)}"[:120])
    else:
        ws.send("44" + json.dumps({"message": f"socket dislikes {' '.join(quoted)}"}))

serve(refuse, "127.0.0.1", int(sys.argv[1]), select_subprotocol=lambda _, names: (names or [None])[0]).serve_forever()
"""

SCRIPT = """
from secrets import token_hex
from locust import constant, task
from swarmproof import GraphQLWebSocketUser, SocketIOUser

class Member(SocketIOUser):
    wait_time = constant(0.2)
    auth = {"user": {"token": "CanaryClass8k2m4x"}}

    @task
    def work(self):
        self.headers["Authorization"] = f"Bearer Canary{token_hex(8)}"
        self.client.call("work")

class Reader(GraphQLWebSocketUser):
    wait_time = constant(0.2)

    def connection_params(self):
        return {"headers": {"Authorization": f"Bearer Canary{token_hex(100)}"}}

    @task
    def work(self):
        self.client.call("{ work }")
"""


@pytest.mark.extended(keep=["0"])
@pytest.mark.parametrize("workers", [0, 2])
def test_a_refusal_that_quotes_the_login_is_redacted(tmp_path, workers):
    (tmp_path / "server.py").write_text(SERVER)
    (tmp_path / "script.py").write_text(SCRIPT)
    load = {"locustfile": str(tmp_path / "script.py"), "host": "ws://127.0.0.1:{app.port}", "users": 2}
    plan = {
        "target": [{"kind": "command", "name": "app", "command": f"{sys.executable} {tmp_path}/server.py {{port}}"}],
        "load": load | {"spawn_rate": 100, "workers": workers},
    }
    refusals = count_in(tmp_path / "runs/latest/nodes/app/log", "ERROR refused")
    with RealRun(tmp_path) as live:
        live.start(plan, rate=None, until_stopped=True)
        live.after(10, refusals)
        live.fault("kill app", for_s=0.1)
        live.wait_for_heals()
        live.after(4, refusals)
        result = live.stop()
    run = result.directory.path
    files = {path: path.read_bytes() for path in run.rglob("*") if path.is_file()}
    assert [path for path, data in files.items() if b"Canary" in data] == [run / "nodes/app/log"]
    assert "Canary" not in result.console
    assert b"socket dislikes *** ***" in files[run / "run.json"]
    assert b"graphql dislikes ***" in files[run / "run.json"]
    assert b"ERROR refused *** ***" in files[run / "report.html"]
