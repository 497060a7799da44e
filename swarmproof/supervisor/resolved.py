"""A plan with everything that follows from it. Runs, `--dry-run`, `swarmproof up` and the searches read this object.

Its parts are computed on first use, because importing a locustfile takes a second and may have side effects.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import pairwise
from pathlib import Path
from typing import Final

from swarmproof.faults.schedule import ScheduledFault, build_schedule
from swarmproof.judge.limit_language.selector_syntax import parse_selector
from swarmproof.judge.outages.deadline import RECOVERY_BOUND_S
from swarmproof.load.startup.arguments import Question
from swarmproof.load.startup.destination import describe_hosts
from swarmproof.load.startup.launch import Launch
from swarmproof.load.startup.plan_options import key_of
from swarmproof.records.loads.load import LoadError
from swarmproof.records.loads.profile import LoadProfile
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, load_warnings, resolve
from swarmproof.records.rates import last_stage_end_s
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.supervisor.launcher.argument_check import InvalidLoad, check_arguments
from swarmproof.supervisor.launcher.inspection import LocustfileInfo, inspect_locustfile
from swarmproof.supervisor.launcher.scenarios import find_locustfiles, is_built_in
from swarmproof.supervisor.plan.early_environment import early_environment
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.graph import Edges
from swarmproof.supervisor.plan.host_options import MULTI_TARGET
from swarmproof.supervisor.plan.load_tables import NO_RATE
from swarmproof.supervisor.plan.networks import NetworkChoice, choose_network
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.supervisor.plan.services import Services
from swarmproof.supervisor.plan.warnings import warnings
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.platform_support import require_unix
from swarmproof.targets.runtime.sockets.ports import claim, free_ports
from swarmproof.targets.stores.systems import SYSTEMS
from swarmproof.targets.tables import TargetTable
lazy from swarmproof.faults.needs import ResolvedFault
lazy from swarmproof.judge.checks.performance.selectable import PlannedLoad, Selectable

DEFAULT_WEB_PORT: Final = 8089
NO_RUN_TIME: Final = "the plan has no run_time and no fault; give it a time in [load] or with -t, such as -t 60s"


@dataclass(frozen=True)
class ResolvedPlan:
    """A validated plan with its services, faults, schedule, network and locustfiles.

    Each part is computed on first use and then kept. So `swarmproof up` needs no locustfile, and a run imports its
    locustfile in advance only if a decision depends on that.
    """

    plan: Plan
    #: The folder that the plan's relative paths start from; None for the working directory.
    folder: Path | None = None
    launch: Launch = field(default_factory=Launch)
    #: Whether a user starts the load and injects faults, in the web UI or after `swarmproof up`.
    is_interactive: bool = False

    def __post_init__(self) -> None:
        if self.plan.target or self.plan.fault or self.plan.load.kubernetes:
            require_unix("a plan with targets, faults or workers in pods")

    def check(self) -> None:
        """Resolve the parts that every run needs. Raises TargetError, FaultMistake or PlanError."""
        _ = self.locustfiles, self.schedule, self.network
        load = self.plan.load
        profile = self.profile if load.classes or load.iterations or load.needs_class_rate else None
        if profile and load.needs_class_rate and not any(group.rate for group in profile.groups):
            raise PlanError(NO_RATE)
        has_no_deadline = self.plan.evidence.get("recovery_within_s") == math.inf
        if self.ends_by_evidence and has_no_deadline and not (self.shapes or self.profile.is_finite):
            raise TargetError("the load would never pass recovery_within_s = inf; give it a run_time, or -t")

    @property
    def services(self) -> Services:
        """The plan's targets as written, with their dependencies."""
        return self.plan.services

    @cached_property
    def start_order(self) -> Edges:
        """For each target, the targets that must be ready before it starts."""
        graph = self.services.graph
        # A plan whose load uses references does not rely on the listed order.
        return graph.dependencies if self.plan.check_references() else graph.start_order()

    @cached_property
    def faults(self) -> Sequence[ResolvedFault]:
        """The plan's faults, each with the targets that it selects and the links, disks and clocks that it needs."""
        return tuple(self.plan.resolved_faults())

    @cached_property
    def schedule(self) -> Sequence[ScheduledFault]:
        """Every injection, in the order in which they are due. Raises FaultMistake."""
        return tuple(build_schedule([fault.spec for fault in self.faults], self.plan.seed, self.plan.load.run_time))

    @cached_property
    def network(self) -> NetworkChoice:
        """The targets that get network namespaces. Raises PlanError if no network supports the faults."""
        return choose_network(self.plan, self.launch, by_hand=self.is_interactive)

    @cached_property
    def tables(self) -> Sequence[TargetTable]:
        """The targets to start, with absolute paths and with the links, disks and clocks that the faults need."""
        options = self._given_options
        return tuple(table.with_load_options(options) for table in started_in(self.folder, self.network.tables))

    @property
    def _given_options(self) -> dict[str, object]:
        """The load's options that have a value: those of a typed `locust` command, and then those of the plan."""
        words = [part for word in self.launch.arguments or () for part in word.split("=", 1)]
        typed = [(flag, value) for flag, value in pairwise(words) if flag.startswith("--")]
        return {key_of(name): value for name, value in (*typed, *self.plan.load.options.items())}

    @cached_property
    def warnings(self) -> Sequence[str]:
        """The settings that will not have their intended effect."""
        of_plan = [] if self.is_interactive else warnings(self.plan, self.schedule, self.launch.expect_workers)
        return (*self.network.warnings, *of_plan)

    @cached_property
    def web_port(self) -> int:
        """The port of the web UI: the requested one, else Locust's default if it is free, else any free port."""
        return self.launch.web_port or (DEFAULT_WEB_PORT if claim(DEFAULT_WEB_PORT) else free_ports(1)[0])

    @cached_property
    def locustfiles(self) -> Sequence[Path]:
        """The files of `[load] locustfile`. Raises TargetError if one does not exist."""
        return tuple(find_locustfiles(self.plan.load.locustfile, self.folder))

    @property
    def scenario(self) -> Path:
        """The locustfile that names the load: the user's first one, or else the first built-in one."""
        return min(self.locustfiles, key=is_built_in)

    @cached_property
    def defines(self) -> LocustfileInfo:
        """What the locustfiles define. This may import them in another process. Raises TargetError if that fails."""
        return inspect_locustfile(self.locustfiles, early_environment(self.plan), self.launch.passed)

    @cached_property
    def checked_defines(self) -> LocustfileInfo:
        """As `defines`, but the import also checks `[load] options` and registers their secret values for redaction."""
        names, options = ",".join(map(str, self.locustfiles)), self.plan.load.locust_options
        question = Question([], {}, names, is_built_in(self.scenario), has_plan=True, plan_options=options)
        return check_arguments(question, early_environment(self.plan)).defines

    @cached_property
    def shapes(self) -> Sequence[str] | None:
        """The names of the locustfiles' load shapes; None if the files cannot be imported before the services run."""
        if is_built_in(self.scenario):
            return ()
        return self._imported.shapes if self._imported else None

    @cached_property
    def import_error(self) -> TargetError | None:
        """Why the locustfiles cannot be imported. They may need the services, so a run leaves the error to Locust."""
        try:
            _ = self.defines
        except TargetError as error:
            return error
        return None

    @property
    def _imported(self) -> LocustfileInfo | None:
        return None if self.import_error else self.defines

    def check_loads(self) -> None:
        """Refuse an invalid or unused `Load` and an unmatched selector, as a run would. Raises TargetError."""
        if is_built_in(self.scenario):
            names_stage = any((one := parse_selector(limit.operation)) and one.stage for limit in self.plan.limits)
            if not names_stage:  # which saves the import
                return
        if isinstance(self.import_error, InvalidLoad):
            raise self.import_error
        if not (script := self._imported):
            return
        if script.unused_load:
            raise TargetError(script.unused_load)
        plan, planned = self.plan, None
        if not (self.is_interactive or self.launch.is_rehearsal):  # the start form can change the load
            groups = self.profile.groups or LoadInfo(rate=plan.load.schedule() or "").rate_groups
            planned = PlannedLoad(groups, next(iter(script.shapes), ""), plan.load.warm_up or 0.0, plan.load.run_time)
        if why := self.selectable.refusal(plan.limits, self.launch.classes, planned, plan.queries):
            raise TargetError(why)

    @property
    def selectable(self) -> Selectable:
        return Selectable(**self._imported.selectable) if self._imported else Selectable()

    @property
    def destination(self) -> str:
        """Say where the load will go, as far as that is known before the targets and Locust have started."""
        load = self.plan.load
        if load.host is not None:
            return describe_hosts({"": load.host}, self.launch.from_settings.get("host", ""))
        if any(table.outside_address is None for table in self.plan.target):
            return "that of the plan's target"
        if load.is_built_in and (options := MULTI_TARGET.get(load.locustfile)):
            given = self._given_options
            return describe_hosts({name: str(given[key_of(name)]) for name in options if key_of(name) in given})
        if self._imported and self._imported.script_host and not self.plan.target:
            return describe_hosts({"": self._imported.script_host})
        hosts, chosen = self._imported.hosts if self._imported else {}, self.launch.classes
        return describe_hosts({name: host for name, host in hosts.items() if not chosen or name in chosen})

    def why_users_are_ignored(self, profile: LoadProfile) -> str:
        """Return the warning that a given number of users has no effect under this profile; otherwise ""."""
        is_given = "users" in self.plan.load.model_fields_set and not self.launch.has_default_users
        if is_given and profile and not profile.common:
            return "-u and `users` of [load] have no effect, because every user class has a Load"
        return ""

    @cached_property
    def profile(self) -> LoadProfile:
        """The load of each class, as Locust will resolve it. Raises PlanError for one that it would refuse.

        It is empty if the locustfiles cannot be imported yet, or are built in and follow only `users` and `rate`.
        """
        load = self.plan.load
        if (is_built_in(self.scenario) and not (load.classes or load.iterations)) or not (script := self._imported):
            return LoadProfile()
        given = {key_of(name): value for name, value in load.locust_options.items()}
        has_run_time = load.run_time is not None
        options = LoadOptions(
            rate=load.schedule() or "",
            rate_counts=str(given.get("rate_counts", "auto")),
            iterations=load.iterations or 0,
            run_time_s=load.run_time,
            stop_timeout_s=self.launch.stop_timeout_s,
            engine=load.engine,
            shape=script.shapes[0] if script.shapes and not self.is_interactive else "",
            has_other_end=has_run_time or bool(self.schedule) or self._is_stopped_by_user,
            holds_last_stage=bool(script.shapes or (has_run_time and self.schedule)),
            overrides=load.class_loads,
            other_classes=script.user_classes,
            last_deadline_s=self.last_deadline_s,
            is_rehearsal=self.launch.is_rehearsal,
        )
        try:
            return resolve(self._chosen_classes, options)
        except LoadError as error:
            raise PlanError(str(error)) from error

    @property
    def _chosen_classes(self) -> list[DeclaredClass]:
        declared = map(DeclaredClass.from_json, self._imported.declared if self._imported else ())
        return [user for user in declared if not self.launch.classes or user.name in self.launch.classes]

    @property
    def load_warnings(self) -> list[str]:
        """What Locust will say about the `Load`s when it starts."""
        return list(load_warnings(self._chosen_classes, self.plan.load.class_loads)) if self.profile else []

    @property
    def class_users(self) -> int:
        """The users that `Load`s add to the targets' connection limits. Without such a limit, nothing is imported."""
        if not any(SYSTEMS[table.kind].limits_connections for table in self.plan.target):
            return 0
        return sum(group.max_users for group in self.profile.class_groups)

    @property
    def last_deadline_s(self) -> float:
        """The earliest that the recovery deadline of the last fault can be; 0 without faults."""
        within_s = float(self.plan.evidence.get("recovery_within_s", RECOVERY_BOUND_S))
        within_s = within_s if math.isfinite(within_s) else 0.0
        return max((fault.due_s + fault.spec.duration_s + within_s for fault in self.schedule), default=0.0)

    @property
    def stages_s(self) -> float | None:
        """The length of the rate's stages, if they end the load. `planned_times.stages_s` is Locust's side of it."""
        has_run_time = self.plan.load.run_time is not None
        if has_run_time and self.schedule:
            return None
        has_other_end = has_run_time or bool(self.schedule) or self._is_stopped_by_user
        return last_stage_end_s(self.plan.load.schedule(), has_other_end=has_other_end)

    @property
    def ends_by_evidence(self) -> bool:
        """Whether the supervisor ends the load after its faults, unless the script or Locust's run time ends it.

        The main job is a `locust` command, which runs until Ctrl-C.
        """
        has_length = self.plan.load.run_time is not None or self.stages_s is not None
        return bool(self.schedule) and not (has_length or self.launch.is_main_job)

    @property
    def _is_stopped_by_user(self) -> bool:
        return self.is_interactive or self.launch.is_main_job or self.launch.may_be_endless

    @property
    def needs_script_end(self) -> bool:
        """Whether only a load shape, iterations or the `Load`s of the classes could end the load."""
        return self.plan.load.run_time is None and not (self.schedule or self.stages_s or self._is_stopped_by_user)

    def why_endless(self) -> str:
        """Return the refusal of a load that is known to have no end; otherwise ""."""
        if not self.needs_script_end or self.profile.is_finite or self.shapes is None or self.shapes:
            return ""
        if not self.profile.class_groups:
            return NO_RUN_TIME
        endless = next(group for group in self.profile.groups if not group.is_finite)
        return (
            f"{endless.classes[0]} would run for ever; set a run time, such as -t 60s, "
            "or give it a Load with iterations or with a duration for its last stage"
        )


def started_in(folder: Path | None, tables: Sequence[TargetTable]) -> list[TargetTable]:
    """The tables with their relative paths, such as a command's `cwd`, resolved against the plan's folder."""
    return [table if folder is None else table.relative_to(folder) for table in tables]
