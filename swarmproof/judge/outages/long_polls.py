"""Recognizes requests that the server holds until it has news, so that their waits are no hangs.

A name's first replies do not show that, because a poll's first request usually returns the current state at once.
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S
from swarmproof.records.measurements.bursts import GAP_NS, Burst, Ending

#: With a smaller share of long replies, a name is quick and has a slow tail.
_LEAST_SHARE: Final = 0.1


def polling_time_s(long: Sequence[Burst], successes: float, usual: tuple[float, float], end_s: float) -> float:
    """Return for how long the server holds the requests of a name; 0 unless its users have always waited in them.

    `long` are its requests that took as long as a hang, and `usual` is a period from its first request on, in which
    nothing should have disturbed it.
    """
    answered = sorted((burst for burst in long if burst.ending == Ending.SUCCEEDED), key=_took_s)
    if not answered or sum(burst.requests for burst in answered) < _LEAST_SHARE * successes:
        return 0.0
    # A single hang ends all its requests at once, and quick ones follow.
    resumed_s = min(burst.last_ended_s for burst in answered)
    if not (_fills(long, *usual) and _fills(long, resumed_s, end_s)):
        return 0.0
    timeouts = [longer for shorter, longer in pairwise(answered) if _is_timeout(shorter, longer)]
    held_s = max(map(_took_s, [answered[(len(answered) - 1) // 2], *timeouts]))
    return max((_took_s(burst) for burst in answered if burst.last_ended_s < usual[1]), default=held_s)


def _is_timeout(shorter: Burst, longer: Burst) -> bool:
    """A timeout ends requests after the same time, and the end of a hang at the same moment."""
    return _took_s(longer) - _took_s(shorter) < GAP_NS / NS_PER_S < abs(longer.first_ended_s - shorter.first_ended_s)


def _fills(bursts: Sequence[Burst], begin_s: float, end_s: float) -> bool:
    """Whether one of these requests was waiting for most of a period."""
    periods = joined((burst.first_sent_s, burst.last_ended_s) for burst in bursts)
    waited_s = sum(max(min(last_s, end_s) - max(first_s, begin_s), 0) for first_s, last_s in periods)
    return 0 < end_s - begin_s < 2 * waited_s


def _took_s(burst: Burst) -> float:
    return burst.first_ended_s - burst.first_sent_s
