"""Compares counts of requests with a baseline."""

import math
from typing import Final, NamedTuple

#: By chance, a G statistic exceeds the first once in 100,000 times, and the second once in 100.
MIN_G: Final = 20.0
_LUCKY_G: Final = 6.6
#: What is less likely than the first is no luck, and what is less likely than the second convicts.
LUCK: Final = 0.01
BY_CHANCE: Final = 1e-4
#: A recovery is told from a server that keeps only this share of its successes.
KEPT: Final = 0.8
#: So many successes in a row are no luck for such a server, and so many none for one that fails every second request.
ENOUGH: Final = math.ceil(math.log(LUCK, KEPT))
IN_A_ROW: Final = math.ceil(math.log(LUCK, 0.5))
#: Odds in favour of such a server that leave a doubt, if nothing failed in the baseline and if something did.
_DOUBTFUL_ODDS: Final = (1.5, 4.0)
#: After a baseline without a failure, so many leave a doubt, unless it was so short that this is likelier.
_PERSISTENT: Final = 5
_SUSPICIOUS: Final = 0.1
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

    def plus(self, other: Counts) -> Counts:
        """Return the counts of both together."""
        return Counts(self.ok + other.ok, self.failed + other.failed)

    def minus(self, part: Counts) -> Counts:
        """Return the rest. Counts of a period are estimates, so a part may exceed the whole."""
        return Counts(max(self.ok - part.ok, 0), max(self.failed - part.failed, 0))


def shows_recovery(baseline: Counts, closing: Counts) -> bool:
    """Whether the requests of a closing window show a recovery.

    It takes a success. If failures have doubled, or risen by more than chance explains, it also takes `support`.
    """
    if closing.share <= baseline.share + MIN_SHARE or (closing.failed == 1 and closing.ok >= ENOUGH):
        return closing.ok > 0
    chance = chance_of(baseline, closing)
    has_begun_to_fail = not baseline.failed and closing.failed >= _PERSISTENT and chance < _SUSPICIOUS
    if has_begun_to_fail:
        return False
    if chance < LUCK:  # with many requests, even a small rise is certain
        return closing.share <= tolerated_share(baseline) and support(baseline, closing) > 0
    half_lost = (1 + baseline.share) / 2
    is_better_than_half = closing.share < half_lost and _deviance(closing, half_lost) > _LUCKY_G
    least = math.log(_DOUBTFUL_ODDS[baseline.failed > 0], KEPT)
    return closing.share < _raised(baseline.share) or (is_better_than_half and support(baseline, closing) > least)


def support(baseline: Counts, closing: Counts) -> float:
    """Weigh the evidence that a server is as good as before against that it has lost a fifth of its successes.

    It is the logarithm of their likelihood ratio, scaled to count the successes if nothing ever failed. There must be
    at least one request.
    """
    both = baseline.plus(closing)
    # The likeliest share of successes before such a loss solves a quadratic equation.
    square, linear = KEPT * sum(both), both.ok * (1 + KEPT) + baseline.failed + KEPT * closing.failed
    before = (linear - math.sqrt(max(linear**2 - 4 * square * both.ok, 0))) / (2 * square)
    misfit = _deviance(baseline, 1 - before) + _deviance(closing, 1 - KEPT * before)
    return round((misfit - g_statistic(baseline, closing)) / (-2 * math.log(KEPT)), 3)


def chance_of(baseline: Counts, later: Counts) -> float:
    """Return how likely so many failures are for an unchanged server (Fisher's exact test); 1 if they are no more."""
    if later.share <= baseline.share:
        return 1.0
    term = total = math.exp(_log_orders(baseline) + _log_orders(later) - _log_orders(baseline.plus(later)))
    for moved in range(min(baseline.failed, later.ok)):
        term *= (baseline.failed - moved) * (later.ok - moved) / (later.failed + moved + 1) / (baseline.ok + moved + 1)
        total += term
        if term <= total * BY_CHANCE:  # the rest is negligible, and may have millions of terms
            break
    return total


def tolerated_share(usual: Counts) -> float:
    """Return the share of failures that is no outage after a fault."""
    return _raised((usual.failed + 1) / (sum(usual) + 2))  # few requests say little about how rare failures are


def g_statistic(first: Counts, second: Counts) -> float:
    """Measure the evidence that two counts come from services with different shares of failures."""
    share = first.plus(second).share
    return _deviance(first, share) + _deviance(second, share)


def _raised(share: float) -> float:
    return min(2 * share + MIN_SHARE, (1 + share) / 2)


def _log_orders(counts: Counts) -> float:
    return math.lgamma(sum(counts) + 1) - math.lgamma(counts.ok + 1) - math.lgamma(counts.failed + 1)


def _deviance(counts: Counts, share: float) -> float:
    pairs = (counts.ok, 1 - share), (counts.failed, share)
    return 2 * sum(count * math.log(count / sum(counts) / chance) for count, chance in pairs if count)
