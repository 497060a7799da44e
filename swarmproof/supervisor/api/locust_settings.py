"""Takes the host and the amount of load from Locust's configuration files and variables.

This module decides which settings a run takes. Locust's own parser finds their values, in the `inspect` job. That job
takes a second, so it is spared if no file or variable sets any of them.
"""

import os
import tomllib
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path
from typing import Any, Final

lazy import configargparse  # type: ignore[import-untyped]

from swarmproof.core.text_files import open_text
from swarmproof.load.startup.arguments import Question
from swarmproof.load.startup.plan_options import key_of, read_options
from swarmproof.report.text.printer import Printer
from swarmproof.supervisor.launcher.argument_check import check_arguments
from swarmproof.supervisor.launcher.scenarios import find_locustfiles, is_built_in
from swarmproof.supervisor.plan.early_environment import early_environment
from swarmproof.supervisor.plan.host_options import MULTI_TARGET
from swarmproof.supervisor.plan.overrides import parsed
from swarmproof.supervisor.plan.schema import Plan

#: Those of Locust, which the supervisor must not import. A test compares them.
CONFIG_FILES: Final = ("~/.locust.conf", "locust.conf", "pyproject.toml")
#: What the users of a locustfile do. A plan says this itself.
_OF_USERS: Final = ("host", "config-users", "stop-timeout")
#: What only a single run takes: `try` and the searches choose their own load, and their own exit code.
_OF_RUN: Final = ("users", "spawn-rate", "run-time", "exit-code-on-error", "only-summary")


def settings_for(plan: Plan | None, given: Collection[str], *, is_run: bool) -> list[str]:
    """Return the settings to take for a plan, or with None for a locustfile. The `given` options come first."""
    if plan is not None:
        return [] if "host" in given or _has_own_address(plan) else ["host"]
    names = (*_OF_USERS, *_OF_RUN) if is_run else _OF_USERS
    return [name for name in names if name not in given]


def _has_own_address(plan: Plan) -> bool:
    """A target counts even without a port: the script may know it. An external one counts if the load refers to it."""
    load = plan.load
    has_target = bool(plan.targets_in_load_env) or any(table.outside_address is None for table in plan.target)
    return has_target or load.host is not None or (load.is_built_in and load.locustfile in MULTI_TARGET)


def with_settings(
    plan: Plan,
    folder: Path | None,
    options: Mapping[str, Any],
    launch: Mapping[str, Any],
    *,
    has_plan: bool,
    is_run: bool,
) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the overrides and the fields of Launch, completed from Locust's settings. Raises TargetError, PlanError.

    They are read only once: a `launch` with `from_settings` has them already.
    """
    if "from_settings" in launch:
        return dict(options), dict(launch)
    given = {name: value for name, value in options.items() if value is not None and value is not False}
    names = settings_for(plan if has_plan else None, [name.replace("_", "-") for name in given], is_run=is_run)
    of_script = plan.load.locust_options | parsed("", read_options, options.get("options") or [])
    if not ("config" in of_script or _may_set(names, os.environ | plan.load.env)):
        return dict(options), {**launch, "from_settings": {}}
    files = find_locustfiles(plan.load.locustfile, folder)
    paths, is_ours = ",".join(map(str, files)), all(map(is_built_in, files))
    question = Question([], {}, paths, is_ours, has_plan, of_script, settings=names)
    answer = check_arguments(question, early_environment(plan))
    for sentence in answer.warnings:
        Printer().warn(sentence)
    taken = {**options, **answer.overrides, **given}
    if limits := answer.overrides.get("thresholds"):
        taken["thresholds"] = [*limits, *given.get("thresholds", ())]
    return taken, {**answer.launch, **launch}


def has_settings() -> bool:
    """Whether a command line without any argument may be one of Locust."""
    return "LOCUST_LOCUSTFILE" in os.environ or any(keys is None or keys for keys in _config_keys())


def _may_set(names: Collection[str], variables: Collection[str]) -> bool:
    """False only if it is certain. Locust's parser is left to refuse a file that cannot be read."""
    if any(f"LOCUST_{key_of(name).upper()}" in variables for name in names):
        return True
    return any(keys is None or key_of(name) in keys for keys in _config_keys() for name in names)


def _config_keys() -> Iterator[set[str] | None]:
    """Yield the keys of each configuration file, as Locust's parsers find them, or None if it cannot be read."""
    for path in (Path(os.path.expanduser(name)) for name in CONFIG_FILES):
        if not os.path.exists(path):
            continue
        try:
            with open_text(path) as file:
                if path.suffix == ".toml":
                    keys = tomllib.loads(file.read()).get("tool", {}).get("locust", ())
                else:
                    keys = configargparse.DefaultConfigFileParser().parse(file)
            yield set(map(key_of, keys))
        except OSError, ValueError, TypeError, AttributeError, configargparse.ConfigFileParserException:
            yield None
