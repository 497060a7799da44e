"""Counters that must equal the sum of their increments."""

from typing import Final

from swarmproof.judge.claims import CLAIMS
from swarmproof.records.workloads import WorkloadSpec

NAME: Final = "counter"
WORKLOAD: Final = WorkloadSpec(
    tasks=f"{__name__}.tasks:Counter",
    checker=f"{__name__}.checker:CounterChecker",
    claims=dict.fromkeys(CLAIMS, ("counter",)),
    rank=70,
)
