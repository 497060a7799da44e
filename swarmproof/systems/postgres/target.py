"""A PostgreSQL primary with streaming replicas, copied from one `initdb`. failover.py replaces the primary."""

import signal
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import ClassVar, Final

from swarmproof.systems.postgres.cluster import ACCESS, PostgresCluster
from swarmproof.systems.postgres.failover import Failover
from swarmproof.systems.postgres.node import ADMINISTRATOR, PostgresMember
from swarmproof.systems.postgres.programs import SERVER
from swarmproof.targets.base import LOOPBACK
from swarmproof.targets.runtime.errors import TargetError, TargetNotStarted
from swarmproof.targets.store_cluster import Setting
from swarmproof.targets.stores.advice import LOST_UPDATE, LOST_WRITE, NOT_STORED, NOT_SYNCED, REPLICA_READ, Advice

PROGRAM_WITHIN_S: Final = 60.0
#: With `local` or `off` no commit waits for a replica, whatever else is set.
WAITS_FOR_REPLICAS: Final = "synchronous_commit=on|true|yes|1|remote_write|remote_apply"
NOTHING_UNSYNCED: Final = Advice(
    "fsync = on, synchronous_commit = on",
    "https://www.postgresql.org/docs/current/wal-async-commit.html",
    given_up_with=("fsync", "synchronous_commit"),
    documented="PostgreSQL documents that a crash can lose commits without these settings.",
)


class PostgresTarget(PostgresCluster):
    """A primary and its replicas. `settings` are those of each server."""

    kind = "postgres"
    advice: ClassVar[Mapping[str, Advice]] = {
        LOST_WRITE: Advice(
            "synchronous_standby_names = 'ANY 1 ({nodes})', synchronous_commit = on",
            "https://www.postgresql.org/docs/current/warm-standby.html#SYNCHRONOUS-REPLICATION",
            in_force_with=("synchronous_standby_names",),
            given_up_with=(WAITS_FOR_REPLICAS,),
            documented="PostgreSQL documents that asynchronous replication can lose commits in a failover.",
        ),
        NOT_STORED: Advice(
            "synchronous_commit = on",
            NOTHING_UNSYNCED.page,
            given_up_with=("synchronous_commit",),
            documented="PostgreSQL documents that a crash can lose asynchronous commits.",
        ),
        NOT_SYNCED: NOTHING_UNSYNCED,
        LOST_UPDATE: Advice(
            "isolation level repeatable read",
            "https://www.postgresql.org/docs/current/transaction-iso.html#XACT-REPEATABLE-READ",
            in_force_with=("isolation=repeatable read", "isolation=serializable"),
            documented="PostgreSQL documents that read committed lets rows change between two statements.",
        ),
        REPLICA_READ: Advice(
            "isolation level serializable, with all reads at the primary",
            "https://www.postgresql.org/docs/current/applevel-consistency.html#SERIALIZABLE-CONSISTENCY",
            in_force_with=("reads=leader",),
            also_needs=("isolation=serializable",),
            documented="PostgreSQL documents that serializability does not extend to standbys. They refuse that "
            "level, so swarmproof reads there at repeatable read at most.",
        ),
    }
    _failover: Failover | None = None

    def prepare(self) -> None:
        """Make the first node's data, and copies of it for the others. Errors: TargetError."""
        super().prepare()
        first = self.members[0]
        self._make_data(first)
        for member in self.members[1:]:
            self._programs.run(
                member.process.directory, ["cp", "-a", f"{first.data_dir}/.", member.data_dir], PROGRAM_WITHIN_S
            )
            member.will_follow(first)

    def wait_until_all_answer(self, timeout_s: float, *, skip_the_dead: bool = False) -> list[str]:
        """Also until a failover is through, with the old primary behind the new one."""
        deadline = time.monotonic() + timeout_s
        while self._failover is not None and not self._failover.is_settled() and time.monotonic() < deadline:
            time.sleep(0.02)
        return super().wait_until_all_answer(max(deadline - time.monotonic(), 0.0), skip_the_dead=skip_the_dead)

    def stop(self) -> None:
        if self._failover is not None:
            self._failover.close()
            self._failover = None
        for member in self.members:
            member.failover = None
            member.process.resume()
            member.process.signal(signal.SIGQUIT, ends_it=True)  # at once: nobody will start on this data again
        super().stop()

    def _start_once(self) -> None:
        super()._start_once()
        if len(self.members) > 1:
            self._failover = Failover(self.members, self.around.say)
            for member in self.members:
                member.failover = self._failover

    def _make_members(self) -> Sequence[PostgresMember]:
        members = super()._make_members()
        for member in members:
            member.process.end_signal = signal.SIGINT  # as `pg_ctl stop`: after SIGTERM it waits for its clients
        return members

    def _command(self, name: str, port: int, data_dir: Path) -> Sequence[str]:
        command = [str(self._programs.folder / SERVER), "-D", str(data_dir), "-c", f"port={port}"]
        command += ["-c", f"listen_addresses={LOOPBACK}", "-c", "unix_socket_directories="]
        return [*command, "-c", f"cluster_name={name}"]

    def _addresses(self, names: Sequence[str], ports: Sequence[int]) -> Sequence[Mapping[int, int]]:
        return self._ways(names, ports)

    def _make_data(self, first: PostgresMember) -> None:
        """Errors: TargetError; when the server refuses a setting, in its own words."""
        password_file = first.data_dir.with_name("password")
        self.around.guard.write_secret(password_file, self._password)
        self._programs.give(password_file)
        data, home = first.data_dir, first.process.directory
        words: list[str | Path] = ["initdb", "-D", data, "-U", ADMINISTRATOR]
        words += ["-A", "scram-sha-256", f"--pwfile={password_file}"]
        words += ["-E", "UTF8", "--locale=C", "--no-sync", "--data-checksums"]  # pg_rewind needs these checksums
        try:
            self._programs.run(home, words, PROGRAM_WITHIN_S)
        finally:
            self.around.guard.remove(password_file)
        (data / "pg_hba.conf").write_text("\n".join(ACCESS) + "\n")
        with (data / "postgresql.conf").open("a") as file:  # and not as options: pg_rewind has to see them, too
            file.write(_lines(self._settings))
        try:
            self._programs.run(home, [*first.process.command, "-C", "port"], PROGRAM_WITHIN_S)
        except TargetError as error:
            raise TargetNotStarted(f"cannot start postgres: {error}") from error


def _lines(settings: Mapping[str, Setting]) -> str:
    """Settings as lines of postgresql.conf."""
    lines = []
    for name, value in settings.items():
        text = str(value).replace("\\", "\\\\").replace("'", "''").replace("\n", "\\n")
        lines.append(f"{name} = '{text}'\n")
    return "".join(lines)
