"""Sets that must keep every element."""

from typing import Final

from swarmproof.judge.claims import CLAIMS
from swarmproof.records.workloads import WorkloadSpec

NAME: Final = "set"
WORKLOAD: Final = WorkloadSpec(
    tasks=f"{__name__}.tasks:Sets",
    checker=f"{__name__}.checker:SetsChecker",
    claims=dict.fromkeys(CLAIMS, ("set",)),
    rank=60,
)
