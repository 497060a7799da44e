"""The clock of a group's block. Under a rate it includes late starts, but not the generator's waits for due times."""

from time import monotonic_ns
from typing import Any

from gevent import getcurrent

from swarmproof.load.tracking.greenlet_state import GreenletState, greenlet_state
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.load.tracking.stream_life import last_data_ns


class BlockClock:
    """Runs for the current greenlet, and for the work that it starts, until `close`."""

    __slots__ = ("_due_ns", "_paused_ns", "_sending", "_state", "_waited_ns", "_waiting", "begin_ns", "name")

    def __init__(self, name: str, late_ns: int) -> None:
        self.name = name
        self.begin_ns = monotonic_ns()
        self._due_ns = self.begin_ns - late_ns
        self._waited_ns = self._paused_ns = 0
        self._waiting: set[Any] = set()
        self._sending: set[Any] = set()
        self._state = greenlet_state(getcurrent())
        self._state.group_clocks += (self,)

    def belongs_to(self, state: GreenletState) -> bool:
        """Whether the greenlet with this state has opened the block."""
        return state is self._state

    def note_wait(self) -> None:
        """The current greenlet begins to wait for a due time or a row."""
        try:
            self._sending.discard(getcurrent())
            self._waiting.add(getcurrent())
            self._update()
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def note_wait_end(self) -> None:
        try:
            self._waiting.discard(getcurrent())
            self._update()
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def note_request(self, due_ns: int) -> None:
        """The current greenlet sends a request. If that was due before the block began, so was the block."""
        try:
            self._due_ns = min(self._due_ns, due_ns)
            self._sending.add(getcurrent())
            self._update()
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def note_reply(self) -> None:
        try:
            self._sending.discard(getcurrent())
            self._update()
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def _update(self) -> None:
        # While one greenlet waits for the server, the wait of another must not hide that time.
        if self._waiting and not self._sending:
            self._paused_ns = self._paused_ns or monotonic_ns()
        elif self._paused_ns:
            # The same holds for the time in which a stream of this block was still arriving.
            self._waited_ns += monotonic_ns() - max(self._paused_ns, last_data_ns(self._due_ns))
            self._paused_ns = 0

    def close(self, end_ns: int) -> int:
        """Return the block's time."""
        self._state.group_clocks = tuple(clock for clock in self._state.group_clocks if clock is not self)
        return min(end_ns, self._paused_ns or end_ns) - self._due_ns - self._waited_ns


def current_clocks() -> tuple[BlockClock, ...]:
    return greenlet_state(getcurrent()).group_clocks
