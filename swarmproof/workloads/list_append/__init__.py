"""Transactions that append to lists and read them."""

from typing import Final

from swarmproof.judge.claims import DURABLE, ISOLATED
from swarmproof.records.workloads import WorkloadSpec

NAME: Final = "list-append"
WORKLOAD: Final = WorkloadSpec(
    tasks=f"{__name__}.tasks:ListAppend",
    checker=f"{__name__}.checker:ListAppendChecker",
    claims={**ISOLATED, **DURABLE},
    pack="swarmproof.judge.transactions.columns:read_transactions",
    rank=10,
)
