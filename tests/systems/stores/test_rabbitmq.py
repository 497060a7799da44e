"""One real RabbitMQ server: what RabbitMqStore does to a queue, and what it says of a request that went wrong."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from swarmproof.systems.rabbitmq.store import PREFIX, RabbitMqStore
from swarmproof.systems.rabbitmq.target import RabbitMqTarget
from swarmproof.targets.base import LOOPBACK, Context
from swarmproof.targets.cluster import ClusterMember
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.stores.store import Node
from tests.support.components import require_rabbitmq
from tests.support.processes import wait_until

pytestmark = pytest.mark.stores


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterMember]:
    require_rabbitmq()
    folder: Path = tmp_path_factory.mktemp("rabbitmq")
    with Guard() as guard:
        target = RabbitMqTarget(1, Context(guard, folder / "nodes"))
        target.start()
        yield target.members[0]
        target.stop()


def _store(server: ClusterMember, timeout_s: float | None = 5.0, *, quorum: bool = False) -> RabbitMqStore:
    store = RabbitMqStore()
    store.quorum_queues = quorum
    store.connection = store.connect(Node(1, LOOPBACK, server.port, timeout_s))
    return store


@pytest.mark.parametrize("quorum", [False, True])
def test_messages_come_once_and_in_their_order(quorum: bool, server: ClusterMember) -> None:
    store, other = _store(server, quorum=quorum), _store(server, quorum=quorum)
    queue = f"order-{quorum}"
    assert store.receive(queue) is None
    sent = ["a", "ü", "", "d"]
    for message in sent:
        store.send(queue, message)
    assert [taker.receive(queue) for taker in (store, other, store, other)] == sent
    assert store.receive(queue) is None
    store.disconnect()
    other.disconnect()


def test_what_was_received_by_somebody_who_is_gone_comes_again(server: ClusterMember) -> None:
    store = _store(server)
    store.send("again", "once")
    mute = _store(server)
    mute.connection.channel().basic_get(PREFIX + "again")  # and no acknowledgement
    assert store.receive("again") is None
    mute.disconnect()
    wait_until(lambda: store.receive("again") == "once", "the message to come again")
    store.disconnect()


def test_a_message_without_an_answer_is_unknown_and_may_be_there(server: ClusterMember) -> None:
    store = _store(server, timeout_s=0.3)
    store.send("paused", "x")
    server.process.pause()
    try:
        with pytest.raises(TimeoutError) as caught:
            store.send("paused", "y")
    finally:
        server.process.resume()
    assert not store.is_refusal(caught.value)
    store.disconnect()
    second = _store(server)
    assert second.receive("paused") == "x"
    wait_until(lambda: second.receive("paused") == "y", "the message that was under way")
    second.disconnect()


def test_a_message_for_a_queue_that_is_gone_is_surely_refused(server: ClusterMember) -> None:
    store = _store(server)
    store.send("gone", "x")
    store.connection.channel().queue_delete(PREFIX + "gone")
    with pytest.raises(Exception, match="NO_ROUTE") as caught:
        store.send("gone", "y")
    assert store.is_refusal(caught.value)
    store.disconnect()


def test_a_queue_of_the_other_type_is_told_and_surely_refused(server: ClusterMember) -> None:
    classic, quorum = _store(server), _store(server, quorum=True)
    classic.send("typed", "x")
    with pytest.raises(Exception, match="x-queue-type") as caught:
        quorum.send("typed", "y")
    assert quorum.is_refusal(caught.value)
    assert classic.receive("typed") == "x"
    classic.disconnect()
    quorum.disconnect()


def test_a_full_quorum_queue_surely_has_not_taken_the_message_and_a_classic_one_may_have(server: ClusterMember) -> None:
    for quorum in (False, True):
        store = _store(server, quorum=quorum)
        limits = {"x-max-length": 1, "x-overflow": "reject-publish"}
        kind = {"x-queue-type": "quorum"} if quorum else {}
        name = f"{PREFIX}full-{quorum}"
        store.connection.channel().queue_declare(name, durable=True, auto_delete=False, arguments=limits | kind)
        store._declared.add(name)
        error: BaseException | None = None
        for _ in range(50):  # a quorum queue notices a little later
            with suppress(TimeoutError):
                try:
                    store.send(f"full-{quorum}", "x")
                except Exception as caught:
                    error = caught
                    break
        assert type(error).__name__ == "MessageNacked"
        assert store.is_refusal(error) is quorum
        store.disconnect()


def test_a_wrong_password_and_a_server_that_is_not_there_are_told(server: ClusterMember) -> None:
    with pytest.raises(Exception, match="ACCESS_REFUSED"):
        RabbitMqStore().connect(Node(1, LOOPBACK, server.port, 5.0, user="guest", password="wrong"))
    with pytest.raises(ConnectionRefusedError):
        RabbitMqStore().connect(Node(1, LOOPBACK, 1, 1.0))
