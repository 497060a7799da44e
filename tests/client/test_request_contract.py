"""Every user begins and ends a request in the same way, whatever its protocol.

`WebSocketClientUser` is absent, because the script's own library makes its calls.
"""

import ast
import importlib
import json
import socket
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from functools import cache, partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any, NamedTuple

import gevent
import gevent.event
import gevent.socket
import grpc
import pytest
from gevent import getcurrent
from gevent.server import StreamServer

import swarmproof
from swarmproof.client.recording.failures import ConnectFailed, RequestFailure
from swarmproof.load.tracking.latest_reply import LATEST_REPLY
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.latency import CANCELLED, FAILED, OK, UNKNOWN
from swarmproof.records.service.control_counts import control_counts
from swarmproof.users.websocket.echo import WebSocketEchoUser
from tests.client import contract_servers as servers
from tests.load.in_process import in_process
from tests.support.processes import ROOT
from tests.users.store import small_store

DEADLINE_S = 20
#: Connecting is tried once, and a store soon stops looking for a leader.
IMPATIENT = {"connect_deadline": 0.001, "timeout": 0.01, "attempts": 1}


class Messages(swarmproof.WebSocketMessagesUser):
    abstract = True

    def encode(self, request_id, message):
        return json.dumps([request_id, message])

    def reply_to(self, received):
        return json.loads(received)[0]


class Store(swarmproof.StoreUser):
    abstract = True

    def connect(self, node):
        return gevent.socket.create_connection((node.host, node.port))

    def get(self, key):
        return self._ask("get", key)

    def put(self, key, value):
        self._ask("put", key, value)

    def _ask(self, *request):
        self.connection.sendall(json.dumps(request).encode() + b"\n")
        return json.loads(self.connection.recv(4096))["answer"]


@contextmanager
def store_server() -> Iterator[int]:
    with small_store.serving(node := small_store.Node()):
        yield node.port


def grpc_echo(user: Any) -> None:
    with suppress(grpc.RpcError):  # as with grpcio, a failed call raises
        user.channel.unary_unary("/a.B/Echo")(b"hello")


class Kind(NamedTuple):
    user_class: Any
    scheme: str
    server: Callable[[], AbstractContextManager[int]]
    #: Makes one request, which `server` answers correctly.
    request: Callable[[Any], object]


KINDS = {
    "envelope": Kind(
        swarmproof.EnvelopeUser, "tcp", partial(servers.built_in, "envelope"), lambda user: user.client.echo(b"hello")
    ),
    "f00d": Kind(swarmproof.F00DUser, "tcp", partial(servers.built_in, "f00d"), lambda user: user.toggle()),
    "websocket echo": Kind(WebSocketEchoUser, "ws", servers.mirror, lambda user: user.client.text()),
    "websocket rpc": Kind(
        swarmproof.WebSocketRpcUser,
        "ws",
        partial(servers.built_in, "websocket_rpc"),
        lambda user: user.client.call("add", {"a": 1, "b": 2}),
    ),
    "websocket tools": Kind(
        swarmproof.WebSocketToolsUser,
        "ws",
        partial(servers.built_in, "websocket_tools"),
        lambda user: user.client.echo("hello"),
    ),
    "websocket messages": Kind(Messages, "ws", servers.mirror, lambda user: user.client.request("hello")),
    "json-rpc": Kind(swarmproof.JsonRpcUser, "ws", servers.json_rpc, lambda user: user.client.call("echo", ["hello"])),
    "msgpack-rpc": Kind(
        swarmproof.MsgpackRpcUser, "tcp", servers.msgpack_rpc, lambda user: user.client.call("echo", ["hello"])
    ),
    "socket.io": Kind(swarmproof.SocketIOUser, "http", servers.socket_io, lambda user: user.client.call("echo", 1)),
    "graphql": Kind(swarmproof.GraphQLWebSocketUser, "ws", servers.graphql, lambda user: user.client.call("{ hello }")),
    "raft": Kind(
        swarmproof.RaftKvUser, "kv", partial(servers.built_in, "raft"), lambda user: user.client.put("key", "hello")
    ),
    "store": Kind(Store, "tcp", store_server, lambda user: user.client.put("key", "hello")),
    "store workload": Kind(
        Store,
        "tcp",
        store_server,
        lambda user: user.client.ask("set", "add", "key", 1, lambda store: store.put("key", "1") or 1),
    ),
    "grpc": Kind(swarmproof.GrpcUser, "grpc", servers.grpc, grpc_echo),
    "http": Kind(swarmproof.FastHttpUser, "http", servers.http, lambda user: user.client.get("/")),
}


@pytest.fixture(scope="module")
def generated(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Kind]:
    """The `FramedUser` of `swarmproof new protocol`."""
    parent = tmp_path_factory.mktemp("generated")
    command = [sys.executable, "-m", "swarmproof", "new", "protocol", "contract"]
    subprocess.run(command, cwd=parent, check=True, capture_output=True, timeout=60)
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(parent / "contract")
        user_class = importlib.import_module("contract_user").ContractUser
    server = partial(servers.program, str(parent / "contract/contract_server.py"), "--port", "0")
    yield Kind(user_class, "tcp", server, lambda user: user.client.request(b"hello"))
    del sys.modules["contract_user"], sys.modules["contract_codec"]


@pytest.fixture(scope="module")
def port_of() -> Iterator[Callable[[Kind], int]]:
    """Starts each server once."""
    with ExitStack() as stack:
        yield cache(lambda kind: stack.enter_context(kind.server()))


@pytest.fixture(params=[*KINDS, "generated"])
def kind(request: pytest.FixtureRequest) -> Kind:
    return KINDS.get(request.param) or request.getfixturevalue("generated")


class Watched:
    """A user, and what is recorded of it."""

    def __init__(self, user: Any, monkeypatch: pytest.MonkeyPatch) -> None:
        self.user, self.client = user, user.client
        #: HTTP has Locust's API: a failed request returns a response, which has the error and the request.
        self.is_http = isinstance(user, swarmproof.FastHttpUser)
        self.failures: list[Any] = []
        self.outcomes: Counter[int] = Counter()
        self._all_outcomes, self._sent_before = 0, control_counts.sent
        user.environment.events.request.add_listener(self._hear)
        record, began_ns = type(recorder.latency).record, time.monotonic_ns()

        def counting(latency: Any, operation: str, *fields: Any, **named: Any) -> None:
            if fields[0] >= began_ns:  # an earlier test may have left a batch of successes
                self._count(operation, outcome=fields[3])
            record(latency, operation, *fields, **named)

        monkeypatch.setattr(type(recorder.latency), "record", counting)

    def _hear(self, name: str, exception: Any = None, **_: Any) -> None:
        if exception is not None and name != "connect":
            self.failures.append(exception)

    def _count(self, operation: str, outcome: int) -> None:
        self._all_outcomes += 1
        if not operation.endswith(" connect"):
            self.outcomes[FAILED if outcome == UNKNOWN else outcome] += 1

    def assert_counts(self, outcome: int) -> None:
        """The request has this outcome, and everything that was counted as sent has one."""
        assert self.outcomes == {outcome: 1}
        assert control_counts.sent - self._sent_before == self._all_outcomes


@pytest.fixture
def watch(kind: Kind, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[..., AbstractContextManager[Watched]]]:
    @contextmanager
    def watch(port: int, **options: Any) -> Iterator[Watched]:
        with in_process(kind.user_class, f"{kind.scheme}://127.0.0.1:{port}", **options) as (user, _):
            yield Watched(user, monkeypatch)

    yield watch
    LATEST_REPLY.clear()


@pytest.fixture
def closed_port() -> Iterator[int]:
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield bound.getsockname()[1]


@pytest.fixture
def silent() -> Iterator[Any]:
    """A server that never answers. `is_asked` is set once it has received something."""
    is_asked = gevent.event.Event()

    def read(connection: Any, _: object) -> None:
        with suppress(OSError):
            while connection.recv(4096):
                is_asked.set()

    server = StreamServer(("127.0.0.1", 0), read, spawn=10)
    server.start()
    yield SimpleNamespace(port=server.server_port, is_asked=is_asked)
    server.stop(timeout=0)


def test_a_success_is_the_latest_reply_and_clears_the_last_failure(kind: Kind, watch: Any, port_of: Any) -> None:
    with watch(port_of(kind)) as seen:
        if not seen.is_http:
            seen.client.last_failure = RequestFailure("an earlier one")
        kind.request(seen.user)
        assert seen.failures == []
        seen.assert_counts(OK)
        latest = LATEST_REPLY.before_exception(getcurrent())
        assert latest is not None
        assert latest.response is not None
        assert latest.call_ns > 0
        if not seen.is_http:
            assert latest.sent is not None
            assert seen.client.last_failure is None


def test_a_failure_is_the_last_failure_and_has_what_was_sent(kind: Kind, watch: Any, closed_port: int) -> None:
    with watch(closed_port, **IMPATIENT) as seen:
        kind.request(seen.user)
        seen.assert_counts(FAILED)
        (failure,) = seen.failures
        if not seen.is_http:
            assert seen.client.last_failure is failure
            assert failure.sent is not None


def test_the_request_of_a_stopped_user_is_cancelled(kind: Kind, watch: Any, silent: Any) -> None:
    with watch(silent.port) as seen:
        task = gevent.spawn(kind.request, seen.user)
        assert silent.is_asked.wait(DEADLINE_S)
        task.kill()
        seen.assert_counts(CANCELLED)
        assert seen.failures == []
        assert seen.is_http or seen.client.last_failure is None


def test_a_call_that_the_breaker_refuses_is_neither_sent_nor_counted(
    kind: Kind, watch: Any, silent: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    open_breaker = SimpleNamespace(refuses=lambda: True)
    monkeypatch.setattr("swarmproof.client.recording.requests.breaker_of", lambda *_: open_breaker)
    with watch(silent.port) as seen:
        sent = control_counts.sent
        kind.request(seen.user)
        assert (control_counts.sent, seen.failures, silent.is_asked.is_set()) == (sent, [], False)
        assert seen.is_http or isinstance(seen.client.last_failure, ConnectFailed)


@pytest.mark.parametrize(
    ("kind", "request_other"),
    [
        (KINDS["envelope"], lambda user: user.client.request(b"hello", expect=b"other")),
        (KINDS["f00d"], lambda user: user.toggle(expect=b"other")),
        (KINDS["json-rpc"], lambda user: user.client.call("echo", ["hello"], expect="other")),
    ],
    ids=["envelope", "f00d", "json-rpc"],
)
def test_a_wrong_reply_has_both_messages(
    kind: Kind, watch: Any, port_of: Any, request_other: Any, monkeypatch: Any
) -> None:
    monkeypatch.setattr(recorder, "violations", type(recorder.violations)())
    with watch(port_of(kind)) as seen:
        request_other(seen.user)
        seen.assert_counts(FAILED)
        failure = seen.client.last_failure
        assert None not in (failure.sent, failure.received, failure.request_id)


def test_only_three_functions_ask_the_schedule_for_a_due_time() -> None:
    askers = {
        (path.relative_to(ROOT).as_posix(), function.name)
        for folder in ("swarmproof", "users", "locustfiles")
        for path in Path(ROOT, folder).rglob("*.py")
        if ".intended()" in (text := path.read_text()) and "scheduling" not in path.relative_to(ROOT).parts
        for function in ast.walk(ast.parse(text))
        if isinstance(function, ast.FunctionDef) and ".intended()" in ast.unparse(function)
    }
    assert askers == {
        ("swarmproof/client/request.py", "begin"),
        ("users/http/session.py", "request"),
        ("users/rpc/json_rpc_client.py", "call"),
    }


def test_an_echo_runs_no_code_for_http(port_of: Any) -> None:
    modules: set[str] = set()
    with in_process(swarmproof.EnvelopeUser, f"tcp://127.0.0.1:{port_of(KINDS['envelope'])}") as (user, _):
        sys.setprofile(lambda frame, *_: modules.add(frame.f_globals.get("__name__", "")))
        try:
            assert user.client.echo(b"hello") == b"hello"
        finally:
            sys.setprofile(None)
    assert "swarmproof.client.request" in modules
    assert [name for name in modules if name.startswith("swarmproof.") and "http" in name] == []
