"""The installed workloads. Each is an entry point in `swarmproof.workloads`, under the name that its events carry."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from typing import Final

from swarmproof.core.registry import PluginError, Registry, check_items, check_references, load_class

#: The default workload, operations on single keys. It has a file format of its own.
KEYS: Final = "keys"
#: The measured memory for checking one operation of most workloads, without the text of its values.
OPERATION_BYTES: Final = 500


@dataclass(frozen=True, kw_only=True)
class WorkloadSpec:
    """Describes a workload. Its entry point's name in `swarmproof.workloads` is the value of `--workload`."""

    #: The Workload subclass with the tasks and the final read, as "module:Class". None for `KEYS` and if `declared`.
    tasks: str | None
    #: The Checker subclass, as "module:Class".
    checker: str
    #: Each claim, with the names of the checks that establish it. The first is the default.
    #: A name also stands for checks with a suffix: "ledger" for "ledger orders".
    claims: Mapping[str, tuple[str, ...]]
    #: The operations that write no data. All others count as writes.
    reads: tuple[str, ...] = ("read",)
    #: Those of `reads` that remove what they return.
    consumes: tuple[str, ...] = ()
    #: Where several workloads fit a store or a history file, the lowest rank is chosen.
    rank: int = 100
    #: "module:function" that packs a stream of events into a compact form, for histories too long for a list.
    pack: str | None = None
    #: A folder of plans that can be run by name.
    plans: Path | None = None
    #: Whether locustfiles declare it, like a Ledger, instead of `--workload`. It then does its own final reads.
    declared: bool = False
    #: The memory that the checker needs for each operation. A run warns early if its history will not fit.
    operation_bytes: int = OPERATION_BYTES

    def __post_init__(self) -> None:
        if not self.claims or any(not checks or isinstance(checks, str) for checks in self.claims.values()):
            raise ValueError("claims must map at least one claim to a tuple of check names")
        if any("-" in claim for claim in self.claims):
            raise ValueError("a claim cannot contain a hyphen, which --claims reads as a space")


def _checked(name: str, spec: object) -> object:
    """Many commands read all descriptors, so a plugin's malformed one must not get that far. Errors: PluginError."""
    if not isinstance(spec, WorkloadSpec):
        return spec
    check_references(spec, "tasks", "checker", "pack")
    check_items(spec, "reads", str)
    check_items(spec, "consumes", str)
    for field in ("rank", "operation_bytes"):
        if not isinstance(getattr(spec, field), int):
            raise PluginError(f"`{field}` must be an integer")
    return replace(spec, plans=spec.plans and Path(spec.plans))


SPECS: Final = Registry("swarmproof.workloads", WorkloadSpec, _checked)


@cache
def installed() -> Mapping[str, WorkloadSpec]:
    """The workloads whose descriptors can be loaded, by rank."""
    return dict(sorted(SPECS.usable().items(), key=lambda item: item[1].rank))


def is_declared(workload: str) -> bool:
    return workload in installed() and installed()[workload].declared


@cache
def needed_methods() -> Mapping[str, tuple[str, ...]]:
    """By workload, the store methods that its tasks call. Imports Locust."""
    found = {}
    for name, spec in installed().items():
        with suppress(PluginError):  # reported when that workload is chosen
            if spec.tasks:
                tasks = load_class(spec.tasks, object)
                check_items(tasks, "needs", str)
                found[name] = tasks.needs
    return found
