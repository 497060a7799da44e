"""Users whose host lists several addresses. The servers' logs are the truth."""

import contextlib
import socket
from types import SimpleNamespace

import gevent
import pytest

from swarmproof import JsonRpcUser
from swarmproof.client.recording.failures import ConnectionLost, ReplyTimeout, ServerError, SetupFailed
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.latency import FAILED, OK
from swarmproof.workloads.ledger.readers.protocol_client import open_client
from tests.load.in_process import in_process
from tests.locustfiles.runs import SHORT_TIMEOUT_S, run_locust
from tests.users.rpc.scripted_server import ScriptedServer
from tests.users.rpc.seats import receive_until, time_out

NOT_LEADER = 421


class Node(ScriptedServer):
    leader = None

    @property
    def address(self):
        return self.url.partition("://")[2]

    def _replies(self, method, params, methods, send):
        if method == "leader":
            return [{"result": self.leader == self.address}]
        if method in ("put", "private") and self.leader != self.address:
            return [{"error": {"code": NOT_LEADER, "message": "not the leader", "data": self.leader}}]
        if method == "put":
            self.stored += params
        return super()._replies(method, params, methods, send)


class Guest(JsonRpcUser):
    abstract = True

    def on_connect(self):
        self.client.call("login", ["right"])


class Follower(Guest):
    abstract = True

    def leader_hint(self, error):
        return error.code == NOT_LEADER and (error.data["data"] or True)


@pytest.fixture(params=["tcp", pytest.param("ws", marks=pytest.mark.further)])
def nodes(request):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(Node(request.param))) for _ in range(3)]


def host_of(nodes):
    return ",".join([nodes[0].url, *(node.address for node in nodes[1:])])


def elect(nodes, address):
    for node in nodes:
        node.leader = address


def test_users_spread_over_the_nodes_and_are_counted_there(nodes):
    with in_process(Guest, host_of(nodes)) as (first, _):
        for number in range(6):
            with contextlib.closing(type(first)(first.environment).client) as client:
                client.call("fail" if number == 1 else "echo", [1])
    assert [len(node.connections) for node in nodes] == [2, 2, 2]
    counted = recorder.evidence.load.classes["Guest"].nodes
    assert [(counted[node.address][OK], counted[node.address][FAILED]) for node in nodes] == [(4, 0), (3, 1), (4, 0)]


@pytest.mark.parametrize(("method", "failure"), [("hang up", ConnectionLost), ("raw", ReplyTimeout)])
def test_an_unanswered_call_moves_the_user_and_is_not_sent_again(nodes, method, failure):
    with in_process(Follower, host_of(nodes[:2])) as (user, _):
        call = gevent.spawn(user.client.call, method, [])
        receive_until(lambda: nodes[0].connections == [["login", method]])
        assert (time_out(user.client, call) if failure is ReplyTimeout else call.get(timeout=20)) is None
        assert isinstance(user.client.last_failure, failure)
        assert user.client.call("echo", [1]) == 1
    assert [node.connections for node in nodes] == [[["login", method]], [["login", "echo"]], []]


def test_the_timeout_of_a_script_moves_the_user(nodes):
    with in_process(Guest, host_of(nodes[:2])) as (user, _):
        user.client.connect()
        with gevent.Timeout(0.05, False):
            user.client.call("raw", [])
        user.client.call("echo", [1])
    assert nodes[1].connections == [["login", "echo"]]


def test_dead_nodes_are_passed_without_a_pause(nodes, monkeypatch):
    monkeypatch.setattr("swarmproof.client.connections.opening.CONNECT_BACKOFF_S", 60)
    with socket.socket() as dead:
        dead.bind(("127.0.0.1", 0))
        host = nodes[0].url.replace("://", f"://127.0.0.1:{dead.getsockname()[1]},")
        with in_process(Guest, host, connect_deadline=60) as (user, _), gevent.Timeout(30):
            assert user.client.call("echo", [1]) == 1


def test_concurrent_calls_follow_the_leader_and_are_applied_once(nodes):
    with in_process(Follower, host_of(nodes)) as (user, told):
        for leader in (nodes[2], nodes[0]):
            elect(nodes, leader.address)
            gevent.joinall([gevent.spawn(user.client.call, "put", [number]) for number in range(4)], raise_error=True)
            assert sorted(leader.stored) == [0, 1, 2, 3]
    assert (told.good["put"], told.bad, nodes[1].connections) == (8, {}, [])


def test_a_leader_outside_the_list_is_never_dialled(nodes):
    elect(nodes, nodes[2].address)
    with in_process(Follower, host_of(nodes[:2])) as (user, told):
        user.client.timeout_s = 0.5  # limits the redirections; the connection keeps its timeout for each reply
        assert user.client.call("put", [1]) is None
        assert isinstance(user.client.last_failure, ServerError)
    assert (told.bad.total(), nodes[2].connections) == (1, [])
    assert len(nodes[0].connections) <= 7


def test_on_connect_can_look_for_the_leader(nodes):
    class Seeker(JsonRpcUser):
        def on_connect(self):
            if not self.client.call("leader"):
                self.client.switch_node()

    with in_process(Seeker, host_of(nodes), connect_deadline=SHORT_TIMEOUT_S) as (user, told):
        assert user.client.call("put", [1]) is None
        assert isinstance(user.client.last_failure, SetupFailed)
        told.bad.clear()
        elect(nodes, nodes[1].address)
        assert user.client.call("put", [2]) == 2
    assert (nodes[1].stored, told.bad) == ([2], {})


def test_a_reader_moves_on_after_a_failed_read_and_is_not_counted(nodes):
    with in_process(Guest, host_of(nodes[:2])) as (user, _):
        reader = SimpleNamespace(protocol_user=None, retry_until=0, reply_within_s=30, note_call=lambda **_: None)
        reader.note_request = lambda *_, **__: None
        for _ in range(2):
            client = open_client(reader, user.environment, [type(user)], None)
            with contextlib.closing(client), pytest.raises(ServerError):
                client.call("fail", [1])
    assert [node.connections for node in nodes[:2]] == [[["login", "fail"]]] * 2
    assert not recorder.evidence.load.classes["Guest"].nodes


LEDGER = """
from locust import constant, task
from swarmproof import JsonRpcUser, Ledger

notes = Ledger("notes", read=lambda client: client.call("private")[{lost}:])

class Writer(JsonRpcUser):
    wait_time = constant(0.1)

    def on_connect(self):
        self.client.call("login", ["right"])

    def leader_hint(self, error):
        return error.code == 421 and error.data["data"]

    @task
    def put(self):
        with notes.write() as ref:
            self.client.call("put", [ref], expect=ref)
"""


@pytest.mark.extended
@pytest.mark.parametrize(("nodes", "lost"), [("ws", 0), ("tcp", 1)], indirect=["nodes"])
def test_a_ledger_and_its_reader_follow_the_leader(nodes, lost, tmp_path):
    elect(nodes, nodes[1].address)
    (script := tmp_path / "notes.py").write_text(LEDGER.format(lost=lost))
    options = ("--host", host_of(nodes), "--depth", "3", "--stop-timeout", "5")
    result = run_locust(str(script), tmp_path, *options, users=3, condition=lambda: len(nodes[1].stored) >= 200)
    checks = {check["name"]: check["evidence"] for check in result.run.read_json("verdict.json")["checks"]}
    assert (checks["ledger notes"]["acknowledged"], checks["ledger notes"]["lost"]) == (len(nodes[1].stored), lost)
    assert (result.exit_code, result.errors) == (lost, {}), result.log
