"""Compares counts of requests with a baseline."""

import math
from typing import Final, NamedTuple

#: By chance, a G statistic exceeds the first once in 100,000 times, and the second once in 100.
MIN_G: Final = 20.0
_DOUBTFUL_G: Final = 6.6
#: A smaller rise in the share of failures is for the `fail_ratio` threshold.
MIN_SHARE: Final = 0.02


class Counts(NamedTuple):
    """Numbers of requests. `failed` includes those with an unknown outcome."""

    ok: int
    failed: int

    @property
    def share(self) -> float:
        """The share of failures, from 0 to 1."""
        return self.failed / (self.ok + self.failed) if self.failed else 0.0


def shows_recovery(baseline: Counts, closing: Counts) -> bool:
    """Whether the requests of a closing window show a recovery.

    It takes a success. Failures beyond twice the usual share must be possible by chance, and rule out a server that
    has lost half of its successes.
    """
    excess_g = g_statistic(baseline, closing) if closing.share > tolerated_share(baseline) else 0.0
    half_lost = (1 + baseline.share) / 2
    if not closing.ok or closing.share >= half_lost or excess_g > _DOUBTFUL_G:
        return False
    return closing.share <= 2 * baseline.share + MIN_SHARE or _deviance(closing, half_lost) > _DOUBTFUL_G


def tolerated_share(usual: Counts) -> float:
    """Return the share of failures that is no outage after a fault."""
    expected = (usual.failed + 1) / (sum(usual) + 2)  # few requests say little about how rare failures are
    return min(2 * expected + MIN_SHARE, (1 + expected) / 2)


def g_statistic(first: Counts, second: Counts) -> float:
    """Measure the evidence that two counts come from services with different shares of failures."""
    share = Counts(first.ok + second.ok, first.failed + second.failed).share
    return _deviance(first, share) + _deviance(second, share)


def _deviance(counts: Counts, share: float) -> float:
    pairs = (counts.ok, 1 - share), (counts.failed, share)
    return 2 * sum(count * math.log(count / sum(counts) / chance) for count, chance in pairs if count)
