"""Starts pytest to list the long tests or to run the chosen ones. This module is also the plugin of that process."""

import json
import os
import subprocess
import sys
import time
from collections.abc import Collection, Generator
from pathlib import Path

import pytest

from scripts.release_check import PASSED_TESTS, RECORD_FUNCTIONS, STOP_TIMEOUT_S
from tests.support import jobs
from tests.support.covering.functions import file_of

_PYTEST = (sys.executable, "-m", "pytest", "-p", __name__, *(f"--job={job}" for job in jobs.LONG))


def _environment() -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if name not in (PASSED_TESTS, RECORD_FUNCTIONS)}


def collect(root: Path, folder: Path) -> dict[str, str]:
    """Return the job of each long test. Raises CalledProcessError if a module cannot be collected."""
    command = [*_PYTEST, "--collect-only", "-qqq", f"--list-to={folder / 'tests.json'}", "tests"]
    subprocess.run(command, cwd=root, env=_environment(), check=True, capture_output=True, text=True)
    return json.loads((folder / "tests.json").read_text())


def run(root: Path, folder: Path, tests: Collection[str], workers: int, deadline_s: float) -> int:
    """Run the tests in this order, and record them in `folder`. None starts after the monotonic deadline."""
    (folder / "chosen.json").write_text(json.dumps(list(tests)))
    command = [*_PYTEST, "-v", f"--chosen={folder / 'chosen.json'}", f"--start-until={deadline_s}"]
    if workers > 1:
        command += [f"-n{workers}", "--dist=load", "--maxschedchunk=1"]
    environment = _environment() | {RECORD_FUNCTIONS: str(folder)}
    process = subprocess.Popen([*command, *sorted(set(map(file_of, tests)))], cwd=root, env=environment)
    try:
        return process.wait()
    except KeyboardInterrupt:
        return process.wait(STOP_TIMEOUT_S)  # pytest has the signal too, and must end the processes of its tests


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--list-to", type=Path)
    parser.addoption("--chosen", type=Path)
    parser.addoption("--start-until", type=float)


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> Generator[None]:
    yield
    by_id = {item.nodeid: item for item in items}
    if file := config.getoption("list_to"):
        file.write_text(json.dumps({test: jobs.job_of_item(item) for test, item in by_id.items()}))
    else:
        items[:] = [by_id[test] for test in json.loads(config.getoption("chosen").read_text())]


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    if time.monotonic() > item.config.getoption("start_until"):
        pytest.skip("the time budget is used up")
