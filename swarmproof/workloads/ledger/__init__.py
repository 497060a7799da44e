"""Ledgers: the writes of an application's users, compared with what the application holds after the faults.

`recording` observes the users' blocks, `readers` reads the data back, and `checking` judges the records of both.
"""

from typing import Final

from swarmproof.judge.claims import NO_LOST_WRITES
from swarmproof.records.histories.ledgers import LEDGER, NOT_WRITES
from swarmproof.records.workloads import WorkloadSpec

NAME: Final = LEDGER
WORKLOAD: Final = WorkloadSpec(
    tasks=None,
    checker=f"{__name__}.checking.checker:LedgerChecker",
    claims={NO_LOST_WRITES: (LEDGER,)},
    reads=NOT_WRITES,
    pack=f"{__name__}.history:ledgers_in",
    declared=True,
)
