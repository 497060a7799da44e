"""Folders stay small, packages say what they are for, and tests/ mirrors them."""

import ast
import re
from collections import Counter

from tests.project.source_folders import SOURCE
from tests.support.processes import ROOT

#: Without `__init__.py`. A longer list no longer fits on one screen; split it into folders named by concept.
MAX_MODULES = 25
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
IMPORT_OF_A_TEST = re.compile(
    r"^ *(?:lazy )?(?:(?:from|import) tests[\w.]*\.test_|from tests[\w.]* import (?:\([^)]*|.*)\btest_)", re.MULTILINE
)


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


def test_no_module_imports_a_test_module() -> None:
    """What several files need is in a module that is named after its subject."""
    files = (file for top in ("tests", "benchmarks", "scripts") for file in (ROOT / top).rglob("*.py"))
    assert [file for file in files if IMPORT_OF_A_TEST.search(file.read_text())] == []
