"""The statistical test of `compare`: an interval for the change between two series of observations.

To test a change, apply it to the base. If it is the true one, the two sides of an observation are interchangeable, so
a bet on which of them is higher is fair, whatever their distribution and whatever the machine did to both. The product
of the returns is then a martingale (an e-process), and the chance that it ever reaches 1/a is at most a (Ville, 1939).
The interval holds the changes against which no such wealth was won. It is a confidence sequence: it stays valid however
often it is looked at. See Ramdas and others, "Game-theoretic statistics and safe anytime-valid inference" (2023).
"""

import math
from bisect import bisect_left
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

type Floats = NDArray[np.float64]

#: The chance that the true change lies beyond one end of an interval.
END_ERROR: Final = 0.05
#: The chance that any of a run's names is called higher although none has changed. The same holds for lower.
FALSE_ALARMS: Final = 0.025

# The wealth is divided equally among several ways to bet. These numbers affect how soon the test decides, but any
# others would be as valid. Each bet has the most that it stakes, and how fast its stake grows with the score.
_STAKES: Final = np.array([0.95, 0.95, 0.95, 0.6]).reshape(-1, 1, 1)
_GAINS: Final = np.array([0.4, 1.0, 3.0, 1.5]).reshape(-1, 1, 1)
#: A figure is scored by its distance from the limit, on these scales. The gentle ones let a few large excesses outweigh
#: many near misses, as in an outage.
_STEEPNESSES: Final = np.array([2.0, 20.0, 2000.0]).reshape(-1, 1)
#: Where a period has several values, this share of the wealth is bet on their ranks, which outliers do not disturb.
_ON_RANKS: Final = 0.8
#: The share of the wealth that runs without a common time bet on not overlapping at all.
_ON_SEPARATION: Final = 0.25

#: The changes that an end can have. They are closest around no change, and reach a factor of 1,500.
_CHANGES: Final = 0.05 * np.sinh(np.linspace(-11, 11, 2**15 + 1))


@dataclass(frozen=True, slots=True)
class Observations:
    """One row for each period. A row has the figure of that period, or its samples as a few values in order."""

    base: Floats
    run: Floats
    #: What turns the rank score of each row into standard deviations.
    weights: Floats
    #: Whether a change is added, as for a share. Otherwise it is a part of the base.
    is_additive: bool = False
    #: How far the resolution of the records may have moved each row of the run.
    blur: Floats | float = 0.0

    def allowed(self, change: float) -> Floats:
        return self.base + (change if self.is_additive else change * np.abs(self.base))

    def typical_change(self) -> float | None:
        """Return the median change from any value of the base to any of the run in the same period."""
        base, run = np.broadcast_arrays(self.base[:, :, np.newaxis], self.run[:, np.newaxis, :])
        known = base != 0
        return float(np.median((run[known] - base[known]) / np.abs(base[known]))) if known.any() else None


def rank_weight(base_size: float, run_size: float) -> float:
    """Return one over the standard deviation of the rank score of two samples (Mann and Whitney, 1947)."""
    return math.sqrt(3 * base_size * run_size / (base_size + run_size + 1))


def bounds(observed: Observations, names: int, *, is_paired: bool, limit: float | None = None) -> tuple[float, float]:
    """Return the least and the greatest change that the observations allow. Either may be infinite.

    Among many `names`, some intervals would miss zero by chance. So an end is moved back to zero unless a test that is
    corrected for their number (Bonferroni's) rejects that too.

    With a `limit`, only the changes next to it are tried. That is much quicker, and puts each end on the same side.
    """
    if not (observed.is_additive or observed.base.any() or observed.run.any()):
        return 0.0, 0.0

    def end(sign: int) -> float:
        def wealth(change: float) -> float:
            return _wealth(observed, sign * change, sign, is_paired=is_paired)

        changes = _CHANGES
        if limit is not None:
            place = int(np.searchsorted(changes, sign * limit))
            changes = changes[max(0, place - 1) : place + 2]
        rejected = bisect_left(range(len(changes)), True, key=lambda at: wealth(float(changes[at])) < 1 / END_ERROR)
        found = float(changes[rejected - 1]) if rejected else -math.inf
        return sign * found if found <= 0 or wealth(0.0) >= names / FALSE_ALARMS else 0.0

    low, high = sorted((end(1), end(-1)))  # they cross if the change itself has changed during the load
    return low, high


def _wealth(observed: Observations, change: float, sign: int, *, is_paired: bool) -> float:
    """Return what a unit becomes by betting that the run is above this change, or with a `sign` of -1 below it.

    Paired runs are followed while they grow, so their greatest wealth counts, and what is once rejected stays so.
    """
    allowed, run = sign * observed.allowed(change), sign * observed.run - observed.blur
    lower, upper = (run.shape[1] - 1) // 2, run.shape[1] // 2
    limits, figures = ((side[:, lower] + side[:, upper]) / 2 for side in (allowed, run))
    scale = 1.0 if observed.is_additive else np.maximum(np.abs(figures) + np.abs(limits), np.finfo(float).tiny)
    distances = np.tanh(_STEEPNESSES * (figures - limits) / scale)
    if run.shape[1] > 1:
        ranks = np.sign(run[:, :, np.newaxis] - allowed[:, np.newaxis, :]).sum(axis=(1, 2)) / run.shape[1] ** 2
        wealth = _ON_RANKS * _returns(ranks * observed.weights) + (1 - _ON_RANKS) * _returns(distances[0])
    else:
        wealth = _returns(distances)
    if is_paired:
        return float(wealth.max())
    # Without a common time, any order of the two runs' periods is as likely as any other.
    is_separated = bool(figures.min() > limits.max())
    return (1 - _ON_SEPARATION) * float(wealth[-1]) + _ON_SEPARATION * is_separated * math.comb(2 * len(run), len(run))


def _returns(scores: Floats) -> Floats:
    """Return the wealth after each observation, from equal bets in all ways on each row of scores."""
    wealth: Floats = np.cumprod(1 + _STAKES * np.tanh(_GAINS * scores), axis=2).mean(axis=(0, 1))
    return wealth
