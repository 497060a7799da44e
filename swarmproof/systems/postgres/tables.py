"""PostgreSQL: creating our tables, checking beforehand that they do no harm, and removing them."""

from typing import Any, Final

from swarmproof.systems.postgres.transactions import PostgresTransactions
from swarmproof.targets.stores.accounts import (
    OUR_COMMENT,
    TABLE,
    accounts_table,
    rows_removed,
    table_exists,
)
from swarmproof.targets.stores.store import RUN_KEY_SUFFIX, Preflight

COLUMNS: Final = [("key", "text"), ("value", "text")]

_FOUND_COLUMNS: Final = """
select attname::text, format_type(atttypid, atttypmod) from pg_attribute
where attrelid = to_regclass(%s) and attnum > 0 and not attisdropped order by attnum
"""
_PUBLICATIONS: Final = "select pubname::text from pg_publication where puballtables"
_OF_SCHEMA: Final = """ or oid in (
select pnpubid from pg_publication_namespace p join pg_namespace n on n.oid = pnnspid where nspname = current_schema())
"""
_SCHEMA_PUBLICATIONS_SINCE: Final = 150000
_SLOTS: Final = "select 1 from pg_replication_slots where plugin = 'pgoutput' and database = current_database()"
_SUBSCRIPTIONS: Final = """
select subname::text from pg_subscription
where subenabled and subdbid = (select oid from pg_database where datname = current_database())
"""
_MAY_DROP: Final = """
select obj_description(oid, 'pg_class') = %s and pg_has_role(relowner, 'usage')
from pg_class where oid = to_regclass(%s)
"""


class PostgresTables(PostgresTransactions):
    """Abstract."""

    def prepare(self) -> None:
        """Create the table. Errors: TableTaken."""
        if self._has_table():
            return
        comment = f"; comment on table {TABLE} is '{OUR_COMMENT}'" if self.run_mark else ""
        try:
            self._create(f"create table {TABLE} (key text primary key, value text not null){comment}")
        except Exception:
            if not self._has_table():  # else another client has created it at the same moment
                raise

    def preflight(self) -> Preflight:
        """Errors: TableTaken, PermissionError."""
        if self._value("select pg_is_in_recovery()"):
            return Preflight()
        exists, warnings = self._has_table(), []
        user, database = self.connection.info.user, self.connection.info.dbname
        for privilege in ("SELECT", "INSERT", "UPDATE", "DELETE") if exists else ():
            if not self._value("select has_table_privilege(%s, %s)", TABLE, privilege):
                raise PermissionError(f"the user {user} needs the privilege {privilege} on the table {TABLE}")
        if not exists or self._needs_accounts:
            if not self._value("select has_schema_privilege(current_schema(), 'CREATE')"):
                schema = self._value("select current_schema()") or "of its search_path"
                raise PermissionError(f"the user {user} needs the privilege CREATE on the schema {schema}")
            warnings += self._check_publications()
        if subscription := self._value(_SUBSCRIPTIONS):
            warnings.append(f"{database} has the subscription {subscription}; logical replication is not tested")
        return Preflight(self._describe_tables(database, exists=exists), warnings)

    def register_run(self, mark: str, note: str) -> None:
        self.put(mark + RUN_KEY_SUFFIX, note)
        if self._needs_accounts and not self._columns(accounts_table(mark)):
            self._open_accounts()

    def list_runs(self) -> dict[str, str | None]:
        if self._columns(TABLE) != COLUMNS:
            return {}
        rows = self.connection.execute(f"select key, value from {TABLE} where key like %s", ["%" + RUN_KEY_SUFFIX])
        marks = self.connection.execute(f"select distinct left(key, 8), null from {TABLE} where key like '________/%'")
        return dict(marks.fetchall()) | {key.removesuffix(RUN_KEY_SUFFIX): note for key, note in rows}

    def remove_run(self, mark: str) -> list[str]:
        removed, execute = [], self.connection.execute
        if self._columns(accounts := accounts_table(mark)):
            execute(f"drop table {accounts}")
            removed.append(f"the table {accounts}")
        if self._columns(TABLE) != COLUMNS:
            return removed
        removed += rows_removed(execute(f"delete from {TABLE} where key like %s", [f"{mark}/%"]).rowcount)
        any_row = f"select 1 from {TABLE} limit 1"
        if self._value(_MAY_DROP, OUR_COMMENT, TABLE) and not self._value(any_row):
            with self.connection.transaction():
                execute(f"set local lock_timeout = '5s'; lock table {TABLE}")  # another run may be registering
                if not self._value(any_row):
                    execute(f"drop table {TABLE}")
                    removed.append(f"the table {TABLE}")
        return removed

    def _check_publications(self) -> list[str]:
        """A subscriber that receives a row of a table it lacks stops applying all changes."""
        by_schema = _OF_SCHEMA if self.connection.info.server_version >= _SCHEMA_PUBLICATIONS_SINCE else ""
        publication = self._value(_PUBLICATIONS + by_schema)
        if publication and self._value(_SLOTS):
            raise PermissionError(
                f"the publication {publication} includes every new table, and a subscriber that lacks ours would stop "
                "replicating; name another database in the address"
            )
        return [f"the publication {publication} will include the run's tables"] if publication else []

    def _has_table(self) -> bool:
        """Errors: TableTaken."""
        return table_exists(self.connection.info.dbname, self._columns(TABLE), COLUMNS)

    def _columns(self, table: str) -> list[tuple[str, str]]:
        found: list[tuple[str, str]] = self.connection.execute(_FOUND_COLUMNS, (table,)).fetchall()
        return found

    def _value(self, query: str, *values: str) -> Any:
        row = self.connection.execute(query, values).fetchone()
        return row[0] if row else None
