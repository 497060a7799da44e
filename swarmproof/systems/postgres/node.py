"""One PostgreSQL server of a target: how it is spoken to with all rights, and whom it follows."""

import time
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from swarmproof.systems.postgres.programs import Programs
from swarmproof.systems.postgres.store import PostgresStore
from swarmproof.targets.base import LOOPBACK, READY_WITHIN_S
from swarmproof.targets.cluster import ClusterMember
from swarmproof.targets.kv_client import CALL_TIMEOUT_S, NodeStatus
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.store_cluster import connected
from swarmproof.targets.store_connection import StoreConnection
from swarmproof.targets.stores.answering import words_of
from swarmproof.targets.stores.store import Node, Store

if TYPE_CHECKING:
    from swarmproof.systems.postgres.failover import Failover

ADMINISTRATOR: Final = "postgres"
ASK_WITHIN_S: Final = 5.0
ASK_AGAIN_S: Final = 0.05
# With this file in its folder a server starts as a replica.
SIGNAL: Final = "standby.signal"
# With synchronous_commit = off, the flushed position lags behind the commits by up to three times wal_writer_delay.
_COMPLETED_TRANSACTIONS: Final = "select txid_snapshot_xmax(txid_current_snapshot())"


class PostgresConnection(StoreConnection):
    """One connection to one node, with all rights."""

    store_class = PostgresStore

    def __init__(self, host: str, port: int, timeout_s: float = CALL_TIMEOUT_S, password: str = "") -> None:
        super().__init__(host, port, timeout_s)
        self._password = password

    def _node(self, timeout_s: float) -> Node:
        return Node(0, self.host, self.port, timeout_s, ADMINISTRATOR, self._password)

    def _status_of(self, store: Store) -> NodeStatus:
        status = super()._status_of(store)
        if status.role != "leader":
            return status
        return status._replace(commits=store.connection.execute(_COMPLETED_TRANSACTIONS).fetchone()[0])


class PostgresMember(ClusterMember):
    """One node, on one port for clients and replicas alike."""

    logs = f"pg_wal/{'[0-9A-F]' * 24}"
    password: str
    programs: Programs
    #: By node: the port on which this one reaches it.
    ways: Mapping[int, int]
    failover: "Failover | None" = None

    def connect(self, timeout_s: float = CALL_TIMEOUT_S) -> PostgresConnection:
        return PostgresConnection(LOOPBACK, self.port, timeout_s, self.password)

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
        """The first value of the answer, None without one. Errors: TargetError."""
        node = Node(0, LOOPBACK, self.port, within_s, ADMINISTRATOR, self.password)
        try:
            with connected(PostgresStore(), node) as store:
                cursor = store.connection.execute(statement)
                row = cursor.fetchone() if cursor.description else None
        except Exception as error:  # whatever the library raises
            raise TargetError(
                f"{self.name} does not answer `{statement.partition(' to ')[0]}`: {words_of(error)}"
            ) from error
        return row[0] if row else None

    def follow(self, primary: "PostgresMember | None") -> None:
        """While it runs; None: receive from nobody. Errors: TargetError."""
        self.ask(f"alter system set primary_conninfo to '{self._way_to(primary)}'")
        self.ask("select pg_reload_conf()")

    def will_follow(self, primary: "PostgresMember") -> None:
        """When it is started next."""
        self.programs.write(self.data_dir / "postgresql.auto.conf", f"primary_conninfo = '{self._way_to(primary)}'\n")
        self.programs.write(self.data_dir / SIGNAL, "")

    def _way_to(self, primary: "PostgresMember | None") -> str:
        """The server has the password in its environment: it writes this into its log."""
        if primary is None:
            return ""
        return f"host={LOOPBACK} port={self.ways[primary.node_id]} user={ADMINISTRATOR} application_name={self.name}"
