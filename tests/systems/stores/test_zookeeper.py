"""One real ZooKeeper server: what ZooKeeperStore does to a key, and what it says of an operation that went wrong."""

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from swarmproof.protocols.kv import APPEND, CAS, CAS_FAILED, DELETE, GET, NOT_FOUND, OK, PUT, UNKNOWN, KvRequest
from swarmproof.systems.zookeeper.store import ZooKeeperStore
from swarmproof.systems.zookeeper.target import ZooKeeperTarget
from swarmproof.targets.base import LOOPBACK, Context
from swarmproof.targets.cluster import ClusterMember
from swarmproof.targets.runtime.errors import TargetNotStarted
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.stores.answering import answer
from swarmproof.targets.stores.store import Node
from tests.support.components import require_zookeeper

pytestmark = pytest.mark.stores


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterMember]:
    require_zookeeper()
    with Guard() as guard:
        target = ZooKeeperTarget(1, Context(guard, tmp_path_factory.mktemp("zookeeper") / "nodes"))
        target.start()
        yield target.members[0]
        target.stop()


def _store(server: ClusterMember, timeout_s: float = 10.0) -> ZooKeeperStore:
    store = ZooKeeperStore()
    store.connection = store.connect(Node(1, LOOPBACK, server.port, timeout_s))
    store.prepare()
    return store


@pytest.mark.parametrize("sync_reads", [False, True])
def test_every_operation_does_what_it_says(sync_reads: bool, server: ClusterMember) -> None:
    store, key = _store(server), f"a/b {sync_reads}"
    store.sync_reads = sync_reads
    steps = [
        (KvRequest(GET, key), NOT_FOUND, None),
        (KvRequest(CAS, key, "a", expect="b"), CAS_FAILED, None),
        (KvRequest(CAS, key, "a"), OK, None),
        (KvRequest(CAS, key, "b"), CAS_FAILED, None),
        (KvRequest(CAS, key, "b", expect="a"), OK, None),
        (KvRequest(APPEND, key, "ü;"), OK, None),
        (KvRequest(GET, key), OK, "bü;"),
        (KvRequest(DELETE, key), OK, None),
        (KvRequest(DELETE, key), OK, None),
        (KvRequest(APPEND, key, "c"), OK, None),
        (KvRequest(PUT, key, ""), OK, None),
        (KvRequest(GET, key), OK, ""),
    ]
    for request, result, value in steps:
        reply = answer(store, request)
        assert (request, reply.result, reply.value) == (request, result, value), reply.error
    store.disconnect()


def test_an_append_loses_nothing_of_others(server: ClusterMember) -> None:
    """Its read and its write are two steps: whoever comes in between makes it begin again."""
    one, other = _store(server), _store(server)
    ask, interrupted = one._ask, []

    def slowly(operation: str, *arguments: object) -> object:
        if operation in ("set", "create") and len(interrupted) < 2:
            interrupted.append(operation)
            other.append("k", "other;")
        return ask(operation, *arguments)

    one._ask = slowly  # type: ignore[method-assign]
    one.append("k", "one;")
    assert (interrupted, other.get("k")) == (["create", "set"], b"other;other;one;")
    one.disconnect()
    other.disconnect()


def test_a_key_that_was_deleted_and_made_again_meanwhile_is_another_one(server: ClusterMember) -> None:
    one, other = _store(server), _store(server)
    other.put("again", "old")
    ask, interrupted = one._ask, []

    def slowly(operation: str, *arguments: object) -> object:
        if operation == "set" and not interrupted:
            interrupted.append(operation)
            other.delete("again")
            assert other.get("again") is None
            other.put("again", "new")
        return ask(operation, *arguments)

    one._ask = slowly  # type: ignore[method-assign]
    assert (one.cas("again", "old", "wrong"), interrupted, other.get("again")) == (False, ["set"], b"new")
    one.disconnect()
    other.disconnect()


def test_a_write_to_a_server_that_stands_still_is_unknown(server: ClusterMember) -> None:
    store = _store(server, timeout_s=0.3)
    store.put("still", "x")
    server.process.pause()
    try:
        assert answer(store, KvRequest(PUT, "still", "y")).result == UNKNOWN
    finally:
        server.process.resume()
    store.disconnect()


def test_missing_packages_are_told_with_the_command_that_installs_them(
    monkeypatch: pytest.MonkeyPatch, server: ClusterMember, tmp_path_factory: pytest.TempPathFactory
) -> None:
    monkeypatch.setenv("PATH", "")
    with Guard() as guard, pytest.raises(TargetNotStarted, match="apt-get install zookeeper default-jre-headless"):
        ZooKeeperTarget(3, Context(guard, tmp_path_factory.mktemp("none")))


@pytest.mark.parametrize(
    ("settings", "reason"),
    [
        ({"tickTime": "fast"}, '"fast" is not a valid number'),
        ({"minSessionTimeout": 50_000}, "minSessionTimeout must not be larger than maxSessionTimeout"),
        ({"peerType": "guest"}, "Unrecognised peertype: guest"),
    ],
)
def test_a_refused_setting_is_one_sentence(settings: dict[str, str | int], reason: str, tmp_path: Path) -> None:
    require_zookeeper()
    with Guard() as guard, pytest.raises(TargetNotStarted) as refusal:
        ZooKeeperTarget(1, Context(guard, tmp_path), settings=settings).start()
    assert str(refusal.value) == f"cannot start zookeeper: invalid settings: {reason}"


A_USER_WHO_IS_ENDED = """
from gevent import monkey; monkey.patch_all()
import gevent, socket
from swarmproof.targets.stores.store import Node
from swarmproof.systems.zookeeper.store import ZooKeeperStore

silent = socket.create_server(("127.0.0.1", 0))

def connect_again_and_again():
    while True:
        try:
            ZooKeeperStore().connect(Node(1, "127.0.0.1", silent.getsockname()[1], 0.3))
        except (Exception, gevent.Timeout):
            pass

user = gevent.spawn(connect_again_and_again)
gevent.sleep(0.8)  # it has given up, and waits for the library
user.kill(timeout=20)
print(user.ready())
"""


def test_a_user_who_cannot_connect_can_be_ended() -> None:
    done = subprocess.run(
        [sys.executable, "-c", A_USER_WHO_IS_ENDED], capture_output=True, text=True, timeout=60, check=False
    )
    assert done.stdout == "True\n", done.stderr


def test_the_leader_is_looked_for_only_when_reads_go_there(server: ClusterMember) -> None:
    store = _store(server)
    anywhere = store.standing()
    store.reads = "leader"
    standing = store.standing()
    store.disconnect()
    assert anywhere is None
    assert standing is not None
    assert standing.leads
