"""One real NATS server: what NatsStore does to a key, and what it says of an operation that went wrong."""

import asyncio
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from swarmproof.protocols.kv import (
    APPEND,
    CAS,
    CAS_FAILED,
    DELETE,
    GET,
    NOT_FOUND,
    NOT_LEADER,
    OK,
    PUT,
    UNKNOWN,
    KvRequest,
)
from swarmproof.systems.nats.store import NatsStore
from swarmproof.systems.nats.target import NatsTarget
from swarmproof.targets.base import LOOPBACK, Context
from swarmproof.targets.cluster import ClusterMember
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.stores.answering import answer
from swarmproof.targets.stores.asyncio_store import LoneAsyncioStore
from swarmproof.targets.stores.store import Node
from tests.support.components import require_nats
from tests.support.processes import wait_until

pytestmark = pytest.mark.stores


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterMember]:
    require_nats()
    folder: Path = tmp_path_factory.mktemp("nats")
    with Guard() as guard:
        target = NatsTarget(1, Context(guard, folder / "nodes"), settings={"max_payload": 4096})
        target.start()
        yield target.members[0]
        target.stop()


def _store(server: ClusterMember, timeout_s: float | None = 5.0, reads: str = "anywhere", bucket: str = "") -> Any:
    nats = NatsStore()
    nats.reads = reads
    store = LoneAsyncioStore(nats)
    store.connection = store.connect(Node(1, LOOPBACK, server.port, timeout_s, database=bucket))
    return store


@pytest.mark.parametrize("reads", ["anywhere", "leader"])
def test_every_operation_does_what_it_says(reads: str, server: ClusterMember) -> None:
    store = _store(server, reads=reads)
    key = f"a/{reads}"
    steps = [
        (KvRequest(GET, key), NOT_FOUND, None),
        (KvRequest(CAS, key, "a", expect="b"), CAS_FAILED, None),
        (KvRequest(CAS, key, "a"), OK, None),
        (KvRequest(CAS, key, "b"), CAS_FAILED, None),
        (KvRequest(CAS, key, "b", expect="a"), OK, None),
        (KvRequest(APPEND, key, "ü;"), OK, None),
        (KvRequest(GET, key), OK, "bü;"),
        (KvRequest(PUT, key, ""), OK, None),
        (KvRequest(GET, key), OK, ""),
        (KvRequest(CAS, key, "c", expect=""), OK, None),
        (KvRequest(DELETE, key), OK, None),
        (KvRequest(GET, key), NOT_FOUND, None),
        (KvRequest(APPEND, key, "again"), OK, None),
        (KvRequest(GET, key), OK, "again"),
    ]
    for request, result, value in steps:
        reply = answer(store, request)
        assert (request, reply.result, reply.value) == (request, result, value)
    store.disconnect()


def test_appends_of_many_writers_at_once_are_all_there_once(server: ClusterMember) -> None:
    """Each reads, and writes under a condition: without it most would be lost."""

    def write(name: str) -> None:
        store = _store(server)
        for number in range(10):
            assert answer(store, KvRequest(APPEND, "many", f"{name}{number};")).result == OK
        store.disconnect()

    writers = [threading.Thread(target=write, args=(name,)) for name in "abcd"]
    for writer in writers:
        writer.start()
    for writer in writers:
        writer.join()
    store = _store(server)
    found = store.get("many").split(";")[:-1]
    assert sorted(found) == [f"{name}{number}" for name in "abcd" for number in range(10)]
    store.disconnect()


def test_a_write_that_times_out_is_unknown_and_may_still_be_done(server: ClusterMember) -> None:
    store = _store(server, timeout_s=0.2)
    assert answer(store, KvRequest(PUT, "once", "x;")).result == OK
    server.process.pause()
    try:
        assert answer(store, KvRequest(PUT, "once", "y;")).result == UNKNOWN
    finally:
        server.process.resume()
    store.disconnect()
    second = _store(server)
    wait_until(lambda: second.get("once") == "y;", "the write that was under way")
    second.disconnect()


def test_what_was_never_sent_or_heard_by_nobody_is_surely_refused(server: ClusterMember) -> None:
    store = _store(server)
    for request, words in [
        (KvRequest(PUT, "two words", "x"), "invalid"),
        (KvRequest(PUT, "long", "x" * 5000), "maximum payload exceeded"),
    ]:
        reply = answer(store, request)
        assert (reply.result, words in reply.error.lower()) == (NOT_LEADER, True), reply
    store.disconnect()
    nobody = _store(server, bucket="not_there")
    assert answer(nobody, KvRequest(PUT, "k", "x")).result == NOT_LEADER
    assert nobody.standing() is None
    nobody.disconnect()


def test_a_bucket_is_made_once_and_each_template_gets_its_own(server: ClusterMember) -> None:
    other = _store(server, bucket="orders")
    for _ in range(2):
        other.prepare()
    assert other.standing().leads
    assert answer(other, KvRequest(PUT, "k", "theirs")).result == OK
    ours = _store(server)
    assert ours.get("k") is None
    assert other.get("k") == "theirs"
    other.disconnect()
    ours.disconnect()


def test_a_server_that_is_not_there_is_told_in_the_systems_words() -> None:
    store = LoneAsyncioStore(NatsStore())
    with pytest.raises(ConnectionRefusedError):
        store.connect(Node(1, LOOPBACK, 1, 1.0))


def test_a_call_that_the_library_cancels_ends_no_more_than_itself() -> None:
    class Cancelling(NatsStore):
        async def get(self, key: str) -> str | None:
            raise asyncio.CancelledError

    assert answer(LoneAsyncioStore(Cancelling()), KvRequest(GET, "k")).result == UNKNOWN
