"""Folders stay small, packages say what they are for, and tests/ mirrors them."""

import ast
from collections import Counter

from tests.support.processes import ROOT

#: Without `__init__.py`. A longer list no longer fits on one screen; split it into folders named by concept.
MAX_MODULES = 25
SOURCE = ("swarmproof", "users", "servers", "locustfiles")
#: Folders of tests/ whose subject is not one package.
ACROSS_PACKAGES = {
    "platforms",
    "benchmarks",
    "documents",
    "end_to_end",
    "examples",
    "field",
    "plugins",
    "project",
    "stored",
    "support",
}


def test_no_folder_has_too_many_modules() -> None:
    files = (file for top in (*SOURCE, "tests") for file in (ROOT / top).rglob("*.py"))
    sizes = Counter(file.parent for file in files if file.name != "__init__.py")
    assert {folder: size for folder, size in sizes.items() if size > MAX_MODULES} == {}


def test_every_package_has_a_docstring() -> None:
    files = {file.with_name("__init__.py") for top in SOURCE for file in (ROOT / top).rglob("*.py")}
    assert [file for file in files if not ast.get_docstring(ast.parse(file.read_bytes()))] == []


def test_the_tests_mirror_the_packages() -> None:
    packages = {file.parent.name for file in ROOT.glob("swarmproof/*/__init__.py")} | set(SOURCE[1:])
    packages -= {"fleet", "stores"}  # they only forward
    assert {file.parent.name for file in ROOT.glob("tests/*/*.py")} - ACROSS_PACKAGES == packages
    assert {file.name for file in ROOT.glob("tests/*.py")} == {"__init__.py", "conftest.py"}
