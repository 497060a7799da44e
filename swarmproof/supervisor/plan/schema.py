"""The schema of a plan. It is validated before anything starts; errors give the file, line and key."""

import difflib
import os
import re
from collections import ChainMap
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Annotated, Any, Literal, cast

from pydantic import (
    BaseModel,
    BeforeValidator,
    Field,
    PrivateAttr,
    ValidationError,
    ValidationInfo,
    field_validator,
    model_validator,
)

from swarmproof.core.labels import checked_labels
from swarmproof.core.redaction import remember
from swarmproof.faults.schedule import FaultMistake, FaultSpec
from swarmproof.judge.claims import KEYS, LINEARIZABLE, AnyClaim, known_claims, why_uncheckable
from swarmproof.judge.limit_language.limits import Limit, limit_table, read_limit, split_limit
from swarmproof.judge.limit_language.query_names import query_named, why_not_for_query
from swarmproof.judge.observations.tolerance_subjects import OF_SERVICES, unknown_subjects
from swarmproof.judge.observations.tolerances import parse_tolerance
from swarmproof.records.rates import unit_warnings
from swarmproof.records.run.run_info import EvidenceBounds
from swarmproof.records.workloads import installed
from swarmproof.supervisor.plan.built_in import DEMO, MAIN_PLAN, demo_text, plan_files
from swarmproof.supervisor.plan.errors import PlacedError, PlanError, refuse_booleans_as_numbers, sentence_for
from swarmproof.supervisor.plan.fault_table import FaultTable
from swarmproof.supervisor.plan.for_locustfile import LOCUSTFILE_SUFFIX, text_for_locustfile
from swarmproof.supervisor.plan.load_tables import ClassTable, KubernetesTable, LoadTable, StageTable
from swarmproof.supervisor.plan.prometheus_table import PrometheusTable
from swarmproof.supervisor.plan.redacted import read_values
from swarmproof.supervisor.plan.services import Services
from swarmproof.supervisor.plan.text import read_plan_text
from swarmproof.supervisor.plan.variables import Expansion
from swarmproof.targets.references import Reference
from swarmproof.targets.runtime.guard import needs_privileges
from swarmproof.targets.stores.systems import RUNS_ELSEWHERE
from swarmproof.targets.tables import STRICT, TABLES, PathText, Port, TargetTable
lazy from swarmproof.faults.kinds.commands import COMMAND
lazy from swarmproof.faults.needs import ResolvedFault
lazy from swarmproof.faults.variants import use_of

SUFFIX = ".toml"
_SCENARIOS_WITH_HISTORY = ("mixed", "raft_kv", "store_kv")


def _threshold(value: object) -> object:
    """{ limit = "< 5%", abort = true } as "< 5% abort"."""
    if isinstance(value, dict):
        if set(value) - {"limit", "abort"} or not isinstance(value.get("limit"), str):
            raise ValueError('a threshold is a string such as "< 50ms", or { limit = "< 50ms", abort = true }')
        if not isinstance(value.get("abort", False), bool):
            raise ValueError("abort must be true or false")
        return f"{value['limit']} abort" if value.get("abort") is True else value["limit"]
    return value


Threshold = Annotated[str, BeforeValidator(_threshold)]


class Plan(BaseModel):
    """A whole plan."""

    model_config = STRICT

    title: str = ""
    """One line about the plan, shown in the console and the report."""
    labels: dict[str, str] = {}
    """[Labels](reports.md#labels) that name the run in its report, exports and metrics, such as `build = "123"`."""
    seed: int = Field(1, ge=0)
    """Seeds all random choices: fault times, fault targets and arrivals."""
    claims: AnyClaim = LINEARIZABLE
    """The [consistency model](stores.md#claims) to check. Each workload has its default."""
    folder: PathText | None = None
    """The folder that the plan's relative paths start from, itself relative to the plan. Default: the plan's own."""
    network: Literal["auto", "namespaces", "proxy"] = "auto"
    """[How network faults are injected](faults.md#networks). `"auto"` uses namespaces only where a fault needs them."""
    forward_ports: list[Port] = Field([], max_length=256)
    """TCP ports on this machine's 127.0.0.1 that a run in namespaces must reach, besides those in the plan's URLs."""
    private_logs: bool = False
    """[Keep service logs](secrets.md#private-logs) and examples of failures out of all output but `nodes/`."""
    target: list[TargetTable] = []
    """The services to start, as `[[target]]` tables."""
    load: LoadTable
    """The load, as a `[load]` table."""
    fault: list[FaultTable] = []
    """The faults to inject, as `[[fault]]` tables."""
    prometheus: PrometheusTable | None = None
    """The [servers' own figures](prometheus.md), as a `[prometheus]` table."""
    thresholds: dict[str, Threshold] = {}
    """[Thresholds](thresholds.md) that a run must pass. A figure may have a list of limits, such as a range."""
    tolerate: list[str] = []
    """[Observations](verdicts.md#observations) that are expected, such as `"overload"` or `"restarts{worker}"`."""
    evidence: dict[str, int | float | str | bool] = {}
    """Minimum evidence for a VALID verdict."""

    #: Warnings about braces in its text that may be an error, each with its line.
    _warnings: tuple[str, ...] = PrivateAttr(())
    _analysis: Services | None = PrivateAttr(None)

    @property
    def warnings(self) -> tuple[str, ...]:
        return self._warnings

    @property
    def services(self) -> Services:
        """The analysis of the targets. A copy of the plan shares it, unless the copy has other targets."""
        if self._analysis is None or not self._analysis.describes(self.target):
            self._analysis = Services.of(self.target)
        return self._analysis

    @property
    def targets_in_load_env(self) -> set[str]:
        """The names of the targets to which `[load] env` refers."""
        graph = self.services.graph
        return {graph.owner(one) for text in self.load.env.values() for one in graph.references(text, ("load",))}

    @property
    def limits(self) -> list[Limit]:
        """The thresholds, parsed."""
        return [read_limit(left, right) for left, right in self.thresholds.items()]

    @property
    def queries(self) -> Mapping[str, str]:
        """The Prometheus queries, by name."""
        return self.prometheus.queries if self.prometheus else {}

    def resolved_faults(self) -> list[ResolvedFault]:
        """Each fault with the targets that it selects, in the order of the plan."""
        return [self.services.resolve(spec) for spec in self.faults()]

    def preflight(self, faults: Sequence[FaultSpec]) -> list[str]:
        """Ask each target whether it may run with these faults. Returns what will be touched. Raises TargetError."""
        self.check_references()
        uses = [use_of(spec, self.services.resolve(spec).targets) for spec in faults]
        return [line for table in self.target for line in table.preflight_faults(uses)]

    @field_validator("claims")
    @classmethod
    def _known(cls, claim: str) -> str:
        if claim not in known_claims():
            raise ValueError(f"must be {' or '.join(map(repr, known_claims()))}")
        return claim

    @field_validator("labels", mode="before")
    @classmethod
    def _labels(cls, labels: Any) -> Any:
        return checked_labels(labels) if isinstance(labels, dict) else labels

    @field_validator("tolerate")
    @classmethod
    def _tolerances(cls, texts: list[str]) -> list[str]:
        return [str(parse_tolerance(text)) for text in texts]

    @field_validator("evidence")
    @classmethod
    def _numbers(cls, evidence: dict[str, Any]) -> dict[str, Any]:
        if wrong := EvidenceBounds.from_json(evidence).damaged:
            raise ValueError(f"{wrong[0]} must be a number")
        known = list(EvidenceBounds.__annotations__)
        for key, value in evidence.items():
            if key not in known:
                hint = "".join(f"did you mean {one}? " for one in difflib.get_close_matches(key, known, 1))
                raise ValueError(f"unknown key {key}; {hint}the keys are: {', '.join(known)}")
            if key == "slowdown_factor" and not value > 1:
                raise ValueError(f"{key} must be more than 1")
            if not value >= 0:
                raise ValueError(f"{key} must be 0 or more")
        return evidence

    @field_validator("thresholds", mode="before")
    @classmethod
    def _one_entry_each(cls, written: Any) -> Any:
        """Turn a list of whole limits, or the lists of a figure, into one entry for each limit."""
        if isinstance(written, list) and all(isinstance(one, str) for one in written):
            return limit_table(map(split_limit, written))
        if not isinstance(written, dict) or not any(isinstance(one, list) for one in written.values()):
            return written
        pairs = []
        for left, given in written.items():
            rights = [_threshold(one) for one in (given if isinstance(given, list) else [given])]
            if not rights or not all(isinstance(right, str) for right in rights):
                raise ValueError(f'{left} needs limits such as "< 50ms" or ["> 1000/s", "< 5000/s"]')
            pairs += [(left, str(right)) for right in rights]
        return limit_table(pairs)

    @field_validator("thresholds")
    @classmethod
    def _readable(cls, thresholds: dict[str, str]) -> dict[str, str]:
        for left, right in thresholds.items():
            read_limit(left, right)
        return thresholds

    @model_validator(mode="after")
    def _check_as_a_whole(self, info: ValidationInfo) -> Plan:
        folder = self.folder_from((info.context or {}).get("folder")) or Path()
        if self.folder is not None and not folder.is_dir():
            raise PlacedError(f"there is no folder {folder}", ("folder",))
        for number, table in enumerate(self.target):
            try:
                table.read_files(folder)
            except ValueError as error:
                raise PlacedError(str(error), ("target", number, "files")) from error
        self.fault[:] = [fault.fitted(self.load.run_time) for fault in self.fault]
        self.target.extend([part for table in self.target for part in table.parts() if part not in self.target])
        names = [target.name or target.kind for target in self.target]
        for name in names:
            if names.count(name) > 1:
                raise ValueError(f"two targets are called {name!r}; give one of them another `name`")
        self.check_references()
        self.check_tolerances()
        self.check_memory_limits()
        self.check_query_limits()
        if self.prometheus:
            self.prometheus.check_ca(folder)
        self._check_commands()
        aims = self.services.aims
        aims.check_names()
        for number, fault in enumerate(self.fault):
            try:
                aims.check(fault)
            except FaultMistake as error:
                raise PlacedError(str(error), ("fault", number, "target")) from error
        return self

    def folder_from(self, home: Path | None) -> Path | None:
        """The folder that relative paths start from, if the plan's file is in `home`. None is the working directory."""
        return home if self.folder is None else (home or Path()) / self.folder

    def check_references(self) -> list[Reference]:
        """Check all references and dependencies; returns the references of the load's host. Errors: PlacedError."""
        graph = self.services.graph
        for variable, text in self.load.env.items():
            graph.references(text, ("load", "env", variable))
        for number, fault in enumerate(self.fault):
            for key, text in fault.templates():
                graph.references(text, ("fault", number, key))
        return graph.references(self.load.host or "", ("load", "host"))

    def check_tolerances(self) -> None:
        """Raise PlacedError for a tolerance that names a service which the plan does not start."""
        known = {
            name
            for table in self.target
            for name in (table.name or table.kind, *table.names_among(self.target), *table.companions)
        }
        for clause in unknown_subjects(map(parse_tolerance, self.tolerate), OF_SERVICES, known):
            raise PlacedError(clause, ("tolerate",))

    def check_memory_limits(self) -> None:
        """Raise PlacedError for a memory threshold that names no service of which the run takes samples."""
        for limit in (limit for limit in self.limits if limit.statistic.is_of_service):
            known = dict.fromkeys(
                name
                for table in self.target
                if RUNS_ELSEWHERE not in table.capabilities and (members := table.names_among(self.target))
                for name in (table.name or table.kind, *members, *table.companions)
            )
            if limit.operation not in known:
                others = f"choose from {', '.join(known)}" if known else "it needs a [[target]] that does"
                raise PlacedError(f"{limit.left}: the plan starts no such service; {others}", ("thresholds",))

    def check_query_limits(self) -> None:
        """Raise PlacedError for a threshold that a Prometheus query cannot have."""
        for limit in self.limits if self.prometheus else ():
            if query_named(limit, self.queries) and (why := why_not_for_query(limit)):
                raise PlacedError(f"{limit.left}: {why}", ("thresholds",))

    def _check_commands(self) -> None:
        commands = [
            (("target", number), table.kind, " ".join(text for _, text in table.templates()))
            for number, table in enumerate(self.target)
        ]
        for number, fault in enumerate(self.fault):
            spec = fault.spec()
            if version := spec.version:
                texts = [*map(" ".join, (version.command, *version.migration)), *version.env.values()]
            else:
                texts = [text for _, text in spec.options]
            commands += [(("fault", number), fault.kind, text) for text in texts]
        for place, kind, text in commands:
            try:
                for table in self.target:
                    table.check_command(text, kind)
                    if (place[0], kind) == ("fault", COMMAND) or needs_privileges(text):
                        table.check_unrouted(text)
            except ValueError as error:
                raise PlacedError(str(error), place) from error

    @property
    def stated_claims(self) -> str | None:
        """The claim of the plan or of `--claims`; None when `claims` is only the default."""
        return self.claims if "claims" in self.model_fields_set else None

    def check_claims(self) -> None:
        """Raise PlanError for a claim that the load cannot check. Call this after the overrides are applied."""
        workloads = _workloads_of(self.load)
        if workloads is not None and (why := why_uncheckable(self.stated_claims, workloads)):
            raise PlanError(f"claims: {why}")

    def check_fault_targets(self) -> None:
        """Raise FaultMistake for a fault that selects no target, or that its targets do not support."""
        try:
            self._check_commands()
        except PlacedError as error:
            raise FaultMistake(str(error)) from error
        aims = self.services.aims
        aims.check_names()
        for fault in self.fault:
            aims.check(fault)

    def targets_with_links(self) -> list[TargetTable]:
        """All targets, with `links` enabled where a fault needs them."""
        return self.services.aims.with_links(self.fault)

    def targets_to_start(self) -> list[TargetTable]:
        """All targets, with `links`, `disk` and `clock` enabled where a fault needs them."""
        tables = self.services.aims.with_all_needed(self.fault)
        if not self.check_references():
            return tables
        # A plan that uses references does not rely on the listed order.
        return [table.model_copy(update={"depends_on": table.depends_on or []}) for table in tables]

    def faults(self) -> list[FaultSpec]:
        """The faults in the order of the plan."""
        return [fault.spec() for fault in self.fault]


def _workloads_of(load: LoadTable) -> list[str] | None:
    """The workloads whose history the users will record; None if only the run can show that."""
    is_built_in = load.is_built_in
    if is_built_in and load.locustfile not in _SCENARIOS_WITH_HISTORY:
        return []
    workload = str(load.options.get("workload", KEYS))
    return [workload] if workload in installed() and (is_built_in or workload != KEYS) else None


_MODELS: Mapping[str, type[BaseModel]] = ChainMap(
    {"": Plan, "load": LoadTable, "stage": StageTable, "fault": FaultTable, "load.kubernetes": KubernetesTable},
    {"classes": ClassTable, "prometheus": PrometheusTable},
    cast(Any, TABLES),
)
TARGET_KINDS = tuple(TABLES)


def load_plan(name_or_path: str) -> tuple[str, Plan, str]:
    """A built-in plan by name or a TOML file by path: its short name, the plan, its text. Errors: PlanError.

    A locustfile by path gets a plan that only runs it.
    """
    path = Path(name_or_path)
    built_in = plan_files()
    if name_or_path in built_in and not path.is_file():
        return name_or_path, *_load_built_in(name_or_path, built_in[name_or_path])
    if not path.is_file():
        if path.suffix == LOCUSTFILE_SUFFIX:
            raise PlanError(f"there is no locustfile {name_or_path}")
        if path.suffix == SUFFIX or os.sep in name_or_path:
            raise PlanError(f"there is no plan file {name_or_path}")
        if close := difflib.get_close_matches(name_or_path.lower().replace("_", "-"), built_in, n=1, cutoff=0.75):
            raise PlanError(
                f"there is no plan {name_or_path!r}; did you mean {close[0]}? `swarmproof plans` lists them all"
            )
        raise PlanError(
            f"there is no plan {name_or_path!r}; the built-in plans are: {', '.join(built_in)} "
            "(or give the path of a TOML file)"
        )
    if path.suffix in (".yml", ".yaml") and re.search(r"^(services|include):", read_plan_text(path), re.MULTILINE):
        raise PlanError(
            f"{path} is a compose file, not a plan; run `swarmproof new plan` in its folder, or write a plan with a "
            f'[[target]] of kind = "compose" and file = "{path.name}"'
        )
    text = text_for_locustfile(path.name) if path.suffix == LOCUSTFILE_SUFFIX else read_plan_text(path)
    return path.stem, parse_plan(text, str(path), path.parent), text


def _load_built_in(name: str, file: Path) -> tuple[Plan, str]:
    text = read_plan_text(file)
    plan = parse_plan(text, str(file) if file == MAIN_PLAN else f"plan {name}", file.parent)
    if name == DEMO:
        text = demo_text(text, plan.fault, plan.load.run_time)
        plan = parse_plan(text, f"plan {name}", file.parent)
    return plan, text


def parse_plan(text: str, where: str, folder: Path | None = None) -> Plan:
    """Parse and validate a plan whose files are in `folder`. Raises PlanError, which starts with `where`."""
    return plan_of_values(read_values(text, where, folder), text, where, folder)


def plan_of_values(values: dict[str, Any], text: str, where: str, folder: Path | None) -> Plan:
    """As `parse_plan`, for a text whose `values` have been read already. They are left unchanged."""
    expansion = Expansion(values, text, where)
    remember(expansion.result)
    plan = check_plan(expansion.result, text, where, folder)
    graph = plan.services.graph
    doubts = list(graph.doubts())
    for number, fault in enumerate(plan.fault):
        for key, template in fault.templates():
            doubts += graph.doubts_in_fault(template, ("fault", number, key))
    # The plan has its rate only per second, so the units are taken from the text.
    rate = expansion.result.get("load", {}).get("rate") or " then ".join(map(str, plan.load.stage))
    located = (doubt.located(text, where) for doubt in doubts)
    plan._warnings = tuple(dict.fromkeys([*expansion.warnings, *located, *unit_warnings(str(rate))]))
    return plan


def check_plan(values: Mapping[str, Any], text: str, where: str, folder: Path | None = None) -> Plan:
    """Validate the parsed `values` of a plan. Raises PlanError, with `where` and the line in `text`."""
    try:
        plan = Plan.model_validate(values, context={"folder": folder})
    except ValidationError as error:
        raise PlanError(sentence_for(error, _MODELS, TARGET_KINDS, text, where)) from error
    refuse_booleans_as_numbers(values, plan, (), text, where)
    return plan
