"""One real Redis server: what RedisStore does to a key, and what it says of an operation that went wrong."""

import threading
import time
from collections.abc import Iterator
from pathlib import Path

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
from swarmproof.systems.redis.store import RedisStore
from swarmproof.systems.redis.target import RedisTarget
from swarmproof.targets.base import LOOPBACK, Context
from swarmproof.targets.cluster import ClusterMember
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.stores.answering import answer
from swarmproof.targets.stores.store import Node
from tests.support.components import require
from tests.support.processes import wait_until


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterMember]:
    require("redis-server")
    folder: Path = tmp_path_factory.mktemp("redis")
    with Guard() as guard:
        target = RedisTarget(1, Context(guard, folder / "nodes"))
        target.start()
        yield target.members[0]
        target.stop()


def _store(server: ClusterMember, timeout_s: float | None = 5.0) -> RedisStore:
    store = RedisStore()
    store.connection = store.connect(Node(1, LOOPBACK, server.port, timeout_s))
    return store


def test_every_operation_does_what_it_says(server: ClusterMember) -> None:
    store = _store(server)
    steps = [
        (KvRequest(GET, "k"), NOT_FOUND, None),
        (KvRequest(CAS, "k", "a", expect="b"), CAS_FAILED, None),
        (KvRequest(CAS, "k", "a"), OK, None),
        (KvRequest(CAS, "k", "b"), CAS_FAILED, None),
        (KvRequest(CAS, "k", "b", expect="a"), OK, None),
        (KvRequest(APPEND, "k", "ü;"), OK, None),
        (KvRequest(GET, "k"), OK, "bü;"),
        (KvRequest(PUT, "k", ""), OK, None),
        (KvRequest(CAS, "k", "c", expect=""), OK, None),
        (KvRequest(DELETE, "k"), OK, None),
        (KvRequest(GET, "k"), NOT_FOUND, None),
    ]
    for request, result, value in steps:
        reply = answer(store, request)
        assert (request, reply.result, reply.value) == (request, result, value)
    store.disconnect()


def test_sets_counters_queues_and_locks_have_their_own_keys(server: ClusterMember) -> None:
    one, other = _store(server), _store(server)
    assert (one.members("a"), one.count("a"), one.receive("a")) == ([], 0, None)
    for element in (3, -1, 3):
        one.add("a", element)
        one.increment("a", element)
    assert sorted(other.members("a")) == [-1, 3]
    assert other.count("a") == 5
    for message in ("first", "", "ü"):
        one.send("a", message)
    assert [other.receive("a") for _ in range(4)] == [b"first", b"", "ü".encode(), None]
    assert one.acquire("a") is True
    assert other.acquire("a") is None
    other.release("a", True)
    assert other.acquire("a") is None, "only its holder gives it back"
    one.release("a", True)
    assert other.acquire("a") is True
    one.disconnect()
    other.disconnect()


def test_a_lock_that_ran_out_is_taken_over_and_not_given_back_by_the_first(server: ClusterMember) -> None:
    one, other = _store(server), _store(server)
    one.lease_s = 0.001
    assert one.acquire("late") is True
    wait_until(lambda: other.acquire("late"), "the end of the lease")
    one.release("late", True)
    assert one.acquire("late") is None
    one.disconnect()
    other.disconnect()


def test_a_key_of_somebody_else_is_neither_read_nor_written(server: ClusterMember) -> None:
    store = _store(server)
    store.connection.set("k", "theirs")
    answer(store, KvRequest(PUT, "k", "ours"))
    assert store.connection.get("k") == b"theirs"
    store.connection.rpush(store.prefix + "list", "theirs")
    reply = answer(store, KvRequest(APPEND, "list", "ours"))
    assert (reply.result, reply.error.split()[0]) == (NOT_LEADER, "WRONGTYPE")
    store.disconnect()


def test_an_append_that_times_out_is_unknown_and_sent_once(server: ClusterMember) -> None:
    store = _store(server, timeout_s=0.2)
    server.process.pause()
    try:
        assert answer(store, KvRequest(APPEND, "once", "x;")).result == UNKNOWN
    finally:
        server.process.resume()
    store.disconnect()
    second = _store(server)
    wait_until(lambda: second.get("once"), "the append that was under way")
    assert second.get("once") == b"x;"
    second.disconnect()


def test_a_patient_client_waits_until_the_server_is_back(server: ClusterMember) -> None:
    store = _store(server, timeout_s=None)
    server.process.pause()
    threading.Timer(0.5, server.process.resume).start()
    began = time.monotonic()
    assert answer(store, KvRequest(PUT, "patient", "x")).result == OK
    assert time.monotonic() - began > 0.3
    store.disconnect()


def test_a_write_without_the_replicas_that_were_asked_for_is_unknown(server: ClusterMember) -> None:
    store = _store(server, timeout_s=0.2)
    store.wait_replicas = 1
    reply = answer(store, KvRequest(PUT, "alone", "x"))
    assert (reply.result, reply.error) == (UNKNOWN, "0 of 1 replicas had the write in time (WAIT)")
    assert store.get("alone") == b"x", "the master has it"
    assert answer(store, KvRequest(CAS, "alone", "y", expect="z")).result == CAS_FAILED, "nothing was written"
    store.disconnect()


def test_a_server_that_wants_more_replicas_surely_refuses(server: ClusterMember) -> None:
    store = _store(server)
    store.connection.config_set("min-replicas-to-write", 1)
    try:
        for request in (
            KvRequest(PUT, "refused", "x"),
            KvRequest(CAS, "refused", "x"),
            KvRequest(APPEND, "refused", "x"),
        ):
            reply = answer(store, request)
            assert (reply.result, reply.error.split()[0]) == (NOT_LEADER, "NOREPLICAS")
    finally:
        store.connection.config_set("min-replicas-to-write", 0)
    assert store.get("refused") is None
    store.disconnect()


def test_a_database_that_is_no_number_is_told_in_a_sentence() -> None:
    with pytest.raises(ValueError, match="must be a number, not 'orders'"):
        RedisStore().connect(Node(1, LOOPBACK, 1, 1.0, database="orders"))


def test_a_wrong_password_is_told_when_it_connects(server: ClusterMember) -> None:
    with pytest.raises(Exception, match="AUTH"):
        RedisStore().connect(Node(1, LOOPBACK, server.port, 1.0, password="wrong"))
