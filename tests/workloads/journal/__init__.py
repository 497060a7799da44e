"""A workload as a plugin defines it: numbered entries are posted to a journal, and none may disappear."""

from swarmproof.records.workloads import WorkloadSpec

WORKLOAD = WorkloadSpec(
    tasks=f"{__name__}.tasks:Journal",
    checker="tests.plugins.package.notebook_plugin.checker:NotesChecker",
    claims={"complete journal": ("journal",), "no lost writes": ("journal",)},
    reads=("list",),
)
