"""MariaDB and MySQL, through PyMySQL: keys are the rows of one table, and each operation is one transaction.

Most errors of the server mean that the transaction was rolled back. Some come while it commits, and leave it open, as a
lost connection does then.
"""

from typing import Any, Final

from swarmproof.systems.mysql.roles import ignoring
from swarmproof.systems.mysql.tables import DATABASE, MySqlTables
from swarmproof.systems.mysql.transactions import LOST_TO_ANOTHER
from swarmproof.systems.mysql.url import PARAMETERS, unopened_connection
from swarmproof.targets.stores.accounts import NotCommitted
from swarmproof.targets.stores.store import Node, NotDone

_DUPLICATE_KEY: Final = 1062
# Errors of operation after which the transaction surely is rolled back. Others may come while it commits.
_REFUSALS: Final = frozenset(
    {
        *LOST_TO_ANOTHER,
        *(1040, 1203, 1226),  # too many connections
        *(1044, 1045, 1142, 1143, 1227),  # not allowed
        1047,  # a node of Galera that is in no primary component
        *(1290, 1792, 1836),  # it takes no writes
    }
)


class MySqlStore(MySqlTables):
    """One connection to one server; as user `root` where the address names none."""

    url_parameters = PARAMETERS
    supports_tls = True

    @classmethod
    def check_url(cls, node: Node) -> None:
        unopened_connection(node)

    def connect(self, node: Node) -> Any:
        self._database, self._is_named = node.database or DATABASE, bool(node.database)
        self.connection = unopened_connection(node)
        self.connection.connect()
        try:
            self._identify()
            self._use_database()
        except BaseException:
            self.connection.close()
            raise
        return self.connection

    def get(self, key: str) -> bytes | None:
        return self._read(key)

    def put(self, key: str, value: str) -> None:
        self._write(f"insert into {self._kv} values (%s, %s) on duplicate key update value = values(value)", key, value)

    def append(self, key: str, value: str) -> None:
        if self.updates:
            self._in_transaction(lambda: self._add(key, value))
        else:
            self._add(key, value)

    def cas(self, key: str, expect: str | None, value: str) -> bool:
        if expect is not None:
            changed = self._write(
                f"update {self._kv} set value = %s where `key` = %s and value = %s", value, key, expect
            )
            return bool(changed)
        with ignoring(_DUPLICATE_KEY):
            self._write(f"insert into {self._kv} values (%s, %s)", key, value)
            return True
        return False

    def delete(self, key: str) -> None:
        self._write(f"delete from {self._kv} where `key` = %s", key)

    def is_refusal(self, error: BaseException) -> bool:
        import pymysql

        if isinstance(error, pymysql.OperationalError):
            return bool(error.args) and error.args[0] in _REFUSALS
        # The statement or its values are wrong.
        never = (pymysql.DataError, pymysql.IntegrityError, pymysql.NotSupportedError, pymysql.ProgrammingError)
        return isinstance(error, (*never, NotCommitted, NotDone))

    def _add(self, key: str, value: str) -> None:
        if not self.updates:
            self._write(
                f"insert into {self._kv} values (%s, %s) on duplicate key update value = concat(value, values(value))",
                key,
                value,
            )
            return
        found = self._read(key, self._lock)
        new = (found or b"") + value.encode()
        if found is None:
            self._write(f"insert into {self._kv} values (%s, %s)", key, new)
        else:
            self._write(f"update {self._kv} set value = %s where `key` = %s", new, key)

    def _read(self, key: str, lock: str = "") -> bytes | None:
        row = self._run(f"select value from {self._kv} where `key` = %s{lock}", key).fetchone()
        return row[0] if row is not None else None
