"""Users of a Raft key-value store: a node answers, refuses, or leaves it open, and applies a write once.

Retries keep the client id and sequence number, so the cluster applies the operation once, and the history keeps one
record.
"""

from typing import ClassVar

from locust.env import Environment

from swarmproof.client.base import BaseClient, Client
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.recording.failures import (
    CheckFailed,
    ConnectFailed,
    ConnectionLost,
    ReplyTimeout,
    ServerRefused,
)
from swarmproof.core.network.addresses import Host
from swarmproof.core.registry import load_class
from swarmproof.load import options
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.protocols.kv import KvReply, KvRequest
from swarmproof.targets.stores.address import Login, parse_store_host
from swarmproof.targets.stores.schemes import known_schemes, resolve_scheme, scheme_of, store_class
from swarmproof.targets.stores.url_check import check_url
from swarmproof.users.kv.client import (
    Attempts,
    KvClient,
)
from swarmproof.users.kv.cluster import Cluster, KvSession, Node
from swarmproof.users.kv.user import KvUser

options.offer("store_password", "tls_ca")


class RaftKvClient(KvClient, Client):
    """`self.client` of a `RaftKvUser`. Retries keep their sequence number, so the cluster applies a write once."""

    cluster_class: ClassVar[type[Cluster]] = Cluster
    final_read_lanes = 32

    def _cluster_at(self, target: Host) -> Cluster:
        return self.cluster_class(target.addresses, self._connection_to)

    def close(self) -> None:
        self.cluster.close()
        self.connection.close()  # of `perform` and `post`, for subclasses with requests of their own

    def connect(self) -> None:
        """Connect to every node that answers. A failure is not recorded here, only by a later operation."""
        for node in self.cluster.nodes:
            try:
                self.cluster.open(node)
            except ConnectFailed:
                continue

    def _attempt(self, request: KvRequest, node: Node, attempts: Attempts) -> KvReply | None:
        """Send it to one node. None when nothing came back; `attempts` then knows why, and whether it may count."""
        connection = node.connection
        attempts.node = node
        call = self._call
        call.call_ns = 0
        try:
            self.cluster.open(node, self._on_connect)
            request_id = connection.next_id()
            data = connection.session.codec.encode(request_id, request)  # type: ignore[attr-defined]
            reply: KvReply = connection.exchange(request_id, data, call).reply
        except ConnectFailed as failure:
            attempts.failure = failure
            return None
        except LocalProtocolError as mistake:  # a key or value above the limits: never sent
            attempts.failure = CheckFailed(str(mistake))
            return None
        except (ReplyTimeout, ConnectionLost, CheckFailed) as failure:
            attempts.failure = failure
            attempts.doubtful = True
            return None
        except ServerRefused as failure:  # at capacity: it closed before it did anything
            attempts.failure = failure
            return None
        finally:
            attempts.first_call_ns = attempts.first_call_ns or call.call_ns
        return reply

    def _label(self, node: Node) -> str:
        return node.connection.label

    def _session(self) -> ProtocolSession:
        return KvSession()


class RaftKvUser(KvUser):
    """An abstract user for the Raft key-value store. Its operations are recorded in a history and checked.

    `host` lists all nodes, as in kv://127.0.0.1:9001,127.0.0.1:9002. With an etcd:// host, the same tasks run against
    etcd. Tasks call `self.client.put`, `get`, `append`, `cas` and `delete`, with keys from `self.keys`.
    """

    abstract = True
    client_class: ClassVar[type[BaseClient]] = RaftKvClient
    schemes = ("kv", *(name for name, scheme in known_schemes().items() if scheme.client))
    host = "kv://127.0.0.1:9001,127.0.0.1:9002,127.0.0.1:9003"
    client: RaftKvClient

    @classmethod
    def target(cls, environment: Environment) -> Host:
        found = _store_address(cls, environment)
        if found and found[0].scheme in cls.schemes:
            return found[0]
        target = super().target(environment)
        if len(environment.user_classes) <= 1 and options.value(environment.parsed_options, "tls_ca"):
            raise LocalProtocolError(f"{target.scheme}:// has no TLS; leave out --tls-ca")
        return target

    def _make_client(self, target: Host) -> BaseClient:
        return client_at(self, target)


def client_at(user: KvUser, target: Host) -> RaftKvClient:
    """The client that speaks as the nodes at this host do."""
    if reference := scheme_of(target.scheme).client:
        own, login = _store_address(type(user), user.environment) or (target, Login())
        if own.addresses != target.addresses and login != Login():
            raise LocalProtocolError("the users wrote to a host other than the one that the credentials are for")
        client: RaftKvClient = load_class(reference, RaftKvClient)(user, target, login, user.run_mark)
        return client
    return RaftKvClient(user, target)


def _store_address(user_class: type[KvUser], environment: Environment) -> tuple[Host, Login] | None:
    """The class's host, if its system has a client of its own. Raises BadHost."""
    parsed, option = environment.parsed_options, user_class.host_option
    url = user_class.resolved_host_text(environment)
    scheme, has_tls = resolve_scheme(url.partition("://")[0])
    if not scheme_of(scheme).client:
        return None
    # In a scenario with several targets, --tls-ca may be meant for another.
    tls_ca = options.value(parsed, "tls_ca") if has_tls or not option else ""
    host, login = parse_store_host(url, options.value(parsed, "store_password"), tls_ca)
    check_url(store_class(scheme), host, login)
    return host, login
