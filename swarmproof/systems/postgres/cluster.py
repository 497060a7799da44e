"""The base of PostgreSQL clusters. The load's role owns the database; the superuser has a random password."""

import contextlib
import secrets
import time
from abc import abstractmethod
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import ClassVar, Final

from swarmproof.records.store_activity import StoreActivity
from swarmproof.systems.postgres import QUERY_URL
from swarmproof.systems.postgres.activity import read_activity
from swarmproof.systems.postgres.node import ADMINISTRATOR, CATALOG_ONLY, ROLE, PostgresMember
from swarmproof.systems.postgres.programs import Programs
from swarmproof.systems.postgres.store import PostgresStore
from swarmproof.targets.base import LOOPBACK
from swarmproof.targets.leader_watch import ClusterWatch
from swarmproof.targets.runtime.errors import TargetError, TargetNotReady
from swarmproof.targets.runtime.process import State
from swarmproof.targets.store_cluster import (
    LOOK_AGAIN_S,
    Setting,
    StoreTarget,
    check_setting,
    connected,
    require_library,
)
from swarmproof.targets.stores.answering import words_of
from swarmproof.targets.stores.store import Node

FIRST_WRITE_WITHIN_S: Final = 15.0
# There is room for two connections of each user, within reason: each is a process.
CONNECTIONS: Final = range(100, 1001)

# Small, and quick to notice a lost neighbour. `mmap` keeps shared memory in the server's folder.
DEFAULTS: Final[Mapping[str, Setting]] = {
    "shared_buffers": "32MB",
    "wal_keep_size": "256MB",
    "wal_receiver_status_interval": "1s",
    "wal_receiver_timeout": "3s",
    "wal_sender_timeout": "3s",
    "wal_retrieve_retry_interval": "100ms",
    "dynamic_shared_memory_type": "mmap",
}
# With another value nobody would find the server, or its replicas the primary.
_OURS: Final = frozenset(
    {"config_file", "data_directory", "hba_file", "listen_addresses", "port", "primary_conninfo"}
    | {"unix_socket_directories"}
)
ACCESS: Final = (
    f"host  all          {ROLE}  {LOOPBACK}/32  trust",
    f"host  all          all         {LOOPBACK}/32  scram-sha-256",
    f"host  replication  all         {LOOPBACK}/32  scram-sha-256",
)

# Any local account can log in as ROLE, so it must not be a superuser, who can run programs as the server's account.
_OWNERSHIP: Final = (
    f"alter role {ROLE} createdb",
    f"alter database postgres owner to {ROLE}",
    f"alter schema public owner to {ROLE}",
    # For Patroni's sessions. It overrides a search path that the owner sets for the database.
    f"alter role {ADMINISTRATOR} set search_path to {CATALOG_ONLY}",
)
# Before PostgreSQL 16, a role with CREATEROLE can grant itself pg_execute_server_program.
_HAS_SAFE_CREATEROLE: Final = "select current_setting('server_version_num')::int >= 160000"

# Written and flushed at once, whoever else would have to have it.
_WHOLE_RECORD: Final = (
    "select set_config('synchronous_commit', 'local', false), pg_logical_emit_message(true, 'swarmproof', '')"
)


class PostgresCluster(StoreTarget):
    """Abstract: subclasses say how a server is started, and who replaces a primary."""

    members: Sequence[PostgresMember]
    store_variables = r"PG[A-Z]+"
    words: ClassVar[Mapping[str, str]] = {"put": "INSERT", "append": "UPDATE", "cas": "UPDATE"}

    def _take_settings(self, settings: Mapping[str, Setting]) -> None:
        for setting in settings:
            check_setting(self.kind, setting, reserved=setting.lower() in _OURS)
        room = min(max(2 * self.around.users, CONNECTIONS[0]), CONNECTIONS[-1])
        self._settings: dict[str, Setting] = {**DEFAULTS, "max_connections": room, **settings}
        self._password = secrets.token_urlsafe(24)
        self._programs = Programs(self.around.guard, {"PGPASSWORD": self._password}, self.withheld_variables())
        require_library("psycopg", self.kind)
        self._folder = self._programs.folder_for_data(self.around.nodes_dir, "postgres")

    @abstractmethod
    def _command(self, name: str, port: int, data_dir: Path) -> Sequence[str]:
        """What starts this server."""

    @abstractmethod
    def _addresses(self, names: Sequence[str], ports: Sequence[int]) -> Sequence[Mapping[int, int]]:
        """For each node the ports on which it reaches node 1, 2 ..."""

    def references(self) -> Mapping[str, str]:
        """With either URL, libpq finds the primary among several nodes, also after a failover."""
        found = super().references()
        query = "?target_session_attrs=read-write" if self._count > 1 else ""
        hosts, ports = zip(*(node.rsplit(":", 1) for node in found["nodes"].split(",")), strict=True)
        query_url = QUERY_URL.format(host=",".join(hosts), port=",".join(ports))
        return {
            **found,
            "query_url": query_url,
            "url": f"postgresql://{ROLE}@{found['nodes']}/{found['database']}{query}",
        }

    def prepare(self) -> None:
        super().prepare()
        for member in self.members:
            self._programs.make_data_dir(member.data_dir)

    def start_watching(self) -> ClusterWatch:
        if self.watch is None:
            self.watch = ClusterWatch({member.node_id: member.connect_for_watch for member in self.members})
        return self.watch

    def activity(self) -> StoreActivity | None:
        return read_activity([member.activity for member in self.members if member.process.state is State.RUNNING])

    def wait_until_all_answer(self, timeout_s: float, *, skip_the_dead: bool = False) -> list[str]:
        """Also until all are on one timeline: places in the logs of two cannot be compared."""
        deadline = time.monotonic() + timeout_s
        with self.start_watching().urgently():
            while self._is_divided(skip_the_dead) and time.monotonic() < deadline:
                time.sleep(LOOK_AGAIN_S)
        leader = self.leader()
        if leader is not None:
            with contextlib.suppress(TargetError):  # the log may end within a record, which no replica can reach
                self.members[leader.node - 1].ask(_WHOLE_RECORD)
        return super().wait_until_all_answer(max(deadline - time.monotonic(), 0.0), skip_the_dead=skip_the_dead)

    def _is_divided(self, skip_the_dead: bool) -> bool:
        watch = self.start_watching()
        there = [m for m in self.members if not (skip_the_dead and m.process.state is State.EXITED)]
        seen = [watch.status(member.node_id) for member in there]
        return len({status.term if status is not None else None for status in seen}) > 1

    def stop(self) -> None:
        super().stop()
        for member in self.members:
            self.around.guard.remove(member.data_dir)

    def _start_once(self) -> None:
        super()._start_once()
        self._let_users_in(self.members[self.wait_for_leader().node - 1])

    def _make_members(self) -> Sequence[PostgresMember]:
        names, ports = self._allocate(f"postgres://{ROLE}@")
        ways = self._addresses(names, ports)
        members = []
        for node, (name, port) in enumerate(zip(names, ports, strict=True), start=1):
            data_dir = self._folder / name / "data"
            command = [*self._command(name, port, data_dir), *self._arguments]
            member = self._new_member(
                PostgresMember, node, port, port, command, env=self._programs.env, user=self._programs.user
            )
            member.data_dir, member.password, member.programs = data_dir, self._password, self._programs
            member.ways = ways[node - 1]
            members.append(member)
        return members

    def _let_users_in(self, leader: PostgresMember) -> None:
        """Errors: TargetNotReady when not even this is acknowledged."""
        try:
            leader.ask(f"create role {ROLE} login in role pg_monitor", FIRST_WRITE_WITHIN_S)
            leader.ask("; ".join(_OWNERSHIP), FIRST_WRITE_WITHIN_S)
            if leader.ask(_HAS_SAFE_CREATEROLE, FIRST_WRITE_WITHIN_S):
                leader.ask(f"alter role {ROLE} createrole", FIRST_WRITE_WITHIN_S)
            with connected(PostgresStore(), Node(1, LOOPBACK, leader.port, FIRST_WRITE_WITHIN_S, ROLE)) as store:
                store.prepare()
        except Exception as error:
            waited_for = self._settings.get("synchronous_standby_names")
            names = ", ".join(member.name for member in self.members)
            hint = f"; synchronous_standby_names is {waited_for!r}, and the nodes are {names}" if waited_for else ""
            raise TargetNotReady(
                f"{leader.name} cannot create the workload's table: {words_of(error)}{hint}"
            ) from error
