"""Adds to `invocation` of run.json what only Locust knows: its options, and the changes in the start form."""

import ast
import re
from importlib import resources
from pathlib import Path
from typing import TYPE_CHECKING

from swarmproof.judge.kinds.spelling import OWN_FLAGS
from swarmproof.load.locust_adapter.environment.parts import available_classes, options_of
from swarmproof.load.options.own import is_own_name, is_planned
from swarmproof.load.process.output.redacted_output import secret_flags
from swarmproof.load.startup.plan_options import key_of
from swarmproof.load.startup.used_files import SCENARIOS_PACKAGE
from swarmproof.records.run.invocation import Invocation, Way
from swarmproof.records.run.run_info import RunInfo, read_run_info, update_run_info
from swarmproof.records.run_directory import RunDirectory
lazy from swarmproof.core.features import FEATURES

if TYPE_CHECKING:
    from locust.env import Environment


def store_invocation(run: RunDirectory, environment: Environment) -> None:
    """Call it when a test begins. Errors: RunDirectoryError, OSError."""
    options = options_of(environment)
    found = Invocation(
        taken_flags=[flag for flag in OWN_FLAGS if not is_own_name(options, key_of(flag))],
        secret_flags=secret_flags(),
        classes=_classes(environment),
    )
    if not is_planned(options):
        awaits_workers = getattr(options, "master", False) and not options.processes
        found |= Invocation(
            way=Way.LOCUST.value,
            expected_workers=options.expect_workers if awaits_workers else 0,
            server_commands=server_commands(Path(str(getattr(options, "locustfile", "")))),
        )
    if environment.web_ui:
        found |= FEATURES["start-form"](environment.web_ui)
    update_run_info(run, RunInfo(invocation=read_run_info(run).invocation | found.without_empty()))


def server_commands(locustfile: Path) -> list[str]:
    """Return the commands in the first lines of a built-in scenario that start its servers; none for another file."""
    if not (locustfile.is_file() and locustfile.parent.samefile(str(resources.files(SCENARIOS_PACKAGE)))):
        return []
    first_lines = ast.get_docstring(ast.parse(locustfile.read_bytes())) or ""
    return re.findall(r"^ *((?:python -m|swarmproof up) .*)", first_lines, re.MULTILINE)


def _classes(environment: Environment) -> dict[str, bool]:
    has_picker = environment.web_ui and environment.web_ui.userclass_picker_is_active
    if not (has_picker or getattr(environment.parsed_options, "user_classes", None)):
        return {}
    return {name: name in environment.user_classes_by_name for name in available_classes(environment)}
