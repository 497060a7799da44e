"""The stalls of a load generator: the periods in which the event loop of one of its processes did not run.

A stall delays the requests that are in flight or due, and says nothing about the server. The stalls of all processes
are kept as periods that do not overlap, so their number does not grow with the fleet. The many shorter delays of a busy
machine are kept only as figures for each second: `Lateness`.
"""

import math
from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from operator import attrgetter
from typing import Any, Final, NamedTuple

from swarmproof.core.units import NS_PER_S
from swarmproof.records.measurements.bursts import WAIT_NS
from swarmproof.records.second_counts import add_counts

#: From this length on, a stall makes requests look as if they had hung.
LONG_STALL_S: Final = WAIT_NS / NS_PER_S
#: A request needs the event loop this often: to connect, to shake hands, to send and to read. So a series of short
#: stalls, between which the loop runs, does not explain a long wait.
_TURNS: Final = 4

_SUMS: Final = ("waited_us", "unread_us", "timed_unread_us")
_BEGIN: Final = attrgetter("begin_s")
_END: Final = attrgetter("end_s")


class Stall(NamedTuple):
    """One stall, or several that touch, in seconds of the monotonic clock."""

    begin_s: float
    end_s: float
    #: The longest single stall in it.
    longest_s: float
    #: Whether a task waited in a call that does not yield. It may have waited for the server.
    is_blocking: bool = False

    @property
    def length_s(self) -> float:
        return self.end_s - self.begin_s

    @property
    def is_long(self) -> bool:
        return self.longest_s > LONG_STALL_S

    def overlap_s(self, begin_s: float, end_s: float) -> float:
        return max(min(end_s, self.end_s) - max(begin_s, self.begin_s), 0.0)


class Stalls:
    """The stalls of one process or of a whole run, in order. Runs of releases up to 0.4.0 have none."""

    def __init__(self) -> None:
        self._stalls: list[Stall] = []

    def __iter__(self) -> Iterator[Stall]:
        return iter(self._stalls)

    def __len__(self) -> int:
        return len(self._stalls)

    def record(self, stall: Stall) -> None:
        place = self._place(stall.begin_s, stall.end_s)
        begins_s, ends_s, longest_s, are_blocking = zip(stall, *self._stalls[place], strict=True)
        self._stalls[place] = [Stall(min(begins_s), max(ends_s), max(longest_s), any(are_blocking))]

    def take(self) -> list[list[float]]:
        """Return and forget the stalls, as plain data for `add`."""
        taken, self._stalls = self._stalls, []
        return [list(stall) for stall in taken]

    def add(self, taken: Iterable[Sequence[float]], shift_s: float = 0.0) -> None:
        """Add the stalls of a process whose clock is `shift_s` behind. Raises ValueError or TypeError if damaged."""
        for begin_s, end_s, longest_s, is_blocking in taken:
            if not (math.isfinite(end_s - begin_s + longest_s) and begin_s <= end_s and longest_s >= 0):
                raise ValueError("not a stall of the generator")
            self.record(Stall(begin_s + shift_s, end_s + shift_s, longest_s, bool(is_blocking)))

    def within(self, begin_s: float, end_s: float) -> list[Stall]:
        """Return the stalls that reach into this period."""
        return self._stalls[self._place(begin_s, end_s)]

    def long(self, begin_s: float = -math.inf, end_s: float = math.inf) -> list[Stall]:
        """Return the long stalls that reach into this period."""
        return [stall for stall in self.within(begin_s, end_s) if stall.is_long]

    def total_s(self, begin_s: float, end_s: float) -> float:
        """Return for how much of this period some process was stalled."""
        return sum(stall.overlap_s(begin_s, end_s) for stall in self.within(begin_s, end_s))

    def delay_s(self, begin_s: float, end_s: float) -> float:
        """Return the most by which the stalls can have delayed a request that was pending throughout this period."""
        longest_s = max((stall.longest_s for stall in self.within(begin_s, end_s)), default=0.0)
        return longest_s and min(self.total_s(begin_s, end_s), _TURNS * longest_s)

    def lateness_s(self, at_s: float, reach_s: float = LONG_STALL_S) -> float:
        """Return how much earlier an event might have been seen, had no stall ended within `reach_s` before it."""
        stalls = self.within(at_s - reach_s, at_s)
        return max((min(at_s - stall.begin_s, stall.longest_s) for stall in stalls), default=0.0)

    def _place(self, begin_s: float, end_s: float) -> slice:
        return slice(bisect_left(self._stalls, begin_s, key=_END), bisect_right(self._stalls, end_s, key=_BEGIN))


class Lateness:
    """How late a process, or a run, was for work that was free to go: a due request, or a reply to read.

    The figures are by monotonic second. Runs of releases up to 0.6.0 have none.
    """

    def __init__(self) -> None:
        #: The longest time for which any process was late at once.
        self.longest_us: Counter[int] = Counter()
        #: How long all arrivals of a rate waited for a free user while their process was not late.
        self.waited_us: Counter[int] = Counter()
        #: The same for the users that waited for a connection, by their class.
        self.connecting_us: dict[str, Counter[int]] = defaultdict(Counter)
        #: How long all replies lay unread whose times end at their arrival. Only tasks and groups include that.
        self.unread_us: Counter[int] = Counter()
        #: The same for the replies of Locust's HTTP clients, whose response times include it.
        self.timed_unread_us: Counter[int] = Counter()

    def __bool__(self) -> bool:
        return bool(self.longest_us)

    def note(self, second: int, late_us: int) -> None:
        if late_us > self.longest_us.get(second, 0):
            self.longest_us[second] = late_us

    def take(self) -> dict[str, Any]:
        """Return and forget the figures, as plain data for `add`."""
        taken: dict[str, Any] = {}
        if self.connecting_us:
            taken["connecting_us"] = {name: dict(seconds) for name, seconds in self.connecting_us.items()}
            self.connecting_us.clear()
        for name in ("longest_us", *_SUMS):
            if seconds := getattr(self, name):
                taken[name] = dict(seconds)
                seconds.clear()
        return taken

    def add(self, taken: dict[str, Any], shift_s: int = 0) -> None:
        """Add those of a process whose clock is `shift_s` behind. Raises ValueError or TypeError if damaged."""
        for second, late_us in taken.get("longest_us", {}).items():
            self.note(int(second) + shift_s, int(late_us))
        for name in _SUMS:
            add_counts(getattr(self, name), taken.get(name, {}), shift_s)
        for class_name, seconds in taken.get("connecting_us", {}).items():
            add_counts(self.connecting_us[str(class_name)], seconds, shift_s)
