"""Every protocol's requests in the engine, answered by an honest server in whatever portions.

However the replies are cut, and whenever the connection leaves the fast path: each request is answered once and
counted once, none is accused, ids never come twice, and what is sent is what the protocol's own decoder reads.
"""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import pairwise
from typing import Any

import gevent
import pytest
from gevent.server import StreamServer
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.client.engine.stream import FIRST_TRIAL_REPLIES
from swarmproof.client.recording.statistics import statistics_of
from swarmproof.protocols.f00d import RAW_ACK
from swarmproof.users.websocket_rpc.user import WebSocketRpcUser
from tests.client.engine.descriptors import bytes_to_read
from tests.client.engine.protocol_kinds import DEADLINE_S, KINDS, Calls, Devices, Kind
from tests.load.in_process import in_process


class Conversation:
    """A user in the engine, and the other end of its connection."""

    def __init__(self, user: Any, sock: Any, peer: Any) -> None:
        self.user = user
        self.connection = user.engine_connection
        self.sock = sock
        self._peer = peer
        self._replies: list[bytes] = []
        self.answered = 0

    def counted(self) -> int:
        statistics_of(self.user.environment).flush()
        entries = self.user.environment.stats.entries
        return sum(entry.num_requests for (name, _), entry in entries.items() if name != "connect")

    def answer(self, count: int, cut: float, take_off: bool) -> None:
        """The `count` oldest requests; in two portions, and perhaps off the fast path between them."""
        with gevent.Timeout(DEADLINE_S):
            while len(self._replies) < count:
                self._replies += self._peer.replies(self._receive())
            data = b"".join(self._replies[:count])
            del self._replies[:count]
            place = int(cut * len(data))
            self._send(data[:place])
            if take_off:
                self.connection.move_to_pending()
            self._send(data[place:])
            self.answered += count
            while self.counted() != self.answered and self.connection.is_open:
                gevent.sleep(0.0005)

    def answer_in_another_order(self, rounds: int, depth: int) -> None:
        """One reply at a time, never that to the oldest request. Blocks if a place does not go on at once."""
        with gevent.Timeout(DEADLINE_S):
            for number in range(rounds):
                while len(self._replies) < depth:
                    self._replies += self._peer.replies(self._receive())
                self._send(self._replies.pop(1 + number % (depth - 1)))
                self.answered += 1

    def _receive(self) -> bytes:
        """What the user sent. At the end of the stream there is nothing to wait for, and no timeout would come."""
        data: bytes = self.sock.recv(65_536)
        assert data, "the user has closed its connection"
        return data

    def say(self, data: bytes) -> None:
        """Whatever it is."""
        with gevent.Timeout(DEADLINE_S):
            self._send(data)

    def strays(self) -> int:
        """Errors in Locust's table that are of no request."""
        return sum(error.occurrences for error in self.user.environment.stats.errors.values())

    def _send(self, data: bytes) -> None:
        if data:
            self.sock.sendall(data)
            while self.connection.is_open and bytes_to_read(self.connection.sock):
                gevent.sleep(0.0005)


@contextmanager
def conversation(kind: Kind, depth: int) -> Iterator[tuple[Conversation, Any, Any]]:
    arrived: Any = gevent.event.AsyncResult()
    over = gevent.event.Event()
    peer = kind.peer()

    def handle(sock: Any, _: Any) -> None:
        peer.shake_hands(sock)
        arrived.set(sock)
        over.wait()

    server = StreamServer(("127.0.0.1", 0), handle)
    server.start()
    host = f"{kind.scheme}://127.0.0.1:{server.server_port}"
    try:
        with in_process(kind.user_class, host, engine=True, depth=depth, timeout=DEADLINE_S, **kind.options) as both:
            user, told = both
            user.engine_connection.begin()
            user.engine_connection.connect()
            talk = Conversation(user, arrived.get(timeout=DEADLINE_S), peer)
            yield talk, told, peer
            user.engine_connection.cancel_all()
    finally:
        over.set()
        server.stop(timeout=0.1)


portions = st.tuples(st.integers(1, 4), st.floats(0, 1), st.booleans())


@pytest.mark.extended
@settings(deadline=None, max_examples=12)
@given(st.lists(portions, min_size=1, max_size=8), st.sampled_from([1, 4]))
@pytest.mark.parametrize("kind", KINDS.values(), ids=list(KINDS))
def test_an_honest_servers_replies_are_counted_once_each_and_nobody_is_accused(
    kind: Kind, script: list[tuple[int, float, bool]], depth: int
) -> None:
    with conversation(kind, depth) as (talk, told, peer):
        for count, cut, take_off in script:
            talk.answer(min(count, depth), cut, take_off)
            assert talk.connection.is_open
        assert not told.bad
        assert talk.counted() == talk.answered
    ids = [number for number, _ in peer.seen]
    assert len(set(ids)) == len(ids)
    if isinstance(peer, Devices):
        states = [state for _, state in peer.seen]
        assert all(before != after for before, after in pairwise(states)), "on and off in turn"


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("depth", [1, 4])
@pytest.mark.parametrize("kind", KINDS.values(), ids=list(KINDS))
def test_all_kinds_enter_the_fast_path_and_stay_there(kind: Kind, depth: int) -> None:
    with conversation(kind, depth) as (talk, told, _):
        there = 0
        for _ in range(40):
            talk.answer(depth, 1.0, False)
            there += talk.connection.on_fast_path
        assert not told.bad
    # Calls that cannot be foretold are between the others.
    assert there >= (35 if kind.user_class is not WebSocketRpcUser else 5 if depth == 1 else 0)


class EchoCallsUser(WebSocketRpcUser):
    """All of its calls can be foretold."""

    abstract = True
    engine_mix = {"echo": 1}  # noqa: RUF012


MATCHED_BY_ID = {name: kind for name, kind in KINDS.items() if name != "F00D, raw"}
MATCHED_BY_ID["echo calls"] = Kind(EchoCallsUser, "ws", {}, Calls)


@pytest.mark.extended
@pytest.mark.parametrize("kind", MATCHED_BY_ID.values(), ids=list(MATCHED_BY_ID))
def test_who_answers_in_another_order_is_never_made_to_wait(kind: Kind) -> None:
    """Not for the stream to be tried again: that would be in the response times."""
    with conversation(kind, 4) as (talk, told, _):
        talk.answer_in_another_order(3 * FIRST_TRIAL_REPLIES, 4)
        assert not talk.connection._is_streaming
        with gevent.Timeout(DEADLINE_S):  # in order from now on: after a while it is a stream again
            while not talk.connection._is_streaming:
                talk.answer(1, 1.0, False)
        assert not told.bad


def test_a_second_acknowledgement_is_not_taken_for_that_of_the_next_packet() -> None:
    with conversation(KINDS["F00D, raw"], 1) as (talk, told, _):
        for _ in range(3):
            talk.answer(1, 1.0, False)
        assert talk.connection.on_fast_path
        before = talk.counted()
        talk.say(RAW_ACK * 2)  # in one piece: nothing has been asked when the second comes
        assert talk.counted() - sum(told.bad.values()) == before + 1
        assert talk.strays() == 1


def test_a_devices_metrics_are_told_once() -> None:
    with conversation(KINDS["F00D, framed"], 4) as (talk, _, _):
        for number in range(20):
            talk.answer(4, 0.5 if number % 3 else 1.0, number % 5 == 0)
        talk.connection.sweep(time.monotonic_ns() + 10**10)
        talk.connection.cancel_all()
        metrics = talk.connection.metrics
    assert metrics.received._value.get() == talk.answered
    assert sum(bucket.get() for bucket in metrics.latency._buckets) == talk.answered
