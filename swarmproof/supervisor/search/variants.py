"""Variants of a plan. They are made from the plan as written, so `{env.NAME}` stays a reference.

They reach the child process without a file, so no secret is stored.
"""

import copy
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.schedule import FaultSpec
from swarmproof.judge.kinds import UNFINISHED_TOLERANCE
from swarmproof.judge.limit_language.limits import as_written, limit_table
from swarmproof.judge.outages.deadline import RECOVERY_BOUND_S, recovery_deadline
from swarmproof.judge.outages.ending import LATE_WATCH_S, MIN_CLOSING_S
from swarmproof.load.startup.launch import Launch
from swarmproof.records.loads.demand import active_periods, last_change_s
from swarmproof.records.loads.profile import LoadProfile
from swarmproof.records.loads.resolution import ends_before
from swarmproof.records.rates import last_stage_end_s
from swarmproof.records.run.run_info import EvidenceBounds, RunInfo
from swarmproof.supervisor.api.execution import OpenedPlan, for_host, is_plan, open_plan, plan_file
from swarmproof.supervisor.api.locust_settings import with_settings
from swarmproof.supervisor.api.options import as_json
from swarmproof.supervisor.plan.networks import is_all_in_namespaces
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.redacted import read_values
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.supervisor.resolved import ResolvedPlan

Values = dict[str, Any]


@dataclass(frozen=True)
class BasePlan:
    """The plan that a search varies, with the command line's overrides.

    `values` are its tables as written, `plan` is their validated form, and `launch` has fields of Launch.
    """

    name: str
    values: Values
    plan: Plan
    file: Path | None = None
    launch: Mapping[str, Any] = field(default_factory=dict)

    @classmethod
    def open(
        cls,
        source: str,
        overrides: Overrides,
        launch: Mapping[str, Any] | None = None,
        opened: OpenedPlan | None = None,
    ) -> BasePlan:
        """Open any plan that `swarmproof run` takes, unless it is `opened`, and apply overrides. Raises PlanError."""
        name, written, text, folder = for_host(source, opened or open_plan(source), overrides.host)
        options, launch = with_settings(
            written, folder, overrides._asdict(), launch or {}, has_plan=is_plan(source), is_run=False
        )
        plan = override(written, Overrides._make(map(options.get, Overrides._fields)))
        file = plan_file(source)
        values = with_changes(read_values(text, source, file and file.parent), dump(written), dump(plan))
        if folder is not None:
            values["folder"] = str(folder.resolve())
        return cls(name, values, plan, file, launch).with_its_network()

    def with_its_network(self) -> BasePlan:
        """Keep the namespaces that the plan's faults cause in all variants: the nodes may share a fixed port."""
        if not is_all_in_namespaces(self.plan):
            return self
        change = {"network": "namespaces"}
        return replace(self, values=self.values | change, plan=self.plan.model_copy(update=change))

    @property
    def folder(self) -> Path | None:
        return Path(self.values["folder"]) if "folder" in self.values else None

    @cached_property
    def resolved(self) -> ResolvedPlan:
        return ResolvedPlan(self.plan, self.folder, Launch(**self.launch))

    @cached_property
    def profile(self) -> LoadProfile:
        """The load of each class, without the plan's run time and faults, which the variants replace."""
        load = self.plan.load.model_copy(update={"run_time": None})
        return replace(self.resolved, plan=self.plan.model_copy(update={"load": load, "fault": []})).profile

    @property
    def last_start_s(self) -> float:
        """When the last class with a `Load` begins to work."""
        return max((active_periods(group)[0][0] for group in self.profile.at_earliest().class_groups), default=0.0)

    def outlasts(self, faults: Sequence[FaultSpec]) -> bool:
        """Whether the classes may still be working at the recovery deadline of these faults."""
        within_s = self.recovery_within_s if math.isfinite(self.recovery_within_s) else 0.0
        return not any(ends_before(self.profile, fault.end_s + within_s) for fault in faults)

    @property
    def ramp_up_s(self) -> float:
        """When all users have started, and the warm-up is over."""
        load = self.plan.load
        return max(load.warm_up or 0.0, self.last_start_s, load.users / load.spawn_rate - 1 if load.spawn_rate else 0.0)

    @property
    def recovery_within_s(self) -> float:
        return recovery_deadline(RunInfo(evidence=EvidenceBounds.from_json(self.plan.evidence))).within_s

    def least_load_s(self, faults: Sequence[FaultSpec]) -> float:
        """For a budget: the least length of a load that ends by itself after these faults."""
        return max(fault.end_s for fault in faults) + self.recovery_within_s + MIN_CLOSING_S if faults else 0.0

    def variant(self, title: str, faults: Sequence[FaultSpec], run_time_s: int | None, **load: Any) -> Values:
        """The plan's values with other faults, another run time and changes to `[load]`, where None removes a key.

        Without faults, thresholds that need one are left out. Without a run time, the load ends by itself.
        """
        values = copy.deepcopy(self.values)
        run_time_s = run_time_s or self.run_time_for(faults)
        if run_time_s and self.profile.has_load_or_iterations:  # the search cuts the work short on purpose
            run_time_s = max(run_time_s, math.ceil(self.last_start_s) + 1)
            values["tolerate"] = list(dict.fromkeys([*values.get("tolerate", ()), UNFINISHED_TOLERANCE]))
        values["load"] |= {"run_time": run_time_s and f"{run_time_s}s", **load}
        kept = [(one.left, one.right) for one in self.plan.limits if faults or not one.needs_a_fault]
        thresholds = as_written(limit_table(kept))
        values |= {"title": title, "fault": list(map(self._table_of, faults)) or None, "thresholds": thresholds or None}
        without_none: Values = as_json(values, "plan")
        return without_none

    @property
    def can_end_by_itself(self) -> bool:
        """Without a run time, a load shape, stages or iterations would decide how long a variant takes."""
        if any(group.iterations or (not group.is_common and last_change_s(group)) for group in self.profile.groups):
            return False
        has_last_stage = last_stage_end_s(self.plan.load.schedule(), has_other_end=True)
        return not (has_last_stage or math.isinf(self.recovery_within_s) or self.resolved.shapes)

    def run_time_for(self, faults: Sequence[FaultSpec]) -> int | None:
        """Return None if a load with these faults ends by itself, and otherwise a generous run time."""
        if self.can_end_by_itself:
            return None
        within_s = RECOVERY_BOUND_S if math.isinf(self.recovery_within_s) else self.recovery_within_s
        return math.ceil(max(fault.end_s for fault in faults) + within_s + LATE_WATCH_S)

    def _table_of(self, spec: FaultSpec) -> Values:
        """A deploy of the plan keeps its options as they were written, with their tables and `{env.NAME}`."""
        table = table_of(spec)
        for own, written in zip(self.plan.faults(), self.values.get("fault", ()), strict=False):
            if spec.version and own.options == spec.options:
                return table | {name: written[name] for name, _ in spec.options}
        return table


def dump(plan: Plan) -> Values:
    """The plan in the form of run.json, except that `claims` is None unless the plan states it."""
    return plan.model_dump(by_alias=True, mode="json") | {"claims": plan.stated_claims}


def with_changes(values: Mapping[str, Any], before: Mapping[str, Any], after: Mapping[str, Any]) -> Values:
    """`values` with whatever differs between two dumps of their plan, except for targets and faults."""
    changed = copy.deepcopy(dict(values))
    for key, value in after.items():
        if key in ("target", "fault", "folder") or value == before.get(key):
            continue
        if key == "thresholds" and "load" in after and isinstance(value, dict):
            changed[key] = as_written(value)
        elif isinstance(value, dict):
            changed[key] = with_changes(changed.get(key, {}), before.get(key) or {}, value)
        else:
            changed[key] = value
    without_none: Values = as_json(changed, "plan")
    return without_none


def table_of(spec: FaultSpec) -> Values:
    """The [[fault]] table of one injection."""
    heal = "restart_after" if CATALOGUE[spec.kind].heal_word == "restart" else "for"
    table = {
        "kind": spec.kind,
        "target": spec.target,
        "toxics": list(spec.toxics) or None,
        "links": spec.links,
        **dict(spec.options),
        "at": _seconds(spec.at_s),
        "after_operations": spec.after_operations,
        "in_flight": spec.in_flight,
        heal: _seconds(spec.heal_after_s),
    }
    return {key: value for key, value in table.items() if value is not None}


def _seconds(seconds: float | None) -> str | None:
    return None if seconds is None else f"{round(seconds, 3):g}s"
