"""MariaDB and MySQL: the role of a server, and writes that never reach a replica.

The server does not protect itself: `read_only` does not bind an administrator, and a replica need not have it set. One
conflicting row stops its replication for good.
"""

import math
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from time import monotonic
from typing import Any, Final

from swarmproof.targets.stores.accounts import NotCommitted, SqlStore
from swarmproof.targets.stores.answering import words_of
from swarmproof.targets.stores.store import Standing

#: A write needs a role that this process has seen at most so long ago.
ROLE_VALID_S: Final = 0.1

_SYNTAX_ERROR: Final = 1064
_ACCESS_DENIED: Final = 1227
# Fails with _TWO_ROWS on a read-only server, so that the rest of its message is not executed.
_UNLESS_READ_ONLY: Final = "select (select 1 union all select 1 from dual where @@global.read_only)"
_TWO_ROWS: Final = 1242
_IGNORES_READ_ONLY: Final = re.compile(r"\b(ALL PRIVILEGES|SUPER|READ_ONLY ADMIN|CONNECTION_ADMIN)\b.* ON \*\.\*")
_VARIABLES: Final = "show global variables where variable_name in ('server_id', 'wsrep_on', 'version')"
_MADE_WRITABLE: Final = """
select 1 from information_schema.system_variables where variable_name = 'READ_ONLY' and global_value_origin = 'SQL'
"""

# By address and server_id, since one address may lead to several servers.
_primary_at: dict[tuple[str, int, str], float] = {}


@contextmanager
def ignoring(*codes: int) -> Iterator[None]:
    """Suppress the server's errors with these codes."""
    import pymysql

    try:
        yield
    except pymysql.MySQLError as error:
        if error.args[0] not in codes:
            raise


class IsReplica(NotCommitted):
    """Nothing was written."""

    def __init__(self) -> None:
        super().__init__("the server is read-only or a replica")


class MySqlRoles(SqlStore):
    """Abstract. Everything that changes data goes through `_write`, `_commit` or `_define`."""

    _is_in_transaction = False
    #: Whether the account may see replication that is configured but stopped.
    _sees_sources = True

    def standing(self) -> Standing | None:
        """Roles only. None for a writable node of Galera, which has no leader."""
        leads = self._is_primary()
        return None if leads and self._is_galera else Standing(leads, 0, 0)

    def still_leads(self) -> bool:
        return self._is_galera or self._is_primary()

    def _identify(self) -> None:
        """Once for each connection."""
        variables = dict(self._run(_VARIABLES).fetchall())
        self._server = self.connection.host, self.connection.port, variables.get("server_id", "")
        self._is_galera: bool = variables.get("wsrep_on") == "ON"
        self.has_async_replicas = not self._is_galera
        self._is_mariadb = "MariaDB" in variables.get("version", "")
        self._grants = "\n".join(row[0] for row in self._run("show grants"))
        self._ignores_read_only = _IGNORES_READ_ONLY.search(self._grants) is not None

    def _is_primary(self) -> bool:
        asked_at = monotonic()
        if self._run("select @@global.read_only").fetchone()[0] not in (0, "OFF") or self._replicates():
            _primary_at.pop(self._server, None)
            return False
        _primary_at[self._server] = asked_at
        return True

    def _replicates(self) -> bool:
        sources = self._sources() if self._sees_sources else []
        if not self._sees_sources:
            status = self._run("show global status where variable_name in ('Slave_running', 'Slaves_running')")
            return any(value not in ("OFF", "0") for _, value in status)
        if not sources:
            return False
        # A promotion without RESET SLAVE: replication was stopped, and read_only switched off.
        stopped = {"Slave_IO_Running": "No", "Slave_SQL_Running": "No", "Last_SQL_Errno": 0}.items()
        is_stopped = self._is_mariadb and all(stopped <= source.items() for source in sources)
        return not (is_stopped and self._run(_MADE_WRITABLE).rowcount)

    def _sources(self) -> list[dict[str, Any]]:
        import pymysql

        statements = ["show all slaves status"] if self._is_mariadb else ["show replica status", "show slave status"]
        for statement in statements:
            with ignoring(_SYNTAX_ERROR, _ACCESS_DENIED):
                cursor = self.connection.cursor(pymysql.cursors.DictCursor)
                cursor.execute(statement)
                return list(cursor)
        self._sees_sources = False
        return []

    def _require_primary(self, valid_s: float = 0.0) -> None:
        """Errors: NotCommitted."""
        if self._is_galera and not self.run_mark:  # our own cluster, which has no replicas
            return
        try:
            is_primary = monotonic() - _primary_at.get(self._server, -math.inf) < valid_s or self._is_primary()
        except Exception as error:
            raise NotCommitted(words_of(error)) from error
        if not is_primary:
            raise IsReplica

    def _write(self, statement: str, *values: str | bytes | int) -> int:
        """The number of rows. Errors: NotCommitted, and those of the library."""
        if not self._is_in_transaction:
            self._require_primary(ROLE_VALID_S)
            if self._ignores_read_only:
                return self._commit_unless_read_only(f"begin; {statement}; ", *values)[1]
        return int(self._run(statement, *values).rowcount)

    def _define(self, statement: str) -> None:
        """Execute DDL, which cannot be rolled back."""
        self._require_primary()
        self._run(statement)

    def _commit(self, *, writes: bool) -> None:
        if writes and self._ignores_read_only:
            self._commit_unless_read_only("")
        else:
            self.connection.commit()

    def _commit_unless_read_only(self, statements: str, *values: str | bytes | int) -> list[int]:
        """The row count of each statement. The check is last: a write may wait for a lock throughout a switchover."""
        import pymysql

        try:
            cursor = self._run(f"{statements}{_UNLESS_READ_ONLY}; commit", *values)
            counts = [cursor.rowcount]
            while cursor.nextset():
                counts.append(cursor.rowcount)
        except pymysql.MySQLError as error:
            with suppress(pymysql.MySQLError):
                self.connection.rollback()
            if error.args[0] == _TWO_ROWS:
                raise IsReplica from None
            raise
        return counts

    def _run(self, statement: str, *values: str | bytes | int) -> Any:
        """The cursor, with the answer in it."""
        cursor = self.connection.cursor()
        cursor.execute(statement, values)
        return cursor
