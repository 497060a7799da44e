"""Chooses tests in rounds: one for each change, then a second for each, and so on while the budget lasts."""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass
from itertools import product
from pathlib import PurePosixPath

from tests.support.covering.changes import Change, Kind
from tests.support.covering.functions import file_of
from tests.support.covering.record import Record

TESTS_PER_CHANGE = 3
#: A change often breaks only one caller, so each gets as many. The limit is for common names, such as `close`.
MAX_TESTS_FOR_USERS = 30
#: The assumed cost of a test without a record.
UNRECORDED_S = 10


@dataclass(frozen=True)
class Candidates:
    """The long tests for one change."""

    change: Change
    #: They have executed it, or they are the changed tests or use the changed support.
    covering: set[str]
    #: For each function that uses what has changed, the tests that have executed both.
    by_user: list[set[str]]
    #: Where the record says nothing: the tests that import the module or have its name, and the mirrored folder.
    nearby: list[set[str]]


def _in_mirrored_folder(path: str, tests: Collection[str]) -> set[str]:
    for folder in PurePosixPath(path.removeprefix("swarmproof/")).parents[:-1]:
        if found := {test for test in tests if test.startswith(f"tests/{folder}/")}:
            return found
    return set()


def candidates_for(change: Change, record: Record, tests: set[str], users_of: Callable[[str], set[str]]) -> Candidates:
    """`tests` are all long tests, and `users_of` returns the test modules that use a file."""
    if change.kind is Kind.TEST:
        return Candidates(change, {test for test in tests if test.partition("[")[0] == change.name}, [], [])
    if change.kind is Kind.SUPPORT:
        modules = users_of(change.path)
        return Candidates(change, {test for test in tests if file_of(test) in modules}, [], [])
    covering = record.tests_of(change.functions) & tests
    # A new function has no record, but its callers may have one.
    by_user = [record.tests_of([user]) & (covering or tests) for user in sorted(change.users)]
    mirrored, importers = _in_mirrored_folder(change.path, tests), users_of(change.path)
    names = {f"test_{part}.py" for part in change.path.removesuffix(".py").split("/")[-2:]}
    named = {test for test in mirrored if file_of(test).rpartition("/")[2] in names}
    nearby = [named | {test for test in tests if file_of(test) in importers}, mirrored]
    if covering:  # otherwise the code may be new, or run where no probe is
        nearby = [group - record.seconds.keys() for group in nearby]
    return Candidates(change, covering, by_user, nearby)


class Selection:
    """Chooses among the `allowed` tests. `chosen` has the seconds of each, in the order in which they should run."""

    def __init__(self, record: Record, allowed: set[str], budget_s: float) -> None:
        self._record, self._allowed, self._left_s = record, allowed, budget_s
        self.chosen: dict[str, int] = {}
        #: How often each file and each test function was chosen.
        self._repeats = Counter[str]()

    def choose(self, changes: Iterable[Candidates]) -> dict[str, int]:
        turns = [self._turns(candidates) for candidates in changes]
        while turns:
            turns = [turn for turn in turns if next(turn, None) is not None]
        return self.chosen

    def _turns(self, candidates: Candidates) -> Iterator[bool]:
        """Add at most one test in each step."""
        change, covering = candidates.change, candidates.covering
        likely = covering or set().union(*candidates.by_user) or next(filter(None, candidates.nearby), set())
        for count in range(len(covering) if change.kind is Kind.TEST else TESTS_PER_CHANGE):
            yield self._add(likely, count + 1, change)
        added = 0
        # The test of a rare user probably executes the common ones too.
        for count, tests in product(range(TESTS_PER_CHANGE), sorted(candidates.by_user, key=len)):
            if added < MAX_TESTS_FOR_USERS and self._add(tests, count + 1, change):
                added += 1
                yield True
        for place, tests in enumerate(candidates.nearby, start=1):
            for count in range(place * TESTS_PER_CHANGE):  # the folder includes most of the group before it
                yield self._add(tests, count + 1, change)

    def _cost_s(self, test: str) -> int:
        return max(1, self._record.seconds.get(test, UNRECORDED_S))

    def _add(self, tests: set[str], wanted: int, change: Change) -> bool:
        """Add the best of these tests, unless `wanted` of them are chosen. Returns whether one was added."""
        if len(tests & self.chosen.keys()) >= wanted:
            return False
        subject = set(change.path.removesuffix(".py").split("/"))

        def rank(test: str) -> tuple[bool, float, str]:
            is_offline = self._record.seconds.get(test) == 0  # it adds little to `make test`
            # A test that is named after the module is more likely to notice a fault, and a repetition is less likely.
            closeness = len(subject.intersection(file_of(test).removesuffix(".py").replace("/test_", "/").split("/")))
            repeats = self._repeats[file_of(test)] + self._repeats[test.partition("[")[0]]
            return is_offline, self._cost_s(test) * (1 + repeats) / (1 + closeness), test

        fitting = [test for test in (tests & self._allowed) - self.chosen.keys() if self._cost_s(test) <= self._left_s]
        if best := min(fitting, key=rank, default=None):
            self.chosen[best] = self._cost_s(best)
            self._left_s -= self.chosen[best]
            self._repeats.update([file_of(best), best.partition("[")[0]])
        return best is not None
