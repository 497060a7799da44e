"""One PostgreSQL server of a target: how the supervisor logs in, and whom the server follows.

Any local account can log in as ROLE, and attach code to the objects of that role. So the superuser uses only the
catalog. Tables are used through a separate login, because their code could undo a SET ROLE.
"""

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

from swarmproof.protocols.kv import KvReply, KvRequest
from swarmproof.systems.postgres.activity import SUPERVISOR, ActivityReader
from swarmproof.systems.postgres.programs import Programs
from swarmproof.systems.postgres.store import PostgresStore
from swarmproof.targets.base import LOOPBACK, READY_WITHIN_S
from swarmproof.targets.cluster import ClusterMember
from swarmproof.targets.kv_client import CALL_TIMEOUT_S, PIPELINE_DEPTH, NodeStatus
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.store_cluster import connected
from swarmproof.targets.store_connection import StoreConnection
from swarmproof.targets.stores.answering import words_of
from swarmproof.targets.stores.store import Node, Store

if TYPE_CHECKING:
    from swarmproof.systems.postgres.failover import Failover

ADMINISTRATOR: Final = "postgres"
ROLE: Final = "swarmproof"
CATALOG_ONLY: Final = "pg_catalog,pg_temp"
ASK_WITHIN_S: Final = 5.0
ASK_AGAIN_S: Final = 0.05
_NAMES_WITHIN_S: Final = 1.0
# With this file in its folder a server starts as a replica.
SIGNAL: Final = "standby.signal"
# With synchronous_commit = off, the flushed position lags behind the commits by up to three times wal_writer_delay.
_COMPLETED_TRANSACTIONS: Final = "select txid_snapshot_xmax(txid_current_snapshot())"


def _as_superuser(host: str, port: int, timeout_s: float, password: str) -> Node:
    parameters = {"options": f"-csearch_path={CATALOG_ONLY}"}
    return Node(0, host, port, timeout_s, ADMINISTRATOR, password, parameters=parameters)


class _TableConnection(StoreConnection):
    store_class = PostgresStore

    def _node(self, timeout_s: float) -> Node:
        """The workload's table stays in `public`, whichever search path a migration sets."""
        parameters = {"options": "-csearch_path=public", "application_name": SUPERVISOR}
        return Node(0, self.host, self.port, timeout_s, ROLE, parameters=parameters)


class PostgresConnection(StoreConnection):
    """Reads and writes keys as ROLE. Reads the status as the superuser, who can connect even to a full server."""

    store_class = PostgresStore

    def __init__(self, host: str, port: int, timeout_s: float = CALL_TIMEOUT_S, password: str = "") -> None:
        super().__init__(host, port, timeout_s)
        self._password = password
        self._table = _TableConnection(host, port, timeout_s)

    def close(self) -> None:
        self._table.close()
        super().close()

    def call_many(
        self,
        requests: Sequence[KvRequest],
        *,
        depth: int = PIPELINE_DEPTH,
        timeout_s: float | None = None,
        on_send: Callable[[int], None] | None = None,
    ) -> Iterator[tuple[int, KvReply]]:
        return self._table.call_many(requests, depth=depth, timeout_s=timeout_s, on_send=on_send)

    def _node(self, timeout_s: float) -> Node:
        return _as_superuser(self.host, self.port, timeout_s, self._password)

    def _status_of(self, store: Store) -> NodeStatus:
        status = super()._status_of(store)
        if status.role != "leader":
            return status
        return status._replace(commits=store.connection.execute(_COMPLETED_TRANSACTIONS).fetchone()[0])


class _WatchConnection(PostgresConnection):
    """Also reads the clients' activity when that is wanted. A failure there does not affect the status."""

    activity: ActivityReader

    def _status_of(self, store: Store) -> NodeStatus:
        status = super()._status_of(store)
        try:
            self.activity.serve(store.connection, leads=status.role == "leader")
        except Exception as error:  # whatever the library raises
            if not store.is_refusal(error):
                self.close()
        return status


class PostgresMember(ClusterMember):
    """One node, on one port for clients and replicas alike."""

    logs = f"pg_wal/{'[0-9A-F]' * 24}"
    password: str
    programs: Programs
    #: By node: the port on which this one reaches it.
    ways: Mapping[int, int]
    failover: Failover | None = None

    def connect(self, timeout_s: float = CALL_TIMEOUT_S) -> PostgresConnection:
        return PostgresConnection(LOOPBACK, self.port, timeout_s, self.password)

    @cached_property
    def activity(self) -> ActivityReader:
        return ActivityReader(_as_superuser(LOOPBACK, self.port, _NAMES_WITHIN_S, self.password))

    def connect_for_watch(self, timeout_s: float) -> PostgresConnection:
        connection = _WatchConnection(LOOPBACK, self.port, timeout_s, self.password)
        connection.activity = self.activity
        return connection

    def start(self, timeout_s: float = READY_WITHIN_S) -> None:
        """Start it in the role that is left for it."""
        if self.failover is None:
            super().start(timeout_s)
        else:
            self.failover.bring_back(self, timeout_s)

    def answers(self) -> bool:
        if super().answers():
            return True
        time.sleep(ASK_AGAIN_S)  # each attempt costs it a process while it recovers
        return False

    def start_as_it_was(self, timeout_s: float = READY_WITHIN_S) -> None:
        super().start(timeout_s)

    def ask(self, statement: str, within_s: float = ASK_WITHIN_S) -> Any:
        """Run it as the superuser, and return its first value, if any. Errors: TargetError."""
        node = _as_superuser(LOOPBACK, self.port, within_s, self.password)
        try:
            with connected(PostgresStore(), node) as store:
                cursor = store.connection.execute(statement)
                row = cursor.fetchone() if cursor.description else None
        except Exception as error:  # whatever the library raises
            raise TargetError(
                f"{self.name} does not answer `{statement.partition(' to ')[0]}`: {words_of(error)}"
            ) from error
        return row[0] if row else None

    def follow(self, primary: PostgresMember | None) -> None:
        """While it runs; None: receive from nobody. Errors: TargetError."""
        self.ask(f"alter system set primary_conninfo to '{self._way_to(primary)}'")
        self.ask("select pg_reload_conf()")

    def will_follow(self, primary: PostgresMember) -> None:
        """When it is started next."""
        self.programs.write(self.data_dir / "postgresql.auto.conf", f"primary_conninfo = '{self._way_to(primary)}'\n")
        self.programs.write(self.data_dir / SIGNAL, "")

    def _way_to(self, primary: PostgresMember | None) -> str:
        """The server has the password in its environment: it writes this into its log."""
        if primary is None:
            return ""
        return f"host={LOOPBACK} port={self.ways[primary.node_id]} user={ADMINISTRATOR} application_name={self.name}"
