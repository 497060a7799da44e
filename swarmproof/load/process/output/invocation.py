"""Adds to `invocation` of run.json what only Locust knows: its options, and the changes in the start form."""

import argparse
import ast
import re
from importlib import resources
from pathlib import Path
from typing import TYPE_CHECKING, Any

from swarmproof.core.redaction import HIDDEN, redact_data
from swarmproof.judge.kinds.spelling import OWN_FLAGS
from swarmproof.load.locust_adapter.environment.parts import available_classes, options_of
from swarmproof.load.options.own import is_own, is_own_name, is_planned
from swarmproof.load.process.output.redacted_output import secret_flags
from swarmproof.load.startup.plan_options import key_of, spelled
from swarmproof.load.startup.used_files import SCENARIOS_PACKAGE
from swarmproof.records.run.invocation import FormOption, Invocation, Way
from swarmproof.records.run.run_info import RunInfo, read_run_info, update_run_info
from swarmproof.records.run_directory import RunDirectory
lazy from swarmproof.web.form_fields import form_actions
lazy from swarmproof.web.form_values import changed_fields

if TYPE_CHECKING:
    from locust.env import Environment
    from locust.web import WebUI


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
        found |= _of_start_form(environment.web_ui)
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


def _of_start_form(web_ui: WebUI) -> Invocation:
    changed, actions, shown = changed_fields(web_ui), form_actions(), web_ui.template_args["extra_options"]
    return Invocation(
        is_web=True,
        form_host=redact_data({"host": "".join(changed.pop("host", ()))})["host"],
        form_options=[_form_option(actions[name], texts) for name, texts in changed.items() if name in shown],
    )


def _form_option(action: Any, texts: list[str]) -> FormOption:
    flags = sorted(map(str, action.option_strings), key=lambda flag: (flag.startswith("--no-"), -len(flag)))
    flag, is_list = flags[0], action.nargs not in (None, 0, "?")
    if action.nargs == 0:
        is_on = texts == ["true"]
        if isinstance(action, argparse.BooleanOptionalAction):
            words = [flag if is_on else f"--no-{flag[2:]}"]
        else:
            is_on = is_on == action.const
            words = [flag] * is_on
        values = [str(is_on).lower()]
    else:
        if is_list or isinstance(action.default, list):  # Locust divides the text of such a field at its commas
            texts = [item for text in texts for item in text.split(",")]
        is_secret = getattr(action, "is_secret", False)
        values = [HIDDEN if is_secret and text else redact_data([flag, text])[1] for text in texts]
        if action.type is bool:  # it reads any text but the empty one as true
            words = [flag, "true" * (texts == ["true"])]
        else:
            words = spelled(flag, values) if is_list else [word for one in values for word in spelled(flag, [one])]
    return FormOption(flags=flags, values=values, is_switch=action.nargs == 0, words=words, is_own=is_own(action))
