"""`--engine`, and requests that the scenario makes itself: in on_start, beside the engine's, and in on_stop."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import gevent
import pytest
from gevent.server import StreamServer

from swarmproof.client.recording.statistics import statistics_of
from swarmproof.protocols.envelope import HEADER_BYTES
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.protocols.frames import LENGTH_BYTES
from swarmproof.users.envelope.user import EnvelopeUser
from tests.client.engine.protocol_kinds import KINDS, Calls, Devices, Kind
from tests.load.in_process import Told, in_process
from tests.locustfiles.runs import run_locust
from tests.support.processes import ROOT, ServerProcess

DEADLINE_S = 10.0
SCENARIO = str(ROOT / "tests" / "users" / "own_calls_scenario.py")


class EnvelopeEchoes:
    def shake_hands(self, sock: Any) -> None:
        pass

    def replies(self, data: bytes) -> list[bytes]:
        return [data]


ALL = {**KINDS, "envelope": Kind(EnvelopeUser, "tcp", {}, EnvelopeEchoes)}
every_kind = pytest.mark.parametrize("kind", ALL.values(), ids=list(ALL))


def ask(user: Any, kind: Kind) -> Any:
    """One request as a scripted user makes it; None or False when it failed."""
    if kind.peer is Calls:
        return user.client.add(2, 3)
    if kind.user_class is EnvelopeUser:
        return user.client.echo(b"by hand")
    return user.toggle() if isinstance(kind.peer(), Devices) else user.client.text()


class Server(NamedTuple):
    port: int
    connections: list[Any]


@contextmanager
def serving(kind: Kind) -> Iterator[Server]:
    connections: list[Any] = []

    def talk(sock: Any, _: Any) -> None:
        connections.append(sock)
        peer = kind.peer()
        peer.shake_hands(sock)
        try:
            while data := sock.recv(65_536):
                sock.sendall(b"".join(peer.replies(data)))
        except OSError:
            pass

    server = StreamServer(("127.0.0.1", 0), talk)
    server.start()
    try:
        yield Server(server.server_port, connections)
    finally:
        server.stop(timeout=0.1)


@contextmanager
def user_of(kind: Kind, depth: int = 1, **options: Any) -> Iterator[tuple[Any, Told, Server]]:
    with serving(kind) as server:
        host = f"{kind.scheme}://127.0.0.1:{server.port}"
        with in_process(kind.user_class, host, engine=True, depth=depth, **kind.options, **options) as (user, told):
            yield user, told, server


def good(user: Any) -> int:
    """Requests that were answered, as Locust's table has it."""
    statistics_of(user.environment).flush()
    return sum(entry.num_requests for (name, _), entry in user.environment.stats.entries.items() if name != "connect")


def eventually(condition: Any) -> None:
    with gevent.Timeout(DEADLINE_S):
        while not condition():
            gevent.sleep(0.002)


@pytest.mark.further(keep=1)
@every_kind
@pytest.mark.parametrize("depth", [1, 4])
def test_a_request_is_answered_wherever_the_scenario_makes_it(kind: Kind, depth: int) -> None:
    answers: list[Any] = []
    with user_of(kind, depth) as (user, told, server):

        def on_start() -> None:
            answers.append(ask(user, kind))

        def on_stop() -> None:
            answers.append(ask(user, kind))

        user.on_start, user.on_stop = on_start, on_stop
        life = gevent.spawn(user.run)
        eventually(lambda: good(user) > 100)
        answers += [ask(user, kind) for _ in range(20)]
        before = good(user)
        eventually(lambda: good(user) > before + 100)  # the engine has gone on
        life.kill()
        assert len(answers) == 22
        assert all(answer is not None and answer is not False for answer in answers)
        assert not told.bad
        assert len(server.connections) == 1, "all on the engine's connection"


class Together(EnvelopeEchoes):
    """Answers what is asked by hand together with the next request."""

    def __init__(self) -> None:
        self.held = b""

    def replies(self, data: bytes) -> list[bytes]:
        data, self.held = self.held + data, b""
        if data.endswith(b"by hand"):
            start = len(data) - len(b"by hand") - LENGTH_BYTES - HEADER_BYTES
            data, self.held = data[:start], data[start:]
        return [data]


def test_the_engine_checks_its_own_replies_while_the_scenario_waits() -> None:
    with user_of(Kind(EnvelopeUser, "tcp", {}, Together)) as (user, told, _):
        life = gevent.spawn(user.run)
        eventually(lambda: good(user) > 10)
        with gevent.Timeout(DEADLINE_S):
            assert all(user.client.echo(b"by hand") for _ in range(20))
        life.kill()
        assert not told.bad


@pytest.mark.further
@every_kind
def test_the_engine_goes_on_after_the_scenario_closed_its_connection(kind: Kind) -> None:
    with user_of(kind, 4) as (user, told, server):
        life = gevent.spawn(user.run)
        for connections in (1, 2, 3):
            before = good(user)
            eventually(lambda before=before: good(user) > before + 100)
            assert len(server.connections) == connections
            user.client.close()
        life.kill()
        assert not told.bad


@pytest.mark.further
def test_who_asks_for_a_reply_that_never_comes_hears_so() -> None:
    class Silence(EnvelopeEchoes):
        def replies(self, data: bytes) -> list[bytes]:
            return []

    kind = Kind(EnvelopeUser, "tcp", {}, Silence)
    with user_of(kind, timeout=1.5) as (user, told, server):
        assert ask(user, kind) is None
        assert [(name, text.startswith("missing reply")) for name, text in told.bad] == [("echo", True)]
        waiting = gevent.spawn(ask, user, kind)
        eventually(lambda: user.engine_connection.in_flight)
        server.connections[0].shutdown(2)
        assert waiting.get(timeout=DEADLINE_S) is None
        assert sum(text.startswith("connection closed by server") for _, text in told.bad.elements()) == 1


@pytest.mark.further
def test_what_runs_within_the_engine_cannot_wait_for_a_reply_and_is_told_why() -> None:
    """A listener of a failed request, or a check: the engine would wait for itself."""
    with user_of(ALL["envelope"]) as (user, _, _):
        life = gevent.spawn(user.run)
        eventually(lambda: good(user) > 100)
        heard: list[BaseException] = []

        def ask_from_within() -> None:
            try:
                user.client.echo(b"from within")
            except LocalProtocolError as mistake:
                heard.append(mistake)

        user.engine_connection._engine.at(0, ask_from_within)
        before = good(user)
        eventually(lambda: good(user) > before + 100)
        life.kill()
        assert "make the request in a greenlet of its own" in str(heard[0])


@pytest.mark.extended
@pytest.mark.parametrize("options", [(), ("--engine",)], ids=["scripted", "engine"])
def test_before_and_after_open_load(options: tuple[str, ...], tmp_path: Path) -> None:
    with ServerProcess("envelope") as server:
        host = f"tcp://127.0.0.1:{server.port}"
        result = run_locust(SCENARIO, tmp_path, "--host", host, "--rate", "200", *options, users=2, seconds=2)
    assert result.exit_code == 0, result.log
    assert result.requests("hello") == result.requests("goodbye") == 2
    assert result.requests("echo") > 50
