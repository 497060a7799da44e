"""The key-value client on etcd: the same operations, history and outcomes as with our own cluster, over HTTP.

Every member takes writes and forwards them to the leader, so a client stays with the node that it believes to lead
only to spare the trip. What etcd says it did not propose is `fail`; all other errors, timeouts and resets are `info`.
"""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from swarmproof.client.connections.connection import GeventConnection
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.failures import ConnectFailed, ReplyTimeout
from swarmproof.core.network.addresses import Host, format_address
from swarmproof.protocols.etcd import EtcdCodec
from swarmproof.protocols.kv import APPEND, ERROR, NOT_LEADER, WRITES, KvReply, KvRequest
from swarmproof.systems.etcd.member import LOGIN_IS_DUE, member_at
from swarmproof.systems.etcd.quota import guard_of
from swarmproof.systems.etcd.store import FOLDER, TOO_FULL, key_prefix
from swarmproof.targets.stores.address import Login
from swarmproof.users.kv.cluster import Cluster, KvAnswer, KvSession, Node
from swarmproof.users.kv.keys import MAX_APPENDED_BYTES
from swarmproof.users.kv.raft import RaftKvClient

if TYPE_CHECKING:
    from locust import User

# Of a revision and its request key.
_OVERHEAD_BYTES: Final = 256


class EtcdSession(KvSession):
    """One keep-alive connection. Replies come in the order of the requests."""

    def __init__(self, host: str = "localhost", **settings: Any) -> None:
        self.codec: Any = EtcdCodec(host, **settings)

    def output(self) -> bytes:
        """The later rounds of operations that take several."""
        data: bytes = self.codec.data_to_send()
        return data

    def receive_eof(self) -> None:
        self.codec.receive_eof()

    def notice(self, reply: KvAnswer) -> str | None:
        return None


class EtcdCluster(Cluster):
    """Members are numbered by their place in the host, as the supervisor numbers them; etcd's own ids are random."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._member_ids: dict[int, Node] = {}
        for number, node in enumerate(self.nodes, start=1):
            node.id = number

    def _know(self, node: Node, number: int) -> None:
        self._member_ids[number] = node

    def _node_of(self, number: int) -> Node | None:
        return self._member_ids.get(number)


class EtcdKvClient(RaftKvClient):
    """`put`, `get`, `append`, `cas`, `delete` on etcd."""

    cluster_class = EtcdCluster
    names_tombstones = False

    def __init__(self, user: User, target: Host, login: Login | None = None, run_mark: str = "") -> None:
        """`run_mark` is set on a cluster that we did not start."""
        self._login = login or Login()
        nodes = self._login.nodes(target)
        self._members = {format_address(node.host, node.port): member_at(node) for node in nodes}
        self._guard = guard_of(frozenset(self._members.values()))
        self._run_mark = run_mark
        prefix = key_prefix(nodes[0])
        self._prefix = prefix + FOLDER if run_mark else prefix
        if prefix and not (target.path or run_mark):
            target = target._replace(path=f"/{prefix}")  # tells the supervisor that its client would not find the keys
        super().__init__(user, target)

    def connect(self) -> None:
        for member in self._members.values():
            with suppress(ConnectFailed):
                member.log_in()
                if self._run_mark:
                    self._guard.check(member)
        super().connect()

    def _attempt(self, request: KvRequest, node: Node, attempts: Any) -> KvReply | None:
        member = self._members[node.address]
        size = 0
        if self._run_mark and request.op in WRITES:
            size = _OVERHEAD_BYTES + len(request.key) + len(request.value or "")
            size += MAX_APPENDED_BYTES if request.op == APPEND else 0
        try:
            token = member.log_in()
            if size and not self._guard.reserve(size, member):
                return KvReply(ERROR, error=TOO_FULL)
        except ConnectFailed as failure:
            attempts.node, attempts.failure = node, failure
            return None
        try:
            reply = super()._attempt(request, node, attempts)
        finally:
            self._guard.release(size)
        if reply is None and isinstance(attempts.failure, ReplyTimeout):
            # The next request would wait behind this one: HTTP answers in order.
            node.connection.drop()
        if reply is not None and self._login.user and (reply.error or "").endswith(LOGIN_IS_DUE):
            if member.token == token:
                member.token = None
            return reply._replace(result=NOT_LEADER) if reply.result == ERROR else reply  # both are retried
        return reply

    def _connection_to(
        self, endpoint: Endpoint, new_session: Callable[[], ProtocolSession] | None = None
    ) -> GeventConnection:
        member = self._members[endpoint.address]
        if self._login.tls is not None:
            endpoint = endpoint._replace(tls=True, context=self._login.tls.context())
        session = partial(
            EtcdSession,
            endpoint.address,
            prefix=self._prefix,
            request_prefix=f"{self._prefix}{self._run_mark}/" if self._run_mark else self._prefix,
            token=lambda: member.token or "",
        )
        return super()._connection_to(endpoint, new_session or session)
