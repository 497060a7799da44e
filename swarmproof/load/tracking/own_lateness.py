"""Measures when this process is late: from when a timer is due or a reply has come, until it has dealt with that.

An arrival that finds no free user waits for the server, and so does a user that connects. Only the part of such a wait
in which the process was late is the generator's own, because the users were then kept from going on.

A user that wakes late from a think time delays no request, but it runs fewer tasks. `LateWaking` records that loss.
"""

from bisect import bisect_right
from time import monotonic_ns
from typing import Final, NamedTuple

from swarmproof.core.units import NS_PER_S, NS_PER_US
from swarmproof.load.tracking.internal_errors import bookkeeping
from swarmproof.load.tracking.recorder import recorder

#: A punctual process needs up to this long to wake up and send a request.
MIN_LATE_NS: Final = 200_000
#: Older periods are forgotten, and then count as waiting for the server.
_MAX_PERIODS: Final = 20_000


class OwnLateness:
    """The periods in which this process was late. Callers skip those up to `MIN_LATE_NS`, to save the call."""

    __slots__ = ("_begins_ns", "_ends_ns", "_totals_ns", "is_saturated", "next_read_ns", "unread_ns")

    def __init__(self) -> None:
        # Periods that do not overlap, each with the total length up to its end. The first is only a base.
        self._begins_ns, self._ends_ns, self._totals_ns = [0], [0], [0]
        #: A reader adds to `unread_ns`, and calls `note` only from `next_read_ns` on: late replies come in batches.
        self.unread_ns = self.next_read_ns = 0
        #: Whether the process had no CPU time to spare in the last second. Only then is late waking recorded.
        self.is_saturated = False

    @bookkeeping
    def note(self, since_ns: int, now_ns: int) -> None:
        """Note that work which was free to go at `since_ns` has been done only now."""
        second, recorded = now_ns // NS_PER_S, recorder.evidence.lateness
        recorded.note(second, (now_ns - since_ns) // NS_PER_US)
        if self.unread_ns:
            recorded.unread_us[second] += self.unread_ns // NS_PER_US
        self.unread_ns, self.next_read_ns = 0, now_ns + MIN_LATE_NS
        begins_ns, ends_ns, totals_ns = self._begins_ns, self._ends_ns, self._totals_ns
        while len(ends_ns) > 1 and since_ns <= ends_ns[-1]:
            since_ns, now_ns = min(since_ns, begins_ns.pop()), max(now_ns, ends_ns.pop())
            totals_ns.pop()
        begins_ns.append(since_ns)
        ends_ns.append(now_ns)
        totals_ns.append(totals_ns[-1] + now_ns - since_ns)
        if len(ends_ns) > _MAX_PERIODS:
            for column in (begins_ns, ends_ns, totals_ns):
                del column[: _MAX_PERIODS // 2]

    @bookkeeping
    def note_wait(self, due_ns: int, free_ns: int, arrivals: int = 1) -> None:
        """Note arrivals that were due at `due_ns`, and for which users have become free only now, at `free_ns`."""
        if waited_ns := self._on_time_ns(due_ns, free_ns):
            recorder.evidence.lateness.waited_us[free_ns // NS_PER_S] += arrivals * waited_ns // NS_PER_US

    @bookkeeping
    def note_connecting(self, class_name: str, began_ns: int, now_ns: int) -> None:
        """Note that a user of this class has waited for a connection until now."""
        if waited_ns := self._on_time_ns(began_ns, now_ns):
            recorder.evidence.lateness.connecting_us[class_name][now_ns // NS_PER_S] += waited_ns // NS_PER_US

    def _on_time_ns(self, since_ns: int, now_ns: int) -> int:
        """Return for how much of the period that ends now this process was not late."""
        length_ns = now_ns - since_ns
        if since_ns < self._ends_ns[-1]:
            first = bisect_right(self._ends_ns, since_ns)
            length_ns -= self._totals_ns[-1] - self._totals_ns[first]
            length_ns -= self._ends_ns[first] - max(self._begins_ns[first], since_ns)
        return max(length_ns, 0)


own_lateness: Final = OwnLateness()


class PacedWait(NamedTuple):
    """The last think time that Locust's pacing has computed for a user, and when it did so."""

    at_s: float = 0.0
    seconds: float = 0.0


class LateWaking:
    """Records the time that a user, or one of its lanes, loses by waking late.

    With pacing, the next think time is shorter instead. Time is then lost only as far as a task overruns its period.
    `pacing_s` is only what to assume at first: each think time shows whether pacing has computed it.
    """

    __slots__ = ("_class_name", "_cycle_ns", "_is_paced", "_lanes", "_owed_ns", "_paced", "_period_ns")

    def __init__(self, class_name: str, pacing_s: float = 0.0, paced: PacedWait | None = None) -> None:
        self._class_name, self._period_ns = class_name, pacing_s * NS_PER_S
        self._is_paced, self._paced = pacing_s > 0, paced or PacedWait()
        self._cycle_ns = 0.0  # when the current task should have begun
        self._owed_ns, self._lanes = 0, 1

    @bookkeeping
    def add(self, late_ns: int, lanes: int = 1) -> None:
        """Note a late waking. `lanes` is the number of the user's lanes, each of which has a share of its time."""
        self._lanes = lanes
        if self._is_paced:
            self._owed_ns += late_ns
        else:
            self._record(late_ns)

    @bookkeeping
    def begin_think_time(self, paced: PacedWait) -> bool:
        """Note a think time, and return whether it comes from pacing, which is so if `paced` is new."""
        self._is_paced = paced.at_s > self._paced.at_s
        if self._is_paced:
            now_ns = monotonic_ns()
            if paced.seconds > 0:  # it ends one period after the previous one, or later if one was not noted
                period_ns = (sum(paced) - sum(self._paced)) * NS_PER_S
                self._period_ns = min(period_ns, self._period_ns or period_ns)
            else:
                self._record(min(self._owed_ns, now_ns - self._cycle_ns - self._period_ns))
            self._paced, self._cycle_ns = paced, now_ns + paced.seconds * NS_PER_S
        else:
            self._record(self._owed_ns)
        self._owed_ns = 0
        return self._is_paced

    def _record(self, lost_ns: float) -> None:
        if lost_ns > 0:
            account = recorder.evidence.load.classes[self._class_name]
            account.overslept_us[monotonic_ns() // NS_PER_S] += int(lost_ns / self._lanes) // NS_PER_US
