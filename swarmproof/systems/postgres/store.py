"""PostgreSQL, through psycopg: keys are the rows of one table, and each operation is one statement.

An ERROR of the server means that the statement was rolled back, unless its code says otherwise. After anything else the
outcome is open: a lost connection, a server that ends, and a warning that the wait for a replica was cancelled.
"""

from typing import Any, ClassVar, Final

from swarmproof.systems.postgres.tables import PostgresTables
from swarmproof.systems.postgres.url import check_parameters, connect_arguments
from swarmproof.targets.stores.accounts import TABLE, NotCommitted
from swarmproof.targets.stores.store import Node, Standing

WARNING: Final = "01000"  # its SQLSTATE
# statement_completion_unknown, and connection exceptions such as transaction_resolution_unknown (08007). Distributed
# servers and poolers send these for a write that may have been committed.
OUTCOME_UNKNOWN: Final = ("40003", "08")

# On a replica the timeline is that which it receives, or of its last restart point while it receives none.
_STANDING: Final = """
select not replica,
       case when replica
            then coalesce((select received_tli from pg_stat_wal_receiver), (pg_control_checkpoint()).timeline_id)
            else ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int end,
       (case when replica then pg_last_wal_replay_lsn() else pg_current_wal_flush_lsn() end - '0/0')::bigint,
       not replica or exists(select from pg_stat_wal_receiver where coalesce(status, 'streaming') = 'streaming')
from (select pg_is_in_recovery() as replica) as self
"""

_GET: Final = f"select value from {TABLE} where key = %s"
_PUT: Final = f"insert into {TABLE} values (%s, %s) on conflict (key) do update set value = excluded.value"
_APPEND: Final = (
    f"insert into {TABLE} as old values (%s, %s) on conflict (key) do update set value = old.value || excluded.value"
)


class NotReplicated(Exception):
    """The statement is committed at this node, and perhaps nowhere else."""


class PostgresStore(PostgresTables):
    """One connection to one server; as user `postgres` to the database `postgres` where the address names none."""

    load_options: ClassVar[tuple[str, ...]] = ("isolation", "workload")
    url_parameters = None
    supports_tls = True
    _steps: ClassVar[dict[str, str]] = {"w": _PUT, "append": _APPEND}
    _read_several: ClassVar[str] = f"select key, value from {TABLE} where key in ({{}})"

    def __init__(self) -> None:
        self._warnings: list[str] = []

    @classmethod
    def check_url(cls, node: Node) -> None:
        check_parameters(node)

    def connect(self, node: Node) -> Any:
        from swarmproof.systems.postgres.connection import TimedConnection  # with the library, which may be missing

        connection = TimedConnection.connect(
            **connect_arguments(node),
            autocommit=True,
            prepare_threshold=None,  # a pooler between us and the server may not know them
        )
        connection.timeout_s = node.timeout_s
        connection.add_notice_handler(self._hear)
        return connection

    def get(self, key: str) -> str | None:
        row = self.connection.execute(_GET, (key,)).fetchone()
        return row[0] if row is not None else None

    def put(self, key: str, value: str) -> None:
        self._write(_PUT, key, value)

    def append(self, key: str, value: str) -> None:
        self._write(_APPEND, key, value)

    def cas(self, key: str, expect: str | None, value: str) -> bool:
        if expect is None:
            return self._write(f"insert into {TABLE} values (%s, %s) on conflict do nothing", key, value) == 1
        return self._write(f"update {TABLE} set value = %s where key = %s and value = %s", value, key, expect) == 1

    def delete(self, key: str) -> None:
        self._write(f"delete from {TABLE} where key = %s", key)

    def is_refusal(self, error: BaseException) -> bool:
        import psycopg

        if isinstance(error, NotCommitted):
            return True
        if not isinstance(error, psycopg.Error):
            return False
        if error.diag.severity_nonlocalized is None:  # of the library itself: it could not write the statement
            return isinstance(error, psycopg.DataError | psycopg.ProgrammingError)
        return error.diag.severity_nonlocalized == "ERROR" and not (error.sqlstate or "").startswith(OUTCOME_UNKNOWN)

    def standing(self) -> Standing:
        """The term is the timeline, which grows with each promotion."""
        standing = Standing(*self.connection.execute(_STANDING).fetchone())
        self._leads = standing.leads
        return standing

    def _write(self, statement: str, *values: str) -> int:
        """How many rows it changed. Errors: NotReplicated."""
        self._warnings.clear()
        changed: int = self.connection.execute(statement, values).rowcount
        if self._warnings:
            raise NotReplicated(self._warnings[0])
        return changed

    def _hear(self, said: Any) -> None:
        if said.sqlstate == WARNING:  # "canceling wait for synchronous replication due to user request"
            self._warnings.append(said.message_primary or "")
