"""Real users against a server that no plan starts. Both servers take about two seconds, and only one has a queue."""

import io
import shlex
import threading
import time
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from swarmproof.conclusion import summary
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.report.causes.search import causes_of
from swarmproof.report.reading import read_contents
from tests.support.real_runs import real_run

pytestmark = pytest.mark.slow

SCRIPT = """
from locust import task
from swarmproof import FastHttpUser

class Visitor(FastHttpUser):
    def on_start(self):
        self.client.post("/login")

    @task
    def product(self):
        self.client.get("/product")

    @task
    def basket(self):
        self.client.get("/basket")
"""


class Server(ThreadingHTTPServer):
    request_queue_size = 128


@contextmanager
def serving(work_s, delay_s):
    """Yield its address, and the times of its replies. It works by a schedule, which a busy machine does not change."""
    lock, free_s, replies_s = threading.Lock(), [0.0], []

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):
            with lock:
                end_s = free_s[0] = max(free_s[0], time.monotonic()) + work_s
            time.sleep(max(0, end_s + delay_s - time.monotonic()))
            replies_s.append(time.monotonic())
            self.send_response(204)
            self.end_headers()

        do_POST = do_GET

        def log_message(self, *_):
            pass

    with Server(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}", replies_s
        finally:
            server.shutdown()


def loaded(folder, work_s, delay_s, **options):
    (script := folder / "visitors.py").write_text(SCRIPT)
    with serving(work_s, delay_s) as (url, replies_s):
        arguments = "-H", url, "--threshold=p95 < 500ms"
        result = real_run(
            folder, script, *arguments, users=24, rate=None, until=lambda: len(replies_s) > 130, **options
        )
    assert result.returncode == 4, result.console
    return result, url, replies_s


@pytest.mark.parametrize(
    "options",
    [
        pytest.param({}, id="run", marks=pytest.mark.further),
        pytest.param({"command": "locust"}, id="locust", marks=pytest.mark.extended),
    ],
)
def test_one_worker_is_called_overloaded(tmp_path, monkeypatch, options):
    result, url, replies_s = loaded(tmp_path, 0.1, 0, **options)
    overload = causes_of(read_contents(result.directory)).overload.found
    assert overload, result.console
    served = sum(int(at_s) in overload.period for at_s in replies_s)
    assert overload.per_s == pytest.approx(served / len(overload.period), rel=0.2)
    assert "\noverload  " in result.console
    (step,) = (step for step in result.fields.next_steps if "swarmproof capacity" in step)
    assert shlex.split(step.split("`")[1])[3:] == ["-H", url, "--threshold", "p95 < 500ms"]
    for wants_details in (False, True):  # plain Locust prints this for a test without a verdict
        monkeypatch.setattr(summary, "wants_details", wants_details.__bool__)
        summary.print_summary(result.directory, LatencyStore.load(result.directory).measured(), text := io.StringIO())
        assert "\noverload  " in text.getvalue()


@pytest.mark.further
def test_a_fixed_delay_is_no_overload(tmp_path):
    result, _, _ = loaded(tmp_path, 0, 2)
    assert causes_of(read_contents(result.directory)).overload.found is None
    assert "swarmproof capacity" not in result.console
