"""PostgreSQL: several statements in one transaction, and transfers between accounts.

Transfers are as people write them: read both balances, compute, write them back. At the server's default, read
committed, that loses updates.
"""

import logging
from collections.abc import Callable, Sequence
from functools import cache
from typing import Any, ClassVar, Final

from swarmproof.targets.stores.accounts import ROWS, NotCommitted, SqlStore, accounts_table
from swarmproof.targets.stores.store import NotDone

#: Whoever gets one may try again: serialization_failure and deadlock_detected.
_LOST_TO_ANOTHER: Final = ("40001", "40P01")
_HELD: Final = "select balance from {} where name = %s"
_SET: Final = "update {} set balance = %s where name = %s"
#: For this transaction only. A stricter setting, which also waits for replicas, is kept.
_COMMIT_DURABLY: Final = (
    "select set_config('synchronous_commit', 'local', true) where current_setting('synchronous_commit') = 'off'"
)

#: Levels at which all statements of a transaction see the same.
_ONE_MOMENT: Final = ("repeatable read", "serializable")


@cache  # once in a process
def _warn_of_replica_reads() -> None:
    logging.getLogger(__name__).warning(
        "a PostgreSQL replica cannot run serializable transactions: reads at replicas use repeatable read"
    )


class PostgresTransactions(SqlStore):
    """Abstract. `_write` executes a statement that is to be on disk when it returns."""

    _leads = True
    #: By what a step does: its statement.
    _steps: ClassVar[dict[str, str]]
    #: The statement that reads the keys in the place of {}.
    _read_several: ClassVar[str]

    def transaction(self, steps: Sequence[Sequence[Any]]) -> list[list[Any]]:
        """One statement for each step, or for all where they see one moment. Errors: as `_in_transaction`."""
        if self._level() in _ONE_MOMENT and all(step[0] == "r" for step in steps):
            return self._read_all([key for _, key, _ in steps])
        return self._in_transaction(lambda: [self._step(*step) for step in steps])

    def _read_all(self, keys: Sequence[str]) -> list[list[Any]]:
        """In one message, so that many transactions can see how the writes follow one another."""
        from psycopg import OperationalError
        from psycopg.sql import SQL, Literal

        reads = SQL("begin isolation level {}; {}; commit").format(
            SQL(self._level()),
            SQL(self._read_several).format(SQL(", ").join(map(Literal, keys))),
        )
        try:
            cursor = self.connection.execute(reads)
        except (OperationalError, TimeoutError) as error:
            self._raise_if_lost_to_another(error)
            raise NotCommitted(str(error)) from error
        cursor.nextset()
        found = dict(cursor.fetchall())
        return [["r", key, found.get(key)] for key in keys]

    def _level(self) -> str:
        """A replica has no serializable transactions; what it shows is a snapshot of the primary's."""
        if self._leads or self.isolation != "serializable":
            return self.isolation
        _warn_of_replica_reads()
        return "repeatable read"

    def transfer(self, source: str, target: str, amount: int) -> None:
        """Errors: as `_in_transaction`; NotDone also when `source` has too little."""

        def move() -> bool:
            held = [
                self.connection.execute(_HELD.format(self._accounts), (name,)).fetchone()[0]
                for name in (source, target)
            ]
            if held[0] < amount:
                return False
            # In one order, so that no two transfers wait for each other.
            for name, balance in sorted([(source, held[0] - amount), (target, held[1] + amount)]):
                self.connection.execute(_SET.format(self._accounts), (balance, name))
            return True

        if not self._in_transaction(move):
            raise NotDone(f"{source} has less than {amount}")

    def balances(self) -> dict[str, int]:
        """One statement sees one moment, at every level. The first call makes the accounts."""
        from psycopg.errors import UndefinedTable

        try:
            rows = self.connection.execute(f"select name, balance from {self._accounts}").fetchall()
        except UndefinedTable:
            if not self._leads:
                raise
            self._open_accounts()
            return self.balances()
        return dict(rows)

    @property
    def _accounts(self) -> str:
        return accounts_table(self.run_mark)

    def _open_accounts(self) -> None:
        from psycopg.errors import DuplicateObject, DuplicateTable, UniqueViolation

        try:
            self._create(
                f"create table {self._accounts} (name text primary key, balance bigint not null); "
                f"insert into {self._accounts} values {ROWS}"
            )
        except DuplicateObject, DuplicateTable, UniqueViolation:  # another client has made it at the same moment
            pass

    def _create(self, statements: str) -> None:
        """Create a table in one durable transaction. If a power failure took the table, no loss could be counted."""
        self.connection.execute(f"{_COMMIT_DURABLY}; {statements}")

    def _in_transaction[T](self, work: Callable[[], T]) -> T:
        """Errors: NotDone, NotCommitted; those of `_write` for a COMMIT that nobody can be sure of."""
        from psycopg import Error, OperationalError

        level = self._level()
        try:
            self.connection.execute(f"begin isolation level {level}" if level else "begin")
            done = work()
        except (OperationalError, TimeoutError) as error:
            self._raise_if_lost_to_another(error)
            raise NotCommitted(str(error)) from error
        try:
            self._write("commit")
        except Error as error:
            self._raise_if_lost_to_another(error)
            raise
        return done

    def _step(self, what: str, key: str, value: str | None) -> list[Any]:
        if what == "r":
            return [what, key, self.get(key)]
        self.connection.execute(self._steps[what], (key, value))
        return [what, key, value]

    def _raise_if_lost_to_another(self, error: Any) -> None:
        if getattr(error, "sqlstate", None) in _LOST_TO_ANOTHER:
            self.connection.execute("rollback")
            raise NotDone(error.diag.message_primary) from error

    def _write(self, statement: str, *values: str) -> int:
        """How many rows it changed."""
        raise NotImplementedError
