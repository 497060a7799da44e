"""The load of a run follows announced addresses, while the user's own stack listens on them and must get nothing."""

import json
from contextlib import contextmanager

import pytest

from tests.support.programs import SWARMPROOF, python_code
from tests.systems.compose.engine import docker
from tests.systems.compose.stacks import write

pytestmark = pytest.mark.containers

COMPOSE = """
services:
  db:
    image: local/redis
    command: redis-server --protected-mode no --save ""
    ports: ["6390:6379"]
  web:
    image: local/python
    command: python /web.py
    volumes: ["./web.py:/web.py:ro"]
    ports: ["127.0.0.1:8000:80"]
"""
WEB = """
import http.server, json, socket

class Orders(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        ref = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        code, rows = 307, []
        if self.path == "/moved":
            with socket.create_connection(("db", 6379), 2) as db:
                db.sendall((f"RPUSH orders {ref}" if ref else "LRANGE orders 0 -1").encode() + b"\\r\\nQUIT\\r\\n")
                code, rows = 200, [line for line in db.makefile().read().split() if line[0] not in "*$:+"]
        self.send_response(code)
        self.send_header("Location", "http://localhost:8000/moved")
        self.end_headers()
        self.wfile.write(json.dumps(rows).encode())

    do_POST = do_GET

http.server.ThreadingHTTPServer(("", 80), Orders).serve_forever()
"""
LOCUSTFILE = """
import subprocess
from locust import HttpUser, constant, task
from swarmproof import Ledger

orders = Ledger("orders", read=lambda client: client.get("/moved").json())

class Buyer(HttpUser):
    host = "http://localhost:8000"
    wait_time = constant(0.1)

    def on_start(self):
        subprocess.run(["redis-cli", "-p", "6390", "set", "from", "C"], check=True, stdout=subprocess.DEVNULL)

    @task
    def buy(self):
        with orders.write() as ref:
            self.client.post("/moved", data=str(ref), timeout=3)
        self.client.get("/", timeout=3)
"""
PLAN = '[[target]]\nkind = "compose"\n[load]\nlocustfile = "locustfile.py"\nusers = 2\nrun_time = "%ds"\n'
CLUSTER = """
services:
  db:
    image: local/redis
    command: >
      sh -c '(until redis-cli cluster addslotsrange 0 16383; do sleep 0.1; done) & exec redis-server --protected-mode no
      --save "" --cluster-enabled yes --cluster-announce-ip 127.0.0.1 --cluster-announce-port 7001'
    ports: ["127.0.0.1:7001:6379"]
    healthcheck: {test: "redis-cli cluster info | grep -q state:ok", interval: 1s, retries: 60}
"""
STORE = """
import redis
from swarmproof import StoreUser

class Cache(StoreUser):
    def connect(self, node):
        return redis.RedisCluster(node.host, node.port)

    def get(self, key):
        return self.connection.get(key)

    def put(self, key, value):
        self.connection.set(key, value)
"""
#: Stands for a machine without seccomp notifications.
WITHOUT_REDIRECTS = python_code(
    "from swarmproof.systems.compose import stack; stack.why_unavailable = lambda: 'no seccomp'\n"
    "from swarmproof.__main__ import main; main()"
)


@pytest.fixture
def shop(tmp_path, redis_image, python_image, nothing_left):
    write(tmp_path, {"compose.yml": COMPOSE, "web.py": WEB, "locustfile.py": LOCUSTFILE, "plan.toml": PLAN % 3})
    return tmp_path


@contextmanager
def real_stack(folder):
    docker("compose", "up", "-d", "--wait", cwd=folder)
    try:
        yield
        assert docker("compose", "exec", "db", "redis-cli", "dbsize", cwd=folder) == "0"
    finally:
        docker("compose", "down", "-t", "0", cwd=folder)


def run(folder, *options, program=SWARMPROOF):
    return program.run("run", "plan.toml", *options, cwd=folder, capture_output=False).returncode


def lost_writes(folder):
    checks = json.loads((folder / "runs/latest/verdict.json").read_text())["checks"]
    return sum(check["evidence"].get("lost_writes", 0) for check in checks)


def test_the_host_of_a_class_redirects_and_c_clients_reach_the_run(shop):
    with real_stack(shop):
        assert run(shop) == 0
        assert (
            run(
                shop,
                "--host",
                "http://127.0.0.1:8000",
                "--workers",
                "2",
                "-t",
                "12s",
                "--fault",
                "kill db @3s restart 0.2s",
            )
            == 1
        )
    assert lost_writes(shop) > 0


def test_the_final_reads_follow_an_announced_port_to_the_run(shop):
    plan = PLAN % 3 + 'host = "tcp://{db:6379}"\nrate = 30\n'
    write(shop, {"compose.yml": CLUSTER, "locustfile.py": STORE, "plan.toml": plan})
    with real_stack(shop):
        assert run(shop) == 0


def test_the_import_of_the_locustfile_and_compose_in_it_miss_the_real_stack(shop):
    early = """
subprocess.run(["redis-cli", "-p", "6390", "set", "early", "1"])
subprocess.run(["docker", "compose", "exec", "-T", "db", "redis-cli", "set", "exec", "1"])
"""
    write(shop, {"locustfile.py": LOCUSTFILE + early})
    with real_stack(shop):
        assert run(shop, "--stop-timeout", "1") == 0


def test_a_port_that_only_the_running_stack_has_leads_to_the_run(shop):
    write(shop, {"compose.yml": COMPOSE.replace("6390", "6391")})
    with real_stack(shop):
        write(shop, {"compose.yml": COMPOSE, "locustfile.py": LOCUSTFILE.replace("6390", "6391")})
        assert run(shop) == 0


def test_another_host_is_refused(shop):
    write(shop, {"locustfile.py": LOCUSTFILE.replace("localhost:8000", "localhost:8001")})
    assert run(shop) == 3
    assert run(shop, "--host", "http://localhost:8001") == 3
    assert not (shop / "runs/latest/verdict.json").exists()


def test_without_redirects_the_run_takes_the_ports_or_is_refused(shop):
    with real_stack(shop):
        assert run(shop, program=WITHOUT_REDIRECTS) == 3
        assert run(shop, "--expect-workers", "1") == 3
        assert not (shop / "runs/latest/nodes/web").exists()
    assert run(shop, program=WITHOUT_REDIRECTS) == 0
