"""Counts the outcomes of the rounds, and holds them against the aims."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from statistics import median
from typing import Final

from benchmarks.paired.rounds import Answer, Round

#: The aims of the paired comparison, as shares of the rounds. A slower build must also never pass.
MOST_FALSE_ALARMS: Final = Fraction(1, 40)
LEAST_PASSED: Final = Fraction(32, 40)
LEAST_NAMED: Final = Fraction(18, 20)
_OUTCOMES: Final = ("passed", "inconclusive", "failed", "error")
_HEADER: Final = (
    "| Runs | New build | Passed | Inconclusive | Failed | Errors | Right name | Wrong name | Load | Time |\n"
    "|---|---|--:|--:|--:|--:|--:|--:|--:|--:|"
)


@dataclass
class Tally:
    """The answers of one way of comparing, for one kind of build."""

    outcomes: Counter[str] = field(default_factory=Counter)
    #: The rounds that failed and named the slower name, and those that named any other.
    right: int = 0
    wrong: int = 0
    load_s: list[float] = field(default_factory=list)
    elapsed_s: list[float] = field(default_factory=list)

    def add(self, answer: Answer | None, slower: str) -> None:
        self.outcomes[answer.outcome if answer else "error"] += 1
        if answer and answer.outcome != "error":
            self.right += answer.outcome == "failed" and slower in answer.accused
            self.wrong += bool(answer.accused - {slower})
            self.load_s.append(answer.load_s[1])
            self.elapsed_s.append(answer.elapsed_s)


def tally(rounds: Sequence[Round], *, is_paired: bool, is_slower: bool) -> Tally:
    found = Tally()
    for one in rounds:
        if bool(one.slower) == is_slower:
            found.add(one.paired if is_paired else one.consecutive, one.slower)
    return found


def table(rounds: Sequence[Round]) -> Iterator[str]:
    yield _HEADER
    for way, is_paired in (("Paired", True), ("Consecutive", False)):
        for build, is_slower in (("Unchanged", False), ("One name has 25% more work", True)):
            found = tally(rounds, is_paired=is_paired, is_slower=is_slower)
            counts = [*(found.outcomes[name] for name in _OUTCOMES), found.right if is_slower else "–", found.wrong]
            times = (found.load_s, found.elapsed_s if is_paired else [])
            cells = [way, build, *map(str, counts), *(f"{median(one):.0f} s" if one else "–" for one in times)]
            yield f"| {' | '.join(cells)} |"


def missed_aims(rounds: Sequence[Round]) -> Iterator[str]:
    same, slower = (tally(rounds, is_paired=True, is_slower=is_slower) for is_slower in (False, True))
    if same.outcomes["failed"] > MOST_FALSE_ALARMS * same.outcomes.total():
        yield f"an unchanged build may fail in at most {float(MOST_FALSE_ALARMS):.1%} of the rounds"
    if same.outcomes["passed"] < LEAST_PASSED * same.outcomes.total():
        yield f"an unchanged build must pass in at least {float(LEAST_PASSED):.0%} of the rounds"
    if slower.right < LEAST_NAMED * slower.outcomes.total():
        yield f"the slower name must be named in at least {float(LEAST_NAMED):.0%} of the rounds"
    if slower.outcomes["passed"]:
        yield "a slower build must never pass"


def is_right(one: Round) -> bool:
    """Whether the paired comparison found the truth, and nothing else."""
    answer = one.paired
    return answer.outcome == "failed" and answer.accused == {one.slower} if one.slower else answer.outcome == "passed"
