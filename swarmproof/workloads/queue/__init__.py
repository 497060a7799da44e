"""A queue that must deliver every message."""

from typing import Final

from swarmproof.judge.claims import CLAIMS
from swarmproof.records.workloads import WorkloadSpec

NAME: Final = "queue"
RECEIVES: Final = ("receive", "dequeue", "drain")
WORKLOAD: Final = WorkloadSpec(
    tasks=f"{__name__}.tasks:Queue",
    checker=f"{__name__}.checker:QueueChecker",
    claims=dict.fromkeys(CLAIMS, ("queue",)),
    reads=RECEIVES,
    consumes=RECEIVES,
    rank=20,
)
