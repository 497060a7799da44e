"""What is normal after a fault, for a request's response times and for a follower's delay alike.

Both are times that a fault may raise. They differ only in how precisely they and their load are measured.
"""

import math
from typing import Final, NamedTuple

from swarmproof.records.run.run_info import RunInfo

#: A time is slow above so many times the earlier median. benchmarks/measurements.md has the runs behind both figures.
SLOWDOWN_FACTOR: Final = 5.0
#: A busy machine multiplies a time of a few milliseconds, so a smaller rise is never slow.
MIN_RISE_S: Final = 0.1
#: A median has risen if it is so many times the earlier one. The result mentions that only from this difference on.
RISING: Final = 1.5
NOTICEABLE_S: Final = 0.02


class Precision(NamedTuple):
    """Which changes of a measurement may be noise."""

    #: A steady load varies by this factor.
    load_noise: float
    #: A time that keeps this share of its value, or that drops by no more than so much, has not fallen.
    kept_share: float
    resolution_s: float

    def is_higher_load(self, usual: float, now: float) -> bool:
        return self.load_noise * usual < now

    def is_falling(self, earlier_s: float, now_s: float) -> bool:
        return self.kept_share * earlier_s - now_s > self.resolution_s


#: Their load is the rate or the number of users that was asked for.
RESPONSE_TIMES: Final = Precision(load_noise=1.1, kept_share=0.99, resolution_s=0.0)
#: Their load is the counted writes. Reads are a second apart, and so are the writes that a lookup asks for.
DELAYS: Final = Precision(load_noise=1.5, kept_share=1.0, resolution_s=2.0)


def baseline_begin(first: int, stop: int) -> int:
    """Return where the later half of the measurements before the faults begins. In the earlier, the users start."""
    return (first + stop) // 2


def slow_above_s(usual_s: float, info: RunInfo, at_most_s: float = math.inf) -> float:
    """Return the bound for times whose median was `usual_s` before the faults."""
    factor = info.evidence.slowdown_factor or SLOWDOWN_FACTOR
    return min(max(usual_s + MIN_RISE_S, usual_s * factor), at_most_s)
