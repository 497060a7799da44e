"""Lets a job of `make release-check` continue: with PASSED_TESTS=FILE, `pytest --job` leaves out what has passed.

A job that repeats tests with other versions of programs names each repetition with `--variant`, which has its own file.
A result is valid until a file changes that the test may depend on, as `Sources` decides.
"""

import os
from pathlib import Path
from typing import Any

import pytest

from scripts.release_check import PASSED_TESTS
from tests.support.dependencies import Sources

#: The file beside the passed tests that has each failure as soon as it happens.
FAILURES = "failures.log"


class Resume:
    """The plugin of the controlling process. The file has a line for each test that passed: its key and its id."""

    def __init__(self, file: Path, sources: Sources) -> None:
        self._file, self._sources = file, sources
        lines = file.read_text().split("\n")[:-1] if file.exists() else []
        entries = (line.partition(" ") for line in lines)
        self.passed = {test for key, _, test in entries if key == self._key_of(test)}
        self._called: set[str] = set()

    def _key_of(self, test: str) -> str:
        return self._sources.key_of(test.partition("::")[0])

    @pytest.hookimpl(optionalhook=True)  # of pytest-xdist
    def pytest_configure_node(self, node: Any) -> None:
        node.workerinput[PASSED_TESTS] = sorted(self.passed)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.when == "call" and report.passed:
            self._called.add(report.nodeid)
        elif report.when == "teardown" and report.passed and report.nodeid in self._called:
            with self._file.open("a") as file:
                file.write(f"{self._key_of(report.nodeid)} {report.nodeid}\n")
        elif report.failed:  # pytest prints failures at its end, which can be an hour away
            with self._file.with_name(FAILURES).open("a") as file:
                file.write(f"=== {report.nodeid}\n{report.longreprtext}\n")

    def pytest_terminal_summary(self, terminalreporter: Any) -> None:
        terminalreporter.write_line(f"{len(self.passed)} tests of this CI job had passed on this source before")

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if self.passed and session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
            session.exitstatus = pytest.ExitCode.OK


def begin(config: pytest.Config) -> None:
    file = os.environ.pop(PASSED_TESTS, "")  # some tests run pytest themselves
    variant = config.getoption("variant")
    if file and (variant or config.getoption("job")):
        path = Path(f"{file}.{variant}" if variant else file)
        root = Path(os.environ.get("TESTED_CHECKOUT", config.rootpath))  # a job may run a copy of the tests
        config.pluginmanager.register(Resume(path, Sources(root)), PASSED_TESTS)


def select(config: pytest.Config, items: list[pytest.Item]) -> None:
    plugin = config.pluginmanager.get_plugin(PASSED_TESTS)
    passed = plugin.passed if plugin else set(getattr(config, "workerinput", {}).get(PASSED_TESTS, ()))
    config.hook.pytest_deselected(items=[item for item in items if item.nodeid in passed])
    items[:] = [item for item in items if item.nodeid not in passed]
