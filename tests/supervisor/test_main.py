"""The entry point, and what it imports."""

import subprocess
import sys

import pytest

from tests.support.processes import ROOT


@pytest.mark.extended
@pytest.mark.parametrize("module", ["swarmproof", "swarmproof.commands.cli"])
def test_it_starts_as_a_module(module: str) -> None:
    done = subprocess.run(
        [sys.executable, "-m", module, "plans"], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert (done.returncode, "raft-failover" in done.stdout) == (0, True)


#: Each takes longer to import than a help text takes to print.
HEAVY = {"numpy", "pydantic", "locust", "gevent", "flask", "plotly", "jinja2", "psutil", "requests", "asyncio", "yaml"}

LIST_IMPORTS = """
import sys
from swarmproof.__main__ import main
try:
    main()
finally:
    print(*sys.modules, file=sys.__stderr__)
"""


def heavy_imports(*arguments: str) -> set[str]:
    done = subprocess.run(
        [sys.executable, "-c", LIST_IMPORTS, *arguments], cwd=ROOT, capture_output=True, text=True, check=True
    )
    assert done.stdout
    return HEAVY.intersection(done.stderr.split())


@pytest.mark.extended
@pytest.mark.parametrize("arguments", ["--help", "run --help", "capacity -h", "--version"])
def test_help_and_version_import_no_heavy_library(arguments: str) -> None:
    assert heavy_imports(*arguments.split()) == set()


@pytest.mark.further
def test_a_command_that_reads_plans_imports_what_it_needs() -> None:
    assert "pydantic" in heavy_imports("plans")
