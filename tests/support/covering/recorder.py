"""With RECORD_FUNCTIONS=FOLDER, `pytest --job` writes a file there for each long test: what it executed, and its cost.

`--unrecorded` leaves out the tests that have a file, and orders the others so that a partial recording is broad.
"""

import gzip
import hashlib
import json
import os
import shutil
import tempfile
import time
from collections import Counter
from collections.abc import Generator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from scripts.release_check import RECORD_FUNCTIONS
from tests.support import jobs
from tests.support.covering.instrumenting import Instrumented
from tests.support.covering.record import Result
from tests.support.cpu_times import used_cpu_s

_PRESSURE = Path("/proc/pressure/cpu")


def _clocks_s() -> tuple[float, float, float]:
    """Return the wall time, our CPU time, and the time in which processes of the machine have waited for a core."""
    try:
        contended_s = int(_PRESSURE.read_text().split()[4].removeprefix("total=")) / 1e6
    except OSError:
        contended_s = 0.0
    return time.monotonic(), used_cpu_s(), contended_s


def _file_name(test: str) -> str:
    return f"{hashlib.sha256(test.encode()).hexdigest()[:16]}.json.gz"


@dataclass
class _Usage:
    functions: set[str] = field(default_factory=set)
    seconds: float = 0.0


class Recorder:
    """Measures in the process that runs the tests. A shared fixture counts for each test that uses it."""

    def __init__(self, folder: Path, root: Path) -> None:
        self._folder, self._root = folder, root
        self._fixtures: dict[str, _Usage] = {}
        self._current, self._clocks_s = _Usage(), _clocks_s()
        self._outcome = ""

    @pytest.hookimpl(optionalhook=True)  # of pytest-xdist
    def pytest_configure_node(self, node: Any) -> None:
        node.workerinput[RECORD_FUNCTIONS] = str(self._folder)

    def pytest_sessionstart(self, session: pytest.Session) -> None:
        self._folder.mkdir(parents=True, exist_ok=True)
        shared = Path(tempfile.mkdtemp(prefix="probes-"))
        session.config.add_cleanup(lambda: shutil.rmtree(shared, ignore_errors=True))
        self._product = Instrumented(self._root, shared)

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        if not config.getoption("unrecorded"):
            return
        seen, ranks = Counter[object](), {}
        for item in items:
            seen[function := item.nodeid.partition("[")[0]] += 1
            seen[item.path, seen[function]] += 1
            ranks[item] = (seen[function], seen[item.path, seen[function]])
        recorded = {item for item in items if (self._folder / _file_name(item.nodeid)).exists()}
        config.hook.pytest_deselected(items=list(recorded))
        items[:] = sorted((item for item in items if item not in recorded), key=ranks.__getitem__)

    def _switch_to(self, usage: _Usage) -> _Usage:
        """Complete the current usage, and return it."""
        ended, self._current = self._current, usage
        before, self._clocks_s = self._clocks_s, _clocks_s()
        wall_s, cpu_s, contended_s = (now - then for now, then in zip(self._clocks_s, before, strict=True))
        ended.seconds += min(wall_s, cpu_s + max(0, wall_s - contended_s))  # an estimate for an idle machine
        ended.functions |= self._product.take_executed()
        return ended

    def pytest_runtest_logstart(self) -> None:
        self._switch_to(_Usage())
        self._outcome = "passed"

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef: pytest.FixtureDef[Any]) -> Generator[None, object, object]:
        usage = self._fixtures[fixturedef.argname] = _Usage()
        if fixturedef.scope == "function":
            return (yield)
        test = self._switch_to(usage)
        try:
            return (yield)
        finally:
            self._switch_to(test)
            test.functions |= usage.functions  # a fixture that is requested at run time is not in `fixturenames`

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Function) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        if not report.passed:
            self._outcome = report.outcome
        if report.when == "teardown":
            self._write(item)
        return report

    def _write(self, item: pytest.Function) -> None:
        usages = [self._switch_to(_Usage()), *filter(None, map(self._fixtures.get, item.fixturenames))]
        result: Result = {
            "test": item.nodeid,
            "outcome": self._outcome,
            "seconds": sum(usage.seconds for usage in usages),
            "functions": sorted(set().union(*(usage.functions for usage in usages))),
        }
        file = self._folder / _file_name(item.nodeid)
        file.with_suffix(".new").write_bytes(gzip.compress(json.dumps(result).encode(), compresslevel=3))
        file.with_suffix(".new").replace(file)


def begin(config: pytest.Config) -> None:
    folder = os.environ.pop(RECORD_FUNCTIONS, "")  # some tests run pytest themselves
    folder = getattr(config, "workerinput", {}).get(RECORD_FUNCTIONS, folder)
    selected = set(config.getoption("job") or jobs.JOBS)
    if folder and selected <= set(jobs.LONG) and not config.getoption("variant"):
        root = Path(os.environ.get("TESTED_CHECKOUT", config.rootpath))  # a job may run a copy of the tests
        config.pluginmanager.register(Recorder(Path(folder).absolute(), root))
    elif config.getoption("unrecorded"):
        raise pytest.UsageError(f"--unrecorded needs {RECORD_FUNCTIONS}=FOLDER, and --job with a job of long tests")
