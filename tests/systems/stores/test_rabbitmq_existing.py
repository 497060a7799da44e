"""RabbitMQ servers that belong to someone else: parameters, TLS, permissions, and what a run leaves of their queues."""

import ssl
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import amqp
import pytest

from swarmproof.systems.rabbitmq.node import queues_at
from swarmproof.systems.rabbitmq.target import PLUGINS, RabbitMqTarget
from swarmproof.targets.base import LOOPBACK, Context
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.stores.housekeeping import ClusterError, Housekeeper
from tests.support.certificates import make_certificates
from tests.support.components import require_rabbitmq
from tests.support.processes import wait_until
from tests.systems.stores.brokers import MARK, OTHER_MARK, connected, during_run, run_load

pytestmark = pytest.mark.stores

NEEDED = {"configure": r"^swarmproof\.", "read": r"^swarmproof\.", "write": r"^amq\.default$"}


class Server(RabbitMqTarget):
    """With TLS, IPv6, restricted users, and a virtual host whose policy sends dropped messages to the queue `dead`."""

    def prepare(self) -> None:
        self.certificates = make_certificates(self._home / "certificates")
        self.plain = f"{LOOPBACK}:{self.members[0].port}"
        self.secure = f"{LOOPBACK}:{free_ports(1)[0]}"
        super().prepare()
        (self._home / PLUGINS).write_text("[rabbitmq_auth_mechanism_ssl].\n")

    def _lines(self, member: Any) -> list[str]:
        return [
            *super()._lines(member),
            f"listeners.tcp.2 = ::1:{member.port}",
            f"listeners.ssl.1 = {self.secure}",
            f"ssl_options.cacertfile = {self.certificates.ca}",
            f"ssl_options.certfile = {self.certificates.server_cert}",
            f"ssl_options.keyfile = {self.certificates.server_key}",
            "ssl_options.verify = verify_peer",
            "ssl_options.fail_if_no_peer_cert = true",
            "ssl_cert_login_from = common_name",
            *(f"auth_mechanisms.{n} = {name}" for n, name in enumerate(("PLAIN", "AMQPLAIN", "EXTERNAL"), 1)),
        ]

    def _definitions(self) -> object:
        found: Any = super()._definitions()
        found["vhosts"].append({"name": "shop"})
        found["permissions"].append(found["permissions"][0] | {"vhost": "shop"})
        for user, rights in {"app": NEEDED, **{f"no-{right}": NEEDED | {right: "^$"} for right in NEEDED}}.items():
            found["users"].append({"name": user, "password": "p@ss", "tags": ""})
            found["permissions"].append({"user": user, "vhost": "shop", **rights})
        policy = {"max-length": 20, "dead-letter-exchange": "", "dead-letter-routing-key": "dead"}
        everywhere = {"vhost": "shop", "name": "all", "pattern": ".*", "apply-to": "queues", "priority": 0}
        found["policies"].append(everywhere | {"definition": policy})
        return found


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    require_rabbitmq()
    with Guard() as guard:
        target = Server(1, Context(guard, tmp_path_factory.mktemp("rabbitmq")))
        target.start()
        yield target
        target.stop()


def _queues(target: Any) -> set[str]:
    """Those that begin with `swarmproof.`, from the server's own table."""
    return {queue.name for queue in queues_at(LOOPBACK, target.members[0].asking_port, 20)}


@contextmanager
def _owner(address: str, virtual_host: str = "/") -> Iterator[Any]:
    with amqp.Connection(address, login_method="PLAIN", virtual_host=virtual_host, confirm_publish=True) as connection:
        yield connection.channel()


def _declare(owner: Any, name: str, **arguments: Any) -> int:
    """The number of messages. The server refuses it if the queue has other settings."""
    return owner.queue_declare(name, durable=True, auto_delete=False, arguments=arguments).message_count


def test_the_owners_queues_are_intact_and_get_no_dead_letters(server: Server) -> None:
    names = ("orders", "dead", "swarmproof.orders")
    with _owner(server.plain, "shop") as owner:
        for name in names:
            _declare(owner, name)
            owner.basic_publish(amqp.Message(name), routing_key=name)
        before = _queues(server)
        with during_run(f"amqp://app:p%40ss@{server.plain}/shop") as store:
            assert store.receive("orders") is None
            for number in range(25):
                store.send(f"{MARK}/queue", str(number))
            assert store.receive(f"{MARK}/queue") == "5"  # the policy has dropped the others
        assert _queues(server) == before
        for name in names:
            assert _declare(owner, name) == 1
            message = owner.basic_get(name)
            assert (message.body, message.delivery_info["redelivered"]) == (name, False)


def test_clean_finds_a_run_and_leaves_the_others(server: Server) -> None:
    url, before = server.address, _queues(server)
    cleaner, killed = Housekeeper.at(url), Housekeeper.at(url, OTHER_MARK)
    killed.preflight()
    assert (cleaner.runs(), _queues(server)) == ({}, before)
    with during_run(url) as store, connected(url, OTHER_MARK) as other:
        store.send(f"{MARK}/queue", "stays")
        killed.register()
        killed.renew("")
        other.quorum_queues = True
        other.send(f"{OTHER_MARK}/queue", "goes")
        assert {mark: bool(note.process) for mark, note in cleaner.runs().items()} == {MARK: True, OTHER_MARK: False}
        assert [len(cleaner.remove(OTHER_MARK)) for _ in range(2)] == [1, 0]
        assert set(cleaner.runs()) == {MARK}
        assert store.receive(f"{MARK}/queue") == "stays"
    assert _queues(server) == before


@pytest.mark.parametrize("right", NEEDED)
def test_a_missing_permission_refuses_the_run(server: Server, right: str) -> None:
    before, url = _queues(server), f"amqp://no-{right}:p%40ss@{server.plain}/shop"
    with pytest.raises(ClusterError, match="ACCESS_REFUSED"), during_run(url):
        pass
    assert _queues(server) == before


def test_parameters_take_effect_over_ipv6(server: Server) -> None:
    query = "heartbeat=30&channel_max=3&frame_max=8192&connection_timeout=9000&auth_mechanism=amqplain"
    with during_run(f"amqp://[::1]:{server.members[0].port}/%2F?{query}") as store:
        made = store.connection
        assert (made.heartbeat, made.channel_max, made.frame_max, made.connect_timeout) == (30, 3, 8192, 9)
        store.send("long", "x" * 20_000)
        assert store.receive("long") == "x" * 20_000


@pytest.mark.slow
def test_heartbeats_keep_an_idle_connection_open(server: Server) -> None:
    with during_run(f"{server.address}?heartbeat=1") as store:
        time.sleep(4)  # the server closes a silent connection after three periods at most
        assert store.receive("idle") is None


def test_tls_verifies_both_sides(server: Server) -> None:
    files, base = server.certificates, f"amqps://{server.secure}/shop"
    url = f"{base}?cacertfile={files.ca}&certfile={files.client_cert}&keyfile={files.client_key}&verify=verify_peer"
    wrong_name = url.replace(LOOPBACK, "localhost")
    for bad in (wrong_name, url.replace(str(files.ca), str(files.other_ca))):
        with pytest.raises(ssl.SSLCertVerificationError), connected(bad):
            pass
    for bad in (f"{base}?tls_ca={files.ca}", f"amqps://{server.plain}"):
        with pytest.raises(ClusterError):
            Housekeeper.at(bad, MARK).preflight()
    for good in (f"{url}&auth_mechanism=external", f"{wrong_name}&server_name_indication={LOOPBACK}"):
        with during_run(good) as store:
            store.send("secure", "x")
            assert store.receive("secure") == "x"


@pytest.mark.stores
def test_a_whole_run_over_tls(server: Server, tmp_path: Path) -> None:
    before = _queues(server)
    run_load(f"amqps://{server.secure}/%2F?heartbeat=30&{server.certificates.query}", tmp_path)
    assert _queues(server) == before


@pytest.mark.stores
def test_replication_is_intact(tmp_path: Path) -> None:
    """A quorum queue on two servers confirms a message only when both have it."""
    require_rabbitmq()
    quorum = {"x-queue-type": "quorum"}
    with Guard() as guard:
        target = RabbitMqTarget(2, Context(guard, tmp_path), settings={"net_ticktime": 60})
        target.start()
        first, second = (f"{LOOPBACK}:{member.port}" for member in target.members)
        with _owner(first) as sender, _owner(second) as receiver:
            _declare(sender, "orders", **quorum)
            sender.basic_publish(amqp.Message("before"), routing_key="orders")
            before = _queues(target)
            with during_run(target.address) as store:
                store.send(f"{MARK}/queue", "x")
            sender.basic_publish(amqp.Message("after"), routing_key="orders")
            wait_until(lambda: _declare(receiver, "orders", **quorum) == 2, "both messages")
            assert [receiver.basic_get("orders").body for _ in range(2)] == ["before", "after"]
            assert _queues(target) == before
        target.stop()
