"""The two builds of a comparison: their plans, with the same seed and amount of load."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final, Self

from swarmproof.faults.schedule import FaultSpec
from swarmproof.records.breakdown.steps import has_one_level
from swarmproof.records.loads.profile import LoadProfile
from swarmproof.supervisor.api.execution import OpenedPlan, is_plan, open_plan
from swarmproof.supervisor.api.locust_settings import with_settings
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.load_tables import AUTO, LoadTable
from swarmproof.supervisor.plan.overrides import Overrides
from swarmproof.supervisor.search.variants import BasePlan

BASE: Final = "base"
NEW: Final = "new"
#: For a load that has no end of its own. Most comparisons have their answer much earlier.
DEFAULT_TIME_LIMIT: Final = "2m"
#: The keys of [load] that say how much load there is.
_AMOUNTS: Final = ("users", "spawn_rate", "arrivals", "iterations", "classes", "run_time", "warm_up", "workers")
#: Those that say how it is counted and sent.
_MANNERS: Final = ("rate_counts", "engine", "fast_requests")


@dataclass(frozen=True)
class Build:
    """One side before it runs. `source` and `options` are as for `swarmproof run`, and `base` is what they mean."""

    label: str
    source: str
    options: Mapping[str, Any]
    base: BasePlan

    @classmethod
    def open(
        cls, label: str, source: str, options: Mapping[str, Any], launch: Mapping[str, Any], opened: OpenedPlan
    ) -> Self:
        """Raises PlanError or TargetError."""
        _, written, _, folder = opened
        options, launch = with_settings(written, folder, options, launch, has_plan=is_plan(source), is_run=True)
        launch |= {"is_paired": True, "may_be_endless": False}
        base = BasePlan.open(source, Overrides._make(map(options.get, Overrides._fields)), launch, opened)
        return cls(label, source, options, base)

    @property
    def own_course(self) -> str:
        """Name what makes the load change with time, such as "faults"; "" for a steady load.

        Such a load is neither cut short nor interrupted for turns, because its later parts test something else.
        """
        resolved, load = self.base.resolved, self.base.plan.load
        if self.base.plan.fault:
            return "faults"
        if resolved.shapes:
            return "a load shape"
        if load.iterations or resolved.profile.has_load_or_iterations:
            return "iterations or a Load"
        return "" if _is_level(load, resolved.profile) else "stages"


def _is_level(load: LoadTable, profile: LoadProfile) -> bool:
    if profile:
        return all(has_one_level(group) and group.end_s is None for group in profile.groups)
    return (load.schedule() or "0").replace(".", "", 1).isdecimal()


def open_builds(
    sources: tuple[str, str],
    base_host: str | None,
    options: Mapping[str, Any],
    launch: Mapping[str, Any],
    opened: OpenedPlan,
) -> tuple[Build, Build]:
    """Return the base and the new build, whose plan is `opened`. Raises PlanError or TargetError."""
    new = Build.open(NEW, sources[1], options, launch, opened)
    if new.base.resolved.needs_script_end and not (new.base.resolved.shapes or new.base.resolved.profile.is_finite):
        options = {**options, "run_time": DEFAULT_TIME_LIMIT}
        new = Build.open(NEW, sources[1], options, launch, opened)
    if (workers := new.base.plan.load.workers) or options.get("workers") == AUTO:  # each run would count "auto" anew
        options = {**options, "workers": workers}
        new = Build.open(NEW, sources[1], options, launch, opened)
    of_base = {**options, **({"host": base_host} if base_host else {})}
    if sources[0] != sources[1]:
        opened = open_plan(sources[0])
        of_base |= _amounts_as_options(opened[1].load, new.base.plan.load) | {"seed": new.base.plan.seed}
    if base_host and "from_settings" in launch:
        launch = {**launch, "from_settings": {key: at for key, at in launch["from_settings"].items() if key != "host"}}
    base = Build.open(BASE, sources[0], of_base, launch, opened)
    for key in _differences(base.base.plan.load, new.base.plan.load):
        raise PlanError(f"the plans differ in `{key}` of [load], so their times cannot be compared; make it the same")
    if _faults_of(base) != _faults_of(new):
        raise PlanError("the plans differ in their faults, so their times cannot be compared; make them the same")
    return base, new


def _faults_of(build: Build) -> list[FaultSpec]:
    """Each build may deploy a version of its own."""
    return [replace(fault, options=()) if fault.version else fault for fault in build.base.plan.faults()]


def _differences(base: LoadTable, new: LoadTable) -> Iterator[str]:
    yield from (key for key in _AMOUNTS + _MANNERS if getattr(base, key) != getattr(new, key))
    if base.schedule() != new.schedule():
        yield "rate"


def _amounts_as_options(base: LoadTable, new: LoadTable) -> dict[str, Any]:
    """Return the options that give the base the new plan's load, as far as there are such options."""
    values = {
        **{key: getattr(new, key) for key in ("users", "spawn_rate", "arrivals", "iterations", "workers")},
        "run_time": new.run_time and f"{new.run_time:.12g}s",
        "rate": new.schedule(),
    }
    return {key: values[key] for key in _differences(base, new) if values.get(key) is not None}
