"""MariaDB and MySQL: creating our tables and database, checking the privileges for them, and removing them."""

import re
from typing import Final

from swarmproof.systems.mysql.roles import ignoring
from swarmproof.systems.mysql.transactions import NO_SUCH_TABLE, MySqlTransactions
from swarmproof.targets.stores.accounts import (
    OUR_COMMENT,
    TABLE,
    accounts_table,
    rows_removed,
    table_exists,
)
from swarmproof.targets.stores.store import RUN_KEY_SUFFIX, Preflight

# Bytes, so that nothing is compared as in some language, or without the spaces at its end.
COLUMNS: Final = [("key", "varbinary(255)"), ("value", "longblob")]
# Ours, where the address names none.
DATABASE: Final = "swarmproof"

_NO_SUCH_DATABASE: Final = 1049
_COMMAND_DENIED: Final = 1142
_WITH_DATABASE: Final = f"{OUR_COMMENT}, as was its database"
_FOUND_COLUMNS: Final = """
select column_name, lower(column_type) from information_schema.columns
where table_schema = %s and table_name = %s order by ordinal_position
"""
_COMMENT: Final = "select table_comment from information_schema.tables where table_schema = %s and table_name = %s"
_CONTENTS: Final = """
select 1 from information_schema.tables where table_schema = database()
union all select 1 from information_schema.routines where routine_schema = database()
union all select 1 from information_schema.events where event_schema = database()
"""


class MySqlTables(MySqlTransactions):
    """Abstract."""

    _database = DATABASE
    _is_named = False

    def prepare(self) -> None:
        """Create the table, and our database. Errors: TableTaken, NotCommitted on a replica."""
        if self._has_table():
            return
        comment = OUR_COMMENT
        if not self._use_database():
            self._define(f"create database if not exists {self._quoted}")
            self._use_database()
            comment = _WITH_DATABASE
        self._define(
            f"create table if not exists {self._kv} (`key` varbinary(255) primary key, value longblob not null) "
            f"comment '{comment if self.run_mark else ''}'"
        )

    def preflight(self) -> Preflight:
        """Errors: TableTaken, and the server's for a missing privilege."""
        if not self._is_primary():
            return Preflight()
        exists = self._has_table()
        creates = [] if self._use_database() else [f"the database {self._database}"]
        creates += self._describe_tables(self._database, exists=exists)
        for form in (
            "select * from {}",
            "insert into {} values ('', '')",
            "update {} set value = ''",
            "delete from {}",
        ):
            with ignoring(NO_SUCH_TABLE, _NO_SUCH_DATABASE):  # the server checks privileges first
                self._run("explain " + form.format(self._kv))
        warnings = []
        if (not exists or self._needs_accounts) and not re.search(r"\b(ALL PRIVILEGES|DROP)\b", self._grants):
            warnings.append("the account lacks the privilege DROP, so the tables that it creates will stay")
        if not self._sees_sources and not self._is_galera:
            privilege = "SLAVE MONITOR" if self._is_mariadb else "REPLICATION CLIENT"
            warnings.append(f"without the privilege {privilege}, a replica that is not read_only may go unrecognized")
        return Preflight(creates, warnings, "Galera node" if self._is_galera else "")

    def register_run(self, mark: str, note: str) -> None:
        self.put(mark + RUN_KEY_SUFFIX, note)
        if self._needs_accounts:
            self.balances()

    def list_runs(self) -> dict[str, bytes | None]:
        if self._columns(TABLE) != COLUMNS:
            return {}
        rows = self._run(f"select `key`, value from {self._kv} where `key` like %s", "%" + RUN_KEY_SUFFIX)
        marks = self._run(f"select distinct left(`key`, 8), null from {self._kv} where `key` like %s", "________/%")
        return {key.decode(errors="replace").removesuffix(RUN_KEY_SUFFIX): note for key, note in (*marks, *rows)}

    def remove_run(self, mark: str) -> list[str]:
        removed = []
        self._run("set session lock_wait_timeout = 5")  # the default is a day or more
        if self._columns(accounts := accounts_table(mark)):
            self._define(f"drop table if exists {self._table(accounts)}")
            removed.append(f"the table {accounts}")
        if self._columns(TABLE) != COLUMNS:
            return removed
        removed += rows_removed(self._write(f"delete from {self._kv} where `key` like %s", f"{mark}/%"))
        (comment,) = self._run(_COMMENT, self._database, TABLE).fetchone()
        if comment not in (OUR_COMMENT, _WITH_DATABASE) or self._run(f"select 1 from {self._kv} limit 1").rowcount:
            return removed
        with ignoring(_COMMAND_DENIED):
            self._define(f"drop table if exists {self._kv}")
        if self._columns(TABLE):
            return [*removed, f"but not the empty table {TABLE} (no privilege DROP)"]
        removed.append(f"the table {TABLE}")
        is_ours = comment == _WITH_DATABASE and self._database == DATABASE
        if is_ours and self._use_database() and not self._run(_CONTENTS).rowcount:
            self._define(f"drop database if exists {self._quoted}")
            removed.append(f"the database {DATABASE}")
        return removed

    def _use_database(self) -> bool:
        """False if ours does not exist yet.

        Replication filters judge DDL by the current database: without one a replica could get rows but no table.
        """
        with ignoring(*(() if self._is_named else (_NO_SUCH_DATABASE,))):
            self.connection.select_db(self._database)
            return True
        return False

    def _has_table(self) -> bool:
        """Errors: TableTaken."""
        return table_exists(self._database, self._columns(TABLE), COLUMNS)

    def _columns(self, table: str) -> list[tuple[str, str]]:
        return list(self._run(_FOUND_COLUMNS, self._database, table).fetchall())

    @property
    def _quoted(self) -> str:
        name = self._database.replace("`", "``").replace("%", "%%")
        return f"`{name}`"

    @property
    def _kv(self) -> str:
        return self._table(TABLE)

    def _table(self, name: str) -> str:
        return f"{self._quoted}.{name}"
