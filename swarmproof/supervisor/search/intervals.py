"""What a count of runs says about all runs: the exact binomial interval of Clopper and Pearson."""

import math
from typing import Final

CONFIDENCE: Final = 0.95


def confidence_interval(hits: int, runs: int) -> tuple[float, float]:
    """The shares that are consistent with `hits` in `runs`. Unlike the normal approximation, it holds for 0 of 20."""
    return round(1 - _upper_bound(runs - hits, runs), 4), round(_upper_bound(hits, runs), 4)


def share_text(hits: int, runs: int) -> str:
    low, high = confidence_interval(hits, runs)
    return f"{hits} of {runs} runs ({CONFIDENCE:.0%} confidence interval: {low:.0%} to {high:.0%})"


def _upper_bound(hits: int, runs: int) -> float:
    if hits >= runs:
        return 1.0
    low, high = 0.0, 1.0
    for _ in range(24):
        share = (low + high) / 2
        low, high = (share, high) if _at_most(hits, runs, share) > (1 - CONFIDENCE) / 2 else (low, share)
    return high


def _at_most(hits: int, runs: int, share: float) -> float:
    """In logarithms, since the binomial coefficients of a thousand runs overflow a float."""
    return sum(
        math.exp(
            math.lgamma(runs + 1) - math.lgamma(number + 1) - math.lgamma(runs - number + 1)
            + number * math.log(share) + (runs - number) * math.log1p(-share)
        )
        for number in range(hits + 1)
    )  # fmt: skip
