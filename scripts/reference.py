"""Writes docs/reference/plans-and-cli.md: every command, key of a plan, option of a scenario and exit code.

    python -m scripts.reference          # after a key or an option has changed; a test compares the page with this

What is said of a key stands below its field in swarmproof/plan/ (schema.py, *_table.py, *_tables.py); what is said of a
command or an option is its help text.
"""

import ast
import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import typer.main
from pydantic import BaseModel
from pydantic_core import PydanticUndefined

from swarmproof import exit_codes
from swarmproof.cli import app
from swarmproof.judge.claims import ANY_CLAIMS
from swarmproof.plan import fault_table, load_tables, schema
from swarmproof.plan.fault_table import FaultTable
from swarmproof.plan.load_tables import LoadTable, StageTable
from swarmproof.targets import tables as target_tables

ROOT: Final = Path(__file__).resolve().parent.parent
PAGE: Final = ROOT / "docs/reference/plans-and-cli.md"

TABLES: Final[dict[str, tuple[str, type[BaseModel]]]] = {
    "The plan": ("What stands above the first table, and the tables that there are.", schema.Plan),
    "[load]": ("", LoadTable),
    "[[load.stage]]": ("Stages of an [open load](open-load.md), one after the other.", StageTable),
    "[[fault]]": ("[Faults](faults.md) has the kinds, and what each of them needs.", FaultTable),
    "[[target]]: a reference server": ("[Servers](servers.md) has their options.", target_tables.ServerTable),
    "[[target]]: a cluster": ("", target_tables.ClusterTable),
    "[[target]]: a program of your own": ("", target_tables.CommandTable),
}
#: What the annotations are called here.
TYPES: Final = {
    "Duration": "duration",
    "Port": "port",
    "PathText": "text",
    "Text": "text or number",
    "str": "text",
    "int": "number",
    "float": "number",
    "bool": "`true` or `false`",
    "Rate": "rate",
    "TargetTable": "tables",
    "StageTable": "tables",
    "FaultTable": "tables",
    "LoadTable": "table",
}
BOUNDS: Final = {"ge": "{} or more", "gt": "above {}", "le": "at most {}"}
EXIT_CODES: Final = {
    "EXIT_VALID": "The run is valid, or the command did what it was asked for.",
    "EXIT_INVALID": "The run is invalid: something happened that a correct server cannot have done. "
    "Also when `integration-test` or `election-test` fail.",
    "EXIT_UNKNOWN": "The run is unknown: evidence is missing, and the reason says which. "
    "Also for an option that does not exist; the output then begins with `Usage:`.",
    "EXIT_HARNESS": "The tool could not do its work: a mistake in the plan, a target that never started, a lost "
    "worker, a full disk. One sentence says what it was.",
    "EXIT_THRESHOLD": "The run is valid, but missed a limit of `[thresholds]` or `--threshold`. "
    "Also when `compare --fail-if` finds a change.",
    "EXIT_INTERRUPTED": "Ended by Ctrl-C (SIGINT).",
    "EXIT_TERMINATED": "Ended by SIGTERM or SIGHUP.",
}
HEAD: Final = """# Reference: commands, plans, options, exit codes

`python -m scripts.reference` writes this page from the code; a test holds the two together.

## Commands

Each has `--help` with its options and an example.

| command | does |
|---|---|
"""
PLANS: Final = """## Plans

A plan is a TOML file for `swarmproof run`. A key that is not listed here is refused with its line.

| type | written as |
|---|---|
| duration | `"250ms"`, `"5s"`, `"1m30s"`, or a number of seconds; units: `us`, `ms`, `s`, `m` or `min`, and `h` |
| rate | `2000`, `"2000/s"`, `"120/m"`, or with stages: `"0..5000 in 30s, 5000 for 1m"` |
| period | a duration, and how much it varies: `"20s ± 2s"` |
| limit | `"< 50ms"`; `{ limit = "< 5%", abort = true }` ends the run ([all forms](thresholds.md)) |
| port | 1 to 65535 |

"""
EVIDENCE: Final = """### [evidence]

| key | type | default | |
|---|---|---|---|
| `writes_before_kill` | number | 1 | Recorded writes needed in the 100 ms (for a `command`, 2 s) before each kill. |
| `recovery_within_s` | seconds | 10 | How soon after a heal every request name must work again. |

"""
OPTIONS: Final = """## Options of scenarios

For `locust -f FILE`, and for `[load.options]` of a plan with `_` in place of `-`: `payload_bytes = 1024`. A scenario
has those that it can use; `locust -f FILE --help` lists them. Most can also come from the environment, as
`SWARMPROOF_PAYLOAD_BYTES`.

| option | default | |
|---|---|---|
"""
CODES: Final = """## Exit codes

Of `swarmproof`, and of `locust` with a scenario that records its run. When several apply, 1 goes before 3, and 3 before
the others. Plain Locust also ends with 1 when any request failed (`--exit-code-on-error`).

| code | |
|---|---|
"""
SERVERS: Final = """
The reference servers end with 0 when told to stop, with 2 for a wrong option and with 3 when they cannot start.
A Raft node ends with 4 when its disk fails or a promise of Raft is broken.
"""


def main() -> None:
    """Write the page."""
    PAGE.write_text(page(), encoding="utf-8")
    print(f"wrote {PAGE.relative_to(ROOT)}")


def page() -> str:
    """The whole page."""
    return (
        HEAD
        + "".join(_commands(typer.main.get_command(app), "swarmproof"))
        + "\n"
        + PLANS
        + "".join(_tables())
        + EVIDENCE
        + OPTIONS
        + "".join(_options())
        + "\n"
        + CODES
        + _codes()
        + SERVERS
    )


def _commands(group: object, words: str) -> Iterator[str]:
    for name, command in sorted(getattr(group, "commands", {}).items()):
        if getattr(command, "commands", None) is None or command.invoke_without_command:
            yield f"| `{words} {name}` | {command.get_short_help_str(300)} |\n"
        yield from _commands(command, f"{words} {name}")


def _tables() -> Iterator[str]:
    notes = _notes()
    for title, (about, model) in TABLES.items():
        yield f"### {title}\n\n" + (f"{about}\n\n" if about else "")
        yield "| key | type | default | |\n|---|---|---|---|\n"
        kinds = sorted(
            kind for kind, used in schema._MODELS.items() if issubclass(used, model) and kind in target_tables.TABLES
        )
        if model not in (schema.Plan, LoadTable, StageTable, FaultTable):
            yield f"| `kind` | {_any_of(kinds)} | required | What to start. |\n"
        # Keys that only some kinds have are listed with those kinds.
        tables = {kind: target_tables.TABLES[kind] for kind in kinds}
        owners = {name: table for table in (model, *tables.values(), model) for name in table.model_fields}
        for name, owner in owners.items():
            field = owner.model_fields[name]
            if name == "kind" and model is not FaultTable:
                continue
            written, note = _find(notes, owner, name)
            if owner is not model:
                note += f" Only for {_any_of([kind for kind in kinds if name in tables[kind].model_fields])}."
            bounds = [
                text.format(f"{getattr(one, bound):g}")
                for one in field.metadata
                for bound, text in BOUNDS.items()
                if getattr(one, bound, None) is not None
            ]
            kind = ", ".join([_type(written), *bounds])
            yield f"| `{field.alias or name}` | {kind} | {_default(field.default, field.is_required())} | {note} |\n"
        yield "\n"


def _notes() -> dict[str, dict[str, tuple[ast.expr, str]]]:
    """Class -> field -> its annotation, and the text that stands below it. Errors: SystemExit for a key without one."""
    found: dict[str, dict[str, tuple[ast.expr, str]]] = {}
    modules = (schema, load_tables, fault_table, target_tables)
    written = "".join(Path(str(module.__file__)).read_text(encoding="utf-8") for module in modules)
    for node in ast.parse(written).body:
        if not isinstance(node, ast.ClassDef):
            continue
        fields = found[node.name] = {}
        for field, below in zip(node.body, [*node.body[1:], None], strict=True):
            if isinstance(field, ast.AnnAssign) and isinstance(field.target, ast.Name):
                text = (
                    below.value.value if isinstance(below, ast.Expr) and isinstance(below.value, ast.Constant) else None
                )
                if not isinstance(text, str) and field.target.id != "kind":
                    raise SystemExit(f'{node.name}.{field.target.id} needs a line of text below it, as """..."""')
                fields[field.target.id] = (field.annotation, str(text))
    return found


def _find(notes: dict[str, dict[str, tuple[ast.expr, str]]], model: type, name: str) -> tuple[ast.expr, str]:
    return next(notes[base.__name__][name] for base in model.__mro__ if name in notes.get(base.__name__, {}))


def _type(written: ast.expr) -> str:
    """An annotation in words."""
    match written:
        case ast.BinOp(left=left, right=ast.Constant(value=None)):
            return _type(left)
        case ast.BinOp(left=left, right=right):
            return " or ".join(dict.fromkeys(f"{_type(left)} or {_type(right)}".split(" or ")))
        case ast.Subscript(value=ast.Name(id="Literal"), slice=values):
            return _any_of(ast.literal_eval(values) if isinstance(values, ast.Tuple) else [ast.literal_eval(values)])
        case ast.Subscript(value=ast.Name(id="Annotated"), slice=ast.Tuple(elts=[inner, *_])):
            return _type(inner)
        case ast.Subscript(value=ast.Name(id="list"), slice=inner):
            return _type(inner) if _type(inner) == "tables" else f"list of {_type(inner)}s"
        case ast.Subscript(value=ast.Name(id="dict")):
            return "table"
        case ast.Subscript(value=ast.Name(id="tuple")):
            return "period"
        case ast.Name(id="AnyClaim"):
            return _any_of(ANY_CLAIMS)
        case ast.Name(id=name):
            return TYPES[name]
    raise SystemExit(f"no words for {ast.unparse(written)}")


def _any_of(values: Any) -> str:
    shown = [f'`"{value}"`' if isinstance(value, str) else f"{value}" for value in values]
    return " or ".join([", ".join(shown[:-1]), shown[-1]]) if len(shown) > 1 else shown[0]


def _default(value: object, required: bool) -> str:
    if required or value is PydanticUndefined:
        return "required"
    if value is None or value in ([], {}, ""):
        return "–"
    return f"`{json.dumps(value)}`" if isinstance(value, str | bool) else f"{value:g}"


def _options() -> Iterator[str]:
    for name, default, about in _registered():
        cell = "–" if default in ("", None) else "off" if default is False else f"`{default}`"
        yield f"| `{name}` | {cell} | {_cell(about)} |\n"


def _registered() -> list[tuple[str, Any, str]]:
    """What all scenarios add to Locust's parser, from a process of its own: importing them patches this one."""
    program = """
import json, pathlib
from locust.argument_parser import get_empty_argument_parser, get_parser, setup_parser_arguments
from locust.util.load_locustfile import load_locustfile
for path in sorted(pathlib.Path("locustfiles").glob("[a-z]*.py")):
    load_locustfile(str(path))
of_locust = get_empty_argument_parser(default_config_files=[])
setup_parser_arguments(of_locust)
known = {option for action in of_locust._actions for option in action.option_strings}
actions = get_parser(default_config_files=[])._actions
added = [action for action in actions if action.option_strings and not known & {*action.option_strings}]
print(json.dumps(sorted((action.option_strings[-1], action.default, action.help) for action in added)))
"""
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, timeout=60, check=True, cwd=ROOT
    )
    registered: list[tuple[str, Any, str]] = json.loads(done.stdout.splitlines()[-1])
    return registered


def _cell(about: str) -> str:
    """A help text as a cell: without the default, which has a column."""
    text = re.sub(r" ?\(default: [^)]*\)$", "", about.replace("%%", "%").replace("|", "\\|").replace("<", "&lt;"))
    return " ".join(text.split())


def _codes() -> str:
    codes = {name: code for name, code in vars(exit_codes).items() if name.startswith("EXIT_")}
    return "".join(
        f"| {code} | {EXIT_CODES[name]} |\n" for name, code in sorted(codes.items(), key=lambda item: item[1])
    )


if __name__ == "__main__":
    main()
