"""Only the type of run.json names its keys, so that mypy checks every reader and writer."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

import swarmproof
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import RunInfo

#: The type itself, and the storage that redacts the file, which the type imports.
MAY_NAME_KEYS = {"records/run/run_info.py", "records/run/load_info.py", "records/run_directory.py"}
#: Expressions that stand for run.json, or a part of it, as a dictionary.
AS_DICTIONARY = re.compile(r"(.*\.facts(\(\))?|(case|contents|self)\.load|.*\binfo\b.*\.to_json\(\)|facts|load)")
KEYS = {*RunInfo.__annotations__, *LoadInfo.__annotations__}


def untyped_uses(source: str) -> Iterator[int]:
    """The lines that look up a key of run.json by name, or access the file without its type."""
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Call(ast.Attribute(_, "read_json" | "write_json" | "update_json"), [ast.Name("RUN_JSON"), *_]):
                yield node.lineno
            case ast.Call(ast.Attribute(ast.Name("RunInfo" | "LoadInfo"), "from_json"), [ast.Dict()]):
                yield node.lineno
            case (
                ast.Subscript(whole, ast.Constant(key))
                | ast.Call(ast.Attribute(whole, "get" | "pop" | "setdefault"), [ast.Constant(key), *_])
                | ast.Compare(ast.Constant(key), [ast.In() | ast.NotIn()], [whole])
            ) if key in KEYS and AS_DICTIONARY.fullmatch(ast.unparse(whole)):
                yield node.lineno


def test_the_search_for_untyped_uses_finds_each_form() -> None:
    source = 'case.facts.get("seed")\nload["users"]\n"end_ns" in case.load\nrun.read_json(RUN_JSON)\nrow["seed"]'
    assert sorted(untyped_uses(source)) == [1, 2, 3, 4]


@pytest.mark.further
def test_only_the_type_names_the_keys() -> None:
    package = Path(swarmproof.__file__).parent
    files = {str(path.relative_to(package)): path for path in package.rglob("*.py")}
    files |= {str(path): path for path in (package.parent / "users").rglob("*.py")}
    # In these files, `load` is a plan's table.
    sources = {
        name: path.read_text()
        for name, path in files.items()
        if not name.startswith(("supervisor/plan/", "commands/main_job", "supervisor/search/capacity/loads"))
    }
    suspects = {name: text for name, text in sources.items() if re.search(r"facts|\bload\b|RUN_JSON|\binfo\b", text)}
    found = [
        f"{name}:{line}" for name in sorted(suspects.keys() - MAY_NAME_KEYS) for line in untyped_uses(suspects[name])
    ]
    assert found == []
