"""A workload as a plugin defines it: numbered entries are posted to a journal, and none may disappear."""

from swarmproof.records.workloads import WorkloadSpec

WORKLOAD = WorkloadSpec(
    tasks=f"{__name__}.tasks:Journal",
    checker=f"{__name__}.checker:JournalChecker",
    claims={"complete journal": ("journal",), "no lost writes": ("journal",)},
    reads=("list",),
)
