"""Real runs whose load processes are stopped many times a second, as on a very busy machine."""

import os
import signal
import threading
import time
from contextlib import contextmanager, suppress
from socketserver import BaseRequestHandler, ThreadingTCPServer

import pytest

from tests.support.real_runs import RealRun, real_run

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
        pytest.param(OWN, {"rate": 100, "workers": 2}, id="own-workers"),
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
@pytest.mark.parametrize("workers", [0, 2])
def test_users_that_wake_late_with_cpu_time_to_spare_only_think_for_longer(tmp_path, workers):
    result, held = run(tmp_path, OWN, ["p50<10ms", "p50<1us"], users=6, rate=None, workers=workers)
    assert held == [True, False]
    assert not {"lateness_share", "lost_task_share"} & result.check("generator")["evidence"].keys()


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


SATURATING = """
import time
from locust import between, constant, constant_pacing, task
from swarmproof.fleet import extension
from {module} import {client} as Base

class Caller(Base):
    wait_time = {wait_time}

    @task
    def call(self):
        self.client.get("/")
        until_s = time.process_time() + 0.002
        while time.process_time() < until_s:
            pass
"""


@pytest.mark.extended
@pytest.mark.parametrize("client", [OWN, STOCK_FAST], ids=["own", "stock"])
@pytest.mark.parametrize(
    ("wait_time", "users", "is_delivered"),
    [
        ("between(0.02, 0.04)", 60, False),
        ("constant_pacing(0.03)", 60, False),
        ("between(0.2, 0.4)", 20, True),
        ("constant(0)", 10, True),
    ],
    ids=["thinking", "pacing", "idle", "full throttle"],
)
def test_a_saturated_generator_that_loses_tasks_passes_no_limit(tmp_path, client, wait_time, users, is_delivered):
    """The 60 users ask for about 2,000 tasks a second, of which one core can compute 500."""
    (tmp_path / "callers.py").write_text(SATURATING.format(module=client[0], client=client[1], wait_time=wait_time))
    with serving(lambda _: 0) as (url, served):
        limits = ["--threshold=p50<5s", "--threshold=p50<1us"]
        result = real_run(tmp_path, "callers.py", "-H", url, *limits, "-t", "3s", users=users, rate=None)
    evidence = result.check("generator")["evidence"]
    if not is_delivered and evidence["generator_cpu_share"] < 0.93:
        pytest.skip("this machine is too busy to give the generator a whole core")
    held = [row["holds"] for row in result.check("thresholds")["evidence"]["results"]]
    assert held == [True if is_delivered else None, False]
    assert is_delivered or 0.1 < evidence["lost_task_share"] < 1.1 - len(served) / (3 * 2000)
