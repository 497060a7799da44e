"""Records the CPU time of each test case. `python -m tests.support.cpu_times [FILE...]` lists the most expensive files.

A case's time includes its fixtures, and the descendants that were waited for meanwhile. So a server that a file's cases
share counts for the last of them, and a process whose parent was killed first is missing.
"""

import os
import sys
from collections import Counter
from collections.abc import Generator, Iterable
from pathlib import Path
from resource import RUSAGE_CHILDREN, RUSAGE_SELF, getrusage

import pytest

from scripts.release_check import PASSED_TESTS

#: Each line has the CPU seconds and the id of a case that passed. The release check has one file for each job.
DEFAULT_FILE = "build/tests.cpu"
FILES_LISTED = 30


def used_cpu_s() -> float:
    return sum(used.ru_utime + used.ru_stime for used in map(getrusage, (RUSAGE_SELF, RUSAGE_CHILDREN)))


def read_times(files: Iterable[Path]) -> dict[str, float]:
    rows = (line.split(" ", 1) for file in files if file.exists() for line in file.read_text("utf-8").splitlines())
    return {case: float(cpu_s) for cpu_s, case in rows}


class CpuTimes:
    """Measures where the cases run. Only the controlling process has a `file`, which keeps each case's latest time."""

    def __init__(self, file: Path | None) -> None:
        self._file, self._began_s = file, 0.0
        self._times_s: dict[str, float] = {}
        self._passed: set[str] = set()

    def pytest_runtest_logstart(self) -> None:
        self._began_s = used_cpu_s()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        report.cpu_s = used_cpu_s() - self._began_s
        return report

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.when == "call" and report.passed:
            self._passed.add(report.nodeid)
        elif report.when == "teardown" and report.nodeid in self._passed:
            self._times_s[report.nodeid] = report.cpu_s

    def pytest_sessionfinish(self) -> None:
        if self._file and self._times_s:
            times_s = read_times([self._file]) | self._times_s
            self._file.parent.mkdir(exist_ok=True)
            new = self._file.with_name(f"{self._file.name}.{os.getpid()}")
            new.write_text("".join(f"{cpu_s:.3f} {case}\n" for case, cpu_s in sorted(times_s.items())), "utf-8")
            new.replace(self._file)


def begin(config: pytest.Config) -> None:
    """Call it before `resume.begin`, which removes the variable."""
    passed = os.environ.get(PASSED_TESTS)
    file = Path(f"{passed}.cpu") if passed else config.rootpath / DEFAULT_FILE
    config.pluginmanager.register(CpuTimes(None if hasattr(config, "workerinput") else file))


def main() -> None:
    times_s, cases = Counter[str](), Counter[str]()
    for case, cpu_s in read_times(map(Path, sys.argv[1:] or [DEFAULT_FILE])).items():
        times_s[file := case.partition("::")[0]] += cpu_s
        cases[file] += 1
    print(f"{'CPU s':>8} {'cases':>6}  file")
    for file, cpu_s in times_s.most_common(FILES_LISTED):
        print(f"{cpu_s:8.1f} {cases[file]:6}  {file}")
    print(f"{times_s.total():8.1f} {cases.total():6}  all {len(cases)} files")


if __name__ == "__main__":
    main()
