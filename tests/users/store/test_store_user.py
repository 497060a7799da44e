"""A class with a client library, loaded: what its outcomes mean, where requests go, and what its author is told."""

import socket
from argparse import Namespace
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import gevent
import pytest
from gevent.event import Event
from locust import task
from locust.env import Environment

from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.protocols.kv import CAS_FAILED
from swarmproof.records.histories.operations import Operation, OperationLog, read_operations
from swarmproof.targets.stores.address import Login
from swarmproof.targets.stores.answering import words_of
from swarmproof.targets.stores.store import Standing
from swarmproof.users.store import base
from swarmproof.users.store.user import StoreUser
from tests.load.in_process import in_process
from tests.users.store.small_store import Node, Refused, SmallClient, serving
from tests.users.store.small_user import Small


@pytest.fixture
def history(tmp_path: Path) -> Iterator[Any]:
    """What the users of this test have written down, as a function."""
    before, recorder.operations = recorder.operations, OperationLog(tmp_path / "users.msgpack", "users")

    def read() -> list[Operation]:
        assert recorder.operations is not None
        recorder.operations.flush()
        return sorted(read_operations(tmp_path), key=lambda operation: operation.id)

    yield read
    recorder.operations.close()
    recorder.operations = before


def statuses(operations: list[Operation]) -> list[tuple[str, str]]:
    return [(operation.op, operation.status) for operation in operations]


def test_each_operation_is_asked_and_written_down(history: Any) -> None:
    node = Node()
    with serving(node) as host, in_process(Small, host) as (user, told):
        client = user.client
        assert client.put("k", "a") is not None
        assert client.append("k", "b") is not None
        reply = client.get("k")
        assert reply is not None
        assert reply.value == "ab"
        assert client.cas("k", "ab", "c") is not None
        refused = client.cas("k", "ab", "d")
        assert refused is not None
        assert refused.result == CAS_FAILED
        assert client.delete("k") is not None
        assert node.data == {}
        assert told.good == {"connect": 1, "put": 1, "append": 1, "get": 1, "cas": 2, "delete": 1}
    # Of a cas that failed it is only certain that it wrote nothing.
    expected = [("put", "ok"), ("append", "ok"), ("get", "ok"), ("cas", "ok"), ("cas", "fail"), ("delete", "ok")]
    assert statuses(history()) == expected
    assert history()[2].out == "ab"
    assert history()[2].node == 1


def test_a_write_that_may_have_been_applied_is_unknown_and_not_repeated(history: Any) -> None:
    node = Node(raises=1)
    with serving(node) as host, in_process(Small, host) as (user, told):
        assert user.client.append("k", "a") is None
        assert node.data == {"k": "a"}, "it was applied once"
        reply = user.client.get("k")
        assert reply is not None
        assert reply.value == "a", "on a new connection"
        assert list(told.bad) == [("append", "outcome unknown: the node closed the connection")]
    assert statuses(history()) == [("append", "info"), ("get", "ok")]


def test_a_refused_write_goes_to_the_next_node(history: Any) -> None:
    follower, leader = Node(follows=True), Node()
    with serving(follower, leader) as host, in_process(Small, host) as (user, told):
        for number in range(4):
            assert user.client.append("k", str(number)) is not None
        assert leader.data == {"k": "0123"}
        assert not told.bad
    assert {operation.node for operation in history()} == {2}


def test_a_write_that_all_refuse_has_surely_failed(history: Any) -> None:
    with serving(Node(follows=True)) as host, in_process(Small, host, timeout=0.05) as (user, told):
        assert user.client.put("k", "v") is None
        assert list(told.bad) == [("put", "this node does not lead")]
    assert statuses(history()) == [("put", "fail")]


@pytest.mark.parametrize(("limit_s", "is_failure"), [(0, True), (60, False)])
def test_a_write_that_is_still_refused_when_its_user_stops_has_failed(
    monkeypatch: pytest.MonkeyPatch, limit_s: float, is_failure: bool
) -> None:
    monkeypatch.setattr("swarmproof.users.kv.client._REFUSED_FOR_S", limit_s)
    refused = Event()

    class ReadOnly(Small):
        def put(self, key: str, value: Any) -> None:
            refused.set()
            raise Refused("read only")

    with serving(Node()) as host, in_process(ReadOnly, host) as (user, told):
        writing = gevent.spawn(user.client.put, "k", "v")
        assert refused.wait(10)
        writing.kill()
        assert list(told.bad) == ([("put", "read only")] if is_failure else [])


class Overloaded(Node):
    """Answers its next `errors` reads with an error."""

    errors = 0

    def answer(self, request: list[Any]) -> dict[str, Any] | None:
        if request[0] == "get" and self.errors:
            self.errors -= 1
            return {"refused": "overloaded"}
        return super().answer(request)


class WithoutRefusals(Small):
    refusals = ()


def test_a_read_that_the_server_answers_with_an_error_is_no_failure_to_connect(history: Any) -> None:
    node = Overloaded()
    with serving(node) as host, in_process(WithoutRefusals, host) as (user, told):
        assert user.client.put("k", "v") is not None
        node.errors = 3  # the read itself, which is repeated, and the first reads of two new connections
        assert user.client.get("k") is not None
        assert told.bad == {("get", "overloaded"): 2}


def test_a_write_is_not_sent_while_reads_fail(history: Any) -> None:
    node = Overloaded()
    node.errors = 10_000
    with serving(node) as host, in_process(WithoutRefusals, host, timeout=0.05) as (user, told):
        assert user.client.put("k", "v") is None
        assert (told.bad, node.writes) == ({("put", "overloaded"): 1}, 0)
    assert statuses(history()) == [("put", "fail")]


def test_a_library_that_connects_with_its_first_read_fails_to_connect(history: Any) -> None:
    class Lazy(Small):
        def connect(self, node: Any) -> Any:
            return node

        def get(self, key: str) -> Any:
            return SmallClient(self.connection.host, self.connection.port).ask("get", key)

    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        with in_process(Lazy, f"tcp://127.0.0.1:{closed.getsockname()[1]}", timeout=0.05) as (user, told):
            assert user.client.put("k", "v") is None
            assert {name for name, _ in told.bad} == {"connect", "put"}


class Telling(Small):
    """Its nodes say who leads."""

    def standing(self) -> Standing:
        return Standing(leads=self.connection.ask("get", "leader") is not None, term=1, position=0)


def test_who_leads_is_asked_before_a_write_is_sent(history: Any) -> None:
    first, second = Node(), Node()
    second.data["leader"] = "yes"
    with serving(first, second) as host, in_process(Telling, host) as (user, _):
        assert user.client.put("k", "1") is not None
        assert (first.writes, second.writes) == (0, 1)
        first.data["leader"], _ = "yes", second.data.pop("leader")
        user.client.cluster.leader = None  # as after an error
        user.client.close()
        assert user.client.put("k", "2") is not None
        assert (first.writes, second.writes) == (1, 1), "a follower is asked again, and may lead by then"


def test_a_node_that_takes_over_and_ends_its_connections_is_asked_on_a_new_one() -> None:
    """Redis does so. Waiting for the next round would look like a longer outage."""
    node = Node()
    with serving(node) as host, in_process(Telling, host, timeout=0.01) as (user, told):
        user.client.put("k", "1")
        assert node.writes == 0
        node.data["leader"] = "yes"
        store = user.client._connections.open(user.client.cluster.nodes[0])
        store.connection._socket.shutdown(socket.SHUT_RDWR)
        told.bad.clear()
        assert user.client.put("k", "2") is not None
        assert not told.bad


class Slow(Small):
    """Its library waits in gevent, and knows no timeout but one that is no `Exception`."""

    attempt_timeout_s = 0.1

    def get(self, key: str) -> Any:
        if key == "raises":
            raise gevent.Timeout
        if key == "slow":
            gevent.sleep(0.2)
        return super().get(key)


def test_a_call_is_ended_after_its_time_and_its_connection_with_it(history: Any) -> None:
    with serving(Node()) as host, in_process(Slow, host, timeout=0.01) as (user, told):
        node = user.client.cluster.nodes[0]
        for key in ("slow", "raises"):
            before = user.client._connections.open(node)
            assert user.client.get(key) is None
            assert user.client._connections.open(node) is not before
        assert list(told.bad) == [("get", "outcome unknown: missing reply: nothing came within the timeout")]
    assert statuses(history()) == [("get", "info"), ("get", "info")]


def test_patient_users_wait_for_as_long_as_it_takes() -> None:
    with serving(Node()) as host, in_process(Slow, host, timeout=0.01, patient=100) as (user, told):
        assert user.client.get("slow") is not None
        assert not told.bad


def test_as_many_users_are_patient_as_was_asked_for() -> None:
    environment = Environment(host="tcp://127.0.0.1:1", parsed_options=Namespace(patient=25))
    assert sum(Small(environment).is_patient for _ in range(40)) == 10


def test_lanes_have_connections_of_their_own() -> None:
    with serving(Node()) as host, in_process(Small, host, depth=2) as (user, _):
        other = user.client.for_lane(user)
        user.client.put("k", "v")
        other.put("k", "w")
        node = user.client.cluster.nodes[0]
        mine, theirs = (client._connections.open(node).connection for client in (user.client, other))
        assert mine is not theirs
        user.client.close()
        gevent.sleep(0)
        assert mine.is_closed
        assert theirs.is_closed


class ReadsOnly(StoreUser):
    def connect(self, node: Any) -> Any:
        return SmallClient(node.host, node.port)

    def get(self, key: str) -> Any:
        return self.connection.ask("get", key)

    def put(self, key: str, value: str) -> Any:
        return self.connection.ask("put", key, value)


class Careless(ReadsOnly):
    """Its methods return what they must not."""

    def get(self, key: str) -> Any:
        return 7

    def cas(self, key: str, expect: str | None, value: str) -> Any:
        self.connection.ask("cas", key, expect, value)


class Unlucky(ReadsOnly):
    def connect(self, node: Any) -> Any:
        raise ValueError("a mistake of the author's")


class Forgetful(ReadsOnly):
    def connect(self, node: Any) -> Any:
        SmallClient(node.host, node.port).close()


class Circular(ReadsOnly):
    def put(self, key: str, value: str) -> None:
        self.client.put(key, value)


# -- what its author is told ------------------------------------------------------------------------------------------


class Unconnected(StoreUser):
    def get(self, key: str) -> None: ...


class Unreadable(StoreUser):
    def connect(self, node: Any) -> Any: ...


@pytest.mark.parametrize(
    ("user_class", "host", "options", "sentence"),
    [
        (Unconnected, "tcp://n:1", {}, "Unconnected has no connect(node), which returns a connection to one node"),
        (Unreadable, "tcp://n:1", {}, "Unreadable has no get(key): nothing that is written could be checked"),
        (Small, "", {}, "Small does not know its nodes; give --host, such as tcp://127.0.0.1:7001,127.0.0.1:7002"),
        (Telling, "n1:9000", {}, "host 'n1:9000' has no URL scheme; write it like tcp://127.0.0.1:7001,127.0.0.1:7002"),
    ],
)
def test_what_no_run_can_begin_with(user_class: Any, host: str, options: dict[str, Any], sentence: str) -> None:
    environment = Namespace(host=host, parsed_options=Namespace(**options))
    with pytest.raises(LocalProtocolError) as raised:
        user_class.target(environment)
    assert str(raised.value) == sentence


class WithTasks(ReadsOnly):
    @task
    def order(self) -> None: ...


def tasks_of(user_class: Any, **options: Any) -> set[str]:
    user = user_class(Environment(host="tcp://127.0.0.1:1", parsed_options=Namespace(**options)))
    assert user.mistake == ""
    return {one.__name__ for one in user.tasks}


def test_without_tasks_of_its_own_a_class_does_what_it_can() -> None:
    everything = {"append_token", "read_appended", "cas_register", "put_register", "read_register", "delete_register"}
    assert tasks_of(Small) == everything
    assert tasks_of(ReadsOnly) == {"put_register", "read_register"}
    assert tasks_of(Small, mix="append=1,get=1") == {"append_token", "read_appended"}
    assert tasks_of(WithTasks, mix="get=1") == {"order"}


def test_a_chosen_mix_must_be_of_what_the_class_has() -> None:
    options = Namespace(mix="get=1,cas=2,append=1")
    with pytest.raises(LocalProtocolError, match=r"^--mix: ReadsOnly has no cas and no append; it has get, put$"):
        ReadsOnly.target(Namespace(host="tcp://n:1", parsed_options=options))


def test_mistakes_in_the_methods_are_told_in_a_sentence(history: Any) -> None:
    with serving(Node()) as host:
        with in_process(Careless, host) as (user, told):
            user.client.get("k")
            user.client.cas("k", None, "v")
            assert list(told.bad) == [
                ("get", "get() must return text, bytes or None, not int"),
                ("cas", "outcome unknown: cas() must return whether it wrote, not None"),
            ]
        for user_class, sentence in (
            (Unlucky, "a mistake of the author's"),
            (Forgetful, "connect() returned no connection"),
        ):
            with in_process(user_class, host, timeout=0.01) as (user, told):
                user.client.put("k", "v")
                assert list(told.bad) == [("connect", sentence), ("put", sentence)]
        with in_process(Circular, host) as (user, told):
            user.client.put("k", "v")
            sentence = "the store methods of Circular must use self.connection, not self.client"
            assert list(told.bad) == [("put", f"outcome unknown: {sentence}")]
    assert statuses(history()) == [("get", "fail"), ("cas", "info"), ("put", "fail"), ("put", "fail"), ("put", "info")]


def test_addresses_that_nobody_listens_at() -> None:
    gone = Node()
    gone.server_close()
    with in_process(Small, f"tcp://127.0.0.1:{gone.port}", timeout=0.01) as (user, told):
        user.client.put("k", "v")
    assert {text for _, text in told.bad} == {"connection refused: nothing listens at the host's port"}


# -- passwords --------------------------------------------------------------------------------------------------------


def test_a_password_in_a_host_is_where_locust_does_not_show_it() -> None:
    """Also one that was typed into the web form, which sets the host when a test is started."""
    environment = Environment(user_classes=[Small], host="tcp://app:secret@n:1", parsed_options=Namespace())
    Small.hide_password(environment)
    assert environment.host == environment.parsed_options.host == "tcp://app:***@n:1"
    assert Small.address(environment)[1] == Login("app", "secret")
    environment.host = "tcp://app:other@n:1"
    Small.hide_password(environment)
    assert environment.host == "tcp://app:***@n:1"
    assert Small.address(environment)[1] == Login("app", "other")


def test_what_a_library_says_has_no_password_in_it() -> None:
    class Talkative(Small):
        def connect(self, node: Any) -> Any:
            raise ValueError(f"cannot log in as {node.user} with {node.password}")

    with in_process(Talkative, "tcp://app:secret@127.0.0.1:1", timeout=0.01) as (user, told):
        user.client.get("k")
    assert {text for _, text in told.bad} == {"cannot log in as app with ***"}


class Guarded(Small):
    def connect(self, node: Any) -> SmallClient:
        client = super().connect(node)
        if node.password != "right":
            client.close()
            raise PermissionError(f"wrong password {node.password}")
        return client


class Replicated(Small):
    """The second node leads, and has something of another's in the place of ours."""

    def connect(self, node: Any) -> SmallClient:
        self.number = node.number
        return super().connect(node)

    def standing(self) -> Standing:
        return Standing(self.number == 2, 1, 0)

    def prepare(self) -> None:
        raise ValueError("table 42 is not ours")


def turned_away(host: str, kind: type[StoreUser] = Guarded, **options: Any) -> str:
    """What ends a headless run before its load; "" when it begins."""
    own = type("Own", (kind,), {"abstract": False})
    parsed = Namespace(headless=True, **options)
    try:
        base.refuse_who_is_turned_away(Environment(user_classes=[own], host=host, parsed_options=parsed))
    except SystemExit as end:
        return str(end)
    return ""


def test_a_wrong_password_ends_the_run_before_its_load() -> None:
    with serving(Node()) as host:
        address = host.removeprefix("tcp://")
        said = turned_away(f"tcp://app:secret@{address}")
        assert said == f"locust: error: {address} rejects connections: wrong password ***"
        assert turned_away(f"tcp://app:right@{address}") == ""
        assert turned_away(f"tcp://app:secret@{address}", worker=True) == "", "its master has looked"
    assert turned_away(f"tcp://app:secret@{address}") == "", "a node that is gone may come back"


def test_what_only_the_leader_can_tell_ends_the_run_before_its_load() -> None:
    with serving(Node(), Node()) as host:
        second = host.rpartition(",")[2]
        said = turned_away(host, Replicated)
        assert said == f"locust: error: {second} rejects connections: table 42 is not ours"


def test_what_postgresqls_library_says_is_told_without_the_address() -> None:
    before = 'connection failed: connection to server at "127.0.0.1", port 5432 failed: '
    refused = ValueError(f"{before}Connection refused\n\tIs the server running on that host?")
    assert words_of(refused) == "Connection refused"
    ended = (
        "consuming input failed: server closed the connection\n\tThis probably means the server terminated abnormally"
    )
    assert words_of(ValueError(ended)) == "server closed the connection"
    assert words_of(ValueError("the server failed: no reason")) == "the server failed: no reason"
