"""The search itself, without any I/O: raise the load until it fails, bisect, and confirm."""

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final, Protocol

GROWTH: Final = 4.0
#: The search ends when the failing load is within this factor of the passing one.
RESOLUTION: Final = 1.031
#: A lower bound, which is all that a doubtful step leaves, is not worth that many steps.
_DOUBTFUL_RESOLUTION: Final = 1.3
#: Nor is the exact number of users, where more of them no longer raise the throughput.
_FLAT_RESOLUTION: Final = 1.06
_BELOW_DOUBT: Final = 0.85
#: The `growth` of a step in which users already queue aims so far beyond the limit that it predicts.
OVERSHOOT: Final = 1.5
#: Multiples of an overloaded step's estimate. The first two end the search if the estimate is right, and the
#: confirmation then only prolongs the second.
_GUESSES: Final = (1.014, 0.986, 0.9, 1.1)
#: The same for users. Their estimate is too high, since the times of a lighter load scatter more.
_GUESSES_OF_USERS: Final = (0.94, 0.89, 0.8)
#: After each failed confirmation the load is lowered by the next of these factors.
_RETREATS: Final = (0.97, 0.96, 0.94, 0.88, 0.75, 0.5)
#: A system that fails at this share of the first load fails for another reason than load.
_LOWEST_SHARE: Final = 1 / 50


class MeasuredLevel(Protocol):
    """What the search needs of a step."""

    level: float
    throughput_per_s: float
    #: Why its failure says nothing about the system, or "".
    doubt: str
    #: The level that it could have passed, if it was clearly overloaded.
    estimate: float | None
    #: Whether it shows that no lower level can pass.
    is_hopeless: bool
    #: After it has passed: by which factor to raise the level, and up to where.
    growth: float
    ceiling: float

    @property
    def passed(self) -> bool: ...


@dataclass
class Bracket[P: MeasuredLevel]:
    """`measure(level, confirming)` runs a step, which may stop at a lower level. Levels are users if `whole`."""

    measure: Callable[[float, bool], P]
    whole: bool = False
    passing: P | None = None
    failing: P | None = None
    is_confirmed: bool = False

    def search(self, start: float) -> None:
        lowest = 1 if self.whole else start * _LOWEST_SHARE
        self._try(start)
        while self.failing is None and self.passing is not None:
            level = self._rounded(min(self.passing.level * self.passing.growth, self.passing.ceiling))
            if level <= self.passing.level:
                break
            self._try(level)
        guesses = self._guesses()
        while self.failing is not None and (level := self._between(guesses, lowest)):
            self._try(level)
            if self.failing.level == level and (self.failing.estimate or level) * max(_GUESSES) < level:
                guesses = self._guesses()  # a clear overload gives a new estimate
        self._confirm(lowest)

    def _try(self, level: float) -> None:
        step = self.measure(level, False)
        if not (step.passed or step.estimate or step.is_hopeless or self._is_expected(step.level)):
            step = self.measure(step.level, False)  # one stall of the machine must not cap the whole search
        if step.passed:
            self.passing = step
        else:
            self.failing = step

    def _is_expected(self, level: float) -> bool:
        return self.failing is not None and (self.passing is None or level > 0.9 * self.failing.level)

    def _resolution(self, passing: P, failing: P) -> float:
        if failing.doubt:
            return _DOUBTFUL_RESOLUTION
        is_flat = self.whole and math.isclose(passing.throughput_per_s, failing.throughput_per_s, rel_tol=0.02)
        return _FLAT_RESOLUTION if is_flat else RESOLUTION

    def _guesses(self) -> Iterator[float]:
        if self.failing is None or not (estimate := self.failing.estimate):
            return iter(())
        factors = (_BELOW_DOUBT,) if self.failing.doubt else _GUESSES_OF_USERS if self.whole else _GUESSES
        return iter([self._rounded(estimate * factor) for factor in factors])

    def _between(self, guesses: Iterator[float], lowest: float) -> float:
        """The next level, or 0 if the bracket is narrow enough."""
        assert self.failing is not None
        low, high = self.passing.level if self.passing is not None else 0, self.failing.level
        if (
            self.failing.is_hopeless
            if self.passing is None
            else high <= low * self._resolution(self.passing, self.failing)
        ):
            return 0
        middle = self._rounded(math.sqrt(low * high) + 0.5 * self.whole) if low else self._rounded(high / GROWTH)
        if self.whole and (passing := self.passing):  # a pass close to its limit leaves little room
            predicted = max(passing.growth / OVERSHOOT, self._resolution(passing, self.failing))
            middle = min(middle, max(self._rounded(low * predicted), low + 1))
        middle = max(middle, lowest)
        level = next((guess for guess in guesses if max(low * 1.005, lowest) <= guess < high / 1.005), middle)
        return level if low < level < high else 0

    def _confirm(self, lowest: float) -> None:
        if self.passing is None:
            return
        level = self.passing.level
        for factor in (*_RETREATS, 0):
            step = self.measure(level, True)
            if step.passed:
                self.passing, self.is_confirmed = step, True
                return
            self.passing, self.failing = None, step
            likely = min(level, step.estimate or level) if self.whole else level
            level = min(self._rounded(likely * min(factor, _BELOW_DOUBT if step.doubt else 1)), level - self.whole)
            if level < lowest:
                return

    def _rounded(self, level: float) -> float:
        """Downwards, so that no bound is exceeded."""
        if self.whole:
            return max(1, math.floor(level + 1e-9))
        unit = 10.0 ** (math.floor(math.log10(level)) - 3) if level > 0 else 1
        return float(f"{math.floor(level / unit + 1e-6) * unit:.4g}")
