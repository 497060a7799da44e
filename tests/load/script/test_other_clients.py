"""Whatever Locust hears of is in our records too, once, whoever fired the event."""

import socket
import struct
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from gevent import getcurrent
from locust import FastHttpUser, HttpUser
from locust.env import Environment
from locust.rpc import Message
from locust.stats import RequestStats
from requests import Response

from swarmproof.client.recording.statistics import Tally
from swarmproof.judge import judge
from swarmproof.load.script import other_clients
from swarmproof.load.script.other_clients import LoggedRequests, OthersRequests, record_all_requests
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run_directory import RUN_JSON
from swarmproof.records.service.control_counts import UnaskedReply, control_counts
from tests.load.script.pages import SLOW_S, pages
from tests.locustfiles.runs import run_locust
from tests.support.console import assert_exit
from tests.support.processes import ServerProcess
from tests.support.programs import swarmproof

SCENARIO = str(Path(__file__).with_name("stock_scenario.py"))


@pytest.fixture
def hear() -> Iterator[Any]:
    recorder.latency.reset()
    recorder.evidence.take()
    yield OthersRequests()
    recorder.latency.reset()
    recorder.evidence.take()


def recorded() -> LatencyStore:
    store = LatencyStore()
    store.add(recorder.flush())
    return store


def test_times_are_kept_to_the_microsecond_and_failures_are_failures(hear: Any) -> None:
    hear(request_type="GET", name="/a", response_time=1.2345, response_length=3, exception=None)
    hear(request_type="GET", name="/a", response_time=7, exception=ValueError("no"), start_time=time.time() - 0.007)
    store = recorded()
    assert store.outcomes("GET /a") == (1, 1, 0, 0)
    assert store.histogram("GET /a").min_us == 1234
    assert store.histogram("GET /a").max_us == 7000
    assert store.evidence.heard == {"GET /a"}


def test_a_request_with_the_name_and_time_of_our_last_one_is_counted_too(hear):
    ours, now_ns = Tally(Environment(), "GET /a", "GET", "/a", 0), time.monotonic_ns()
    ours.add(now_ns - 7_000_000, now_ns - 7_000_000, now_ns)
    ours.record_few(1)
    hear(request_type="GET", name="/a", response_time=7)
    assert recorded().outcomes("GET /a") == (2, 0, 0, 0)


@pytest.mark.parametrize("base", [HttpUser, FastHttpUser])
@pytest.mark.parametrize("ending", ["whole", "closed", "reset", "stalled"])
def test_a_body_that_broke_off_is_not_a_rejected_reply(hear, base, ending):
    def respond():
        with server.accept()[0] as peer:
            peer.recv(4096)
            peer.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\nno" % (2 if ending == "whole" else 9))
            if ending == "reset":
                peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            elif ending == "stalled":
                peer.settimeout(5)
                peer.recv(1)

    environment, timeout_s = Environment(), 0.2 if ending == "stalled" else 5
    environment.events.request.add_listener(hear)
    with socket.create_server(("127.0.0.1", 0)) as server, ThreadPoolExecutor() as pool:
        server.settimeout(5)
        pool.submit(respond)
        settings = {"host": f"http://127.0.0.1:{server.getsockname()[1]}", "network_timeout": timeout_s}
        client = type("Reader", (base,), settings)(environment).client
        with client.get("/", catch_response=True, **({"timeout": timeout_s} if base is HttpUser else {})) as response:
            if ending == "whole":
                response.failure("expected yes")
        (client if base is HttpUser else client.client).close()
    store = recorded()
    assert store.outcomes("GET /") == (0, 1, 0, 0)
    assert store.evidence.rejected_replies == ({"GET /": 1} if ending == "whole" else {})


@pytest.mark.parametrize("status", [200, 204, 302, 404])
def test_a_running_user_and_a_new_one_get_the_same_records(hear, status, monkeypatch):
    """Only the requests of a user that has been counted can take the shortcut."""

    def respond():
        with server.accept()[0] as peer:
            for code in (status, 200)[: 1 + (status == 302)]:
                peer.recv(4096)
                peer.sendall(b"HTTP/1.1 %d X\r\nLocation: /login\r\nContent-Length: 0\r\n\r\n" % code)

    environment, events, found = Environment(), [], []
    environment.events.request.add_listener(lambda **event: events.append(event))
    with socket.create_server(("127.0.0.1", 0)) as server, ThreadPoolExecutor() as pool:
        server.settimeout(5)
        pool.submit(respond)
        settings = {"host": f"http://127.0.0.1:{server.getsockname()[1]}"}
        session = type("Reader", (FastHttpUser,), settings)(environment).client
        session.get("/account")
        session.client.close()
    redirects = []
    monkeypatch.setattr(other_clients, "count_redirect", lambda operation, *_: redirects.append(operation))
    for is_counted in (False, True):
        state = greenlet_state(getcurrent())
        for field, value in ("is_counted_user", is_counted), ("reported_ns", 0), ("lost_request_ns", 1):
            monkeypatch.setattr(state, field, value)
        hear(**events[0])
        store = recorded()
        figures = store.outcomes("GET /account"), store.histogram("GET /account").sum_us
        found.append((*figures, state.reported_ns > 0, state.lost_request_ns is None))
    assert found[0] == found[1]
    assert found[0][:2] == ((status < 400, status >= 400, 0, 0), int(events[0]["response_time"] * 1000))
    assert redirects == ["GET /account"] * 2 * (status == 302)


@pytest.mark.parametrize("took", [np.float32(500), np.int16(500), Decimal(500)])
def test_any_kind_of_number_is_a_time(hear: Any, took: Any) -> None:
    hear(request_type="GET", name="/a", response_time=took)
    assert recorded().histogram("GET /a").max_us == 500_000


@pytest.mark.parametrize("took", [None, float("nan"), float("inf"), -1, "soon"])
def test_what_is_no_time_is_counted_and_in_no_percentile(hear: Any, took: Any) -> None:
    hear(request_type="GET", name="/a", response_time=took)
    store = recorded()
    assert store.outcomes("GET /a") == (1, 0, 0, 0)
    assert store.histogram("GET /a").total == 0


@pytest.mark.parametrize("start_s", [0.0, 5e12, -3.0, pytest.param(time.perf_counter(), id="perf_counter")])
def test_a_start_of_another_clock_does_not_move_a_request_to_another_year(hear: Any, start_s: float) -> None:
    hear(request_type="GET", name="/a", response_time=5, start_time=start_s)
    (second,) = recorded().seconds()
    assert abs(second - time.monotonic()) < 5


def test_the_time_spent_on_an_event_does_not_move_its_reply(hear):
    class SlowResponse(Response):
        def __getattribute__(self, name):
            time.sleep(0.01)
            return super().__getattribute__(name)

    response = SlowResponse()
    response.status_code = 200
    before_ns, start_s = time.monotonic_ns(), time.time()
    time.sleep(0.005)
    hear(request_type="GET", name="/a", response_time=2, start_time=start_s, response=response)
    _, returned_ns = greenlet_state(getcurrent()).last_success
    assert before_ns < returned_ns < time.monotonic_ns() - 10_000_000


def test_a_scenario_that_records_by_itself_is_not_counted_twice(hear: Any) -> None:
    now_ns = time.monotonic_ns()
    recorder.latency.record("clock tick", now_ns - 2_345_678, now_ns, now_ns)
    hear(request_type="clock", name="tick", response_time=2.345678)
    hear(request_type="clock", name="tick", response_time=2.345678)  # another one
    assert recorded().outcomes("clock tick") == (2, 0, 0, 0)


def test_our_clients_still_count_in_batches(hear: Any) -> None:
    """They fire no event as long as only listeners are there that need not hear of them."""
    from swarmproof.client.recording.requests import Recording

    environment = Environment()
    environment.create_local_runner()
    record_all_requests(environment)
    recording = Recording(environment, "envelope", "", dict)
    fired: list[str] = []
    recording._fire = lambda **event: fired.append(event["name"])
    recording.succeeded("echo", 1, 2, 3)
    assert fired == []
    environment.events.request.add_listener(lambda **_: None)
    recording.succeeded("echo", 1, 2, 3)
    assert fired == ["echo"]
    recording.statistics.flush()
    environment.runner.quit()


@pytest.mark.extended
def test_stock_users_beside_ours_are_in_rows_and_thresholds(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    limits = ("--threshold", "p99 < 50ms; p50{GET /slow} > 90ms; p50{own thing} > 1.2s")
    limits += ("--tolerate", "failures{GET /missing}")
    with pages() as address, ServerProcess("envelope") as server:
        monkeypatch.setenv("PAGES", address)
        monkeypatch.setenv("ENVELOPE", f"tcp://127.0.0.1:{server.address[1]}")
        result = run_locust(SCENARIO, tmp_path, *limits, "--processes", "2", users=6, seconds=2)
    assert result.exit_code == 4, result.log
    limits_of = result.run.read_json(RUN_JSON)["threshold_results"]["evidence"]["results"]
    assert [limit["holds"] for limit in limits_of] == [False, True, True], limits_of
    store = LatencyStore.load(result.run)
    for name, operation in {"/slow": "GET /slow", "thing": "own thing", "echo": "envelope echo"}.items():
        assert store.summary(operation).count == result.requests(name) > 0
    assert store.histogram("GET /slow").min_us >= SLOW_S * 1e6
    assert store.outcomes("GET /missing")[0] == 0 < store.outcomes("GET /missing")[1]
    check = judge(result.run).check("protocol")
    assert check.evidence["replies_checked"] == store.outcomes("envelope echo")[0]


@pytest.mark.extended
@pytest.mark.parametrize("code", [0, 3])
def test_a_locustfile_that_has_never_heard_of_us_runs_from_a_plan_to_a_verdict(code: int, tmp_path: Path) -> None:
    """What it says of its own test, by Locust's exit code, is a threshold."""
    text = (
        "from locust import HttpUser, events, task\n\n"
        "@events.quitting.add_listener\n"
        "def decide(environment, **_):\n"
        "    environment.process_exit_code = CODE\n\n"
        "class Page(HttpUser):\n"
        "    @task\n"
        "    def read(self):\n"
        "        assert self.client.get('/slow').status_code == 200\n"
    )
    (tmp_path / "stock.py").write_text(text.replace("CODE", str(code)))
    with pages() as address:
        (tmp_path / "plan.toml").write_text(
            f'[load]\nlocustfile = "stock.py"\nhost = "{address}"\nusers = 2\nrun_time = "2s"\n'
        )
        done = swarmproof("run", "plan.toml", directory=tmp_path)
    assert_exit(done, 4 if code else 0)
    assert "requests succeeded" in done.stdout
    assert (f"MISSED  the locustfile failed the test: it set exit code {code}" in done.stdout) is (code > 0)


@pytest.mark.parametrize(("error", "failed"), [(UnaskedReply("duplicate"), 0), ("duplicate", 1)])
def test_an_unasked_reply_is_in_locusts_table_but_fails_no_request(hear, monkeypatch, error, failed):
    monkeypatch.setattr(recorder, "gatherers", type(recorder.gatherers)())
    stats, before = RequestStats(), control_counts.locust_failures
    logged = LoggedRequests(stats)
    stats.log_request("RPC", "echo", 1, 0)
    stats.log_error("RPC", "echo", error)
    report = Message.unserialize(Message("stats", stats.serialize_errors(), "worker").serialize())
    assert [row["error"] for row in report.data.values()] == ["duplicate"]
    assert control_counts.locust_failures - before == failed
    logged.parts()
    assert recorded().outcomes("RPC echo") == (1 - failed, failed, 0, 0)
