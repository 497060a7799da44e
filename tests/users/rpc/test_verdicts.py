"""From real calls, through the records, to the verdict."""

import contextlib
import json
from collections import defaultdict

import pytest
import websocket
from gevent import getcurrent
from locust.env import Environment

from swarmproof import JsonRpcUser, WebSocketClientUser
from swarmproof.judge import INVALID, UNKNOWN, VALID, judge
from swarmproof.load.script.script_exceptions import on_user_error
from swarmproof.load.tracking.greenlet_state import greenlet_state
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.task_runs import TaskRuns
from swarmproof.load.tracking.user_life import UserLife
from swarmproof.load.tracking.user_service import UserService
from swarmproof.records.histories.entry_values import values_of
from swarmproof.records.histories.ledgers import Reading
from swarmproof.records.histories.operations import FAIL, INFO, OK
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.workloads.ledger.recording.attempts import outcome
from swarmproof.workloads.ledger.recording.blocks import Block
from swarmproof.workloads.ledger.recording.edits import Edit
from swarmproof.workloads.ledger.recording.write import Write, Writer
from tests.judge.synthetic import write_run
from tests.load.in_process import Told, in_process
from tests.locustfiles.runs import free_port
from tests.users.rpc.guests.ledgers import REF, STATUSES
from tests.users.rpc.guests.tcp import Guest

pytestmark = pytest.mark.parametrize("server", ["ws"], indirect=True)


@pytest.fixture
def run(tmp_path):
    directory = write_run(tmp_path, [])
    recorder.start(directory.path, "local")
    yield directory
    recorder.stop()


@pytest.fixture
def life(monkeypatch):
    """A run gives one to each user's greenlet."""
    state = UserLife("Guest", defaultdict(TaskRuns), UserService.unrecorded(), tasks=1)
    monkeypatch.setattr(greenlet_state(getcurrent()), "life", state)


def test_methods_named_connect_and_listen_are_requests(server, run):
    with in_process(Guest, server.url) as (user, _):
        for method in ("connect", "listen", "hang up", "connect"):
            user.client.call(method, [1])
    recorder.stop()
    store = LatencyStore.load(run)
    assert store.summary().count == sum(map(len, server.connections)) == 6
    assert store.summary("jsonrpc connect").count == len(server.connections) == 2


@pytest.mark.parametrize(
    ("user_class", "bad_connections", "expected"),
    [(JsonRpcUser, {2}, UNKNOWN), (JsonRpcUser, {1, 2}, INVALID), (Guest, {2}, INVALID), (JsonRpcUser, (), VALID)],
)
@pytest.mark.usefixtures("life")
def test_findings_on_a_connection_without_the_login_are_unknown(server, run, user_class, bad_connections, expected):
    writes, edits = (Writer(name, STATUSES, None) for name in ("writes", "edits"))
    edits.declare_edits(reads_may_be_stale=False)
    kept, values = [], {}
    with in_process(user_class, server.url) as (user, _):
        client = user.client
        client.start(lambda: client.call("login", ["right"]))
        for number in (1, 2):
            with Write(edits, f"entry-{number}", "create", values_of("old")) as ref:
                client.call("echo", [ref])
        for number in (1, 2):
            is_good = number not in bad_connections
            with Write(writes, None, "write") as ref:
                client.call("echo", [ref])
            kept += [str(ref)] * is_good
            with Edit(edits, f"entry-{number}", "change", values_of("new")) as ref:
                client.call("echo", [ref])
            values[str(ref)] = values_of("new" if is_good else "old")
            try:
                assert client.call("echo", [is_good], expect=True)
            except AssertionError as error:
                on_user_error(user, error, error.__traceback__)
            client.close()
    for log, found, contents in ((writes.log, kept, None), (edits.log, list(values), values)):
        log.proof(REF)
        log.end_read(log.begin_read(), found, Reading(has_values=bool(contents)), values=contents)
    recorder.stop()
    verdict = judge(run)
    checks = list(
        map(verdict.check, ["ledger writes", "ledger edits", "protocol", *["user code"] * bool(bad_connections)])
    )
    assert [check.verdict for check in checks] == [expected] * len(checks)
    assert all("on_connect" in check.reason for check in checks if expected == UNKNOWN)
    assert verdict.losses["lost"] == (2 if expected == INVALID else 0)


@pytest.mark.parametrize(
    ("method", "argument", "receives", "expected", "failures"),
    [
        ("echo", 1, True, OK, 0),
        ("fail", 409, True, FAIL, 1),
        ("fail", 500, True, INFO, 1),
        ("hang up", 1, True, INFO, 1),
        ("echo", 1, False, INFO, 0),
    ],
)
def test_the_library_states_one_outcome_after_redials(server, *, method, argument, receives, expected, failures):
    environment, events = Environment(), Told()
    environment.events.request.add_listener(events.hear)
    client = WebSocketClientUser(environment).client
    with contextlib.closing(Block(REF)) as block:
        with pytest.raises(ConnectionRefusedError):
            client.connect(f"ws://127.0.0.1:{free_port()}")
        assert outcome(block.attempts, STATUSES) == FAIL
        ws = client.connect(server.url, timeout=10)
        ws.send(json.dumps({"id": 1, "method": method, "params": [argument, REF]}))
        with contextlib.closing(ws), contextlib.suppress(websocket.WebSocketException):
            if receives:
                ws.recv()
    assert (len(block.attempts), outcome(block.attempts, STATUSES)) == (1, expected)
    assert sum(count for (name, _), count in events.bad.items() if name == "message") == failures
