"""Locks that must have one holder at a time."""

from typing import Final

from swarmproof.judge.claims import LINEARIZABLE
from swarmproof.records.workloads import WorkloadSpec

NAME: Final = "lock"
WORKLOAD: Final = WorkloadSpec(
    tasks=f"{__name__}.tasks:Lock",
    checker=f"{__name__}.checker:LockChecker",
    claims={LINEARIZABLE: ("lock",)},
    rank=80,
)
