"""The table is the only place that declares an option, and the typed signatures agree with it."""

import ast
import subprocess
import sys
from pathlib import Path

import typer.main

import swarmproof
from swarmproof.commands.cli import app
from swarmproof.load.options.table import OPTIONS
from swarmproof.supervisor.api.options import RunOptions
from swarmproof.supervisor.plan.load_tables import LoadTable
from swarmproof.supervisor.plan.overrides import Overrides, override
from swarmproof.supervisor.plan.schema import Plan

ROOT = Path(swarmproof.__file__).parent.parent
#: The code that runs in Locust's processes.
IN_LOCUST = ("users", "locustfiles", *(f"swarmproof/{name}" for name in ("load", "client", "web", "workloads")))


def adds_argument(source: str) -> bool:
    return "add_argument" in source and any(
        isinstance(node, ast.Attribute) and node.attr.startswith("add_argument") for node in ast.walk(ast.parse(source))
    )


def test_no_option_is_added_to_locusts_parser_outside_the_table() -> None:
    sources = (path for folder in IN_LOCUST for path in (ROOT / folder).rglob("*.py"))
    adding = {path.relative_to(ROOT).as_posix() for path in sources if adds_argument(path.read_text("utf-8"))}
    # The others have parsers of their own, which only sort a command line.
    assert adding == {
        "swarmproof/load/options/parser.py",
        "swarmproof/load/startup/arguments.py",
        "locustfiles/_main.py",
    }


def test_the_table_imports_neither_locust_nor_the_parsers_of_its_values() -> None:
    program = "import sys, swarmproof.load.options.table; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=60, check=True)
    assert {"locust", "gevent", "numpy", "swarmproof.judge", "swarmproof.protocols"} & {*done.stdout.split()} == set()


def test_a_row_for_the_run_command_is_its_parameter_and_an_override() -> None:
    command = vars(typer.main.get_command(app))["commands"]["run"]
    by_flag = {flag: parameter for parameter in command.params for flag in parameter.opts}
    for option in OPTIONS.values():
        if option.run:
            assert by_flag[option.flag].help == option.run.help
            assert by_flag[option.flag].name in RunOptions.__annotations__.keys() & Overrides._fields


def test_a_key_of_the_load_reaches_locust_as_its_option() -> None:
    for name, option in OPTIONS.items():
        if option.is_load_key:
            value = True if option.default is False else "X-Value"
            assert LoadTable.model_validate({"locustfile": "a.py", name: value}).locust_options == {name: value}


def test_an_option_of_the_run_command_replaces_its_key() -> None:
    plan = Plan(load=LoadTable(locustfile="a.py", split_by="X-Cache"))
    assert override(plan, Overrides(split_by="X-Node")).load.locust_options == {"split_by": "X-Node"}


def test_an_option_needs_only_another_row() -> None:
    assert {option.needs for option in OPTIONS.values()} <= {"", *OPTIONS}


def test_a_field_of_the_form_has_a_default_with_a_type() -> None:
    assert [
        name for name, option in OPTIONS.items() if option.form and (option.default is None or option.section)
    ] == []
