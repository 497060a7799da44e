"""Decides when a reply or a push is overdue, from the earlier ones."""

from typing import Final

from swarmproof.core.units import NS_PER_S

#: No shorter wait is an interruption, since users are counted by the second. Messages that end sooner are one burst.
LONG_NS: Final = NS_PER_S
#: A wait is overdue at this multiple of the longest earlier one, and so many earlier ones make a history. After 20
#: gaps of a Poisson process, about one in 1,800 is overdue.
HISTORY: Final = 3


def overdue_after_ns(usual_ns: int) -> int:
    return max(LONG_NS, HISTORY * usual_ns)
