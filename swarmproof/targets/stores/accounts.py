"""What stores with SQL have in common: their tables, their accounts, and their errors."""

from collections.abc import Sequence
from typing import Final

from swarmproof.records.workloads import needed_methods
from swarmproof.targets.stores.store import Store

TABLE: Final = "swarmproof_kv"
#: Only a table with this comment is dropped.
OUR_COMMENT: Final = "created by swarmproof for a test"
ACCOUNTS_TABLE: Final = "swarmproof_accounts"
ACCOUNTS: Final = 8
#: What each holds at first.
BALANCE: Final = 100
#: Their rows, for an INSERT.
ROWS: Final = ", ".join(f"('a{number}', {BALANCE})" for number in range(ACCOUNTS))


class NotCommitted(Exception):
    """The transaction came to nothing before COMMIT was sent."""


class TableTaken(Exception):
    """A table of our name has other columns. One sentence."""


def accounts_table(mark: str) -> str:
    """On an existing cluster each run has its own: another run's transfers would look like corruption."""
    return f"{ACCOUNTS_TABLE}_{mark}" if mark else ACCOUNTS_TABLE


def rows_removed(count: int) -> list[str]:
    return [f"{count} row{'' if count == 1 else 's'}"] if count else []


class SqlStore(Store):
    """Abstract."""

    has_async_replicas = True
    #: The value of --workload.
    workload: str = ""
    #: Of transactions; "": the server's default.
    isolation: str = ""

    @property
    def _needs_accounts(self) -> bool:
        return bool(self.workload) and "balances" in needed_methods().get(self.workload, ())

    def _describe_tables(self, database: str, *, exists: bool) -> list[str]:
        """What a run creates. `exists`: the table of keys is there already."""
        keys = (
            f"rows {self.run_mark}/* in the {'existing' if exists else 'new'} table {TABLE} of the database {database}"
        )
        return [keys, *([f"the table {accounts_table(self.run_mark)}"] if self._needs_accounts else [])]


def table_exists(database: str, found: Sequence[tuple[str, str]], expected: Sequence[tuple[str, str]]) -> bool:
    """Given the columns that were found. Errors: TableTaken."""
    if found and found != expected:
        columns = ", ".join(f"{name} {kind}" for name, kind in found)
        raise TableTaken(
            f"the database {database} has a table {TABLE} with other columns ({columns}); rename it, or name "
            "another database in the address"
        )
    return bool(found)
