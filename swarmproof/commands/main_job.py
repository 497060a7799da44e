"""The main job: runs `locustfiles/main.toml`, as adjusted by the options of a plain `locust` command.

`locustfiles/_main.py` replaces that command's process with

    python -P -m swarmproof.commands.main_job ITS-FOLDER LOCUST-ARGUMENT ...

A spare Locust process imports the users and reads the arguments, while this one imports the supervisor and starts
the interpreters of the servers.
Most imports are lazy, so that they happen once Ctrl-C is handled. None of them may import Locust, whose patches would
stop the supervisor's threads.
"""

import signal
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from types import FrameType
from typing import Any, Final

from swarmproof.core.quick_imports import without_collections
from swarmproof.load.locust_adapter.runtime.logs import redact_logs
from swarmproof.load.startup.spare_messages import MainCommand
from swarmproof.supervisor.api.startup import import_quickly
from swarmproof.targets.runtime.ending import Interrupted
from swarmproof.targets.runtime.platform_support import require_unix
from swarmproof.targets.runtime.program import exiting_without_teardown, run_as_program
lazy from swarmproof.core.redaction import redact_data
lazy from swarmproof.load.startup.launch import Launch
lazy from swarmproof.load.startup.plan_options import key_of
lazy from swarmproof.load.startup.run_directory import unused_directory
lazy from swarmproof.load.startup.used_files import MAIN_SCENARIO
lazy from swarmproof.protocols.host import BadHost, parse_host
lazy from swarmproof.records.run_directory import RUNS
lazy from swarmproof.report.preloading import preload_conclusion
lazy from swarmproof.report.text.printer import Printer
lazy from swarmproof.supervisor.api.execution import PLAN_ERRORS
lazy from swarmproof.supervisor.launcher.spare import CommandReader, start_spare_server
lazy from swarmproof.supervisor.plan.built_in import MAIN_PLAN
lazy from swarmproof.supervisor.plan.errors import PlanError
lazy from swarmproof.supervisor.plan.fault_table import SHORTEST_WITH_KILL_S
lazy from swarmproof.supervisor.plan.host_options import MULTI_TARGET, host_option_for, target_for
lazy from swarmproof.supervisor.plan.redacted import read_values
lazy from swarmproof.supervisor.plan.schema import Plan, parse_plan, plan_of_values
lazy from swarmproof.supervisor.plan.text import read_plan_text
lazy from swarmproof.supervisor.plan.toml import dump_toml
lazy from swarmproof.supervisor.request import RunRequest
lazy from swarmproof.supervisor.run import supervise
lazy from swarmproof.targets.runtime.agent.folder import has_agent

type Values = dict[str, Any]

NAME: Final = "main"
#: `timeout` and `make` deliver one signal twice, to the process and to its group.
SAME_SIGNAL_WITHIN_S: Final = 0.3
#: The keys of [load] that are replaced by an option of another name.
_REPLACED_BY: Final = {"stage": "rate"}


@dataclass(frozen=True)
class MainJob:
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
    plan_file: str = field(default_factory=lambda: str(MAIN_PLAN))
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


@dataclass(frozen=True)
class AdjustedPlan:
    """The text of the plan that a job runs, and a warning for each part of the file that has no effect."""

    text: str
    warnings: Sequence[str]


def main() -> None:
    """Adjust the plan, and run it."""
    require_unix("the main job")
    _stop_like_locust()
    folder, *arguments = sys.argv[1:]
    reader = CommandReader(MainCommand(folder, arguments))
    sys.argv[1:] = redact_data(arguments)  # run.json records them
    import_quickly("swarmproof.supervisor.run")
    file = _plan_in(Path(folder))
    _prepare_supervisor(file, reader.is_busy)
    job = MainJob(**reader.job(), plan_file=str(file))
    adjusted = adjusted_plan(job)
    plan = parse_plan(adjusted.text, f"{file} with the given options", file.parent)
    launch = Launch(**job.launch, arguments=[*job.classes, *arguments])
    launch.check(web=job.web, workers=plan.load.workers)
    printer = Printer(quiet=False)
    for warning in (*adjusted.warnings, *plan.warnings):
        printer.warn(warning)
    if plan.load.run_time is None and not job.web:
        printer.say("no run time (-t) is given: press Ctrl-C to end the load and get the verdict")
    directory = unused_directory(Path(job.run_dir)) if job.run_dir else None
    root = directory.path.parent if directory else RUNS
    beside = plan.folder_from(file.parent)
    request = RunRequest(NAME, plan, adjusted.text, root, beside, job.web, launch=launch, directory=directory)
    sys.exit(supervise(request)[0])


def _plan_in(folder: Path) -> Path:
    """Return the plan in this folder, or else the package's. Messages name it, so a short path is better."""
    if not (plan := folder / MAIN_PLAN.name).is_file():
        return MAIN_PLAN
    return plan.relative_to(Path.cwd()) if plan.is_relative_to(Path.cwd()) else plan


def _prepare_supervisor(file: Path, is_idle: Callable[[], bool]) -> None:
    """Use the wait for the job. The plan's servers import their modules, although the job may leave some out."""
    with without_collections(), suppress(PlanError):  # a mistake in the command line is reported first
        for table in parse_plan(read_plan_text(file), str(file), file.parent).target:
            for module in table.reference_servers():
                if is_idle():
                    start_spare_server(module)
    preload_conclusion(is_idle, has_targets=True)


def _stop_like_locust() -> None:
    """SIGTERM ends the load as Ctrl-C does, with a verdict."""
    last = float("-inf")

    def interrupt(number: int, _frame: FrameType | None) -> None:
        nonlocal last
        before, last = last, time.monotonic()
        if last - before > SAME_SIGNAL_WITHIN_S:
            raise Interrupted("SIGTERM") if number == signal.SIGTERM else KeyboardInterrupt

    signal.signal(signal.SIGINT, interrupt)
    signal.signal(signal.SIGTERM, interrupt)


def adjusted_plan(job: MainJob) -> AdjustedPlan:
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


def _servers_of(job: MainJob, plan: Plan) -> dict[str, str]:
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


def _adjusted_load(load: Values, job: MainJob) -> Values:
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


def _adjusted_faults(
    tables: list[Values], plan: Plan, job: MainJob, left_out: set[str]
) -> tuple[list[Values], list[str]]:
    """Return the faults that the job can inject, and a warning for each of the others."""
    run_time_s = job.run_time_s or plan.load.run_time
    kept, warnings = [], []
    for table, fault, resolved in zip(tables, plan.fault, plan.resolved_faults(), strict=True):
        if any(map(resolved.affects, left_out)):
            warnings.append(f"the fault `{resolved.spec.what}` is not injected: the job does not start its server")
        elif not job.web and not fault.fits_main_job(run_time_s):  # the start form can change the run time
            warnings.append(
                f"the fault `{resolved.spec.what}` is not injected: it needs a run time of at least "
                f"{SHORTEST_WITH_KILL_S:g} s"
            )
        else:
            kept.append(table)
    return kept, warnings


def _has_agents(address: str) -> bool:
    try:
        return all(has_agent(host) for host, _ in parse_host(address).addresses)
    except BadHost:  # the user class reports that, or knows the scheme
        return False


if __name__ == "__main__":
    redact_logs()
    with exiting_without_teardown():
        run_as_program(main, lambda: PLAN_ERRORS)
