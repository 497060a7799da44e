"""A class keeps a port on which the plan's target listens, and never one of another program."""

import os
import socket
import sys
from types import SimpleNamespace

import pytest
from locust import HttpUser

from swarmproof.load.process.preparation.hosts import point_at_targets
from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import Process
from tests.support.real_runs import real_run

TARGET = "http://127.0.0.1:7000"
LISTENER = """
import socket, sys, time
held = socket.create_server((sys.argv[1], int(sys.argv[2])))
print("listening", flush=True)
time.sleep(300)
"""


def pointed(host, pids, links=None):
    user = type("Client", (HttpUser,), {"host": host})
    environment = SimpleNamespace(host=None, user_classes=[user], parsed_options=SimpleNamespace())
    replaced = point_at_targets(environment, [TARGET], links or {}, lambda _: None, pids)
    return user.host, replaced


@pytest.fixture
def listener():
    started = []

    def start(host, port):
        started.append(Process([sys.executable, "-I", "-S", "-c", LISTENER, host, str(port)]))
        started[-1].read_line(30)
        return started[-1].popen.pid

    yield start
    for process in started:
        process.close()


def test_a_port_of_the_target_or_of_its_child_is_kept(listener):
    (port,) = free_ports(1)
    pid, host = listener("127.0.0.1", port), f"http://localhost:{port}/admin"
    assert pointed(host, [pid]) == pointed(host, [os.getpid()]) == (host, {})


def test_a_port_of_another_program_is_replaced(listener):
    ours, theirs = free_ports(2)
    pid = listener("127.0.0.1", ours)
    listener("127.0.0.1", theirs)
    assert pointed(f"http://127.0.0.1:{theirs}", [pid]) == (TARGET, {"Client": [f"127.0.0.1:{theirs}"]})


def test_the_number_of_a_port_does_not_make_another_address_the_targets(listener):
    (port,) = free_ports(1)
    pid = listener("127.0.0.2", port)
    assert pointed(f"http://127.0.0.2:{port}", [pid])[0] == f"http://127.0.0.2:{port}"
    assert pointed(f"http://127.0.0.1:{port}", [pid])[0] == TARGET
    assert pointed(f"http://example.invalid:{port}", [pid]) == (TARGET, {})
    with socket.create_server(("127.0.0.1", port)):
        assert pointed(f"http://localhost:{port}", [pid])[0] == TARGET


SERVER = """
import sys, threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

first, second, is_late = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3] == "True"
log, has_load = open("log", "a", buffering=1), threading.Event()

class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        log.write(f"{self.server.server_port}{self.path}\\n")
        has_load.set()
        self.send_response(204)
        self.end_headers()

def serve(port):
    threading.Thread(target=ThreadingHTTPServer(("127.0.0.1", port), Handler).serve_forever).start()

if not is_late:
    serve(second)
serve(first)
if is_late and has_load.wait():
    serve(second)
"""
SCRIPT = """
from locust import HttpUser, task
from swarmproof import Load

class Shop(HttpUser):
    host, load = "http://127.0.0.1:{}", Load(rate="5 for 3s")

    @task
    def get(self):
        self.client.get(f"/{{type(self).__name__}}")

class Admin(Shop):
    host = "http://localhost:{}"
"""


@pytest.mark.extended
@pytest.mark.parametrize(("is_late", "workers"), [(False, 0), (False, 2), (True, 0)])
def test_each_class_loads_its_port_or_the_run_does_not_pass(tmp_path, is_late, workers):
    first, second = free_ports(2)
    (tmp_path / "server.py").write_text(SERVER)
    (tmp_path / "script.py").write_text(SCRIPT.format(first, second))
    command = [sys.executable, "server.py", str(first), str(second), str(is_late)]
    plan = {"target": [{"kind": "command", "command": command, "ready": f"tcp:{first}"}]}
    plan["load"] = {"locustfile": "script.py"}
    result = real_run(tmp_path, plan, "--tolerate", "lag", rate=None, workers=workers)
    assert set((tmp_path / "log").read_text().split()) == {f"{first}/Shop", f"{first if is_late else second}/Admin"}
    assert (result.returncode, result.check("targets")["verdict"]) == ((2, "unknown") if is_late else (0, "valid"))
