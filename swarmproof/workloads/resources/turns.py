"""Keeps a test with one user at one writer: its writes and those of a proof take turns, in the order of their calls.

Some applications, such as those on SQLite, refuse the second of two writes. With more users, writes overlap anyway.
"""

import contextlib
from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

import gevent
from gevent.event import Event

if TYPE_CHECKING:
    from locust.runners import Runner

#: A write that hangs holds up another for so long.
MAX_WAIT_S: Final = 1.0
_READS: Final = ("GET", "HEAD", "OPTIONS")


class Turns:
    """The script's writes never wait for each other, and neither do swarmproof's."""

    def __init__(self) -> None:
        #: Locust's, in the process that makes the proofs.
        self.runner: Runner | None = None
        #: The end of each write that is waiting or in flight, and whether it is swarmproof's own.
        self._writes: dict[Event, bool] = {}

    @contextlib.contextmanager
    def take(self, method: str, *, is_own: bool) -> Iterator[None]:
        """Wait for the earlier writes of the other side."""
        if method in _READS or self.runner is None or self.runner.target_user_count != 1:
            yield
            return
        earlier = [end for end, other in self._writes.items() if other != is_own]
        self._writes[end := Event()] = is_own
        try:
            if earlier:
                gevent.wait(earlier, MAX_WAIT_S)
            yield
        finally:
            del self._writes[end]
            end.set()


TURNS: Final = Turns()
