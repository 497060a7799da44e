"""Hands a process's arrivals (`load.scheduling.timing.arrivals`) to those who wait for them, when they are due.

    queue.take(limit) -> [due_ns, ...]     arrivals that are due now, oldest first; [] if there is none, or others wait
    turn = queue.when_due(go)              go(due_ns) is called once, from the event loop
    queue.withdraw(turn)                   the waiter was stopped; the arrival goes to the next in line

One timer is set for the next arrival. When it fires, everything that is due is handed out in one turn of the event
loop.
"""

import sys
from collections import OrderedDict, deque
from collections.abc import Callable
from functools import partial
from time import monotonic_ns
from types import SimpleNamespace
from typing import Final

from gevent import get_hub, getcurrent

from swarmproof.load.locust_adapter.environment.state import EnvironmentState
from swarmproof.load.scheduling.timing.arrivals import Arrivals, ArrivalShare
from swarmproof.load.scheduling.timing.due_timer import DueTimer
from swarmproof.load.scheduling.timing.row_shortage import RowShortage
from swarmproof.load.tracking.own_lateness import MIN_LATE_NS, own_lateness

#: Handed out in one turn of the event loop: some milliseconds of sending, after which replies are read again.
MAX_PER_TURN: Final = 256

#: Is called with the time at which an arrival was due.
Go = Callable[[int], None]


class Turn:
    """A place in the line."""

    __slots__ = ("go",)

    def __init__(self, go: Go) -> None:
        self.go = go


class ArrivalQueue:
    """The line of those who wait for one group's arrivals in this process."""

    def __init__(self, arrivals: Arrivals) -> None:
        self._arrivals = arrivals
        self._line: OrderedDict[Turn, None] = OrderedDict()
        self._passed_on: deque[int] = deque()
        self._timer = DueTimer(self._on_due)
        self._armed_ns = 0
        self._is_closed = False
        self.row_shortage = RowShortage()
        #: Its `wait` is for the later requests of a task.
        self.front = SimpleNamespace(wait=partial(self.wait, True))
        #: Is called after `give_back`, which may come after `close`.
        self.on_give_back: Callable[[], None] = lambda: None

    @property
    def waiting(self) -> int:
        return len(self._line)

    def start(self, origin_ns: int) -> None:
        """Set the schedule's zero (monotonic)."""
        self._arrivals.start(origin_ns)

    def share(self, share: ArrivalShare) -> None:
        """Take another share from a moment on."""
        self._arrivals.share(share)
        self._arm()

    def take(self, limit: int = 1) -> list[int]:
        if self._line or self._is_closed:
            return []
        if self._passed_on:
            return [self._passed_on.popleft()]
        taken = self._arrivals.take(now_ns := monotonic_ns(), limit)
        if taken and now_ns - (middle_ns := taken[len(taken) // 2]) > MIN_LATE_NS:
            own_lateness.note_wait(middle_ns, now_ns, len(taken))
        return taken

    def when_due(self, go: Go) -> Turn:
        turn = Turn(go)
        self._line[turn] = None
        if len(self._line) == 1:
            self._arm()
        return turn

    def withdraw(self, turn: Turn) -> None:
        """Leave the line. It does nothing if the turn has come already."""
        self._line.pop(turn, None)

    def give_back(self, count: int = 1) -> None:
        """Count arrivals as unissued whose receiver was stopped before it could send."""
        self._arrivals.give_back(count)
        self.on_give_back()

    def pass_on(self, due_ns: int) -> None:
        """Offer an arrival that its receiver does not use to the next one who asks."""
        self._passed_on.append(due_ns)
        get_hub().loop.run_callback(self._hand_on)

    def wait(self, is_begun: bool = False) -> int:
        """Sleep until an arrival is due, and return its due time. A task that `is_begun` goes to the front."""
        turn = self.when_due(getcurrent().switch)
        if is_begun:
            self._line.move_to_end(turn, last=False)
        try:
            due_ns: int = get_hub().switch()
        except BaseException:
            self.withdraw(turn)
            raise
        return due_ns

    def close(self) -> None:
        """Hand out nothing more, and count what was due."""
        if not self._is_closed:
            self._is_closed = True
            self._timer.close()
            self._arrivals.give_back(len(self._passed_on))
            self._arrivals.close(monotonic_ns())

    def _hand_on(self) -> None:
        if self._passed_on and self._line and not self._is_closed:
            self._line.popitem(last=False)[0].go(self._passed_on.popleft())

    def _arm(self) -> None:
        if not self._line or self._is_closed:
            return
        due_ns = self._arrivals.next_due_ns()
        if due_ns is not None and due_ns != self._armed_ns:
            self._armed_ns = due_ns
            self._timer.set(due_ns)

    def _on_due(self) -> None:
        self._armed_ns, line = 0, self._line
        for due_ns in self._arrivals.take(monotonic_ns(), min(len(line), MAX_PER_TURN)):
            if not line:  # one that was just served made another stop waiting
                self._arrivals.give_back()
                continue
            turn, _ = line.popitem(last=False)
            try:
                turn.go(due_ns)
            except Exception:  # it counts like an exception that ends a greenlet, but the other arrivals go on
                get_hub().handle_error(self, *sys.exc_info())
        self._arm()


#: This process's arrivals, during a test with a rate of requests.
ARRIVAL_QUEUE: Final = EnvironmentState[ArrivalQueue]("open_load")
