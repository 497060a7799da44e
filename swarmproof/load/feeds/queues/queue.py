"""What `Feed.queue` returns."""

import math
from typing import Any, Final, Self

from gevent import GreenletExit

from swarmproof.load.feeds.queues.asker import NoRow
from swarmproof.load.feeds.queues.process import PROCESS
from swarmproof.load.feeds.queues.rows import decode, encode, hide_secrets
from swarmproof.load.scheduling.timing.row_waits import RowWait
from swarmproof.load.script.feed_errors import FeedError, FeedTimeout, FeedUsedUp

#: Each queue has a line in the result, and the process visits all of them for each row.
MAX_QUEUES: Final = 100
MAX_NAME_LENGTH: Final = 100


class FeedQueue:
    """Rows that users put during a test, each given to one user across all workers, in the order of their arrival."""

    def __init__(self, name: str) -> None:
        if not (isinstance(name, str) and name.strip() and name.isprintable() and len(name) <= MAX_NAME_LENGTH):
            raise FeedError(f'a queue needs a name of up to {MAX_NAME_LENGTH} characters, as in Feed.queue("orders")')
        if name not in PROCESS.names and len(PROCESS.names) >= MAX_QUEUES:
            raise FeedError(f"a script can have at most {MAX_QUEUES} queues; create them at the top of the locustfile")
        self._name = name
        PROCESS.declare(name)

    def put(self, row: Any) -> None:
        """Add a copy of a JSON value, without waiting. Raises `FeedError` for other values, or if the queue is full."""
        data = encode(self._name, row)
        hide_secrets(self._name, row)
        PROCESS.put(self._name, data)

    def next(self, timeout: float | None = None) -> Any:
        """Wait for the next row, and return it. Raises `FeedTimeout` if none has come after `timeout` seconds.

        When all remaining users wait without a timeout, it raises `FeedUsedUp`, which stops the calling user or ends
        a `for` loop. A setup or clean-up does not wait, whatever the timeout, and gets it when no row is left.
        """
        is_number = isinstance(timeout, int | float) and not isinstance(timeout, bool)
        if timeout is not None and not (is_number and 0 <= timeout < math.inf):
            raise FeedError(f"the timeout for the queue {self._name} must be None or a number of seconds from 0")
        with RowWait(self._name):
            data = self._take(timeout)
        hide_secrets(self._name, row := decode(data))
        return row

    def _take(self, timeout_s: float | None) -> bytes:
        result = PROCESS.take(self._name, timeout_s)
        if result is NoRow.ENDED:
            raise FeedUsedUp(f"the queue {self._name} is used up", is_queue=True)
        if result is NoRow.TIMED_OUT:
            raise FeedTimeout(f"the queue {self._name} had no row within the timeout")
        if result is NoRow.STOPPED:
            raise GreenletExit
        return result

    def __next__(self) -> Any:
        return self.next()

    def __iter__(self) -> Self:
        return self

    def __repr__(self) -> str:
        return f"Feed.queue({self._name!r})"
