"""MariaDB with Galera. All nodes get a copy of one data folder and a saved primary component, so they start
together, as after a power failure, without state transfers.

The advice on InnoDB's settings is best effort, because Jepsen found lost updates and lost commits in Galera 12.1.2:
https://jepsen.io/blog/2026-03-16-mariadb-galera-cluster-12.1.2
"""

import uuid
from collections.abc import Mapping, Sequence
from typing import ClassVar, Final

from swarmproof.systems.mysql.galera_node import ROLE, GaleraMember, Views
from swarmproof.systems.mysql.galera_programs import INSTALLER, SERVER, MariaDbPrograms, options
from swarmproof.systems.mysql.store import MySqlStore
from swarmproof.systems.mysql.tables import DATABASE
from swarmproof.targets.base import LOOPBACK
from swarmproof.targets.runtime.errors import TargetError, TargetNotReady, TargetNotStarted
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.store_cluster import Setting, StoreTarget, connected, require_library
from swarmproof.targets.stores.advice import LOST_UPDATE, NOT_STORED, NOT_SYNCED, STALE_READ, Advice
from swarmproof.targets.stores.store import Node

# On a busy machine; they take five seconds each on a quiet one.
INSTALLED_WITHIN_S: Final = 120.0
LEADER_WITHIN_S: Final = 60.0
FIRST_WRITE_WITHIN_S: Final = 15.0
# There is room for two connections of each user, within reason.
CONNECTIONS: Final = range(200, 5001)
# Galera announces the port that it listens on. With links it listens here, and they have that port at LOOPBACK.
BEHIND_LINKS: Final = "127.0.0.2"
# A server that starts deletes all temporary tables in this folder, also those of other servers and of an installation
# in progress. So each node has its own. The path is relative to the data, because a colon would split it.
TEMPORARY: Final = "tmp"
_TMPDIR: Final = f"--tmpdir=../{TEMPORARY}"

# While the data is made nobody is known yet. There is no password: root comes in by the socket in the data directory.
_SCHEMA: Final = f"""
flush privileges;
create database {DATABASE};
create user {ROLE}@'{LOOPBACK}';
grant create, alter, index, references, drop, select, insert, update, delete on {DATABASE}.* to {ROLE}@'{LOOPBACK}';
"""
_STATE: Final = "# GALERA saved state\nversion: 2.1\nuuid:    {}\nseqno:   0\nsafe_to_bootstrap: 1\n"

# Best effort, here and for lost updates: Jepsen's analysis of Galera 12.1.2 found both in a cluster.
EACH_COMMIT: Final = Advice(
    "innodb_flush_log_at_trx_commit = 1",
    "https://mariadb.com/kb/en/innodb-system-variables/#innodb_flush_log_at_trx_commit",
    given_up_with=("innodb_flush_log_at_trx_commit=1|3",),
    best_effort=True,
    documented="MariaDB documents that a crash can lose commits with the values 0 and 2.",
)


class GaleraTarget(StoreTarget):
    """Nodes that all take writes. `settings` are those of each server."""

    members: Sequence[GaleraMember]
    kind = "galera"
    leader_within_s = LEADER_WITHIN_S
    stops_by_kill = True
    words: ClassVar[Mapping[str, str]] = {"put": "INSERT", "append": "UPDATE", "cas": "UPDATE"}
    advice: ClassVar[Mapping[str, Advice]] = {
        LOST_UPDATE: Advice(
            "innodb_snapshot_isolation = ON",
            "https://mariadb.com/kb/en/innodb-system-variables/#innodb_snapshot_isolation",
            in_force_with=("innodb_snapshot_isolation",),
            best_effort=True,
        ),
        STALE_READ: Advice(
            "wsrep_sync_wait = 15",
            "https://mariadb.com/kb/en/galera-cluster-system-variables/#wsrep_sync_wait",
            in_force_with=("wsrep_sync_wait=1|3|5|7|9|11|13|15",),  # the lowest bit is for reads
        ),
        NOT_STORED: EACH_COMMIT,
        NOT_SYNCED: EACH_COMMIT,
    }

    def _take_settings(self, settings: Mapping[str, Setting]) -> None:
        room = min(max(2 * self.around.users, CONNECTIONS[0]), CONNECTIONS[-1])
        self._settings, self._provider_options = options({"max_connections": room, **settings})
        require_library("pymysql", self.kind)
        self._programs = MariaDbPrograms(self.around.guard)
        self._folder = self._programs.folder_for_data(self.around.nodes_dir, self.kind)
        self._views = Views()

    def prepare(self) -> None:
        """Make the first node's data, and copies of it for the others. Errors: TargetError."""
        super().prepare()
        first = self.members[0]
        for member in self.members:
            self._programs.make_data_dir(member.data_dir)
            self._programs.make_data_dir(member.data_dir.with_name(TEMPORARY))
        schema = first.data_dir / "schema.sql"
        self._programs.write(schema, _SCHEMA)
        command: list[str] = [INSTALLER, "--no-defaults", f"--datadir={first.data_dir}", f"--extra-file={schema}"]
        command += ["--skip-test-db", "--skip-name-resolve", _TMPDIR]
        command += [one for one in self._settings if "innodb" in one]
        try:
            self._programs.run(first.process.directory, command, INSTALLED_WITHIN_S)
        except TargetError as error:
            raise TargetNotStarted(f"cannot start galera: {error}") from error
        self._programs.write(first.data_dir / "grastate.dat", _STATE.format(uuid.uuid1()))
        for member in self.members[1:]:
            copy: list[str] = ["cp", "-a", f"{first.data_dir}/.", str(member.data_dir)]
            self._programs.run(member.process.directory, copy, INSTALLED_WITHIN_S)
        self._introduce_in_files()

    def stop(self) -> None:
        self._programs.end()
        super().stop()
        for member in self.members:
            self.around.guard.remove(member.data_dir)
            self.around.guard.remove(member.data_dir.with_name(TEMPORARY))

    def _start_once(self) -> None:
        super()._start_once()
        first = self.members[0]
        try:
            with connected(MySqlStore(), Node(1, LOOPBACK, first.port, FIRST_WRITE_WITHIN_S, ROLE)) as store:
                store.prepare()
        except Exception as error:
            raise TargetNotReady(f"{first.name} cannot create the workload's table: {error}") from error

    def _introduce_in_files(self) -> None:
        """Each node finds the view that it shall come back to (Galera: "saved primary component state")."""
        names = [uuid.uuid1(node=member.node_id) for member in self.members]
        view = [
            "#vwbeg",
            f"view_id: 3 {names[0]} 1",
            "bootstrap: 0",
            *(f"member: {name} 0" for name in names),
            "#vwend",
        ]
        for member, name in zip(self.members, names, strict=True):
            self._programs.write(member.data_dir / "gvwstate.dat", "\n".join([f"my_uuid: {name}", *view]) + "\n")

    def _make_members(self) -> Sequence[GaleraMember]:
        names, ports = self._allocate(f"mysql://{ROLE}@")
        group_ports = free_ports(self._count)
        if self.has_peer_links:
            self._announced_ports(names, group_ports, behind=BEHIND_LINKS)
        members: list[GaleraMember] = []
        for node, (name, port, group_port) in enumerate(zip(names, ports, group_ports, strict=True), start=1):
            others = [f"{LOOPBACK}:{other}" for other in group_ports if other != group_port]
            listen = f"{BEHIND_LINKS if self.has_peer_links else LOOPBACK}:{group_port}"
            data_dir = self._folder / name / "data"
            command = [str(self._programs.folder / SERVER), "--no-defaults", f"--datadir={data_dir}", f"--port={port}"]
            command += [f"--bind-address={LOOPBACK}", "--socket=mysqld.sock", "--pid-file=mysqld.pid", _TMPDIR]
            command += ["--skip-name-resolve", "--binlog-format=ROW", "--innodb-autoinc-lock-mode=2", *self._settings]
            command += ["--wsrep-on=ON", f"--wsrep-provider={self._programs.provider}", f"--wsrep-node-name={name}"]
            command += [f"--wsrep-cluster-name={self.name}", f"--wsrep-cluster-address=gcomm://{','.join(others)}"]
            command += [f"--wsrep-node-address={LOOPBACK}", f"--wsrep-node-incoming-address={LOOPBACK}:{port}"]
            command += self._transfer_options(listen, group_port)
            command = [*command, *self._arguments]
            member = self._new_member(
                GaleraMember, node, port, group_port, command, env=self._programs.env, user=self._programs.user
            )
            member.data_dir, member.usual_command = data_dir, member.process.command
            member.programs, member.views, member.members = self._programs, self._views, members
            members.append(member)
        return members

    def _transfer_options(self, listen: str, group_port: int) -> list[str]:
        """Where the node listens for its group, and for what it has missed."""
        part, whole = free_ports(2)
        library = f"base_host={LOOPBACK};base_port={group_port};gmcast.listen_addr=tcp://{listen};"
        library += f"ist.recv_addr={LOOPBACK}:{part};{self._provider_options}"
        return [f"--wsrep-provider-options={library}", f"--wsrep-sst-receive-address={LOOPBACK}:{whole}"]
