"""Runs the tests in which a clause is decisive, cheapest first, until one fails without it."""

import itertools
import pickle
import sys
import time
import zlib
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from functools import cache, partial
from pathlib import Path
from random import Random

import pytest
from _pytest.runner import runtestprotocol

from tests.judge.outages.clauses.dropping import MAX_CPU_S, Children, needed, passes
from tests.judge.outages.clauses.instrumenting import Clause, Rules

#: A fork costs as much as a test, so a child takes several.
TESTS_IN_A_CHILD = 12


@dataclass
class Memory:
    """What earlier trials found. Where it is outdated, a clause can wrongly count as unnoticed, but not as noticed."""

    #: By test: the checksum of its file, its CPU time, and the clauses that were decisive.
    profiles: dict[str, tuple[int, float, set[str]]] = field(default_factory=dict)
    #: By clause: the test that noticed, and the checksum of the rules and of that test's file at the time.
    noticed: dict[str, tuple[str, int]] = field(default_factory=dict)
    #: By clause and the checksum of its file: the tests that did not notice.
    missed: defaultdict[tuple[str, int], set[str]] = field(default_factory=partial(defaultdict, set))
    #: The clauses that existed when the first tests were profiled.
    profiled: set[str] = field(default_factory=set)

    @classmethod
    def load(cls, path: Path) -> Memory:
        return pickle.loads(path.read_bytes()) if path.exists() else cls()  # noqa: S301 - we wrote it

    def save(self, path: Path) -> None:
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(pickle.dumps(self))


@cache
def checksum(path: Path | str) -> int:
    return zlib.crc32(Path(path).read_bytes())


class Trial:
    """A plugin that replaces pytest's loop over the tests."""

    def __init__(self, rules: Rules, clauses: list[Clause], memory: Memory, max_tests: int, children: Children) -> None:
        self._rules, self._memory, self._max_tests, self._children = rules, memory, max_tests, children
        self.unnoticed = {clause.id: clause for clause in clauses}
        #: By clause, the tests that could notice it, in the order in which they are tried.
        self.candidates: dict[str, list[str]] = defaultdict(list)
        self._items: dict[str, pytest.Item] = {}

    def missed(self, clause: str) -> set[str]:
        return self._memory.missed[clause, checksum(self.unnoticed[clause].path)]

    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        if session.testsfailed:
            raise session.Interrupted("some tests could not be collected")
        self._items = {item.nodeid: item for item in session.items}
        session.config._tmp_path_factory.getbasetemp()  # or each child would create one, and remove older ones
        sys.addaudithook(_skip_real_runs)
        self._profile()
        self._repeat_known()
        self._list_candidates()
        # Every clause gets a few tests before any gets many, so that an interrupted trial is useful.
        for power in range(self._max_tests.bit_length() + 1):
            plan = defaultdict(list)
            for clause in self.unnoticed:
                for test in set(self.candidates[clause][: min(2**power, self._max_tests)]) - self.missed(clause):
                    plan[test].append(clause)
            self._run(plan)
        return True

    def _stamp(self, test: str) -> int:
        return sum(map(checksum, self._rules.trees)) + checksum(self._items[test].path)

    def _profile(self) -> None:
        memory = self._memory
        memory.profiled = memory.profiled or {clause.id for clause in self._rules.clauses}
        new = (item for test, item in self._items.items() if memory.profiles.get(test, [0])[0] != checksum(item.path))
        files = (list(items) for _, items in itertools.groupby(new, lambda item: item.path))
        for measured in self._children.map(self._measure, files):
            for test, (cpu_s, decisive) in measured.items():
                memory.profiles[test] = checksum(self._items[test].path), cpu_s, set(map(sys.intern, decisive))
            for missed in memory.missed.values():
                missed.difference_update(measured)

    def _measure(self, items: list[pytest.Item]) -> dict[str, tuple[float, list[str]]]:
        measured = {}
        for item in items:
            began_s = time.process_time()
            has_passed = passes(self._rules, partial(_run_test, item), [])
            cpu_s = time.process_time() - began_s
            measured[item.nodeid] = cpu_s, list(self._rules.switches) if has_passed and cpu_s < MAX_CPU_S / 2 else []
        return measured

    def _repeat_known(self) -> None:
        plan = defaultdict(list)
        for clause, (test, stamp) in self._memory.noticed.items():
            if clause in self.unnoticed and test in self._items:
                if stamp == self._stamp(test):
                    del self.unnoticed[clause]
                else:
                    plan[test].append(clause)
        self._run(plan)

    def _cpu_s(self, test: str) -> float:
        return self._memory.profiles.get(test, (0, 0))[1]

    def _list_candidates(self) -> None:
        profiles, profiled = self._memory.profiles, self._memory.profiled
        tests = sorted(self._items.keys() & profiles.keys(), key=self._cpu_s)
        # The cheapest tests often assert nothing about a file. One that has noticed its other clauses does.
        finds = Counter((test, name.partition("|")[0]) for name, (test, _) in self._memory.noticed.items())
        for name, clause in self.unnoticed.items():
            signs = {name}
            if name not in profiled:  # it is newer than the profiles, so its neighbours choose the tests
                of_file = {other for other in profiled if other.startswith(f"{clause.path}|")}
                signs |= {other for other in of_file if f"|{clause.function}|" in other} or of_file
            # The cases of one test are alike, so each further one counts as more expensive.
            cases, costs = Counter(), {}
            for test in tests:
                if not signs.isdisjoint(profiles[test][2]):
                    cases[function := test.partition("[")[0]] += 1
                    costs[test] = self._cpu_s(test) * (1 if "test_corpus" in function else cases[function])
                    costs[test] /= 1 + 4 * finds[test, clause.path]
            self.candidates[name] = sorted(costs, key=lambda test: (name not in profiles[test][2], costs[test]))

    def _run(self, plan: dict[str, list[str]]) -> None:
        """Run each test without each of its clauses."""
        tests = sorted(plan, key=self._cpu_s)
        parts = (tests[first : first + TESTS_IN_A_CHILD] for first in range(0, len(tests), TESTS_IN_A_CHILD))
        for results in self._children.map(self._try, ({test: plan[test] for test in part} for part in parts)):
            for test, found in results.items():
                self._note(test, plan[test], found)

    def _try(self, plan: dict[str, list[str]]) -> dict[str, list[str]]:
        found = {}
        for test, clauses in plan.items():
            misses = {clause: len(self.missed(clause)) for clause in clauses if clause in self.unnoticed}
            found[test] = needed(self._rules, partial(_run_test, self._items[test]), misses, Random(test))
            self._note(test, clauses, found[test])
        return found

    def _note(self, test: str, tried: list[str], found: list[str]) -> None:
        for clause in self.unnoticed.keys() & found:
            self._memory.noticed[clause] = test, self._stamp(test)
            self.missed(clause).clear()
            del self.unnoticed[clause]
        for clause in self.unnoticed.keys() & tried:
            self.missed(clause).add(test)


def _run_test(item: pytest.Item) -> bool:
    item.repr_failure = item._repr_failure_py = lambda *_, **__: ""  # a traceback costs more than most tests
    return all(report.passed for report in runtestprotocol(item, log=False))


def _skip_real_runs(event: str, _arguments: tuple) -> None:
    if event in {"subprocess.Popen", "socket.bind", "socket.connect"}:
        pytest.skip("it is not an offline test")
