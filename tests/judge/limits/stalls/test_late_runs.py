"""Real runs whose load processes are stopped many times a second, as on a very busy machine."""

import os
import signal
import threading
import time
from contextlib import contextmanager, suppress
from socketserver import BaseRequestHandler, ThreadingTCPServer

import pytest

from tests.support.real_runs import RealRun

STOPPED_S, RUNNING_S = 0.03, 0.015
SCRIPT = """
import os, pathlib
from locust import between, task
from swarmproof.fleet import extension
from {module} import {client} as Base

pathlib.Path(f"{{os.getpid()}}.pid").touch()

class Caller(Base):
    wait_time = between(0.01, 0.03)

    @task
    def call(self):
        self.client.get("/")
"""
OWN, STOCK, STOCK_FAST = ("swarmproof", "FastHttpUser"), ("locust", "HttpUser"), ("locust", "FastHttpUser")


@contextmanager
def serving(delay_s):
    """Yield the URL of an HTTP server that answers one request at a time, and the list of those requests."""
    served, turn = [], threading.Lock()

    class Handler(BaseRequestHandler):
        def handle(self):
            with suppress(OSError):
                while request := self.request.recv(65536):
                    with turn:
                        served.append(request)
                        time.sleep(delay_s(len(served)))
                    self.request.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")

    with ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_address[1]}", served
        finally:
            server.shutdown()


@contextmanager
def stuttering(folder):
    is_over = threading.Event()

    def stutter():
        while not is_over.is_set():
            pids = [int(path.stem) for path in folder.glob("*.pid")]
            for number, length_s in ((signal.SIGSTOP, STOPPED_S), (signal.SIGCONT, RUNNING_S)):
                for pid in pids:
                    with suppress(ProcessLookupError):
                        os.kill(pid, number)
                time.sleep(length_s)

    (thread := threading.Thread(target=stutter)).start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()


def run(folder, client, limits, delay_s=lambda _: 0, requests=300, **load):
    """Return the result, and whether each limit held."""
    (folder / "callers.py").write_text(SCRIPT.format(module=client[0], client=client[1]))
    with serving(delay_s) as (url, served), RealRun(folder) as live:
        live.start("callers.py", "-H", url, *(f"--threshold={limit}" for limit in limits), until_stopped=True, **load)
        live.after(1, served.__len__)
        with stuttering(folder):
            live.after(requests, served.__len__)
        result = live.stop()
    return result, [row["holds"] for row in result.check("thresholds")["evidence"]["results"]]


@pytest.mark.further
@pytest.mark.extended(keep=["own-rate"])
@pytest.mark.parametrize(
    ("client", "load"),
    [
        pytest.param(OWN, {"rate": 100}, id="own-rate"),
        pytest.param(OWN, {"rate": None, "workers": 2}, id="own-workers"),
        pytest.param(OWN, {"rate": 100, "users": 1}, id="own-backlog"),
        pytest.param(STOCK, {"rate": 50, "command": "locust"}, id="stock-rate"),
    ],
)
def test_a_limit_that_only_lateness_breaks_is_undecided(tmp_path, client, load):
    limits = ["p75<10ms", "p75{class:Caller}<10ms", "p75{*}<10ms", "p75<2s", "p75<1us"]
    result, held = run(tmp_path, client, limits, **{"users": 6} | load)
    assert held == [None, None, None, True, False]
    assert result.check("generator")["evidence"]["lateness_share"] > 0.5
    assert "own lateness is" in result.console
    assert "kept up" not in result.console + result.check("generator")["reason"]


@pytest.mark.extended
@pytest.mark.parametrize("client", [STOCK, STOCK_FAST])
def test_a_reply_that_a_stock_client_reads_late_is_not_slow(tmp_path, client):
    limits = ["p75<35ms", "p75{task:Caller.call}<35ms", "p50<15ms"]
    _, held = run(tmp_path, client, limits, lambda _: 0.02, requests=80, users=1, rate=None)
    assert held == [None, None, False]


@pytest.mark.further
@pytest.mark.extended(keep=["stall-own"])
@pytest.mark.parametrize("client", [OWN, STOCK_FAST], ids=["own", "stock"])
@pytest.mark.parametrize("trouble", ["stall", "overload"])
def test_the_wait_for_a_free_user_still_misses_a_limit(tmp_path, client, trouble):
    """Too few requests are slow themselves, so the service times meet the limit."""
    delay_s = (lambda number: float(number == 50)) if trouble == "stall" else (lambda _: 0.025)
    result, held = run(tmp_path, client, ["p95<200ms"], delay_s, requests=150, users=2, rate=50)
    assert held == [False]
    assert "own lateness is" not in result.console or trouble == "stall"
