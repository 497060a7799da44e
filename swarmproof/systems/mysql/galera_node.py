"""One node of a Galera cluster: how it is started again, and what it says of itself."""

import re
import threading
from typing import Any, Final

from swarmproof.systems.mysql.galera_programs import MariaDbPrograms
from swarmproof.systems.mysql.store import MySqlStore
from swarmproof.targets.base import LOOPBACK, READY_WITHIN_S
from swarmproof.targets.cluster import ClusterMember
from swarmproof.targets.kv_client import CALL_TIMEOUT_S, NodeStatus
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.process import State
from swarmproof.targets.store_connection import StoreConnection
from swarmproof.targets.stores.store import Node, Store

# Whom the load comes as: an account that may do nothing but keep its own database.
ROLE: Final = "swarmproof"
# A node that comes back gets what it has missed before it answers.
BACK_WITHIN_S: Final = 90.0
RECOVERED_WITHIN_S: Final = 60.0
_POSITION: Final = re.compile(r"WSREP: Recovered position:? *([0-9a-f-]{36}:-?\d+)")
_REFUSAL: Final = re.compile(r"\[ERROR\] (?:\S+/mariadbd: )(.+)$", re.M)
REFUSAL_LINES: Final = 40

# It does not wait for the others.
_STATUS: Final = "set statement wsrep_sync_wait = 0 for show global status where variable_name in %s"
_NAMES: Final = (
    *("wsrep_ready", "wsrep_cluster_status", "wsrep_cluster_conf_id"),
    *("wsrep_local_index", "wsrep_local_state_comment", "wsrep_last_committed"),
)


class Views:
    """Numbers the views of a cluster, which it counts from 0 again when all nodes have been down."""

    def __init__(self) -> None:
        self._before = 0
        self._highest = 0
        self._lock = threading.Lock()

    def number(self, view: int) -> int:
        with self._lock:
            found = self._before + view + 1
            self._highest = max(self._highest, found)
            return found

    def begin_again(self) -> None:
        """Nobody is left who could count on."""
        with self._lock:
            self._before = self._highest


class _WholeStore(MySqlStore):
    """Answers when the node has what any other had acknowledged: what is late then is lost."""

    def connect(self, node: Node) -> Any:
        connection = super().connect(node)
        connection.cursor().execute("set session wsrep_sync_wait = 15")
        return connection


class GaleraConnection(StoreConnection):
    """One connection to one node."""

    store_class = _WholeStore

    def __init__(self, host: str, port: int, timeout_s: float, views: Views) -> None:
        super().__init__(host, port, timeout_s)
        self._views = views

    def _status_of(self, store: Store) -> NodeStatus:
        """Any node takes writes. The first of its view stands for the leader, whom faults are aimed at."""
        cursor = store.connection.cursor()
        cursor.execute(_STATUS, (_NAMES,))
        said = dict(cursor.fetchall())
        place, view, position = (int(said[name]) for name in (_NAMES[3], _NAMES[2], _NAMES[5]))
        if (said["wsrep_ready"], said["wsrep_cluster_status"]) != ("ON", "Primary"):
            return NodeStatus("follower", 0, position, leader_known=False)
        leads = place == 0 and said["wsrep_local_state_comment"] == "Synced"
        role = "leader" if leads else "follower"
        return NodeStatus(role, self._views.number(view), position)

    def _node(self, timeout_s: float) -> Node:
        return Node(0, self.host, self.port, timeout_s, ROLE)


class GaleraMember(ClusterMember):
    """One node."""

    programs: MariaDbPrograms
    views: Views
    #: All nodes of the cluster.
    members: list[GaleraMember]
    #: What starts it, whatever data it has.
    usual_command: list[str]

    def connect(self, timeout_s: float = CALL_TIMEOUT_S) -> GaleraConnection:
        return GaleraConnection(LOOPBACK, self.port, timeout_s, self.views)

    def launch(self) -> None:
        """After a kill it first looks up how far its data is, as its service does: the others then send the rest."""
        if self.process.starts:
            if all(member.process.state is not State.RUNNING for member in self.members):
                self.views.begin_again()
            command = [*self.usual_command, "--wsrep-recover"]
            said = self.programs.run(self.process.directory, command, RECOVERED_WITHIN_S)
            found = _POSITION.findall(said)
            if not found:
                raise TargetError(f"{self.name} cannot recover its replication position ({self.process.log_path})")
            self.process.command = [*self.usual_command, f"--wsrep-start-position={found[-1]}"]
        super().launch()

    def wait_ready(self, timeout_s: float = READY_WITHIN_S) -> None:
        super().wait_ready(max(timeout_s, BACK_WITHIN_S))

    def _configuration_error(self) -> str:
        said = _REFUSAL.findall("\n".join(self.process.last_lines(REFUSAL_LINES)))
        return f"cannot start galera: {said[0]}" if said else ""
