"""With `--repeat`, finished users hold no connections. The server counts those that are open at each request."""

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from tests.support.real_runs import real_run

USERS = 20
HEAD = """
import gevent, requests
from locust import *
kept = []
"""
SCRIPTS = {
    "stock": """
class Slow(HttpUser):
    def on_start(self):
        kept.append((self, self.client.get("/")))
    @task
    def page(self): self.client.get("/")

class Fast(FastHttpUser):
    @task
    def page(self): self.client.get("/")

@events.test_stop.add_listener
def clean_up(**_): kept[0][0].client.get("/")
""",
    "background": """
class Poller(HttpUser):
    def on_start(self): gevent.spawn(self.poll)
    def poll(self):
        while True:
            self.client.get("/")
    @task
    def page(self): self.client.get("/")
""",
    "own": """
class Own(HttpUser):
    def on_start(self):
        self.session = requests.Session()
        self.session.get(self.host)
    @task
    def page(self): self.client.get("/")
""",
    "shared": """
class Sharer(HttpUser):
    @task
    def page(self):
        kept.append(self.client)
        kept[0].get("/")
""",
}


class Counting(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def handle(self):
        self.server.open.add(self)
        try:
            super().handle()
        except ConnectionError:
            pass
        finally:
            self.server.open.discard(self)

    def do_GET(self):
        self.server.counts.append(len(self.server.open))
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.mark.extended
@pytest.mark.parametrize("script", SCRIPTS)
def test_finished_users_are_disconnected(tmp_path, script):
    (tmp_path / "script.py").write_text(HEAD + SCRIPTS[script])
    with ThreadingHTTPServer(("127.0.0.1", 0), Counting) as server:
        server.open, server.counts = set(), []
        threading.Thread(target=server.serve_forever, daemon=True).start()
        host = f"http://127.0.0.1:{server.server_port}"
        done = real_run(tmp_path, "script.py", "-H", host, f"--repeat={USERS}", command="try", cap_s=240)
        server.shutdown()
    assert done.returncode == 0
    assert len(server.counts) >= USERS
    assert max(server.counts) < USERS / 2
