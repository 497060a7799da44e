"""What the load processes notice, against a server's own log and scripts whose exceptions are known."""

import socket
import threading
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from swarmproof.load.tracking.hidden_failures import was_closed_while_idle
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.observations import read_observations
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.thread_errors import observe_thread_errors
from swarmproof.users.store.asking import StoreAnswer
from swarmproof.workloads.sets.tasks import LARGE, Sets
from tests.load.script.user_code.script_runs import Runs, exit_code, extended, observed, run
from tests.locustfiles.runs import run_locust
from tests.users.busy_server import BUSY, BusyServer
from tests.users.dishonest.f00d_device import DISCONNECT, Device

__all__ = ["run"]  # a fixture

ROUNDS = 4
CLIENTS = ("Ours", "Fast", "Requests")
PLACES = (
    *("pool", "kept_greenlet", "nested", "callback", "gevent_thread", "native_thread", "thread", "timer", "future"),
    *("future_callback", "finalizer", "kept_task", "dropped_task", "fetched_by_task"),
)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("case", "options", "kind", "effect", "code"),
    [
        ("assert", (), "failed assert", "invalid", 1),
        pytest.param("error", ("--processes", "1"), "exception", "unknown", 2, marks=extended),
        pytest.param("error", ("--tolerate", "exceptions"), "exception", "explained", 0, marks=extended),
    ],
)
def test_an_exception_anywhere_is_counted_once(
    run: Runs, *, case: str, options: tuple[str, ...], kind: str, effect: str, code: int
) -> None:
    result = run(case, *options, "Background", seconds=3)
    expected = {(kind, place, effect): ROUNDS for place in PLACES}
    if "--processes" in options:
        expected[kind, "master", effect] = 1
    assert observed(result) == expected, result.log
    assert exit_code(result) == code


@pytest.mark.extended
def test_exceptions_that_the_script_handles_are_none(run: Runs) -> None:
    result = run("handled", "Background")
    assert (observed(result), result.exit_code) == ({}, 0), result.log
    assert run.log["/", "read"] == ROUNDS


@extended
def test_an_exception_in_our_own_code_is_not_blamed_on_the_script(run: Runs) -> None:
    result = run("internal", "Background")
    assert [(kind, effect) for kind, _, effect in observed(result)] == [("internal error", "unknown")]
    assert result.exit_code == 2


@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
def test_an_exception_in_a_thread_of_the_supervisor_is_observed(tmp_path: Path) -> None:
    directory = RunDirectory(tmp_path)
    stop = observe_thread_errors(lambda: directory)
    for target in (str, lambda: 1 / 0):
        thread = threading.Thread(target=target)
        thread.start()
        thread.join()
    stop()
    assert [one.kind for one in read_observations(directory)] == ["internal error"]


@pytest.mark.extended
def test_cut_responses_and_resent_requests_agree_with_the_log(run: Runs) -> None:
    result = run("", *CLIENTS, paths="/drop /stream-chunked-cut /stream-sized-cut")
    store, expected = LatencyStore.load(result.run), {}
    for (url, what), broken in run.log.items():
        if what == "broken" and url != "/":
            is_cut, name = "cut" in url, f"GET {url}"
            assert broken, (run.log, result.log)
            expected["response cut short" if is_cut else "request sent again", name, "noted"] = broken
            assert store.outcomes(name) == (run.log[url, "read"] - broken, broken * is_cut, 0, 0)
            assert sum(row["num_failures"] for row in result.table if row["name"] == url) == broken * is_cut
    assert observed(result) == expected, result.log
    assert result.log.count("noticed by Ours") == result.log.count("noticed by Requests") == 2 * ROUNDS
    assert result.exit_code == 4


@pytest.mark.extended
def test_whole_streams_and_connections_closed_while_idle_are_normal(run: Runs) -> None:
    result = run("", *CLIENTS, paths="/stream-chunked /stream-sized /idle /idle")
    assert (observed(result), result.exit_code) == ({}, 0), result.log


@extended
def test_a_stream_that_ends_because_its_user_is_stopped_is_not_cut(run: Runs) -> None:
    result = run("", "Spawning")
    kinds = {kind for kind, _, _ in observed(result)} - {"blocked users"}  # it waits for its greenlet
    assert (kinds, result.errors, result.exit_code) == (set(), {}, 0), result.log
    assert run.log["/endless", "read"] == 1


@pytest.mark.parametrize("was_read", [False, True])
def test_a_close_before_the_request_differs_from_one_after_it(was_read: bool) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as client:
        with server.accept()[0] as accepted:
            if was_read:
                client.sendall(b"GET")
                accepted.recv(3)
        if not was_read:
            client.sendall(b"GET")
        assert client.recv(1) == b""
        assert was_closed_while_idle(client, 5 * 10**9, is_reset=False) != was_read


@pytest.mark.extended
@pytest.mark.parametrize(
    ("case", "seconds", "expected"),
    [
        pytest.param("quit", 60, {("early end", "", "noted"): 1}, marks=extended),
        ("exit", 60, {("early end", "", "noted"): 1}),
        ("ctrl-c", 60, {("early end", "", "noted"): 1}),
        pytest.param("stop", 6, {("early end", "", "noted"): 1}, marks=extended),
        pytest.param("shape", 60, {}, marks=extended),
    ],
)
def test_an_early_end_is_noted(run: Runs, case: str, seconds: int, expected: dict[Any, int]) -> None:
    result = run(case, "Ending", seconds=seconds)
    assert (observed(result), result.exit_code) == (expected, 0), result.log
    assert LatencyStore.load(result.run).outcomes()[0] == run.log["/", "read"] == ROUNDS


@pytest.mark.extended
@pytest.mark.parametrize(
    ("abort", "case", "options", "code"),
    [
        ("logged quit", "", ("--processes", "1"), 2),
        ("logged quit", "shape", (), 2),
        ("logged stop", "", (), 2),
        ("handled exit", "", (), 2),
        ("finished quit", "", (), 0),
        ("finished exit", "", (), 0),
    ],
)
def test_a_script_that_gives_up_does_not_pass(run: Runs, monkeypatch, *, abort, case, options, code) -> None:
    monkeypatch.setenv("ABORT", abort)
    result = run(case, *options, "GivingUp", seconds=7)
    expected = ("users gave up", "GivingUp") if abort == "logged stop" else ("aborted load", "")
    assert ((*expected, "unknown") in observed(result), exit_code(result)) == (bool(code), code), result.log


@pytest.mark.extended
def test_a_feed_that_runs_out_is_noted(run: Runs, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (feed := tmp_path / "rows.csv").write_text("name\n" + "Ann\n" * ROUNDS)
    monkeypatch.setenv("FEED", str(feed))
    result = run("", "Fed")
    assert (observed(result), result.exit_code) == ({("early end", str(feed), "noted"): 1}, 0), result.log
    assert run.log["/", "read"] == ROUNDS


@pytest.mark.extended
def test_a_user_that_waits_in_an_unknown_client_is_noted(run: Runs) -> None:
    result = run("", "Blocked", seconds=4)
    assert observed(result) == {("blocked users", "", "noted"): 1}, result.log
    assert [users for users, _ in LatencyStore.load(result.run).evidence.blocked.values()] == [1]
    assert run.log["/", "read"] == ROUNDS


@pytest.mark.extended
@pytest.mark.parametrize("engine", [False, pytest.param(True, marks=extended)])
@pytest.mark.parametrize("scenario", ["envelope", "f00d"])
def test_resends_of_protocol_clients_agree_with_the_server(tmp_path: Path, scenario: str, engine: bool) -> None:
    is_f00d = scenario == "f00d"
    options = ["--engine", *(["--f00d-connections", "reuse"] if is_f00d else [])] if engine else []
    with (Device if is_f00d else BusyServer)((DISCONNECT if is_f00d else BUSY,), every=5, quota=ROUNDS) as server:
        options += ["--host", f"tcp://127.0.0.1:{server.port}"]
        result = run_locust(scenario, tmp_path, *options, users=1, requests=10 * ROUNDS)
    resent = [(effect, count) for (kind, _, effect), count in observed(result).items() if kind == "request sent again"]
    assert (resent, server.planted.total()) == ([("noted", ROUNDS)], ROUNDS), result.log
    assert (result.errors, result.exit_code) == ({}, 0)


@pytest.mark.parametrize(("answer", "retired"), [(StoreAnswer(None, False), []), (StoreAnswer(range(LARGE)), ["key"])])
def test_the_set_workload_accepts_a_read_that_the_store_declined(answer: StoreAnswer, retired: list[str]) -> None:
    found: list[str] = []
    keys = SimpleNamespace(append_key=lambda: "key", retire=found.append)
    client: Any = SimpleNamespace(members=lambda *_, **__: answer)
    workload: Any = SimpleNamespace(anywhere=False, user=SimpleNamespace(keys=keys))
    Sets.read(workload, client)
    assert found == retired
