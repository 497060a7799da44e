"""Reads that must all see independent writes in the same order."""

from typing import Final

from swarmproof.judge.claims import DURABLE
from swarmproof.records.workloads import WorkloadSpec

NAME: Final = "long-fork"
WORKLOAD: Final = WorkloadSpec(
    tasks=f"{__name__}.tasks:LongFork",
    checker=f"{__name__}.checker:LongForkChecker",
    claims={"no long fork": ("long fork",), **DURABLE},
    rank=50,
)
