"""Each HTTP client names the step of a redirect that hung or failed, under the script's request."""

import subprocess
import sys
import time

import pytest

from swarmproof.load.tracking.redirect_steps import RedirectStep
from swarmproof.records.measurements.latency import OK, LatencyRecorder, LatencyStore
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.service.redirect_counts import BadStep, StepCounts, StepEnd
from swarmproof.report.contents import Contents
from swarmproof.report.reading import read_contents
from swarmproof.report.topics.remarks import bad_redirects
from tests.support.real_runs import count_in, real_run

TOKEN = "Zk8qP2vX7mLw4RtY9bNc3HdJ"
SERVER = f"""
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        _, first, second, *_ = self.path.split("/")
        time.sleep(300 * (first == "hangs"))
        self.close_connection = first == "drops"
        if first != "drops":
            self.send_response(dict(signin=302, via=302, fails=500).get(first, 200))
            last = f"/{{second}}/{TOKEN}?token=hunter2hunter2"
            self.send_header("Location", f"/via/{{second}}" if first == "signin" else last)
            self.send_header("Content-Length", "0")
            self.end_headers()

    do_POST = do_GET

server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
print(server.server_port, flush=True)
server.serve_forever()
"""
SCRIPT = """
import locust, swarmproof

class Waiting({client}):
    @locust.task
    def sign_in(self):
        self.client.post("/signin/hangs")

class Failing({client}):
    wait_time = locust.constant(0.3)

    @locust.task
    def sign_in(self):
        self.client.post("/signin/drops")
        with self.client.post("/signin/fails", catch_response=True):
            pass
        self.client.post("/signin/unfollowed", allow_redirects=False)
        self.client.get("/fails/directly")
        self.client.post("/signin/works")
"""
each_client = pytest.mark.parametrize(
    ("client", "options"),
    [
        ("locust.HttpUser", []),
        ("locust.HttpUser", ["--fast-requests"]),
        ("locust.FastHttpUser", []),
        ("swarmproof.FastHttpUser", []),
    ],
    ids=["requests", "fast-requests", "geventhttpclient", "ours"],
)


@pytest.fixture
def url(tmp_path, client):
    (tmp_path / "signin.py").write_text(SCRIPT.format(client=client))
    with (
        (tmp_path / "access.log").open("w") as log,
        subprocess.Popen([sys.executable, "-c", SERVER], stdout=subprocess.PIPE, stderr=log) as server,
    ):
        yield f"http://127.0.0.1:{int(server.stdout.readline())}"
        server.kill()


@pytest.mark.further
@pytest.mark.extended(keep=["requests"])
@each_client
def test_a_run_counts_the_steps(tmp_path, url, options):
    def logged(text):
        return count_in(tmp_path / "access.log", text)()

    arguments = "signin.py", "-H", url, *options
    result = real_run(tmp_path, *arguments, users=8, rate=None, until=lambda: logged("GET /works") > 50)
    contents = read_contents(result.directory)
    assert all(logged(f'"{name} ') for name in contents.latency.operations() if name.startswith(("GET", "POST")))
    steps = {
        step: count
        for step, count in contents.latency.evidence.redirect_steps.most_common()
        if step.end is not StepEnd.SLOW
    }
    assert steps == {
        ("POST /signin/hangs", "GET /hangs/***", StepEnd.HUNG): logged("GET /via/hangs"),
        ("POST /signin/drops", "GET /drops/***", StepEnd.FAILED): pytest.approx(logged("GET /via/drops"), abs=4),
        ("POST /signin/fails", "GET /fails/***", StepEnd.FAILED): pytest.approx(logged("GET /via/fails"), abs=4),
    }
    assert "GET /hangs/***" in str(result.verdict["findings"])
    assert len(list(bad_redirects(contents))) == len(steps)
    stored = result.console.encode() + b"".join(
        path.read_bytes() for path in result.directory.path.rglob("*") if path.is_file()
    )
    assert [secret for secret in (TOKEN, "hunter2") if secret.encode() in stored] == []


@pytest.mark.extended
@each_client
def test_try_shows_the_steps(tmp_path, url, options):
    console = real_run(tmp_path, "signin.py", "-H", url, "--task-timeout=3", *options, command="try").console
    assert "GET /hangs/***" in console
    assert all(f"POST /signin/{page} -> GET /{page}/***" in console for page in ("drops", "fails"))
    assert [secret for secret in (TOKEN, "hunter2") if secret in console] == []


@pytest.mark.parametrize(
    ("status", "waited_s", "end"),
    [(200, 0, None), (None, 0, None), (200, 5, StepEnd.SLOW), (None, 5, StepEnd.HUNG), (0, 0, StepEnd.FAILED)],
)
def test_how_a_step_ends(status, waited_s, end):
    assert RedirectStep("GET", "/", time.monotonic_ns() - waited_s * 10**9).end(status) is end


@pytest.mark.parametrize(
    ("end", "count", "blamed"), [(StepEnd.HUNG, 4, "GET /"), (StepEnd.HUNG, 3, ""), (StepEnd.SLOW, 6, "")]
)
def test_a_finding_blames_a_step_only_for_most_failures(end, count, blamed):
    steps = StepCounts()
    steps.count(BadStep("POST /signin", "GET /", end), count)
    steps.count(BadStep("POST /other", "GET /", StepEnd.FAILED), 9)
    assert steps.to_blame(["POST /signin"], 6) == blamed


@pytest.mark.parametrize("rest", ["?code=abc", ";sid=abc", "#abc"])
def test_a_step_is_named_without_secrets(rest):
    assert RedirectStep("GET", f"http://bob:pw@shop/reset/{TOKEN}{rest}", 0).line == "GET /reset/***"


@pytest.mark.parametrize(
    ("replies", "waited_s", "is_shown"), [(1, 2, False), (1, 4, False), (1, 15, True), (0, 2, True)]
)
def test_a_step_that_the_end_of_the_load_cut_off_is_no_hang(tmp_path, replies, waited_s, is_shown):
    recorder, store, second = LatencyRecorder(), LatencyStore(start_ns=10**12, end_ns=1020 * 10**9), 10**9
    if replies:
        recorder.record("POST /submit", 1001 * second, 1001 * second, 1004 * second, OK)
    recorder.cancelled("POST /submit", (1020 - waited_s) * second, (1020 - waited_s) * second, 1020 * second)
    store.add(recorder.take())
    store.evidence.redirect_steps.count(BadStep("POST /submit", "GET /", StepEnd.HUNG))
    assert any(bad_redirects(Contents(RunDirectory(tmp_path), latency=store))) == is_shown
