"""MariaDB and MySQL: several statements in one transaction, and transfers between accounts.

With `updates` values are changed as applications do it: they read them, compute, and write them back. Money is always
moved like that. At the server's default, repeatable read, two of them may read the same and undo each other.
"""

import contextlib
from collections.abc import Callable, Sequence
from typing import Any, ClassVar, Final

from swarmproof.systems.mysql.roles import ROLE_VALID_S, MySqlRoles, ignoring
from swarmproof.targets.stores.accounts import ROWS, NotCommitted, accounts_table
from swarmproof.targets.stores.answering import words_of
from swarmproof.targets.stores.store import NotDone

READ_WRITE: Final = "read-write"
LOCKED: Final = "locked"

#: Whoever gets one may try again: the row has changed since it was read, a lock was waited for too long, a deadlock.
#: The last is also what Galera says when another node was first.
LOST_TO_ANOTHER: Final = frozenset({1020, 1205, 1213})
NO_SUCH_TABLE: Final = 1146


class MySqlTransactions(MySqlRoles):
    """Abstract. `_table` gives the full name of a table."""

    #: How values are changed: "" in one statement; READ_WRITE by reading and writing; LOCKED with the row locked.
    updates: str = ""
    load_options: ClassVar[tuple[str, ...]] = ("isolation", "updates", "workload")

    def transaction(self, steps: Sequence[Sequence[Any]]) -> list[list[Any]]:
        """Errors: as `_in_transaction`."""
        writes = any(step[0] != "r" for step in steps)
        return self._in_transaction(lambda: [self._step(*step) for step in steps], writes=writes)

    def transfer(self, source: str, target: str, amount: int) -> None:
        """Errors: as `_in_transaction`; NotDone also when `source` has too little."""
        accounts = self._table(accounts_table(self.run_mark))

        def move() -> bool:
            read = f"select balance from {accounts} where name = %s{self._lock}"
            held = {name: self._run(read, name).fetchone()[0] for name in sorted((source, target))}
            if held[source] < amount:
                return False
            for name, balance in ((source, held[source] - amount), (target, held[target] + amount)):
                self._write(f"update {accounts} set balance = %s where name = %s", balance, name)
            return True

        if not self._in_transaction(move):
            raise NotDone(f"{source} has less than {amount}")

    def balances(self) -> dict[str, int]:
        """One statement sees one moment, at every level. The first call makes the accounts.

        NotDone while others make them.
        """
        return self._balances() or self._open_accounts()

    def _balances(self) -> dict[str, int]:
        with ignoring(NO_SUCH_TABLE):
            return dict(self._run(f"select name, balance from {self._table(accounts_table(self.run_mark))}").fetchall())
        return {}

    def _open_accounts(self) -> dict[str, int]:
        """In one statement, so that nobody sees only some of them."""
        accounts = self._table(accounts_table(self.run_mark))
        self._define(f"create table if not exists {accounts} (name varchar(16) primary key, balance bigint not null)")
        try:
            self._write(f"insert ignore into {accounts} values {ROWS}")
        except Exception as error:
            self._raise_if_lost_to_another(error)
            raise
        return self._balances()

    def _step(self, what: str, key: str, value: str | None) -> list[Any]:
        if what == "r":
            return [what, key, self.get(key)]
        if what == "append":
            self._add(key, str(value))
        else:
            self.put(key, str(value))
        return [what, key, value]

    def _in_transaction[T](self, work: Callable[[], T], *, writes: bool = True) -> T:
        """Errors: NotDone, NotCommitted; those of the library for a COMMIT that nobody can be sure of."""
        try:
            if writes:
                self._require_primary(ROLE_VALID_S)
            self._is_in_transaction = True
            if self.isolation:
                self._run(f"set transaction isolation level {self.isolation}")
            self.connection.begin()
            done = work()
        except Exception as error:
            self._raise_if_lost_to_another(error)
            raise NotCommitted(words_of(error)) from error
        finally:
            self._is_in_transaction = False
        try:
            self._commit(writes=writes)
        except Exception as error:
            self._raise_if_lost_to_another(error)
            raise
        return done

    def _raise_if_lost_to_another(self, error: Exception) -> None:
        if error.args and error.args[0] in LOST_TO_ANOTHER:
            with contextlib.suppress(Exception):  # a connection that is lost, too, says so when it is used again
                self.connection.rollback()
            raise NotDone(words_of(error)) from error

    @property
    def _lock(self) -> str:
        return " for update" if self.updates == LOCKED else ""

    def _add(self, key: str, value: str) -> None:
        """Append to the value, as `updates` says."""
        raise NotImplementedError

    def _table(self, name: str) -> str:
        raise NotImplementedError
