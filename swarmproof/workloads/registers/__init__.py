"""Transactions that read and write registers."""

from typing import Final

from swarmproof.judge.claims import DURABLE, ISOLATED
from swarmproof.records.workloads import WorkloadSpec

NAME: Final = "rw-register"
WORKLOAD: Final = WorkloadSpec(
    tasks=f"{__name__}.tasks:Registers",
    checker=f"{__name__}.checker:RegistersChecker",
    claims={**ISOLATED, **DURABLE},
    rank=30,
    operation_bytes=2_700,
)
