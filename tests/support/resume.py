"""Lets a job of `make release-check` continue: with PASSED_TESTS=FILE, `pytest --job` leaves out what has passed.

A job that repeats tests with other versions of programs names each repetition with `--variant`, which has its own file.
A result is valid until a file changes that the test may depend on. That is every file except the test modules that
it does not import, and except the manual, the benchmarks and tests/field if none of its modules mentions them.
"""

import hashlib
import os
import re
import subprocess
from collections.abc import Iterable
from functools import cache, cached_property
from pathlib import Path
from typing import Any

import pytest

from scripts.release_check import PASSED_TESTS, is_manual

#: The file beside the passed tests that has each failure as soon as it happens.
FAILURES = "failures.log"
_TEST_MODULE = re.compile(r"tests/(.*/)?test_\w+\.py")
_MODULE_NAME = re.compile(r"\b(tests(?:[./]\w+)*)(?: import (\([^)]*|.*))?")
_MENTIONS = {
    "manual": re.compile(r"\bdocs\b|\.md\b|\bscripts(\.| import)"),
    "benchmarks": re.compile(r"\bbenchmarks\b"),
    "tests/field": re.compile(r"\btests[./]field\b"),
}


def _part_of(name: str) -> str:
    if _TEST_MODULE.fullmatch(name):
        return "tests"
    if is_manual(name):
        return "manual"
    return next((folder for folder in _MENTIONS if name.startswith(f"{folder}/")), "common")


class Sources:
    """The files that git tracks under `root`, as they are on the disk."""

    def __init__(self, root: Path) -> None:
        listed = subprocess.check_output(["git", "ls-files", "-z"], cwd=root, text=True).split("\0")
        self._contents = {name: (root / name).read_bytes() for name in listed if (root / name).is_file()}
        self.key_of = cache(self._key_of)

    def _key_of(self, module: str) -> str:
        """Return a digest of all that the tests in this file may depend on."""
        used = self._with_imports(module)
        text = b"\n".join(self._contents[name] for name in used).decode()
        parts = {part for part, mention in _MENTIONS.items() if mention.search(text)}
        mentioned = [name for name in self._contents if _part_of(name) in parts]
        return self._common + self._digest([*sorted(used), *mentioned])

    @cached_property
    def _common(self) -> str:
        return self._digest(name for name in self._contents if _part_of(name) == "common")

    def _digest(self, names: Iterable[str]) -> str:
        parts = (name.encode() + hashlib.sha256(self._contents[name]).digest() for name in names)
        return hashlib.sha256(b"".join(parts)).hexdigest()[:12]

    def _with_imports(self, module: str) -> set[str]:
        """Return the module and those of `tests` that it names, also in strings, and so on."""
        found, waiting = set[str](), [module]
        while waiting:
            if (name := waiting.pop()) in self._contents and name not in found:
                found.add(name)
                for dotted, imported in _MODULE_NAME.findall(self._contents[name].decode()):
                    path = dotted.removesuffix(".py").replace(".", "/")
                    waiting += [f"{path}.py", *(f"{path}/{one}.py" for one in re.findall(r"\w+", imported))]
        return found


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
