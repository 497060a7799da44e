"""Plans the turns of two sides. No I/O and no clock; times are nanoseconds of the monotonic clock.

    turn    0   1   2   3   4   5   6   7
    side    A   B   B   A   A   B   B   A

In this order, a steady drift of the machine's speed favours neither side. Turns are whole seconds, like the records.
No task starts in the last part of a turn, so that its requests are answered before the next one begins.
"""

import math
from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.records.pairing import Period

#: An order reaches the users of all workers within this time.
LEAD_NS: Final = 1_000_000_000
#: How far the plan reaches, so that the load keeps to it even if this process gets no CPU time for a while.
_AHEAD_NS: Final = 4 * NS_PER_S
#: The end of a turn lasts so many usual response times, but at most half of the turn.
_DRAIN_RESPONSES: Final = 2
_LEAST_DRAIN_NS: Final = 50_000_000


class Turns:
    """The turns and pauses of side 0 and side 1. Neither starts a task from `from_ns` until its first turn."""

    def __init__(self, from_ns: int) -> None:
        self.turns_ns: tuple[list[Period], list[Period]] = [], []
        self.pauses_ns: tuple[list[Period], list[Period]] = [], []
        self._until_ns = from_ns

    def extend(self, now_ns: int, response_ns: int) -> bool:
        """Plan further pairs of turns for requests that usually take `response_ns`. Returns whether it has."""
        if self._until_ns >= now_ns + _AHEAD_NS:
            return False
        drain_ns = max(_DRAIN_RESPONSES * response_ns, _LEAST_DRAIN_NS)
        length_ns = math.ceil(2 * drain_ns / NS_PER_S) * NS_PER_S
        if self.turns_ns[0] and self._until_ns < now_ns + LEAD_NS:  # too late: the time between is nobody's turn
            self._until_ns = now_ns + LEAD_NS
        if rest_ns := -self._until_ns % NS_PER_S:
            for side in (0, 1):
                self._pause(side, self._until_ns, self._until_ns + rest_ns)
            self._until_ns += rest_ns
        while self._until_ns < now_ns + _AHEAD_NS:
            first = len(self.turns_ns[0]) % 2
            for side in (first, 1 - first):
                begin_ns, self._until_ns = self._until_ns, self._until_ns + length_ns
                self.turns_ns[side].append((begin_ns, self._until_ns))
                self._pause(side, self._until_ns - drain_ns, self._until_ns)
                self._pause(1 - side, begin_ns, self._until_ns)
        return True

    def _pause(self, side: int, begin_ns: int, end_ns: int) -> None:
        """The list only grows, because the load has taken its earlier entries."""
        self.pauses_ns[side].append((begin_ns, end_ns))
