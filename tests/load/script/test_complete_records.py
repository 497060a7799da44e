"""What is recorded of a load agrees with the server's own log, however the run ends."""

import os
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import pytest

from swarmproof.judge import judge
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run_directory import RUN_JSON
from tests.locustfiles.runs import free_port, run_locust
from tests.support.programs import LOCUST

SCENARIO = str(Path(__file__).with_name("endings_scenario.py"))
SKEWED = str(Path(__file__).with_name("skewed_scenario.py"))
WORKER = ("--processes", "1")


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Any

    def setup(self) -> None:
        super().setup()
        self.server.connections.append(self.client_address)

    def do_GET(self) -> None:
        self.server.log.append(self.path)
        if self.path.startswith("/hang"):
            self.rfile.read(1)  # until the client is gone
            return
        self.send_response(500 if self.path == "/broken" else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.log: list[str] = []
        self.connections: list[Any] = []
        self.option = f"--host=http://127.0.0.1:{self.server_port}"


@pytest.fixture
def server() -> Iterator[Server]:
    with Server() as running:
        thread = Thread(target=running.serve_forever, kwargs={"poll_interval": 0.05})
        thread.start()
        yield running
        running.shutdown()
        thread.join()


@pytest.mark.extended
@pytest.mark.parametrize("options", [(), pytest.param((*WORKER, "--stop-timeout", "1"), marks=pytest.mark.extended)])
def test_requests_without_an_event_are_accounted_for(server: Server, tmp_path: Path, options: tuple[str, ...]) -> None:
    classes = ["Plain", "Catching", "Spawning", "Measuring", "Silent", "Thinking", "Unreporting", "Logging", "Raising"]
    result = run_locust(SCENARIO, tmp_path, server.option, *options, *classes, users=len(classes), seconds=6)
    store = LatencyStore.load(result.run)
    unanswered = (0, 0, 1, 0)
    assert {name: store.outcomes(name) for name in store.operations()} == {
        "GET /hang/plain?a=b+c": unanswered,
        "GET named": unanswered,
        "GET /hang/child": unanswered,
        "RPC measured": unanswered,
        "GET /once": (1, 0, 0, 0),
        "GET /broken": (0, 1, 0, 0),
        "JOB logged": (2, 1, 0, 0),
    }, result.log
    assert store.histogram("JOB logged").max_us == 500_000
    assert [place.split()[0] for place in store.evidence.blocked] == ["Silent.hang"]
    assert sum(path.startswith("/hang") for path in server.log) == len(store.unanswered()) + 1


@pytest.mark.extended
@pytest.mark.parametrize("options", [("--stop-timeout", "600"), pytest.param(WORKER, marks=pytest.mark.extended)])
def test_a_task_that_quits_ends_the_run_and_loses_nothing(
    server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, options: tuple[str, ...]
) -> None:
    monkeypatch.setenv("ENDING", "quit")
    monkeypatch.setenv("FAILING_LISTENERS", "test_start test_stopping test_stop quitting")
    result = run_locust(SCENARIO, tmp_path, server.option, *options, "Ending", users=1, seconds=600)
    assert Counter(server.log) == {"/good": 20, "/broken": 5}
    assert LatencyStore.load(result.run).outcomes() == (20, 5, 0, 0)
    assert result.requests("/good") == 20
    assert result.run.read_json(RUN_JSON)["load"]["ended_by_script"]
    check = judge(result.run).check("user code")
    assert check.verdict == "invalid"
    assert check.evidence["failed_asserts"] == result.log.count("Uncaught exception in event handler") >= 4


@pytest.mark.extended
def test_idle_time_after_the_last_user_is_not_part_of_the_load(
    server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("ENDING", "StopUser")
    store = LatencyStore.load(run_locust(SCENARIO, tmp_path, server.option, "Ending", users=1, seconds=6).run)
    assert store.summary().count == len(server.log) == 25
    assert store.span().end_s <= store.seconds()[-1] + 1


@pytest.mark.extended
def test_workers_with_wrong_wall_clocks_issue_their_share(server: Server, tmp_path: Path) -> None:
    port = str(free_port())
    with ExitStack() as workers:
        for skew_s in ("-30", "3600"):
            arguments = ["-f", SKEWED, "--worker", "--master-port", port]
            workers.enter_context(closing(LOCUST.start(*arguments, env={**os.environ, "SKEW_S": skew_s})))
        master = ["--master", "--master-bind-host", "127.0.0.1", "--master-bind-port", port, "--expect-workers", "2"]
        result = run_locust(SKEWED, tmp_path, server.option, *master, "--rate", "10", users=80, seconds=5)
    load = result.run.read_json(RUN_JSON)["load"]
    assert load["dropped"] == 0
    assert abs(len(server.log) - load["due"]) <= load["due_tolerance"]
    assert set(server.log) == {"/-30", "/3600"}
    store = LatencyStore.load(result.run)
    assert store.span().begin_s - 2 <= store.seconds()[0] <= store.seconds()[-1] <= store.span().end_s + 2
    assert len(server.connections) <= load["issued"], "no connection is opened before its request"
