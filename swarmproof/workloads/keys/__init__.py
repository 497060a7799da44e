"""Operations on single keys. The user classes run them, as `--mix` selects."""

from typing import Final

from swarmproof.judge.claims import DURABLE, LINEARIZABLE, SEQUENTIAL
from swarmproof.records.workloads import WorkloadSpec

WORKLOAD: Final = WorkloadSpec(
    tasks=None,
    checker=f"{__name__}.checker:KeysChecker",
    claims={LINEARIZABLE: ("linearizability",), SEQUENTIAL: ("sequential",), **DURABLE},
    reads=("get",),
    rank=1000,  # most workloads have operations with the same names
)
