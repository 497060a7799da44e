"""Waits for a connection count in response times, compared with a server's known delays."""

import sys
from pathlib import Path

import pytest

from swarmproof.records.measurements.latency import LatencyStore
from tests.support.processes import Process
from tests.support.real_runs import RealRun, real_run

OPENING_S, LOGIN_S = 1.0, 0.5
READY_S = OPENING_S + LOGIN_S
BASE = """
import json, os, time
import locust
from locust import constant, task
from swarmproof import EnvelopeUser, F00DUser, FastHttpUser, JsonRpcUser, Load, WebSocketClientUser, group

ENVELOPE, F00D, HTTP, RPC = (f"127.0.0.1:{port}" for port in os.environ["PORTS"].split())
FRESH = os.environ.get("FRESH") == "True"
ONCE = Load(rate="1 for 1s", fresh_session=FRESH)

class Rpc(JsonRpcUser):
    abstract = True
    host = f"ws://{RPC}"
    load = ONCE

    def call(self, method):
        self.client.call(method, name=f"{type(self).__name__} {method}", expect=True)

class LoggedIn(Rpc):
    abstract = True

    def on_connect(self):
        self.call("login")
"""
ALL_KINDS = """
class Member(LoggedIn):
    @task
    def visit(self):
        with group("visit"):
            time.sleep(1)
            self.call("first")
        self.call("second")

class Guest(Rpc):
    @task
    def visit(self):
        self.call("first")

class Returning(LoggedIn):
    @task
    def visit(self):
        self.call("bye")
        time.sleep(1)
        self.client.connect()
        self.call("explicit")
        self.client.close()
        self.call("implicit")

class Notifier(Rpc):
    @task
    def visit(self):
        self.client.notify("hello")
        self.client.notify("hello")
        self.call("first")
        self.call("second")

class Listener(LoggedIn):
    @task
    def visit(self):
        self.client.listen(0.1)

class Closed(LoggedIn):
    load = Load(users=1, iterations=1, fresh_session=FRESH)

    @task
    def visit(self):
        self.call("first")
        self.client.close()
        time.sleep(1)
        self.client.connect()
        self.call("explicit")
        self.call("second")

class Library(WebSocketClientUser):
    host = f"ws://{RPC}"
    load = ONCE

    def on_start(self):
        self.socket = self.client.connect(name="first")

    @task
    def visit(self):
        self.socket.send(json.dumps({"id": 1, "method": "first"}))
        self.socket.recv()

class Sender(EnvelopeUser):
    host = f"tcp://{ENVELOPE}"
    load = ONCE

    def on_connect(self):
        self.client.request(b"login", "login")

    @task
    def visit(self):
        self.client.echo(b"first")

class Lamp(F00DUser):
    host = f"tcp://{F00D}"
    load = ONCE

    @task
    def visit(self):
        self.toggle()

class Browser(FastHttpUser):
    host = f"http://{HTTP}"
    load = ONCE

    @task
    def visit(self):
        self.client.get("/ours")

class Stock(locust.HttpUser):
    host = f"http://{HTTP}"
    load = ONCE

    @task
    def visit(self):
        self.client.get("/stock")
"""
EXPECTED_S = {
    "jsonrpc Member login": READY_S,
    "jsonrpc Member first": READY_S,
    "jsonrpc Member second": 0,
    "jsonrpc Guest first": OPENING_S,
    "jsonrpc Returning explicit": READY_S,
    "jsonrpc Returning implicit": READY_S,
    "jsonrpc Notifier first": OPENING_S,
    "jsonrpc Notifier second": 0,
    "jsonrpc Listener login": READY_S,
    "jsonrpc Closed first": READY_S,
    "jsonrpc Closed explicit": READY_S,
    "jsonrpc Closed second": 0,
    "websocket first": OPENING_S,
    "envelope echo": READY_S,
    "f00d toggle": OPENING_S,
    "GET /ours": OPENING_S,
    "GET /stock": OPENING_S,
}


@pytest.fixture
def env():
    server = Process(
        [sys.executable, str(Path(__file__).with_name("slow_login_server.py")), f"{OPENING_S}", f"{LOGIN_S}"]
    )
    try:
        yield {"PORTS": server.read_line(30)}
    finally:
        server.close()


@pytest.mark.further
@pytest.mark.extended(keep=["True-0"])
@pytest.mark.parametrize(("is_fresh", "workers"), [(True, 0), (False, 0), (True, 2)])
def test_each_wait_counts_once_in_the_request_that_it_delayed(tmp_path, env, is_fresh, workers):
    (tmp_path / "script.py").write_text(BASE + ALL_KINDS)
    limits = ["--threshold", "max{Guest first} < 500ms", "--tolerate", "lag"]
    result = real_run(tmp_path, "script.py", *limits, rate=None, workers=workers, env=env | {"FRESH": str(is_fresh)})
    assert result.check("thresholds")["verdict"] == "missed"
    store = LatencyStore.load(result.directory)
    for name, expected_s in EXPECTED_S.items():
        times = store.histogram(name)
        # Counting an opening twice, or a sleep of the script, would add a second.
        assert expected_s * 0.99 <= times.max_us / 1e6 < expected_s + 0.9, name
    assert result.fields.requests["jsonrpc connect"].count >= 6
    assert result.fields.metrics["visit"].max >= (READY_S + 1) * 990


@pytest.mark.further
def test_visits_that_are_stopped_while_they_connect_count_in_an_unnamed_limit(tmp_path, env):
    script = """
class Member(LoggedIn):
    host = f"ws://{RPC}/frozen"
    load = Load(rate="2 for 2s", fresh_session=True, stop_timeout="4s")

    @task
    def visit(self):
        self.call("first")
"""
    (tmp_path / "script.py").write_text(BASE + script)
    options = ["--threshold", "max < 3500ms", "--connect-deadline", "30", "--tolerate", "lag"]
    with RealRun(tmp_path, env=env) as run:
        run.start("script.py", *options, rate=None)
        result = run.finish()
    assert (result.fields.total.count, result.fields.total.unknown) == (5, 3)
    assert result.check("thresholds")["verdict"] == "missed"
