"""Transfers between accounts whose total must not change."""

from typing import Final

from swarmproof.judge.claims import DURABLE
from swarmproof.records.workloads import WorkloadSpec

NAME: Final = "bank"
WORKLOAD: Final = WorkloadSpec(
    tasks=f"{__name__}.tasks:Bank",
    checker=f"{__name__}.checker:BankChecker",
    claims={"no negative balances": ("bank",), "constant total": ("bank",), **DURABLE},
    rank=40,
)
