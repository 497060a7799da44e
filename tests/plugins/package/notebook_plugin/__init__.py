"""An example plugin with a system, a fault and a workload."""

from pathlib import Path

from swarmproof.plugins import DATA, Scheme, System, WorkloadSpec

SYSTEM = System(
    "notebook_plugin.system:Notebook",
    capabilities={DATA, "notes"},
    schemes=(Scheme("notebook", "notebook_plugin.system:NotebookStore"),),
    plans=Path(__file__).with_name("plans"),
)
WORKLOAD = WorkloadSpec(
    tasks="notebook_plugin.tasks:Notes",
    checker="notebook_plugin.checker:NotesChecker",
    claims={"no lost writes": ("notes",)},
    reads=("list",),
)
