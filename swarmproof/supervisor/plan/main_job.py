"""The plan of the main job: `locustfiles/main.toml`, as adjusted by a plain `locust` command."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any, Final

from swarmproof.load.startup.plan_options import key_of
from swarmproof.load.startup.used_files import MAIN_SCENARIO
from swarmproof.protocols.host import BadHost, parse_host
from swarmproof.supervisor.plan.built_in import MAIN_PLAN
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.fault_table import FaultTable
from swarmproof.supervisor.plan.host_options import MULTI_TARGET, host_option_for, target_for
from swarmproof.supervisor.plan.redacted import read_values
from swarmproof.supervisor.plan.schema import Plan, plan_of_values
from swarmproof.supervisor.plan.text import read_plan_text
from swarmproof.supervisor.plan.toml import dump_toml
from swarmproof.targets.runtime.agent.folder import has_agent

Values = dict[str, Any]

#: A shorter test has no room for load, an election and the recovery.
SHORTEST_WITH_KILL_S: Final = 5.0
#: The keys of [load] that are replaced by an option of another name.
_REPLACED_BY: Final = {"stage": "rate"}


@dataclass(frozen=True)
class Job:
    """What the command asked for. None leaves a value to the plan."""

    #: The host option of each user class that runs, and its address; None starts the plan's server.
    hosts: dict[str, str | None]
    #: User classes to add to the command's arguments.
    classes: list[str] = field(default_factory=list)
    users: int | None = None
    spawn_rate: float | None = None
    run_time_s: float | None = None
    processes: int = 0
    web: bool = False
    run_dir: str = ""
    launch: dict[str, Any] = field(default_factory=dict)
    plan_file: str = str(MAIN_PLAN)
    #: The host options of all user classes, including those that the user has added.
    host_options: list[str] = field(default_factory=list)
    #: The long options on the command line, such as `rate`. They replace the plan's keys of those names.
    typed: list[str] = field(default_factory=list)

    @cached_property
    def controlled(self) -> dict[str, str | None]:
        """The `hosts` that become targets: those that the job starts, and those whose servers all run under agents."""
        return {option: address for option, address in self.hosts.items() if address is None or _has_agents(address)}

    @property
    def idle(self) -> list[str]:
        """The host options that no running class uses."""
        known = (*map(key_of, MULTI_TARGET[MAIN_SCENARIO]), *self.host_options)
        return [option for option in dict.fromkeys(known) if option not in self.hosts]


def _has_agents(address: str) -> bool:
    try:
        return all(has_agent(host) for host, _ in parse_host(address).addresses)
    except BadHost:  # the user class reports that, or knows the scheme
        return False


@dataclass(frozen=True)
class AdjustedPlan:
    """The text of the plan that a job runs, and a warning for each part of the file that has no effect."""

    text: str
    warnings: Sequence[str]


def plan_text(job: Job) -> str:
    """The plan as TOML, as it is stored with the run. Raises PlanError."""
    return adjusted_plan(job).text


def adjusted_plan(job: Job) -> AdjustedPlan:
    """Read the job's plan file, and apply the options to it. Raises PlanError, with the line of the file."""
    file = Path(job.plan_file)
    text = read_plan_text(file)
    values = read_values(text, str(file), file.parent)
    plan = plan_of_values(values, text, str(file), file.parent)
    if plan.load.locustfile != MAIN_SCENARIO:
        raise PlanError(
            f'{file}: plain `locust` runs the classes of mixed.py, so it needs locustfile = "{MAIN_SCENARIO}"; '
            "add your classes there, or use `swarmproof run` for this plan"
        )
    servers = _servers_of(job, plan)
    left_out = {name for option, name in servers.items() if option not in job.controlled}
    addresses = {servers[option]: address for option, address in job.controlled.items() if option in servers}
    values["target"] = [
        _adjusted_target(table, addresses.get(name), web=job.web)
        for table in values.get("target", ())
        if (name := table.get("name") or table["kind"]) not in left_out
    ]
    values["load"] = _adjusted_load(values["load"], job)
    values["fault"], warnings = _adjusted_faults(values.get("fault", []), plan, job, left_out)
    if plan.fault and not values["fault"]:
        values["title"] = "The main job: load and a verdict"
    adjusted = dump_toml({key: value for key, value in values.items() if value != []})
    return AdjustedPlan(adjusted, [*warnings, *_unloaded_targets(plan, servers)])


def _servers_of(job: Job, plan: Plan) -> dict[str, str]:
    """Return the name of the target behind each host option. Raises PlanError if a class that runs has no server."""
    kinds = {table.name or table.kind: table.kind for table in plan.target}
    in_plan = set(map(key_of, plan.load.options))
    options = [option for option in (*job.hosts, *job.idle) if option not in in_plan]
    found = {option: target_for(MAIN_SCENARIO, option, kinds) for option in options}
    for option, name in found.items():
        if name is None and option in job.hosts and job.hosts[option] is None:
            raise PlanError(
                f"{job.plan_file} has no [[target]] for the class with host_option = {option!r}; add one named "
                f'"{option.removesuffix("_host")}", or give the address with --{option.replace("_", "-")}'
            )
    return {option: name for option, name in found.items() if name}


def _unloaded_targets(plan: Plan, servers: Mapping[str, str]) -> list[str]:
    dependencies = (name for needed in plan.services.graph.dependencies.values() for name in needed)
    used = {*servers.values(), *dependencies, *plan.targets_in_load_env}
    names = (table.name or table.kind for table in plan.target)
    return [
        f'no user class loads the target {name}; give one in mixed.py host_option = "{host_option_for(name)}"'
        for name in names
        if name not in used
    ]


def _adjusted_target(table: Values, address: str | None, *, web: bool) -> Values:
    """`address` is that of the same server under an agent, which then replaces the one that the plan would start."""
    adjusted = table | ({"attach": address} if address else {})
    if table["kind"] == "raft" and address:
        adjusted["nodes"] = len(parse_host(address).addresses)
    if table["kind"] == "raft" and web:
        # For the Partition button. The proxy needs no privileges, but it costs time, so a headless job has none.
        adjusted.setdefault("links", "peers")
    return adjusted


def _adjusted_load(load: Values, job: Job) -> Values:
    given = {
        "users": job.users,
        "spawn_rate": job.spawn_rate,
        "run_time": job.run_time_s and f"{job.run_time_s}s",
        "workers": job.processes or None,
    }
    options = {name: value for name, value in load.get("options", {}).items() if key_of(name) not in job.typed}
    options |= dict.fromkeys(job.idle, "")
    options |= {option: address for option, address in job.hosts.items() if address is not None}
    kept = {key: value for key, value in load.items() if _REPLACED_BY.get(key, key) not in job.typed}
    return kept | {key: value for key, value in given.items() if value is not None} | {"options": options}


def _adjusted_faults(tables: list[Values], plan: Plan, job: Job, left_out: set[str]) -> tuple[list[Values], list[str]]:
    """Return the faults that the job can inject, and a warning for each of the others."""
    run_time_s = job.run_time_s or plan.load.run_time
    kept, warnings = [], []
    for table, fault, resolved in zip(tables, plan.fault, plan.resolved_faults(), strict=True):
        if any(map(resolved.affects, left_out)):
            warnings.append(f"the fault `{resolved.spec.what}` is not injected: the job does not start its server")
        elif not job.web and not has_room_for(fault, run_time_s):  # the start form can change the run time
            warnings.append(
                f"the fault `{resolved.spec.what}` is not injected: it needs a run time of at least "
                f"{SHORTEST_WITH_KILL_S:g} s"
            )
        else:
            kept.append(table)
    return kept, warnings


def has_room_for(fault: FaultTable, run_time_s: float | None) -> bool:
    """Whether the main job injects a fault. One with a fixed time is always due, so that a run cannot pass without."""
    return not fault.follows_run_time or run_time_s is None or run_time_s >= SHORTEST_WITH_KILL_S
