"""Runs a plan in a process that swarmproof owns: that of `swarmproof run`, or the one that `run_plan` starts."""

import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from swarmproof.core.details import ask_for_details
from swarmproof.faults.schedule import FaultMistake
from swarmproof.load.startup.launch import Launch
from swarmproof.records.rates import unit_warnings
from swarmproof.report.text.printer import Printer
from swarmproof.supervisor.api.locust_settings import with_settings
from swarmproof.supervisor.plan.built_in import MAIN_PLAN, MAIN_PLAN_NAMES, built_in_plans, plan_files
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.for_locustfile import LOCUSTFILE_SUFFIX, text_for_locustfile
from swarmproof.supervisor.plan.load_tables import AUTO
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.redacted import check_store_password, doubtful_values
from swarmproof.supervisor.plan.replaced_server import replaces_server, without_server
from swarmproof.supervisor.plan.schema import Plan, load_plan, parse_plan
from swarmproof.supervisor.plan.toml import dump_toml
from swarmproof.supervisor.request import RunRequest
from swarmproof.supervisor.run import supervise
from swarmproof.targets.network.proxy.toxics import ToxicMistake
lazy from swarmproof.supervisor.api.from_records import result

if TYPE_CHECKING:
    from swarmproof.supervisor.api.result import RunResult

PLAN_ERRORS: Final = (PlanError, FaultMistake, ToxicMistake)
#: A plan's short name, the validated plan, its text, and the folder that its relative paths start from.
OpenedPlan = tuple[str, Plan, str, Path | None]
_LAUNCH_OPTIONS: Final = ("expect_workers", "master_bind_host", "master_bind_port")


def run_in_process(
    plan: str | dict[str, Any],
    options: Mapping[str, Any],
    launch: Mapping[str, Any],
    *,
    opened: OpenedPlan | None = None,
    **session: Any,
) -> RunResult | None:
    """Run a plan with the checked overrides in `options`. Returns None for a dry run.

    `launch` and `session` are fields of Launch and RunRequest. `opened` is `open_plan(plan)`, if the caller has it.
    """
    exit_code, contents = supervise(request_for(plan, options, launch, opened=opened, **session))
    return None if contents is None else result(exit_code, contents)


def request_for(
    plan: str | dict[str, Any],
    options: Mapping[str, Any],
    launch: Mapping[str, Any],
    *,
    opened: OpenedPlan | None = None,
    is_run: bool = True,
    **session: Any,
) -> RunRequest:
    """Validate the arguments of `run_in_process`, and print the plan's warnings. `is_run` is False for `try`."""
    if options.get("details"):
        ask_for_details()
    name, checked, text, beside = for_host(plan, opened or open_plan(plan), options.get("host"))
    options, launch = with_settings(checked, beside, options, launch, has_plan=is_plan(plan), is_run=is_run)
    overrides = Overrides._make(map(options.get, Overrides._fields))
    if options.get("keep_data"):
        overrides = overrides._replace(options=[*(overrides.options or []), "keep_data=true"])
    request = RunRequest(
        session.pop("name", name),
        override(checked, overrides),
        text,
        Path(options.get("out", "runs")),
        beside=beside,
        markdown=Path(options["markdown"]) if options.get("markdown") else None,
        launch=Launch(**{key: options[key] for key in _LAUNCH_OPTIONS if key in options}, **launch),
        only_summary=options.get("only_summary", False),
        **{"file": plan_file(plan), **session},
    )
    request.launch.check(web=request.web, workers=request.plan.load.workers)
    if overrides.workers == AUTO:
        workers = request.plan.load.workers
        choice = f"{workers} workers, one for each free core" if workers else "one process, as no second core is free"
        Printer(quiet=request.quiet).say(f"--workers auto: {choice}")
    values = request.plan.model_dump(by_alias=True)
    check_store_password(values["load"], request.launch.passed)
    for sentence in (*request.plan.warnings, *unit_warnings(str(overrides.rate or "")), *doubtful_values(values)):
        Printer().warn(sentence)
    return request


def open_plan(name: str | dict[str, Any]) -> OpenedPlan:
    """As `load_plan`, also for a dict, several locustfiles or a folder; and the plan's folder. Errors: PlanError."""
    short_name, plan, text = _read_plan(name)
    file = plan_file(name)
    if file is None and name in MAIN_PLAN_NAMES:
        file = MAIN_PLAN  # the user may have added a server whose files are beside it
    return short_name, plan, text, plan.folder_from(file.parent if file else None)


def for_host(source: str | dict[str, Any], opened: OpenedPlan, host: str | None) -> OpenedPlan:
    """Return a built-in plan without the server that `host` replaces, and warn of its faults; any other as it is."""
    name, plan, text, folder = opened
    if not host or source != name or plan_file(source) or name not in plan_files() or not replaces_server(plan, host):
        return opened
    text, warnings = without_server(name, plan, text)
    for warning in warnings:
        Printer().warn(warning)
    return name, parse_plan(text, f"plan {name} with --host"), text, folder


def plan_file(name: str | dict[str, Any]) -> Path | None:
    """None for a built-in plan, a dict, or several locustfiles."""
    return Path(name) if isinstance(name, str) and os.path.isfile(name) else None


def _read_plan(name: str | dict[str, Any]) -> tuple[str, Plan, str]:
    if isinstance(name, dict):
        try:
            text = dump_toml(name)
        except TypeError as error:
            raise PlanError(f"plan: {error}; use texts, numbers, booleans, lists and dicts") from None
        try:
            return "plan", parse_plan(text, "plan"), text
        except PlanError as error:  # the caller has never seen this text, so its line numbers would mislead
            raise PlanError(re.sub(r"^plan, line \d+", "plan", str(error))) from error
    if not is_several(name):
        return load_plan(name)
    parts = [part.strip() for part in name.split(",")]
    if missing := [part for part in parts if not os.path.exists(part)]:
        raise PlanError(f"there is no locustfile {missing[0]}")
    # The slash distinguishes a folder from a built-in scenario.
    text = text_for_locustfile(",".join(os.path.join(part, "") if os.path.isdir(part) else part for part in parts))
    return Path(parts[0]).resolve().stem, parse_plan(text, name), text


def is_plan(name: str | dict[str, Any]) -> bool:
    """False if it only names locustfiles."""
    return isinstance(name, dict) or not (name.endswith(LOCUSTFILE_SUFFIX) or is_several(name))


def is_several(name: str) -> bool:
    """Whether it names a list or a folder of locustfiles."""
    return ("," in name and not os.path.isfile(name)) or (os.path.isdir(name) and name not in built_in_plans())
