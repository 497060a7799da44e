"""The server of structures on real sockets, asked through its store class: what it promises, and what it refuses."""

import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager

import msgpack
import pytest

from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.protocols.frames import encode_frame
from swarmproof.protocols.structures import MessageDecoder, Request, decode_reply, encode_request
from swarmproof.servers import structures_state
from swarmproof.servers.structures_state import Refused, Structures
from swarmproof.systems.reference.structures import StructuresStore
from swarmproof.targets.stores.store import Node, NotDone
from tests.servers.clients import RawClient
from tests.support.processes import ServerProcess, wait_until

TIMEOUT_S = 20.0
# A lease that no test outlives, unless it wants to.
LONG_S = 600.0


@pytest.fixture(scope="module")
def server() -> Iterator[ServerProcess]:
    with ServerProcess("structures") as process:
        yield process


@contextmanager
def connected(server: ServerProcess) -> Iterator[StructuresStore]:
    store = StructuresStore()
    store.lease_s = LONG_S
    store.connection = store.connect(Node(1, *server.address, TIMEOUT_S))
    with closing(store.connection):
        yield store


def test_a_transaction_reads_what_it_has_appended(server: ServerProcess) -> None:
    with connected(server) as one, connected(server) as other:
        assert one.transaction([["r", "x", None], ["append", "x", "1,"], ["append", "x", "2,"], ["r", "x", None]]) == [
            ["r", "x", None],
            ["append", "x", "1,"],
            ["append", "x", "2,"],
            ["r", "x", "1,2,"],
        ]
        assert other.transaction([["w", "y", "5"], ["r", "x", None], ["r", "y", None]])[1:] == [
            ["r", "x", "1,2,"],
            ["r", "y", "5"],
        ]
        one.append("y", "6")
        assert other.get("y") == "56"
        one.put("y", "")
        assert (other.get("y"), other.get("z")) == ("", None)


def test_a_queue_gives_each_message_once_and_the_oldest_first(server: ServerProcess) -> None:
    with connected(server) as one, connected(server) as other:
        for message in ("a", "", "b"):
            one.send("mail", message)
        assert [other.receive("mail"), one.receive("mail"), other.receive("mail")] == ["a", "", "b"]
        assert one.receive("mail") is None
        assert one.receive("never used") is None


def test_a_set_has_each_element_once_and_a_counter_the_sum(server: ServerProcess) -> None:
    with connected(server) as store:
        assert store.members("seen") == []
        for element in (3, -1, 3):
            store.add("seen", element)
        assert sorted(store.members("seen")) == [-1, 3]
        assert store.count("visits") == 0
        store.increment("visits", 5)
        store.increment("visits", -2)
        assert store.count("visits") == 3


def test_simultaneous_increments_all_count(server: ServerProcess) -> None:
    def add_many() -> None:
        with connected(server) as store:
            for _ in range(100):
                store.increment("crowded", 1)

    threads = [threading.Thread(target=add_many) for _ in range(5)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    with connected(server) as store:
        assert store.count("crowded") == 500


def test_a_lock_is_held_by_one_and_tokens_rise(server: ServerProcess) -> None:
    with connected(server) as one, connected(server) as other:
        first = one.acquire("door")
        assert other.acquire("door") is None
        assert other.release("door", first + 1) is False
        assert one.release("door", first) is True
        second = other.acquire("door")
        assert second > first
        assert one.release("door", first) is False


def test_after_its_lease_a_lock_goes_to_another_and_the_old_token_no_longer_writes(server: ServerProcess) -> None:
    with connected(server) as store:
        store.lease_s = 0.001
        old = store.acquire("gate")
        new = wait_until(lambda: store.acquire("gate"), "the end of the lease")
        assert new > old
        assert store.guarded_write("gate", old) is True  # nobody has written with the new one
        assert store.guarded_write("gate", new) is True
        assert store.guarded_write("gate", old) is False


def test_pipelined_requests_are_all_answered(server: ServerProcess) -> None:
    with RawClient(server.address) as client:
        client.send(b"".join(encode_request(Request(n, "increment", ("piped", 1))) for n in range(1000)))
        client.half_close()
        replies = MessageDecoder(decode_reply).receive_data(client.receive_until_closed())
    assert [reply.number for reply in replies] == list(range(1000))


def test_a_wrong_request_ends_its_connection_with_the_reason_in_the_log(server: ServerProcess) -> None:
    with connected(server) as other:
        with RawClient(server.address) as client:
            client.send(encode_frame(msgpack.packb([1, "add", "seen"])))
            assert client.receive_until_closed() == b""
        line = server.wait_for_log('reason="malformed request"')
        assert 'detail="add takes 2 arguments, not 1"' in line
        with pytest.raises(LocalProtocolError, match="argument 2 of add"):
            other.add("seen", "text")  # type: ignore[arg-type]
        assert other.count("untouched") == 0


def test_the_longest_answer_fits_a_frame_and_a_longer_one_is_refused_before_anything_is_done(
    server: ServerProcess,
) -> None:
    locks = "\U0001f512" * 10_000
    with connected(server) as store:
        for _ in range(20):
            store.append("long", locks)
        assert store.get("long") == locks * 20
        with pytest.raises(NotDone, match="one answer has at most 200000 characters"):
            store.transaction([["w", "short", "x"], ["r", "long", None], ["r", "short", None]])
        assert store.get("short") is None
        with pytest.raises(Exception, match="frame") as caught:
            store.transaction([["append", "long", locks]] * 30)
        assert store.is_refusal(caught.value)


def test_a_full_server_refuses_and_keeps_what_it_has(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(structures_state, "MAX_KEPT_BYTES", 10_000)
    state = Structures()
    state.send("q", "m" * 1000)
    with pytest.raises(Refused, match="the server is full: it keeps 10000 bytes"):
        state.send("q", "m" * 7000)
    state.acquire("one lock", 1000)
    state.count("not kept")
    with pytest.raises(Refused):
        state.transaction([["append", f"key {number}", "x"] for number in range(4)])
    assert not state.texts
    assert state.receive("q") == "m" * 1000
    for _ in range(50):  # what is received makes room
        state.send("q", "m" * 1000)
        state.receive("q")
