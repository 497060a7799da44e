"""Shrinks against a predicate that is only probable. It does no I/O: `fails(case)` runs a case once.

A smaller case is adopted when it fails twice in a row. That lets some unreliable ones through, so the result is
measured in ten new runs. If it fails too rarely there, larger cases are measured, up to ones that repeat the faults.

The runs that chose a case are left out of its hit rate, because they are biased towards failure.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from swarmproof.faults.schedule import FaultSpec
from swarmproof.supervisor.search.shrink.cases import Reductions, ShrinkCase

IN_A_ROW: Final = 2
MEASURED_RUNS: Final = 10
WANTED_HITS: Final = 8
#: Faults are repeated as often as fits into this time, and at least twice.
SHORT_RUN_S: Final = 15
MAX_REPETITIONS: Final = 4


@dataclass
class HitCount:
    hits: int = 0
    runs: int = 0

    def add(self, hit: bool) -> bool:
        self.hits, self.runs = self.hits + hit, self.runs + 1
        return hit


class Shrinker:
    """`affordable(case)`: how many runs of it fit into the time that is left."""

    def __init__(
        self,
        original: ShrinkCase,
        suspect: FaultSpec | None,
        reductions: Reductions,
        fails: Callable[[ShrinkCase], bool],
        affordable: Callable[[ShrinkCase], float],
    ) -> None:
        self._original, self._suspect, self._reductions = original, suspect, reductions
        self._fails, self._affordable = fails, affordable
        #: The cases that were adopted, from the largest to the smallest.
        self.adopted = [original]
        self.screened: dict[ShrinkCase, HitCount] = defaultdict(HitCount)
        #: Runs that played no part in choosing the case, so their rate is an estimate for further runs.
        self.measured: dict[ShrinkCase, HitCount] = {}
        #: Whether smaller cases were left untried.
        self.lacked_time = False
        self._reserved_runs = MEASURED_RUNS

    @property
    def best(self) -> ShrinkCase:
        """The measured case with the most hits, or else the smallest that was adopted."""
        return max(self.measured, key=lambda case: self.measured[case].hits, default=self.adopted[-1])

    @property
    def is_reliable(self) -> bool:
        tally = self.measured.get(self.best, HitCount())
        return tally.hits >= WANTED_HITS and tally.runs == MEASURED_RUNS

    def search(self) -> None:
        reductions = self._reductions
        if self._original.faults:
            self._adopt_first([reductions.packed(self._original, (), 2)])
        for slack in (2, 4):
            self._reduce(partial(reductions.fewer_faults, suspect=self._suspect, slack=slack))
        self._reduce(reductions.shorter)
        robust = self.adopted[-1]
        # What follows tends to end at the edge of reliability, so a second measurement must fit.
        self._reserved_runs = 2 * MEASURED_RUNS
        self._reduce(reductions.briefer_faults)
        self._reduce(reductions.fewer_users)
        for case in dict.fromkeys(self._fallbacks(robust)):
            if self.measured and self._affordable(case) < MEASURED_RUNS:
                continue
            self._measure(case, MEASURED_RUNS - WANTED_HITS)
            if self.is_reliable:
                return
        self._measure(self.best, MEASURED_RUNS)

    def _reduce(self, reduction: Callable[[ShrinkCase], Iterable[ShrinkCase]]) -> None:
        while self._adopt_first(reduction(self.adopted[-1])):
            pass

    def _adopt_first(self, cases: Iterable[ShrinkCase]) -> bool:
        current = self.adopted[-1]
        for case in cases:
            if case.size >= current.size or case in self.screened:
                continue
            # Once something is adopted, leave time to measure it.
            if self._affordable(case) <= (1.1 * self._reserved_runs + IN_A_ROW if len(self.adopted) > 1 else 1):
                self.lacked_time = True
                continue
            tally = self.screened[case]
            if all(tally.add(self._fails(case)) for _ in range(IN_A_ROW)):
                self.adopted.append(case)
                return True
        return False

    def _fallbacks(self, robust: ShrinkCase) -> Iterator[ShrinkCase]:
        """`robust`: the case before its faults were made briefer and its users fewer."""
        reductions, smallest = self._reductions, self.adopted[-1]
        if len(self.adopted) > 1:
            yield smallest
            if self._affordable(robust) >= 2 * MEASURED_RUNS:
                yield replace(smallest, users=min(robust.users, 4 * smallest.users))
            yield robust
        faults = [one for one in robust.faults if one == self._suspect] or robust.faults
        for start in (reductions.packed(robust, faults), robust):
            repeated = [case for times in range(2, MAX_REPETITIONS + 1) if (case := reductions.repeated(start, times))]
            yield from [case for case in repeated if case.planned_s <= SHORT_RUN_S][-1:] or repeated[:1]
        yield from reversed(self.adopted)

    def _measure(self, case: ShrinkCase, allowed_misses: int) -> None:
        tally = self.measured.get(case, HitCount())
        while tally.runs < MEASURED_RUNS and tally.runs - tally.hits <= allowed_misses:
            tally.add(self._fails(case))
            self.measured[case] = tally
